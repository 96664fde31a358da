"""Faults during the live migration of a guest that has migrated before. The nodes' clocks differ by minutes."""

from collections.abc import Callable
from unittest.mock import Mock

import pytest

from cib import status
from cib.configuration import node_id
from cib.property_requests import set_property
from cib.requests import Request
from cib.typed_views.status_view import resource_history
from crmd.dc.result_classification import Judgement
from crmd.dc.results import ResultIntake
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from crmd.recorded.cib_view import CibView
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.hypervisor import ARRIVES, ON_BOTH, STAYS
from lrmd.messages import AgentName, Finished, Operation, OperationStatus, ResourceState, ResourceTable
from manage.procedures.wait_idle import plans_of
from manage.state.status.reader import read_status
from pengine import worker
from tests.unit.crmd.stack import cib, dummy, running_cluster
from tests.unit.crmd.without_remotes import no_routes

LIVE = '<meta_attributes id="vm-meta"><nvpair id="vm-live" name="allow-migrate" value="true"/></meta_attributes>'
SOURCE, TARGET, THIRD = "n1", "n2", "n3"
MIGRATION_MS = 3000


class Hosts:
    """The simulator's watches see to it that the guest is started only when no host has it."""

    def __init__(self, target_ahead_ms: int = -300_000) -> None:
        self.cluster = running_cluster(SOURCE, TARGET, THIRD, cib=cib(dummy("vm", meta=LIVE), stonith=True))
        self.cluster.set_clock(TARGET, ahead_ms=target_ahead_ms)
        self.cluster.tempo.agents["migrate_to"] = (MIGRATION_MS, MIGRATION_MS)
        for node in (SOURCE, TARGET, SOURCE):
            self.locate("prefer", node, "100")
            self.end()
        assert self.cluster.where("vm") == [SOURCE]
        self._since = len(self.cluster.trace)

    def change(self, request: Request) -> None:
        self.cluster.ask(THIRD, ApplyCib(1, (request,)))

    def locate(self, name: str, node: str, score: str) -> None:
        xml = f'<rsc_location id="{name}" rsc="vm" node="{node}" score="{score}"/>'
        self.change(Request("modify", section="constraints", xml=xml.encode(), allow_create=True))

    def done(self, *, probes: bool = False) -> list[str]:
        lines = [line.split() for line in self.cluster.trace[self._since :] if " agent " in line and " vm " in line]
        return [f"{words[3]} {words[1]}" for words in lines if probes or words[3] != "monitor"]

    def until(self, operation: str) -> None:
        self.cluster.run_until(lambda: operation in self.done(probes=True))

    def depart(self) -> None:
        self.locate("prefer", TARGET, "100")
        self.until(f"migrate_to {SOURCE}")

    def end(self) -> list[str]:
        """Let everything come to rest; returns where the guest is then."""
        self.cluster.run(1000)
        self.cluster.settle()
        return self.cluster.where("vm")

    def recorded(self, node: str, on: str = "") -> list[tuple[str, str]]:
        document = self.cluster.controller(on or self.cluster.acting_dc()).document
        entries = resource_history(document, node_id(document, node), "vm")
        return [(each.operation, each.migrate_target) for each in entries if not each.interval_ms]

    def new_dc(self) -> None:
        self.cluster.kill_controller(self.cluster.acting_dc())


@pytest.fixture(params=["announced", "unannounced"])
def hosts(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Hosts:
    if request.param != "announced":
        monkeypatch.setattr(worker, "with_announcements", lambda graph: graph)
    return Hosts()


WHOLE = [f"migrate_to {SOURCE}", f"migrate_from {TARGET}", f"stop {SOURCE}"]
KEPT_AWAY: dict[str, Callable[[Hosts], None]] = {
    "ban": lambda hosts: hosts.locate("ban", TARGET, "-INFINITY"),
    "standby": lambda hosts: hosts.cluster.ask(THIRD, UpdateAttribute(1, TARGET, "standby", "on", "forever")),
}


@pytest.mark.parametrize("how", KEPT_AWAY)
def test_banning_the_target_stops_the_guest_on_both_nodes_and_starts_it_once(hosts: Hosts, how: str) -> None:
    hosts.depart()
    KEPT_AWAY[how](hosts)

    (node,) = hosts.end()
    assert node != TARGET
    assert sorted(hosts.done()[1:]) == [f"start {node}", f"stop {SOURCE}", f"stop {TARGET}"]


@pytest.mark.parametrize("dc_changes", [False, True])
def test_unrelated_change_does_not_interrupt_the_migration(hosts: Hosts, dc_changes: bool) -> None:
    hosts.depart()
    hosts.change(set_property("cluster-delay", "55s"))
    if dc_changes:
        hosts.new_dc()

    assert hosts.end() == [TARGET]
    assert hosts.done() == WHOLE


@pytest.mark.parametrize("left", [STAYS, ARRIVES, ON_BOTH])
def test_failed_migrate_to_stops_on_both_nodes_and_stays_visible(hosts: Hosts, left: str) -> None:
    hosts.cluster.machines[SOURCE].resources.faults["vm", "migrate_to"] = AgentFault(left, 1)
    hosts.depart()

    (node,) = hosts.end()
    assert sorted(hosts.done()[1:]) == [f"start {node}", f"stop {SOURCE}", f"stop {TARGET}"]
    hosts.new_dc()
    assert hosts.end() == [node]
    assert len(hosts.done()) == 4
    failures = read_status(hosts.cluster.controller(THIRD).document.to_compact_bytes()).failures
    assert [each.task for each in failures] == ["migrate_to"]


@pytest.mark.parametrize("node", [SOURCE, THIRD])
def test_guest_moved_again_during_migration_is_first_stopped_on_its_source(hosts: Hosts, node: str) -> None:
    """The stop that its source is still owed must not meet it there again."""
    hosts.cluster.tempo.agents["migrate_from"] = (300, 300)
    hosts.depart()
    hosts.until(f"migrate_from {TARGET}")
    hosts.locate("prefer", node, "100")

    assert hosts.end() == [node]
    assert hosts.done()[2:] == [f"stop {SOURCE}", f"migrate_to {TARGET}", f"migrate_from {node}", f"stop {TARGET}"]


def test_failed_migrate_from_stops_on_both_nodes(hosts: Hosts) -> None:
    hosts.cluster.machines[TARGET].resources.faults["vm", "migrate_from"] = AgentFault("fail", 1)
    hosts.depart()

    (node,) = hosts.end()
    assert sorted(hosts.done()[2:]) == [f"start {node}", f"stop {SOURCE}", f"stop {TARGET}"]


@pytest.mark.parametrize("fails", [False, True])
def test_target_stays_tracked_when_only_the_source_was_stopped(hosts: Hosts, fails: bool) -> None:
    """The stop does not reach the target, and then another DC decides."""
    if fails:
        hosts.cluster.machines[SOURCE].resources.faults["vm", "migrate_to"] = AgentFault(ARRIVES, 1)
    hosts.depart()
    KEPT_AWAY["standby"](hosts)
    hosts.cluster.run_until(lambda: hosts.cluster.where("vm") == [TARGET])
    hosts.cluster.cut_messages = lambda _sender, to: to == TARGET
    hosts.until(f"stop {SOURCE}")
    hosts.cluster.run(100)
    assert hosts.cluster.where("vm") == [TARGET]
    hosts.cluster.cut_messages = lambda _sender, _to: False
    hosts.new_dc()

    (node,) = hosts.end()
    assert sorted(hosts.done()[1:]) == [f"start {node}", f"stop {SOURCE}", f"stop {TARGET}"]


def test_target_stays_tracked_when_the_source_history_is_erased(hosts: Hosts) -> None:
    hosts.depart()
    KEPT_AWAY["ban"](hosts)
    hosts.cluster.ask(THIRD, CleanupResource(1, "vm", SOURCE, refresh=True))

    assert hosts.end() in ([SOURCE], [THIRD])


@pytest.mark.parametrize("after_ms", [10, 1500, MIGRATION_MS - 100])
def test_isolated_source_is_fenced_before_the_target_is_cleared(after_ms: int) -> None:
    hosts = Hosts()
    cluster = hosts.cluster
    cluster.fence_ms = MIGRATION_MS + 1000
    hosts.depart()
    cluster.run(after_ms)
    cluster.cut_messages = lambda sender, to: SOURCE in (sender, to)
    cluster.install(TARGET, THIRD, lost=(SOURCE,))
    KEPT_AWAY["ban"](hosts)

    cluster.run_until(lambda: not cluster.machines[SOURCE].powered)
    assert cluster.where("vm") == [TARGET]
    assert hosts.end() == [THIRD]


@pytest.mark.parametrize("action", ["migrate_to", "stop"])
def test_late_unrecorded_migrate_to_causes_a_probe_of_the_target(action: str) -> None:
    hosts = Hosts()
    cib_view, outbox = CibView(hosts.cluster.controller(THIRD)), Mock()
    names = {"CRM_meta_migrate_target": TARGET}
    operation = Operation("vm", AgentName("ocf", "heartbeat", "Dummy"), action, 0, 1, {}, names)
    late = Finished(1, 999, operation, None, 0, OperationStatus.DONE, "", "", 0, 0, 0, 0)
    table = ResourceTable((ResourceState("vm", operation.agent, (), (), (), True),), (), None)
    intake = ResultIntake(
        outbox, cib_view, no_routes(), Mock(judge=lambda _node, _result: Judgement(None, "unexpected", ""))
    )

    intake.missed(SOURCE, (late,), table)

    forgotten = [status.delete_history(cib_view.id_of(TARGET), "vm")]
    assert outbox.write.call_args.args[1] == (forgotten if action == "migrate_to" else [])


def test_refresh_of_a_lost_source_keeps_its_migration_and_the_early_stop() -> None:
    hosts = Hosts()
    cluster = hosts.cluster
    cluster.fence_ms = MIGRATION_MS + 1000
    hosts.depart()
    cluster.run_until(lambda: ("migrate_to", TARGET) in hosts.recorded(SOURCE, on=TARGET))
    cluster.cut_messages = lambda sender, to: SOURCE in (sender, to)
    cluster.install(TARGET, lost=(SOURCE, THIRD))
    hosts.until(f"stop {TARGET}")
    cluster.run(100)
    cluster.install(TARGET, THIRD, lost=(SOURCE,))
    cluster.run(100)
    cluster.ask(THIRD, CleanupResource(7, "vm", SOURCE, refresh=True))
    cluster.run(100)

    assert ("migrate_to", TARGET) in hosts.recorded(SOURCE, on=TARGET)
    assert hosts.recorded(TARGET, on=TARGET) == [("stop", "")]
    KEPT_AWAY["ban"](hosts)
    assert hosts.end() == [THIRD]


@pytest.mark.parametrize("node", [TARGET, ""])
def test_refresh_preserves_a_pending_migration(node: str) -> None:
    hosts = Hosts()
    cluster = hosts.cluster
    hosts.depart()
    cluster.ask(THIRD, CleanupResource(7, "vm", node, refresh=True))
    cluster.run(100)

    assert hosts.recorded(TARGET) == [("monitor", TARGET)]
    assert len(hosts.end()) == 1
    assert f"skipped because a live migration may be in progress: vm on {TARGET}" in cluster.answers[-1][-1].text


def test_target_is_probed_before_the_start_if_the_source_was_fenced(hosts: Hosts) -> None:
    hosts.cluster.results[SOURCE, "vm", "stop"] = (0, 2000)  # the target answers first, so the departure stays
    hosts.depart()
    KEPT_AWAY["ban"](hosts)
    hosts.locate("prefer", SOURCE, "100")
    assert hosts.end() == [SOURCE]
    hosts.cluster.crash_and_view(SOURCE)
    hosts.cluster.run(15_000)

    assert hosts.end() == [THIRD]
    assert hosts.recorded(TARGET) == [("monitor", "")]
    done = hosts.done(probes=True)
    assert f"monitor {TARGET}" in done[done.index(f"start {SOURCE}") : done.index(f"start {THIRD}")]


def test_a_target_that_loses_its_messaging_layer_stops_a_guest_that_has_arrived() -> None:
    hosts = Hosts()
    hosts.depart()
    hosts.cluster.run_until(lambda: hosts.cluster.where("vm") == [TARGET])
    hosts.cluster.heartbeat_dies(TARGET)

    hosts.until(f"stop {TARGET}")
    assert f"migrate_from {TARGET}" not in hosts.done()


def test_migration_cancelled_before_it_starts_causes_a_probe() -> None:
    hosts = Hosts()
    hosts.cluster.results[TARGET, "vm", "monitor"] = (-1, 2000)
    hosts.locate("prefer", TARGET, "100")
    hosts.until(f"monitor {TARGET}")
    hosts.locate("prefer", SOURCE, "100")

    assert hosts.end() == [SOURCE]
    assert hosts.done(probes=True) == [f"monitor {TARGET}"] * 2
    assert hosts.recorded(TARGET) == [("monitor", "")]


def test_completed_migrations_leave_no_records_and_cause_no_actions(hosts: Hosts) -> None:
    assert "migrate_to" not in dict(hosts.recorded(SOURCE))
    assert hosts.recorded(TARGET) == [("stop", "")]
    hosts.new_dc()

    assert hosts.end() == [SOURCE]
    assert hosts.done() == []


@pytest.mark.parametrize("target_ahead_ms", [-300_000, 300_000])
def test_reports_show_one_migration_and_a_running_guest(target_ahead_ms: int) -> None:
    hosts = Hosts(target_ahead_ms)
    cluster = hosts.cluster
    cluster.tempo.agents |= {"migrate_from": (1500, 1500), "stop": (1500, 1500)}
    hosts.depart()
    told = set()
    while not cluster.is_settled():
        data = cluster.controller(THIRD).document.to_compact_bytes()
        told.update(plans_of(data))
        (guest,) = [each for each in read_status(data).resources if each.id == "vm"]
        assert guest.nodes
        assert not guest.failed
        cluster.run(300)

    assert told == {f"migrate vm from {SOURCE} to {TARGET}"}
    assert hosts.done() == WHOLE
    assert not [line for line in cluster.trace if " warning " in line and "vm" in line]
