"""List and restore the earlier configuration versions that this node has archived."""

from __future__ import annotations

from contextlib import suppress
from itertools import pairwise
from pathlib import Path

from msgspec import Struct

from cib.disk.archived_versions import ArchivedCib, archived
from cib.tree.xml import Element, MalformedXml, parse_xml
from cib.values.version import ConfigurationVersion
from ipc import exit_codes
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.configuration.commit import touched_names
from manage.configuration.load_files import load_xml
from manage.configuration.sections import configuration_in
from manage.configuration.undeclared_values import keep_cluster_state
from manage.configuration.working_copy import WorkingCopy

ARCHIVING_S = 30.0
"""How long to wait for the controller to archive the current version. It normally takes at most two seconds."""


class Checkpoint(Struct, frozen=True):
    """An archived configuration version. Number 1 is the version just before the current one."""

    number: int
    version: str
    written: str
    """When and by whom this version was committed, if known."""
    changed: tuple[str, ...]
    """The objects that the next commit changed. Empty if it changed only attributes of the root element."""


def read_archived_versions(directory: Path, current: ConfigurationVersion | None) -> tuple[ArchivedCib, ...]:
    """Return the archived configurations, the current one first. Raises Failure if there is no earlier one.

    A commit is acknowledged before it is archived, so this waits for the running cluster's version `current`.
    """
    found: tuple[ArchivedCib, ...] = ()

    def is_up_to_date() -> bool:
        nonlocal found
        found = archived(directory)
        return not (found and current and ConfigurationVersion.parse(found[0].version) < current)

    try:
        if not wait_for(is_up_to_date, ARCHIVING_S, pause_s=0.05):
            text = (
                f"cannot identify the earlier versions: {directory} does not have the current version, {current}. "
                "Check this node's disk, or run the command on another node"
            )
            raise Failure(exit_codes.TIMEOUT, text)
    except OSError as error:
        text = f"cannot read the earlier versions in {directory}: {error.strerror}"
        raise Failure(exit_codes.ERROR, text) from None
    if len(found) < 2:
        raise Failure(exit_codes.ERROR, "there is no earlier version of the configuration on this node")
    return found


def checkpoints(versions: tuple[ArchivedCib, ...]) -> list[Checkpoint]:
    """Return a checkpoint for each version except the current one."""
    found = []
    for number, (newer, older) in enumerate(pairwise(versions), 1):
        between = WorkingCopy.between(*(parse_xml(Path(each.path).read_bytes()) for each in (older, newer)))
        found.append(Checkpoint(number, older.version, older.written, tuple(touched_names(between))))
    return found


def author_of_change(name: str, base: Element, current: Element, directory: Path) -> str:
    """Return when and by whom an object was last changed between two versions of the CIB, or "" if that is unknown."""
    commits = int(current.get("epoch", "0")) - int(base.get("epoch", "0"))
    if commits == 1:
        return _author(current)
    with suppress(OSError, MalformedXml):
        versions = (parse_xml(Path(each.path).read_bytes()) for each in archived(directory)[: max(commits + 1, 0)])
        expected = current
        for newer, older in pairwise(versions):
            # The archive may belong to another cluster, or lack the commits of a time when this node was down.
            if _author(newer) != _author(expected) or int(newer.get("epoch", "0")) != int(older.get("epoch", "0")) + 1:
                break
            if name in touched_names(WorkingCopy.between(older, newer)):
                return _author(newer)
            expected = older
    return ""


def _author(cib: Element) -> str:
    words = (("by", "update-user"), ("on", "update-origin"), ("with", "update-client"), ("at", "cib-last-written"))
    return " ".join(f"{word} {cib.get(name)}" for word, name in words if cib.get(name))


def load_version(copy: WorkingCopy, version: ArchivedCib) -> list[str]:
    """Load an archived configuration into a working copy, and return warnings. Raises Failure."""
    return load_configuration_from(copy, Path(version.path).read_bytes(), version.path)


def load_configuration_from(copy: WorkingCopy, data: bytes, name: str) -> list[str]:
    """Replace a working copy's configuration with the one in `data`, except for cluster and agent state.

    Return warnings about that state. Raises Failure.
    """
    load_xml(copy, data, name)
    return keep_cluster_state(configuration_in(copy.base), copy)
