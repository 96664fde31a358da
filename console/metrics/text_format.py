"""Writes metrics in the Prometheus text format 0.0.4."""

from __future__ import annotations

from collections.abc import Iterator

TYPE = "text/plain; version=0.0.4; charset=utf-8"

Sample = tuple[dict[str, str], str]
"""The labels and value of one metric sample."""


def family(
    name: str, text: str, samples: Iterator[Sample] | list[Sample], kind: str = "gauge", prefix: str = "ha_cluster_"
) -> Iterator[str]:
    yield f"# HELP {prefix}{name} {text}"
    yield f"# TYPE {prefix}{name} {kind}"
    found = {
        ",".join(f'{label}="{_escaped(each)}"' for label, each in labels.items()): value for labels, value in samples
    }
    for labels, value in found.items():  # Each label set may appear only once.
        yield f"{prefix}{name}{{{labels}}} {value}" if labels else f"{prefix}{name} {value}"


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace("\n", "\\n").replace('"', '\\"')


def flag(holds: bool) -> Sample:
    return {}, str(int(holds))
