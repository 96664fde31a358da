"""Reports the remote nodes and the arbiter that an upgrade of the members has left on another version."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from crmd.messages import NodeFiles
from crmd.request_origin import one_line
from heartbeat.arbiter_command import UNIT
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import RISK, Finding


def about_other_versions(members: Sequence[NodeFiles], remote_versions: Mapping[str, str]) -> Iterator[Finding]:
    """Yield nothing while the members differ, because `machines.versions-differ` reports that stage of an upgrade."""
    snapshots = [each.taken.now for each in members if each.taken.now]
    if len({each.version for each in snapshots}) != 1:
        return
    wanted = snapshots[0].version
    for node, version in remote_versions.items():
        if version != wanted:
            instruction = f"Install the members' version on {node}, put that node in maintenance, and restart it"
            yield _finding(node, version, wanted, advise(instruction, "crm cluster restart", on=node), node)
    for name, version in dict(pair for each in snapshots for pair in each.arbiter_version.items()).items():
        if version != wanted:
            instruction = f"Install the members' version on {name}, and restart the arbiter"
            yield _finding(
                f"the arbiter {name}", version, wanted, advise(instruction, "systemctl restart", UNIT, on=name)
            )


def _finding(subject: str, version: str, wanted: str, remedy: Remedy, node: str = "") -> Finding:
    running = f"version {one_line(version, 100)}" if version else "an unknown version"
    summary = f"{subject} runs {running}, but the members run version {wanted}"
    return Finding.of(RISK, "upgrade.other-version", summary, remedy=remedy, node=node)
