"""Whether a cluster is well: what is wrong now, what would go wrong at the next failure, and what to do about it.

One cause is one line, and names what it keeps from running. What follows from it is not told again.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from cib.values.reports import Report
from manage.actions.moving import MoveConstraint
from manage.ground.remedy import Remedy, remedy
from manage.simulation.standstill import Standstill
from manage.status.fencing_attempts import failed_attempts
from manage.status.finding import RISK, UNSEEN, WELL, WRONG, Finding
from manage.status.idle_resources import Idle, idle_resources, listed
from manage.status.model import ClusterStatus
from manage.status.node_findings import about_fenced_nodes, about_fencing, about_nodes
from manage.status.resource_findings import about_failures, about_resources
from manage.status.service_findings import about_services, about_troubled, without_what_moves
from manage.status.told_once import is_told, with_doubts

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
    explains the resources that `idle_resources` names, and `machines` is about what they run on.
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
    return [each.name for each in status.nodes if not each.online and (each.unclean or each.expected_up)]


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
        here = listed([each.name for each in status.nodes if each.online])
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
