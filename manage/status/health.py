"""Whether a cluster is well: what is wrong now, what would go wrong at the next failure, and what to do about it.

One cause is one line, and names what it keeps from running. What follows from it is not told again.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from cib.values.reports import Report
from manage.actions.move_constraints import MoveConstraint
from manage.ground.durations import in_words
from manage.ground.remedy import Remedy, remedy
from manage.simulation.standstill import PLANNED, Standstill
from manage.status.change_words import switched_on
from manage.status.fencing_attempts import Attempts, failed_attempts
from manage.status.finding import REMEMBERED_S, RISK, UNSEEN, WELL, WRONG, Finding
from manage.status.model import ClusterStatus, FailureView, FencingView, NodeView, ResourceView
from manage.status.not_running import Idle, ended, idle_resources, listed, newest_failure
from manage.status.service_findings import about_services, about_troubled, without_what_moves

ALL_THERE = "all nodes are there and can run resources"
VALID = "the configuration is valid"
ALL_RUN, NONE_FAILED, FENCED = "every resource that should run does", "nothing has failed", "lost nodes are fenced"


def findings(
    status: ClusterStatus,
    reports: list[Report],
    leftovers: list[MoveConstraint],
    tested: Iterable[str] = (),
    why: Mapping[str, Standstill] | None = None,
    machines: Sequence[Finding] = (),
) -> list[Finding]:
    """All that is to be said, the worst first; one sentence for each subject that is well.

    `reports` are those about the configuration, `tested` is what the last test of the fencing devices found, `why`
    explains the resources that `not_running` names, and `machines` is about what they run on.
    """
    if not status.is_known:
        return _before_the_first_decision(status, reports, machines)
    attempts = {each.newest.target.lower(): each for each in failed_attempts(status.fencing) if not each.overcome}
    doubts = reports
    idle, reports = with_doubts(status, without_what_moves(status, idle_resources(status, why or {})), doubts)
    is_stuck = _is_stuck(status, attempts)
    cut_off = _cut_off(status)
    failed = any(history.fail_count > 0 for _, histories in status.history for history in histories)
    unwatched = status.summary.maintenance_mode
    told_of = {"fencing.none"} if any(each.kind == "no-fence-device" for each in idle) else set()
    untrue = {
        ALL_THERE: any(each.node for each in machines) or bool(cut_off),
        ALL_RUN: bool(idle) or unwatched or any(each.state == "unknown" for each in status.services),
        NONE_FAILED: failed or unwatched,
        VALID: len(reports) < len(doubts),
        FENCED: not status.summary.fencing_enabled or bool(told_of) or any(node.unclean for node in status.nodes),
    }
    found: list[Finding] = []
    for subject, sentences in (
        (ALL_THERE, about_nodes(status, attempts, {*cut_off, *(each.node for each in machines)})),
        ("the partition has quorum", _quorum(status, idle, cut_off)),
        (ALL_RUN, (*about_services(status, idle, is_fencing_stuck=is_stuck), *about_resources(status, idle))),
        (NONE_FAILED, (*about_failures(status, idle), *about_fenced_nodes(status))),
        (
            FENCED,
            (
                *about_fencing(status, attempts),
                *_configuration(each for each in reports if _is_about_fencing(each) and each.code not in told_of),
                *(Finding(RISK, sentence, remedy("crm cluster fence-test")) for sentence in tested),
            ),
        ),
        (VALID, _configuration(each for each in reports if not _is_about_fencing(each))),
        ("no constraint is left of a move", _leftovers(leftovers)),
    ):
        told = list(sentences)
        well = Finding(WELL, subject, well_at=_well_at(status) if subject == ALL_RUN else 0)
        found += told or ([] if untrue.get(subject) else [well])
    if troubled := list(about_troubled(status, found)):
        found = [*(each for each in found if each.text != NONE_FAILED), *troubled]
    found += machines
    texts = [finding.text for finding in found]
    failing = {name for finding in found for name in finding.resources}
    found += [Finding(RISK, each) for each in status.advice if not is_told(each, status, idle, texts, failing)]
    return sorted(found, key=lambda finding: (WRONG, RISK, UNSEEN, WELL).index(finding.level))


def findings_at_a_glance(status: ClusterStatus, unseen: str) -> list[Finding]:
    """What nodes, quorum and services say by themselves, where the rest can't be looked at; `unseen` says why."""
    attempts = {each.newest.target.lower(): each for each in failed_attempts(status.fencing) if not each.overcome}
    cut_off = _cut_off(status)
    found = [
        *about_nodes(status, attempts, set(cut_off)),
        *_quorum(status, [], cut_off),
        *about_services(status, [], is_fencing_stuck=_is_stuck(status, attempts)),
        *about_fenced_nodes(status),
        *(
            Finding(RISK, f"{each.name} {each.text}: {each.cause}", resources=(each.name,))
            for each in status.services
            if each.state == "troubled"
        ),
        *(Finding(RISK, sentence) for sentence in status.advice),
        Finding(UNSEEN, unseen),
    ]
    return sorted(found, key=lambda finding: (WRONG, RISK, UNSEEN, WELL).index(finding.level))


def _is_stuck(status: ClusterStatus, attempts: Mapping[str, object]) -> bool:
    """Whether what waits for a fencing will go on waiting."""
    is_failing = any(node.unclean and node.name.lower() in attempts for node in status.nodes)
    return is_failing or not status.summary.coordinator.quorate


def _before_the_first_decision(
    status: ClusterStatus, reports: list[Report], machines: Sequence[Finding]
) -> list[Finding]:
    """Of nodes and resources nothing is known, which is not to say that they are lost."""
    text = "there is no DC: nothing is decided, and what runs is not known yet"
    found = [
        Finding(WRONG, text, remedy("heartbeat status", text="{} says what is waited for")),
        *_configuration(reports),
        *machines,
        *(Finding(RISK, sentence) for sentence in status.advice),
    ]
    return sorted(found, key=lambda finding: (WRONG, RISK, UNSEEN, WELL).index(finding.level))


def _well_at(status: ClusterStatus) -> int:
    return min((each.well_at for each in status.services if each.well_at), default=0)


def _cut_off(status: ClusterStatus) -> list[str]:
    """The nodes that this part has lost together with its quorum: they may well go on without it."""
    if status.summary.coordinator.quorate or status.summary.quorum_policy == "ignore":
        return []
    if not any(each.online for each in status.nodes):
        return []
    return [each.name for each in status.nodes if each.missing and each.kind == "cluster"]


def _quorum(status: ClusterStatus, idle: list[Idle], cut_off: list[str]) -> Iterator[Finding]:
    if not status.summary.coordinator.name:
        yield Finding(WRONG, "there is no DC: nothing is decided")
    if not status.summary.coordinator.quorate:
        stopped = [name for each in idle if each.for_quorum for name in each.names]
        so = f", so {listed(stopped)} can't run" if stopped else ""
        text = f"there is no quorum (no-quorum-policy {status.summary.quorum_policy}){so}"
        if not cut_off:
            yield Finding(WRONG, text)
            return
        here = listed([each.name for each in status.nodes if each.online and each.kind == "cluster"])
        way = Remedy("", (), "ask there; 'heartbeat status' says on which links this node hears nobody")
        yield Finding(WRONG, f"{text} on {here}: it is cut off from {listed(cut_off)}, where all may go on", way)


def _is_about_fencing(report: Report) -> bool:
    return report.code.startswith("fencing.")


def _configuration(reports: Iterable[Report]) -> Iterator[Finding]:
    for report in reports:
        # Lines of a document that nobody has in front of him would say nothing.
        yield Finding(WRONG if report.severity == "error" else RISK, report.at(0).sentence())


def _leftovers(leftovers: list[MoveConstraint]) -> Iterator[Finding]:
    for left in leftovers:
        yield Finding(RISK, left.text, left.remedy)


# What is the matter with nodes and their fencing.


_CLASSIC = {
    "peer is no longer part of the cluster": "nothing was heard from it any more (power, a crash, or all its links)",
    "peer process is no longer available": "its controller had ended and did not come back in time",
}
"""What Pacemaker's scheduler says of a node, and what had happened."""


def about_nodes(status: ClusterStatus, attempts: dict[str, Attempts], told: set[str]) -> Iterator[Finding]:
    """`told`: those of which more is known than that they are missing."""
    for node in status.nodes:
        if node.name in told:
            continue
        trouble = _trouble(node, status, attempts.get(node.name.lower()))
        if trouble is not None:
            yield replace(trouble, node=node.name)


def about_fenced_nodes(status: ClusterStatus) -> Iterator[Finding]:
    """Nodes that run again: why they went down may happen once more."""
    for node in status.nodes:
        record = next((each for each in status.fencing if _has_fenced(each, node)), None)
        if record is None or not node.online or node.unclean or not record.why:
            continue
        if status.summary.updated - record.when < REMEMBERED_S:
            way = remedy("stonith_admin --cleanup -H", node.name, text="{} forgets it")
            yield Finding(RISK, f"node {node.name} {_was_fenced(record, status)}", way)


def about_fencing(status: ClusterStatus, attempts: dict[str, Attempts]) -> Iterator[Finding]:
    # The controller's own sentence says more.
    if not status.summary.fencing_enabled and not any("fencing is off" in each.lower() for each in status.advice):
        yield Finding(
            RISK, "fencing is off: shared data may be damaged when a node is lost", remedy("crm help", "fencing")
        )
    nodes = {node.name.lower(): node for node in status.nodes}
    for target, each in attempts.items():
        node = nodes.get(target)
        if nodes and (node is None or node.unclean):
            continue  # it was removed, and nothing waits for its fencing; or that is told of the node
        # A node that is there again waits for nothing, but the next attempt may fail as well.
        level = RISK if node is not None and node.online else WRONG
        way = remedy("stonith_admin --cleanup -H", each.newest.target, text="once that is mended {} forgets it")
        yield Finding(level, _failed(each), way)


def _trouble(node: NodeView, status: ClusterStatus, attempts: Attempts | None) -> Finding | None:
    name = f"{node.label.replace('Node', ' node').strip().lower() if node.kind != 'cluster' else 'node'} {node.name}"
    failed = f"; {_failed(attempts)}" if attempts is not None else ""
    is_fenced_now = attempts is None and status.summary.fencing_enabled and status.summary.coordinator.quorate
    is_lost = node.unclean and node.kind == "remote" and not (node.is_new and newest_failure(status, node.name) is None)
    if node.kind != "cluster" and not node.online and not is_lost:
        return _unconnected(node, name, status)
    if node.unclean and node.online:
        stops = [each for each in status.failures if (each.node, each.task) == (node.name, "stop")]
        why = f"{stops[0].resource} could not be stopped there" if stops else _WITHOUT_STOP[node.kind]
        text = f"{name} has to be fenced: {why}{failed}"
        return Finding(WRONG, text, remedy("crm node fence", node.name), is_mending=is_fenced_now)
    if node.unclean:
        return Finding(
            WRONG,
            f"{name} is lost and not fenced yet{failed}",
            Remedy("crm node clearstate", (node.name,), "if it is off, 'crm node clearstate' says so"),
            is_mending=is_fenced_now,
        )
    standby = switched_on("standby", node.name)
    if not node.online:
        # Who has a history has been a member since.
        fenced = None if node.has_history else next((each for each in status.fencing if _has_fenced(each, node)), None)
        if fenced is None and node.missing:
            text = "see whether it has power and network; if so, 'crm cluster start' on it"
            way = Remedy("crm cluster start", (node.name,), text)
            return Finding(WRONG, f"{name} is lost: nothing is heard from it any more", way)
        if fenced is None and node.standby:  # as while it is patched
            way = Remedy("crm cluster start", (node.name,), "'crm cluster start' on it")
            return Finding(RISK, f"{name} is in standby, and was stopped in good order", way, deed=standby)
        text = f"{name} is offline{f'; it {_was_fenced(fenced, status)}' if fenced is not None else ''}"
        return Finding(WRONG, text, Remedy("crm cluster start", (node.name,), "'crm cluster start' on it"))
    if node.pending:
        return Finding(RISK, f"{name} is joining")
    if node.standby_on_fail:
        return Finding(
            WRONG, f"{name} is in standby because something failed there", remedy("crm node online", node.name)
        )
    if node.standby:
        return Finding(RISK, f"{name} is in standby", remedy("crm node online", node.name), deed=standby)
    if node.maintenance:
        text, deed = f"{name} is in maintenance: nothing is watched there", switched_on("maintenance", node.name)
        return Finding(RISK, text, remedy("crm node ready", node.name), deed=deed)
    if node.health_colour != "green":
        return Finding(RISK, f"{name} has bad health ({node.health_colour})")
    return None


_WITHOUT_STOP = {"cluster": "its controller is gone", "remote": "no member reaches it", "guest": "it has failed"}


def _unconnected(node: NodeView, name: str, status: ClusterStatus) -> Finding | None:
    """A guest or container that is down is told of as the resource that it is."""
    if node.is_unwanted or (node.kind == "guest" and not node.absent):
        return None
    if node.unclean:
        return Finding(WRONG, f"{name} has not been reached yet", is_mending=status.summary.coordinator.quorate)
    way = Remedy("", (), f"see that pacekeeper-remoted runs on it, then 'crm resource cleanup {node.name}'")
    fenced = None if node.has_history else next((each for each in status.fencing if _has_fenced(each, node)), None)
    failure = newest_failure(status, node.name)
    why = node.absent or (f"it {_was_fenced(fenced, status)}" if fenced is not None else failure and ended(failure))
    if node.absent:
        way = Remedy("", (), "it is taken in by itself when its pacekeeper-remoted answers")
    elif not why:
        way = remedy("crm explain", node.name, text="{} says why")
    level = RISK if node.standby and node.absent else WRONG  # as while it is patched
    return Finding(level, f"{name} is offline{f': {why}' if why else ''}", way)


def _has_fenced(record: FencingView, node: NodeView) -> bool:
    return record.has_fenced and record.target.lower() == node.name.lower()


def _was_fenced(record: FencingView, status: ClusterStatus) -> str:
    ago = f" {in_words(max(0, status.summary.updated - record.when))} ago" if record.when else ""
    return f"was fenced{ago}{f': {_CLASSIC.get(record.why, record.why)}' if record.why else ''}"


def _failed(attempts: Attempts) -> str:
    newest, times = attempts.newest, len(attempts.failed)
    how_often = f" {times} times" if times > 1 else ""
    return f"fencing of {newest.target} has failed{how_often} ({newest.reason or 'no reason was told'})"


# What is the matter with resources: they do not run, fail, or are left alone.


_INFINITELY_OFTEN = 1_000_000
_OFTEN, _JUST_NOW_S = 3, 120
"""So many failures, the last of them so short ago, are more than a risk."""


def about_resources(status: ClusterStatus, idle: list[Idle]) -> Iterator[Finding]:
    if status.summary.maintenance_mode:
        text, deed = "the cluster is in maintenance: nothing is watched", switched_on("maintenance-mode")
        yield Finding(RISK, text, remedy("crm maintenance off"), deed=deed)
    if status.summary.stop_all:
        way = remedy("crm configure property", "stop-all-resources=false")
        yield Finding(RISK, "all resources are stopped on request (stop-all-resources)", way)
    offline = {(node.name,) for node in status.nodes if node.absent or (node.kind == "remote" and not node.online)}
    for each in idle:
        if not each.for_quorum and each.names not in offline:  # of a connection it is told with its node
            yield Finding(WRONG, each.text, each.remedy, each.last, each.names)
    told = {name for each in idle for name in each.names}
    yield from _without_another_node(status, told)
    alone: dict[str, Finding] = {}
    """By what was told to be so: a group as a whole, or one resource."""
    for resource in status.resources:
        if resource.disabled or resource.kind in ("clone", "bundle"):
            continue
        for primitive in resource.primitives():
            name, there = primitive.id, [node for node in primitive.nodes if node.online]
            if primitive.disabled or primitive.not_run or name in told:
                continue
            if len(there) > 1 and not primitive.agent.startswith("stonith:"):
                yield Finding(WRONG, f"{name} runs on {', '.join(node.name for node in there)}: once is meant")
            elif there and not primitive.managed and not _is_in_maintenance(primitive, status):
                whole = resource.maintenance if primitive.maintenance else not resource.managed
                alone[resource.id if whole else name] = _left_alone(resource if whole else primitive)
    yield from alone.values()


def about_failures(status: ClusterStatus, idle: list[Idle]) -> Iterator[Finding]:
    told = {name for each in idle for name in each.names}
    places: dict[str, list[tuple[int, str, int]]] = {}
    for node, histories in status.history:
        for history in histories:
            if history.fail_count > 0 and history.resource not in told:
                found = (history.last_failure, node.name, history.fail_count)
                places.setdefault(history.resource, []).append(found)
    for resource, failures in places.items():
        nodes = ", ".join(node for _, node, _ in failures)
        last, where, count = max(failures)
        failure = newest_failure(status, resource, where)
        said = f" ({_with_task(failure)})" if failure is not None else ""
        often = f" {count} times" if 1 < count < _INFINITELY_OFTEN else ""
        way = remedy("crm resource failures", resource)
        if _OFTEN <= count < _INFINITELY_OFTEN and status.summary.updated - last < _JUST_NOW_S:
            # What is down every few seconds is of no use to anybody, even if it runs at this moment.
            yield Finding(WRONG, f"{resource} fails again and again,{often} on {where}{said}", way, last, (resource,))
        else:
            yield Finding(RISK, f"{resource} has failed{often} on {nodes}{said}", way, last, (resource,))


def _without_another_node(status: ClusterStatus, told: set[str]) -> Iterator[Finding]:
    """What runs, and could not run on any other node for want of its agent or software.

    Where constraints let it run is what somebody wanted, and no risk.
    """
    if not status.summary.symmetric:
        return
    contained = {each.id for top in status.resources if top.kind == "bundle" for each in top.primitives()}
    hosts = [node for node in status.nodes if node.online and node.container not in contained]
    for resource in status.resources:
        for primitive in resource.primitives() if resource.kind in ("primitive", "group") else ():
            banned = {ban.node for ban in status.bans if ban.resource in (resource.id, primitive.id)}
            online = [node.name for node in hosts if node.name not in banned]
            others = [name for name in online if name not in {node.name for node in primitive.nodes}]
            if not primitive.nodes or not others or primitive.id in told:
                continue
            if all(name in primitive.probe_failures for name in others):
                why = "; ".join(dict.fromkeys(primitive.probe_failures[name] for name in others))
                text = f"{primitive.id} can run on {primitive.nodes[0].name} alone; {', '.join(others)}: {why}"
                way = remedy("crm explain", primitive.id, text="{} says what is missing there")
                yield Finding(RISK, text, way, resources=(primitive.id,))


def _left_alone(primitive: ResourceView) -> Finding:
    name = primitive.id
    if primitive.maintenance:
        way, deed = remedy("crm maintenance off", name), switched_on("maintenance", name)
        return Finding(RISK, f"{name} is in maintenance: it is not watched", way, resources=(name,), deed=deed)
    return Finding(
        RISK, f"{name} is unmanaged: it is not recovered", remedy("crm resource manage", name), resources=(name,)
    )


def _is_in_maintenance(primitive: ResourceView, status: ClusterStatus) -> bool:
    """Whether that is why it is left alone: it is told of the cluster, or of its node."""
    return status.summary.maintenance_mode or any(node.maintenance for node in primitive.nodes)


def _with_task(failure: FailureView) -> str:
    said = ended(failure)
    return said if said.startswith(f"{failure.task} ") else f"{failure.task}: {said}"


# One cause, one sentence: what of the configuration's doubts and the cluster's notes a finding says already.


_IN_VAIN = "The same is tried again and again"
"""So begins what the DC says of a transition that it repeats."""
_IGNORED = re.compile(r"constraint (\S+) is ignored: ")


def with_doubts(status: ClusterStatus, idle: list[Idle], reports: list[Report]) -> tuple[list[Idle], list[Report]]:
    """Resources that do not run with the doubt about the configuration that is why, and the doubts that are left.

    The cluster means to start those that wait for each other: it drops an order that can't be kept, every time anew.
    """
    told: list[Report] = []
    found: list[Idle] = []
    for each in idle:
        names = _names(status, each)
        why = [report for report in reports if _is_why(report, names, each)]
        loop = next((report for report in why if report.code == "constraint.loop"), None)
        if loop is None:
            found.append(each)
        elif loop not in told:
            others = [name for other in idle if _is_why(loop, _names(status, other), other) for name in other.names]
            text = f"{listed(others)} {'run' if len(others) > 1 else 'runs'} nowhere: {loop.text}"
            found.append(replace(each, names=tuple(others), text=text, remedy=None))
        told += why
    return found, [report for report in reports if report not in told]


def _is_why(report: Report, names: frozenset[str], idle: Idle) -> bool:
    if report.code == "constraint.nowhere":
        return report.id in names
    return (
        report.code == "constraint.loop"
        and idle.kind == PLANNED
        and bool(names & set(re.findall(r"[^\s,]+", report.text)))
    )


def _names(status: ClusterStatus, idle: Idle) -> frozenset[str]:
    """Of the resources, and of those that they are part of."""
    tops = {top.id for top in status.resources if any(each.id in idle.names for each in top.primitives())}
    return frozenset(idle.names) | tops


def is_told(sentence: str, status: ClusterStatus, idle: list[Idle], texts: Iterable[str], failing: set[str]) -> bool:
    """Whether a note of the cluster says again what a finding says with its cause.

    `texts` are those of the findings, `failing` the resources that they call so.
    """
    told = " ".join(texts)
    if sentence in told:
        return True
    if (void := _IGNORED.match(sentence)) and f" {void[1]}: it is ignored" in told.replace("'", ""):
        return True
    if not status.summary.coordinator.quorate and "no quorum" in sentence:
        return True
    if sentence.startswith(_IN_VAIN) and any(f" {name}_" in sentence for name in failing):
        return True
    subject = sentence.removeprefix("node ").partition(" ")[0]
    named = {name for each in idle for name in each.names}
    # What keeps one member of a group keeps the others.
    groups = [[member.id for member in resource.primitives()] for resource in status.resources]
    together = {member for members in groups if named & set(members) for member in members}
    troubled = {node.name for node in status.nodes if node.unclean or node.absent}
    return subject in named | together | troubled
