"""Copies the files of a resource that differ, and keeps a backup of what they replace."""

from __future__ import annotations

import base64
import io
import os
import tarfile
import time
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from host.health.service_files.differences import Difference
from host.health.service_files.items import Item
from host.health.service_files.path_rules import is_excluded
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.actions.run_on_nodes import STDIN_BYTES_MAX, STEP_S, command_error_text, run_on, script
from ocf.lib.mounts import is_within

_LISTED = "--null --no-recursion --verbatim-files-from"
_PACK = f"""\
archive=$(mktemp); trap 'rm -f "$archive"' EXIT
tar -C / -czf "$archive" --xattrs --xattrs-include=security.capability {_LISTED} -T -
base64 "$archive"
"""
_PREPARE = """\
directory=$1; shift
while [ $# -gt 0 ]; do getent "$1" "$3" >/dev/null || { echo "there is no $2 $3" >&2; exit 1; }; shift 3; done
umask 077; mkdir -p "$directory"; cat >"$directory/replaced.list"
"""
_APPEND = 'cat >>"$1"'
_INSTALL = f"""\
cd "$1"; trap 'rm -f "$1/new.tar.gz" "$1/replaced.list"' EXIT
cat >removed.list; gzip -t new.tar.gz
tar -C / -cf replaced.tar --xattrs {_LISTED} -T "$1/replaced.list"; sync replaced.tar
(cd /; xargs -0 -r rm -df -- <"$1/removed.list") || incomplete=1
rm removed.list
tar -C / -xpzf new.tar.gz --xattrs --xattrs-include=security.capability --touch; sync -f /etc
[ -s replaced.list ] || rm replaced.tar
[ ! -d /run/systemd/system ] || systemctl daemon-reload
exit ${{incomplete:-0}}
"""


class CopyPlan(NamedTuple):
    """The changes that a copy makes on one node."""

    changes: list[Difference]
    remaining: list[Difference]
    """The differences that a copy cannot end."""


def plan_copy(differences: Sequence[Difference], in_use: Mapping[Item, str] | None = None) -> CopyPlan:
    """Select the differences to copy. `in_use` has the items of the other resources that run on the node.

    A node that lacks a package gets nothing, because the package would conflict. So does a node on which a tree was not
    compared, because a partial copy can break an application that worked.
    """
    checked = [_with_obstacle(each, in_use or {}) for each in differences]
    remaining = [each for each in checked if not each.can_copy]
    obstacles = {("package", "missing"), ("content", "not-checked")}
    if any((each.item.kind, each.change) in obstacles for each in differences):
        return CopyPlan([], remaining)
    return CopyPlan([each for each in checked if each.can_copy], remaining)


def _with_obstacle(difference: Difference, in_use: Mapping[Item, str]) -> Difference:
    path = difference.name
    trees = (each for each in in_use if each.kind == "content" and not each.is_guess)
    user = next(
        (in_use[each] for each in trees if is_within(path, each.name) and not is_excluded(path, each.excluded)), ""
    )
    if not difference.can_copy or not (user or difference.item.is_guess):
        return difference
    if user:
        why = f"{user} runs on this node and uses it"
    else:
        why = f"only a script mentions {difference.item.name}. Add that to the meta attribute files or exclude-files"
    return difference._replace(can_copy=False, text=f"{difference.text}. It is not copied, because {why}")


def copy_files(resource: str, source: str, node: str, changes: Sequence[Difference]) -> str:
    """Make the changes on `node`, and return the path of the backup there, or "" if nothing was replaced.

    Nothing is replaced until all new files have arrived and the backup is on the disk. Raises Failure.
    """
    copied = sorted(each.name for each in changes if each.change != "extra")
    packed = _run(source, f"cannot read the files on {source}", script("pack-files", _PACK), _as_list(copied))
    archive = base64.b64decode(packed)
    name = f"{resource}-{time.strftime('%Y%m%d-%H%M%S')}-{os.urandom(2).hex()}"
    directory = f"{NodeDirectories.from_environment().state}/replaced-files/{name}"
    replaced = sorted(each.name for each in changes if each.change != "missing")
    unchanged = f"nothing was copied to {node}"
    _run(node, unchanged, script("prepare-copy", _PREPARE, directory, *_owners(archive)), _as_list(replaced))
    for start in range(0, len(archive), STDIN_BYTES_MAX):
        part = archive[start : start + STDIN_BYTES_MAX]
        _run(node, unchanged, script("receive-files", _APPEND, f"{directory}/new.tar.gz"), part)
    removed = sorted((each.name for each in changes if each.change == "extra"), reverse=True)
    failure = f"the copy to {node} is incomplete. Any replaced files are in {directory} there"
    _run(node, failure, script("install-files", _INSTALL, directory), _as_list(removed))
    return f"{directory}/replaced.tar" if replaced else ""


def _as_list(paths: Sequence[str]) -> bytes:
    return b"".join(os.fsencode(each.lstrip("/")) + b"\0" for each in paths)


def _owners(archive: bytes) -> list[str]:
    """Return the arguments for `_PREPARE`. tar would use the source's number for an owner that is unknown."""
    with tarfile.open(fileobj=io.BytesIO(archive)) as entries:
        names = {each for one in entries for each in (("passwd", "user", one.uname), ("group", "group", one.gname))}
    return [word for each in sorted(names) if each[2] for word in each]


def _run(node: str, failure: str, command: Sequence[str], given: bytes) -> str:
    (ran,) = run_on([node], command, STEP_S, given)
    if ran.code:
        raise Failure(exit_codes.ERROR, f"{failure}: {command_error_text(ran)}")
    return ran.out
