"""Generate the reference page of the health codes from their catalogue."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from manage.health.findings.health_codes import MEANINGS


def page() -> Iterator[str]:
    """Yield the Markdown blocks of the page."""
    yield "# Health codes"
    yield (
        "Each finding of the [health check](health.md) has one of these codes, which appears in JSON, in metrics and "
        "in health alerts. The part before the dot names the check. A later release may add codes, but does not "
        "rename or remove them."
    )
    for check, codes in groupby(MEANINGS, key=lambda code: code.partition(".")[0]):
        yield f"## {check}"
        yield "\n".join(["| Code | Meaning |", "|---|---|", *(f"| `{code}` | {MEANINGS[code]} |" for code in codes)])
