"""Simulates other nodes with a fake ssh that runs commands locally, in a separate directory for each node."""

from __future__ import annotations

from pathlib import Path

import pytest


def other_machines(
    root: Path, files: Path, monkeypatch: pytest.MonkeyPatch, refusing: str = "", programs: dict[str, str] | None = None
) -> None:
    """Put a fake `ssh NODE` on PATH that maps the directory `files` to a directory under `root/NODE`.

    `programs` maps command names to scripts that are available on the nodes. By default, `pacekeeper` does nothing, so
    that it cannot change the test machine.
    """
    directory = root / "bin"
    directory.mkdir()
    ssh = (
        f'#!/bin/sh\nshift 5\nnode=$1 && shift\n[ "$node" != "{refusing}" ] || '
        '{ echo "Permission denied" >&2; exit 255; }\n'
        f'export NODE=$node\neval "set -- $(printf %s "$*" | sed "s|{files}|{root}/$node/{files.name}|g")"\n'
        # The copier sends its paths as input, and follows a link to the node's directory.
        f'[ "$4" != inspect-files ] || {{ link={directory}/$node.link; ln -sfT {root}/$node/{files.name} $link\n'
        f'  sed -z "s|^{files}|$link|" | "$@"; exit; }}\n'
        'exec "$@"\n'
    )
    for name, text in {"ssh": ssh, "pacekeeper": "#!/bin/sh\n", **(programs or {})}.items():
        (directory / name).write_text(text)
        (directory / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{directory}:/usr/bin:/bin")
