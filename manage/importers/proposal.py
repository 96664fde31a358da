"""The input and result types of the importers, and the formatting of the import preview."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterable, Mapping
from enum import Enum
from itertools import groupby

from msgspec import Struct

from ipc import exit_codes
from ipc.access.secret_masking import masked_text
from ipc.tool_error import Failure

_WIDTH = 118
_PASSWORD = re.compile(r"(?m)^((?:@\S+)?[ \t]*password[ \t]+).*")


class Source(Struct, frozen=True):
    """An input file. `node` is set if the user specified it as `NODE=FILE`."""

    name: str
    data: bytes
    node: str = ""


class Place(Struct, frozen=True, order=True):
    """A position in an input file. Lines start at 1, and 0 means the whole file."""

    file: str
    line: int = 0

    def __str__(self) -> str:
        return f"{self.file}:{self.line}" if self.line else self.file


class Verdict(Enum):
    """How faithfully a setting was imported.

    Each value is a section heading in the import preview, in display order.
    """

    SAME = "Unchanged behaviour"
    DIFFERS = "Differs"
    NO_COUNTERPART = "Not imported (no equivalent)"
    TO_DO = "Manual steps"


class PreviewNote(Struct, frozen=True):
    """A note in the import preview. `place` is its source position, or None for a general note."""

    verdict: Verdict
    place: Place | None
    text: str
    """Any lines after the first are commands, which are printed without wrapping."""


class NodeFile(Struct, frozen=True):
    """A file to install on all nodes for the imported objects."""

    path: str
    text: str
    mode: int = 0o644


class Requirement(Struct, frozen=True):
    """A preflight check: a read-only shell command that must succeed on a node, and its error message."""

    node: str
    test: str
    otherwise: str
    is_advisory: bool = False
    """Whether a failure causes only a warning."""


class ActivityTests(Struct, frozen=True):
    """Read-only shell commands that show whether the previous cluster software has a service on a node."""

    is_active: str
    was_active: str
    """Succeeds if the last state in the node's log is the active one."""
    has_log: str
    """Succeeds if the node's log has any state of the service."""


class MigratedService(Struct, frozen=True):
    """An imported group that should start on the node where it was active."""

    group: str
    place: Place
    tests: Mapping[str, ActivityTests | None]
    """The nodes that can run the group, each with its tests if the node can be queried."""
    is_sticky: bool
    """Whether the active node depends on earlier failovers, so that the configuration does not determine it."""
    files: tuple[NodeFile, ...] = ()
    """The files to write only on the node where the group starts."""
    last_node: str = ""
    """The active node according to the imported files."""
    stable_nodes: tuple[str, ...] | None = None
    """The nodes from which the group would not fail back at once, or None if that is unknown."""
    may_promote: bool = False
    """Whether the group has notify scripts, which may promote a database on the node where it starts."""


class Proposal(Struct, frozen=True):
    """The result of an importer. Each item of `lines` is one object in crm syntax."""

    lines: tuple[str, ...]
    remarks: tuple[PreviewNote, ...] = ()
    files: tuple[NodeFile, ...] = ()
    requirements: tuple[Requirement, ...] = ()
    services: tuple[MigratedService, ...] = ()


class NotImported(Failure):
    """The files cannot be imported. Each cause is reported with its file position."""

    def __init__(self, *causes: tuple[Place, str]) -> None:
        lines = tuple(dict.fromkeys(f"{place}: {_masked(text)}" for place, text in causes))
        if len(lines) == 1:
            super().__init__(exit_codes.DATA_ERROR, f"{lines[0]}; nothing was imported")
        else:
            super().__init__(exit_codes.DATA_ERROR, f"nothing was imported because of {len(lines)} errors", lines)


def format_preview_notes(proposal: Proposal) -> str:
    """Format the files and notes of an import preview as comments, so that the preview is still valid crm syntax."""
    lines: list[str] = []
    for file in proposal.files:
        lines += ["", f"{file.path}, on all nodes:"]
        lines += [f"  | {line}" for line in _masked(file.text).splitlines()]
    for verdict in Verdict:
        places: dict[str, dict[Place, None]] = {}
        for remark in proposal.remarks:
            if remark.verdict is verdict:
                places.setdefault(remark.text, {}).update({remark.place: None} if remark.place else {})
        lines += ["", f"{verdict.value}:"] if places else []
        for text, where in places.items():
            sentence, *commands = text.split("\n")
            lines += textwrap.wrap(
                f"{sentence} ({_places(where)})" if where else sentence,
                _WIDTH,
                initial_indent="  - ",
                subsequent_indent="    ",
                break_long_words=False,
                break_on_hyphens=False,
            )
            lines += [f"      {command}" for command in commands]
    return "".join(f"# {line}".rstrip() + "\n" for line in lines)


def _masked(text: str) -> str:
    """Mask any passwords in text from an imported file."""
    return masked_text(_PASSWORD.sub(r"\1******", text))


def _places(places: Iterable[Place]) -> str:
    """Format file positions as `a.conf:3, 7; b.conf:4`."""
    by_file = groupby(sorted(places), key=lambda place: place.file)
    found = ((file, ", ".join(str(place.line) for place in own if place.line)) for file, own in by_file)
    return "; ".join(f"{file}:{lines}" if lines else file for file, lines in found)
