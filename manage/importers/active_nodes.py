"""Start each imported service on the node where the previous cluster software ran it.

The import bans the service from all other nodes until it has started. A preference would not be enough, because another
node's health checks may pass first.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

from msgspec import Struct, field

from ipc.system.waiting import wait_for
from manage.cib_backend import Backend
from manage.common.option_parser import UsageError
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers.apply import run_tests
from manage.importers.proposal import MigratedService, PreviewNote, Verdict
from manage.resources.operations.move_constraints import ban, lift_ban
from manage.state.status.service_status import read_status_with_services

START_LIMIT_S = 120


class Evidence(Struct):
    """The nodes that pass each of a service's `ActivityTests`."""

    is_active: list[str] = field(default_factory=list)
    was_active: list[str] = field(default_factory=list)
    has_log: list[str] = field(default_factory=list)


class StartPlan(Struct):
    """The node on which each group starts, and the messages about that choice."""

    nodes: dict[str, str] = field(default_factory=dict)
    notes: list[PreviewNote] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    """The reasons to reject the import."""


def requested_nodes(services: Sequence[MigratedService], values: Sequence[str]) -> dict[str, str]:
    """Parse the `[GROUP=]NODE` values of --start-on, and return the node for each group. Raises UsageError."""
    found = {}
    for value in sorted(values, key=lambda value: "=" in value):
        group, _, node = value.rpartition("=")
        selected = [each for each in services if group in ("", each.group)]
        if not selected:
            groups = ", ".join(each.group for each in services) or "there are none"
            raise UsageError(f"--start-on {value}: expected an imported group ({groups})")
        for each in selected:
            if not node or node not in each.tests:
                raise UsageError(f"--start-on {value}: expected a node of {each.group} ({', '.join(each.tests)})")
            found[each.group] = node
    return found


def collect_evidence(services: Sequence[MigratedService]) -> dict[str, Evidence]:
    """Query the nodes, and return the results by group. Unreachable nodes are left to the preflight checks."""
    found = {each.group: Evidence() for each in services}
    for node in dict.fromkeys(node for each in services for node in each.tests if node and each.tests[node]):
        tests: list[tuple[str, list[str]]] = []
        for service in services:
            if (own := service.tests.get(node)) is None:
                continue
            seen = found[service.group]
            tests += [(own.is_active, seen.is_active), (own.was_active, seen.was_active), (own.has_log, seen.has_log)]
        failed, error = run_tests(node, [test for test, _ in tests])
        for at, (_, nodes) in enumerate(tests):
            if not error and at not in failed:
                nodes.append(node)
    return found


def plan_start(
    services: Sequence[MigratedService], requested: Mapping[str, str], evidence: Mapping[str, Evidence]
) -> StartPlan:
    """Choose each service's node from the user's request, the current state or the logs, in that order."""
    plan = StartPlan()
    for service in (each for each in services if len(each.tests) > 1):
        group = service.group
        seen = Evidence(was_active=[service.last_node]) if service.last_node else evidence.get(group, Evidence())
        active = seen.is_active or seen.was_active
        advice = f"add '--start-on {group}=NODE' before the file names"
        if node := requested.get(group) or (active[0] if len(active) == 1 else ""):
            plan.nodes[group] = node
            plan.notes.append(_start_note(service, node, seen, is_requested=group in requested))
        elif service.is_sticky:
            cause = f"was active on {' and '.join(active)}" if active else "has no known active node"
            text = f"{group} {cause}, so it may start on a standby node with outdated data: {advice}"
            plan.notes.append(PreviewNote(Verdict.TO_DO, service.place, text))
            is_harmful = active or (seen.has_log and service.may_promote)
            (plan.problems if is_harmful else plan.warnings).append(text)
    if len({node for each in evidence.values() for node in each.is_active}) > 1:
        text = (
            "several nodes are MASTER: stop keepalived on all nodes at the same time, or the last node takes over "
            "all instances"
        )
        plan.notes.append(PreviewNote(Verdict.TO_DO, None, text))
    return plan


def _start_note(service: MigratedService, node: str, seen: Evidence, *, is_requested: bool) -> PreviewNote:
    active, text = seen.is_active or seen.was_active, f"{service.group} starts on {node}"
    if active == [node]:
        verdict, text = Verdict.SAME, f"{text}, where it was active"
    else:
        before = f", although it was active on {' and '.join(active)}" if active else ""
        verdict, text = Verdict.DIFFERS, f"{text} as requested{before}"
    if service.stable_nodes is not None and node not in service.stable_nodes:
        verdict, text = Verdict.DIFFERS, f"{text}, and then fails back to its preferred node"
    if not is_requested and seen.was_active != [node]:
        verdict = Verdict.TO_DO
        text += f". The journal does not record this, so add '--start-on {service.group}={node}' before the file names"
    return PreviewNote(verdict, service.place, text)


def ban_other_nodes(copy: WorkingCopy, services: Sequence[MigratedService], plan: StartPlan) -> dict[str, list[str]]:
    """Ban each group from all nodes except its planned one, and return the constraint IDs by group."""
    return {
        each.group: [ban(copy, each.group, node) for node in each.tests if node != plan.nodes[each.group]]
        for each in services
        if each.group in plan.nodes
    }


def lift_bans_after_start(backend: Backend, bans: Mapping[str, Sequence[str]]) -> list[str]:
    """Remove each group's bans as soon as it runs. Return the groups that did not start in time, which stay banned."""
    waiting = dict(bans)

    def lift_started() -> bool:
        lifted = [
            identifier
            for top in read_status_with_services(backend.parsed()).resources
            if all(each.nodes and not each.failed and not each.pending for each in top.primitives())
            for identifier in waiting.pop(top.id, ())
        ]
        if lifted:
            edit(backend, partial(_lift, lifted))
        return not waiting

    wait_for(lift_started, START_LIMIT_S, pause_s=1)
    return list(waiting)


def _lift(identifiers: Sequence[str], copy: WorkingCopy) -> None:
    for identifier in identifiers:
        lift_ban(copy, identifier)
