"""Copies the files of a resource that differ, and keeps a backup of what they replace."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.file_transfer.file_installation import NodeFailure, backup_directory, install
from manage.nodes.file_transfer.packed_files import pack
from manage.nodes.remote_execution.run_on_nodes import run_everywhere, script
from manage.resources.service_files.differences import Difference
from manage.resources.service_files.items import Item
from manage.resources.service_files.path_rules import is_excluded
from ocf.lib.mounts import is_within

_RELOAD = "[ ! -d /run/systemd/system ] || systemctl daemon-reload"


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
    files = pack(source, sorted(each.name for each in changes if each.change != "extra"))
    removed = [each.name for each in changes if each.change == "extra"]
    links = {each.name for each in changes if each.item.kind == "content"}
    directory = backup_directory(resource)
    try:
        done = install(node, files, replaced_links=links, removed=removed, backup=directory)
    except NodeFailure as error:
        text = f"the copy to {node} is incomplete. Any replaced files are in {directory} there: {error.text}"
        raise Failure(exit_codes.ERROR, text) from None
    except Failure as error:
        raise Failure(exit_codes.ERROR, f"nothing was copied to {node}: {error.text}") from None
    run_everywhere([node], script("reload-units", _RELOAD), "the files were copied, but systemd did not reload them")
    return done.backup
