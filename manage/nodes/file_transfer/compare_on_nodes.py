"""Compares the content, owner and mode of a local file with its copies on other nodes."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Literal

from msgspec import Struct

from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.tool_error import Failure
from manage.configuration.editing.text_diff import differences
from manage.nodes.file_transfer.copy_to_nodes import owner_of
from manage.nodes.remote_execution.run_on_nodes import (
    STEP_S,
    NodeResult,
    command_error_text,
    run_on,
    script,
)

_ABSENT = 66
_NO_NAME = "UNKNOWN"
_ANSWER = re.compile(r"(.+)\n(\d+)\n(.+)\n(\d+)\n([0-7]+)\n(\w{64})  -\n")
_SHOW = f"""\
[ -e "$1" ] || [ -e "${{1%/*}}/" -a ! -x "${{1%/*}}/" ] || exit {_ABSENT}
stat -L --printf '%U\\n%u\\n%G\\n%g\\n%a\\n' "$1"; sha256sum <"$1"; cat "$1"
"""


class FileComparison(Struct, frozen=True):
    """The comparison of a local file with its copy on another node."""

    node: str
    state: Literal["identical", "differs", "missing", "unreadable"]
    diff: str = ""
    """Empty with `--checksum`."""
    permissions: str = ""
    """The copy's owner and mode, such as `root:root 0640`, if they differ from the local file's."""
    error: str = ""
    """Why the copy is unreadable."""


def permissions_of(path: Path) -> str:
    """Return the owner and mode of a local file. Raises OSError."""
    status = path.stat()
    return f"{owner_of(status)} {status.st_mode & 0o777:04o}"


def compare_file(nodes: Sequence[str], path: Path, *, with_diff: bool) -> list[FileComparison]:
    """Return the comparison for each node. Raises Failure if the local file is unreadable."""
    try:
        content, permissions = read_whole(path), permissions_of(path)
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"cannot read {path}: {error.strerror}") from None

    def compare(ran: NodeResult) -> FileComparison:
        if ran.code == _ABSENT:
            return FileComparison(ran.node, "missing")
        if ran.code or not (answer := _ANSWER.search(ran.out)):
            return FileComparison(ran.node, "unreadable", error=command_error_text(ran))
        user, uid, group, gid, mode, digest = answer.groups()
        theirs = f"{uid if user == _NO_NAME else user}:{gid if group == _NO_NAME else group} {int(mode, 8) & 0o777:04o}"
        if (digest, theirs) == (hashlib.sha256(content).hexdigest(), permissions):
            return FileComparison(ran.node, "identical")
        texts = content.decode(errors="replace"), ran.out[answer.end() :]
        diff = "\n".join(differences(*texts, ("here", ran.node), context=1)) if with_diff else ""
        return FileComparison(ran.node, "differs", diff, "" if theirs == permissions else theirs)

    return list(map(compare, run_on(nodes, script("show-file", _SHOW, str(path)), STEP_S)))
