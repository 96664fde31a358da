"""Format a CIB patch as readable text, in the diff format of Pacemaker's tools."""

from __future__ import annotations

from collections.abc import Iterator

from cib.patches.patch import Change, Create, Delete, Modify, Patch, read_fragment
from cib.tree.xml import serialise_pretty

FORMAT = 2
"""The patch format version, which appears in the header."""


def patch_lines(patch: Patch) -> Iterator[str]:
    """Yield a header with the source and target versions, followed by the lines for each change."""
    if patch.source is not None and patch.source == patch.target:
        yield f"Diff: Local-only Change: {_dotted(patch.source)}"
    elif patch.source is not None and patch.target is not None:
        yield f"Diff: --- {_dotted(patch.source)} {FORMAT}"
        yield f"Diff: +++ {_dotted(patch.target)} {patch.digest or '(no digest)'}"
    for change in patch.changes:
        yield from _lines(change)


def _dotted(version: tuple[int, int, int]) -> str:
    return ".".join(map(str, version))


def _lines(change: Change) -> Iterator[str]:
    path = change.path
    if isinstance(change, Create):
        first, *further = serialise_pretty(read_fragment(change.xml)).decode().splitlines()
        yield f"++ {path}:  {first}"
        yield from (f"++ {' ' * len(f'{path}:  ')}{line}" for line in further)
    elif isinstance(change, Modify):
        if change.changed:
            yield f"+  {path}:  {', '.join(f'@{name}={value}' for name, value in change.changed)}"
        if change.removed:
            yield f"-- {path}:  {', '.join(f'@{name}' for name in change.removed)}"
    elif isinstance(change, Delete):
        yield f"-- {path}" if change.position < 0 else f"-- {path} ({change.position})"
    else:
        yield f"+~ {path} moved to offset {change.position}"
