"""Test cases for options that the controller, executor or fencer implements, run in a simulated cluster.

Each case observes the calls to agents and fence devices. Times are whole seconds of simulated time.
"""

import asyncio
import tempfile
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from lxml import etree

from cib.configuration import cluster_options, node_id
from cib.property_requests import set_property
from cib.requests import Request
from cib.typed_views.status_view import resource_history
from crmd.daemon.daily_fencing_check import DailyFencingCheck
from crmd.daemon.nightly_drill import NightlyDrill
from crmd.daemon.scheduler_input_files import InputFiles
from crmd.daemon.scheduler_input_writer import InputWriter
from crmd.events import ClientAsked, FromHeartbeat
from crmd.messages import ApplyCib, Fence
from heartbeat.messages import SelfReset, SelfResets
from lab.simulator.nodes.agents import AgentFault
from lrmd.messages import OcfExit, OperationStatus
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.failover_readiness.local_checks import check_local_node
from manage.health.failover_readiness.node_facts import Scope
from manage.state.status.conditions import cluster_of
from tests.drivers.simulator.scripted_cluster import Stage
from tests.transcripts.pengine.clusters import read
from tests.unit.crmd.monitoring.test_health_monitor import Dc as HealthDc
from tests.unit.crmd.stack import cib as stack_cib
from tests.unit.options.effect import Effect

NODES = ("n1", "n2", "n3")
AGENT = "ocf:pacekeeper:Dummy"
UNFENCED = "option stonith-enabled=false"
DEVICE = "primitive fence stonith:fence_sim params 'pcmk_host_list=n1 n2 n3 n4 n5' outlet=fence"
FENCED = f"option stonith-enabled=true; {DEVICE}"
A = f"primitive a {AGENT} op monitor interval=10s"
ON_N3 = "location l a 50 n3"
TRUE = -1
"""The value in `Stage.results` that makes an agent report the resource's actual state."""


class Watched(Stage):
    """A simulated cluster that records every agent call with its time. n1 becomes DC."""

    def __init__(self, configuration: str, nodes: tuple[str, ...] = NODES) -> None:
        root = read(configuration.replace("; ", "\n")).root
        del root.attrib["execution-date"]
        self.asked: list[tuple[int, str]] = []
        super().__init__(*nodes, cib=etree.tostring(root, encoding="unicode"))

    def fault_of(self, node, operation):
        action = "probe" if (operation.action, operation.interval_ms) == ("monitor", 0) else operation.action
        self.asked.append((self.now, f"{action} {operation.resource} {node}"))
        return super().fault_of(node, operation)

    def up(self, *names: str, for_s: int = 2) -> Watched:
        self.boot(*names or self.names)
        self.run(20)
        self.install(*names or self.names)
        self.run(for_s * 1000)
        return self

    def times(self, what: str, since: int = 0) -> list[int]:
        """Return the times of the agent calls that start with `what`."""
        return [round((at - since) / 1000) for at, asked in self.asked if asked.startswith(what) and at >= since]

    def fenced(self, since: int = 0) -> list[int]:
        """Return the times at which fence agents were started."""
        lines = (line.split() for line in self.trace if " fence agent " in line)
        return [round((int(words[0]) - since) / 1000) for words in lines if words[4] in ("reboot", "off")]

    def change(self, *requests: Request) -> None:
        self.ask("n1", ApplyCib(1, requests))

    def history(self, node: str, resource: str):
        document = self.controller("n1").document
        return resource_history(document, node_id(document, node), resource)


EFFECTS: list[Effect] = []


def effect(place: str, name: str, seen: dict[str | None, object]) -> Callable:
    def enter(play: Callable[[str], object]) -> Callable[[str], object]:
        EFFECTS.append(Effect(place, name, play, seen))
        return play

    return enter


# joining and leaving nodes


@effect("cluster", "dc-deadtime", {None: [0], "20s": [20]})
def when_a_node_is_fenced_that_does_not_come_up(setting):
    return Watched(f"{FENCED}; option {setting}; {A}").up("n1", "n2", for_s=25).fenced()


@effect("cluster", "shutdown-lock", {None: [0], "true": []})
def when_a_resource_starts_elsewhere_after_a_shutdown(setting):
    cluster = Watched(f"{UNFENCED} {setting}; {A}; {ON_N3}").up()
    cluster.stop_node("n3")
    cluster.run(30_000)
    return cluster.times("start a", since=2020)


@effect("cluster", "shutdown-lock-limit", {None: [], "20s": [21]})
def when_a_locked_resource_starts_elsewhere(setting):
    return when_a_resource_starts_elsewhere_after_a_shutdown(f"shutdown-lock=true {setting}")


@effect("cluster", "shutdown-escalation", {None: [], "20s": [20]})
def when_a_node_stops_a_resource_itself_that_the_cluster_does_not_get_to(setting):
    after = f"primitive b {AGENT} op stop timeout=100s; location m b 50 n2; order o Mandatory a b"
    cluster = Watched(f"{UNFENCED} {setting}; {A}; {ON_N3}; {after}").up()
    cluster.results["n2", "b", "stop"] = (TRUE, 90_000)
    cluster.stop_node("n3")
    cluster.run(30_000)
    return cluster.times("stop a", since=2020)


@effect("cluster", "no-quorum-policy", {None: False, "fence": True, "suicide": True})
def whether_a_node_reboots_that_is_cut_off(setting):
    cluster = Watched(f"{FENCED}; option {setting}; {A}").up()
    cluster.install("n3", lost=("n1", "n2"))
    cluster.run(2000)
    return any("n3 reset: " in line for line in cluster.trace)


@effect("cluster", "no-quorum-policy", {None: [], "freeze": ["n3"], "ignore": ["n3"]})
def what_goes_on_where_a_node_is_in_no_view(setting):
    cluster = Watched(f"{UNFENCED} {setting}; {A}; {ON_N3}").up()
    cluster.lose_view("n3")
    cluster.run(2000)
    return cluster.where("a")


# fencing


def _loses_n3(configuration: str, *, for_s: int = 5, **device: object) -> Watched:
    cluster = Watched(f"{configuration}; {A} meta priority=1; {ON_N3}").up()
    vars(cluster).update(device)
    cluster.crash_and_view("n3", detect_ms=0)
    cluster.run(for_s * 1000)
    return cluster


@effect("cluster", "fencing-enabled", {None: ["n3"], "false": []})
def who_is_fenced(setting):
    return [target for _, target in _loses_n3(f"option {setting}; {DEVICE}").fence_log]


@effect("cluster", "fencing-action", {None: ["reboot"], "reboot": ["reboot"], "off": ["off"]})
def what_the_device_is_asked(setting):
    trace = _loses_n3(f"{FENCED}; option {setting}").trace
    return [line.split()[-2] for line in trace if " fence agent " in line]


@effect("cluster", "fencing-timeout", {None: True, "3s": False})
def whether_a_slow_device_is_waited_for(setting):
    return bool(_loses_n3(f"{FENCED}; option {setting}", for_s=12, fence_report_ms=10_000).where("a"))


@effect("cluster", "fencing-max-attempts", {None: 5, "2": 2})
def how_often_fencing_is_tried_in_half_a_minute(setting):
    cluster = _loses_n3(f"{FENCED}; option {setting}", for_s=30, fence_ok=False)
    return len(cluster.told("fence.ordered"))


@effect("cluster", "priority-fencing-delay", {None: [48], "15s": [63]})
def when_the_node_with_the_more_important_part_is_fenced(setting):
    cluster = Watched(f"{FENCED}; option {setting}; {A} meta priority=1; location l a 50 n2", ("n1", "n2")).up()
    cluster.install("n1", lost=("n2",))  # A node that is off would get no delay.
    cluster.run(100_000)
    return cluster.fenced(since=2020)


@effect("cluster", "concurrent-fencing", {None: [0, 0], "false": [0, 3]})
def when_two_lost_nodes_are_fenced(setting):
    cluster = Watched(f"{FENCED} pcmk_action_limit=-1; option {setting}; {A}", (*NODES, "n4", "n5")).up()
    cluster.fence_ms = 3000
    cluster.power_cut("n4")
    cluster.power_cut("n5")
    cluster.install(*NODES, lost=("n4", "n5"))
    cluster.run(8000)
    return cluster.fenced(since=2020)


@effect("cluster", "fencing-reaction", {None: ["reset:"], "panic": ["reset:"], "stop": ["leaves;"]})
def what_a_node_does_that_was_fenced_and_lives(setting):
    cluster = Watched(f"{FENCED}; option {setting}; {A}").up()
    cluster.crash_and_view = lambda _name: None
    cluster.ask("n1", Fence(1, "n3", "off", 10_000))
    cluster.run(2000)
    return sorted({line.split()[2] for line in cluster.trace if "n3 reset: " in line or "n3 leaves; " in line})


@effect("cluster", "fencing-watchdog-timeout", {None: [], "-1": [6], "10s": [10]})
def when_a_resource_is_recovered_without_a_device(setting):
    cluster = Watched(f"option stonith-enabled=true {setting}; {A}; {ON_N3}").up()
    promises = tuple(SelfReset(name, cluster.messaging(name).generation, 3000) for name in NODES)
    for name in NODES:
        cluster.give(name, FromHeartbeat(SelfResets(promises)))
    cluster.run(1000)
    cluster.crash_and_view("n3", detect_ms=0)
    cluster.run(15_000)
    return cluster.times("start a", since=3020)


@effect("cluster", "fencing-check-time", {None: [4], "13:00": [13], "never": []})
def at_which_hours_devices_are_checked(setting):
    cluster = Watched(f"{FENCED}; option {setting}").up()

    def is_due(hour: int) -> bool:
        now, at = (cluster.state("n1"), cluster.controller("n1").document), datetime(2030, 1, 1, hour, tzinfo=UTC)
        return DailyFencingCheck(lambda: now, print, print, print, lambda: at).is_due()

    return list(filter(is_due, range(24)))


@effect("cluster", "health-check-interval", {None: [0, 60, 120], "2min": [0, 120], "0": []})
def when_the_background_health_check_runs(setting):
    dc = HealthDc(Watched(f"{FENCED}; option {setting}").up().controller("n1").document)
    dc.read()
    return dc.at(0, 30, 60, 90, 120)


@effect("cluster", "drill-time", {None: [5, 6, 7], "23:00": [0, 1, 2, 23], "never": []})
def at_which_hours_the_drill_is_due(setting):
    cluster = Watched(f"{FENCED}; option {setting}").up()

    def is_due(hour: int) -> bool:
        now, at = (cluster.state("n1"), cluster.controller("n1").document), datetime(2030, 1, 1, hour, tzinfo=UTC)
        return NightlyDrill(Path(), lambda: now, print, print, print, lambda: at).due() is not None

    return list(filter(is_due, range(24)))


@effect("device", "provides", {None: [], "unfencing": ["n1", "n2", "n3"]})
def who_is_let_in_by_a_device(setting):
    cluster = Watched(f"{FENCED} meta {setting}; {A}").up(for_s=4)
    return sorted(line.split()[3] for line in cluster.trace if " lets " in line)


# scheduling and action requests


@effect("cluster", "cluster-recheck-interval", {None: 0, "10s": 3})
def how_often_a_quiet_cluster_decides(setting):
    cluster = Watched(f"{UNFENCED} {setting}").up()
    cluster.graphs.clear()
    cluster.run(30_000)
    return len(cluster.graphs)


@effect("cluster", "transition-delay", {None: [0], "5s": [5]})
def when_a_change_is_acted_on(setting):
    cluster = Watched(f"{UNFENCED} {setting}; {A}").up(for_s=20)
    cluster.change(set_property("stop-all-resources", "true"))
    cluster.run(10_000)
    return cluster.times("stop a", since=20_020)


@effect("cluster", "cluster-delay", {None: [], "5s": [25]})
def when_an_order_without_an_answer_counts_as_failed(setting):
    cluster = Watched(f"{UNFENCED} {setting}; {A}; {ON_N3}").up()
    cluster.machines["n3"].executor.stall()
    cluster.change(set_property("stop-all-resources", "true"))
    cluster.run(30_000)
    return [round((at - 2020) / 1000) for at, _, note in cluster.notes if note.event == "action.lost"]


def _four(action: str, setting: str, meta: str = "") -> Watched:
    """Return a cluster with two resources on each of two nodes, where `action` takes three seconds."""
    lines = [f"primitive r{n} {AGENT} meta {meta}; location l{n} r{n} 50 n{n % 2 + 1}" for n in range(4)]
    cluster = Watched("; ".join((f"{UNFENCED} {setting}", *lines)), ("n1", "n2"))
    cluster.results = {(node, f"r{n}", action): (TRUE, 3000) for n in range(4) for node in cluster.names}
    return cluster


@effect("cluster", "batch-limit", {None: [0, 0, 0, 0], "1": [0, 3, 6, 9]})
@effect("cluster", "node-action-limit", {None: [0, 0, 0, 0], "1": [0, 0, 3, 3]})
def when_slow_starts_begin(setting):
    return _four("start", setting).up(for_s=15).times("start")


@effect("cluster", "migration-limit", {None: [0, 0], "1": [0, 3]})
def when_the_guests_of_a_node_begin_to_migrate(setting):
    cluster = _four("migrate_to", setting, "allow-migrate=true").up()
    cluster.stop_node("n2")
    cluster.run(4000)
    return cluster.times("migrate_to", since=2020)


@effect("cluster", "enable-startup-probes", {None: 3, "false": 0})
def on_how_many_nodes_a_resource_is_looked_for(setting):
    return len(Watched(f"{UNFENCED} {setting}; {A}").up().times("probe a"))


@effect("cluster", "remove-after-stop", {None: 1, "true": 2})
def how_often_a_node_is_asked_for_a_resource_that_was_stopped_there(setting):
    cluster = Watched(f"{UNFENCED} {setting}; {A}; {ON_N3}").up()
    cluster.change(set_property("stop-all-resources", "true"))
    cluster.run(2000)
    cluster.change(set_property("stop-all-resources", "false"))
    cluster.run(2000)
    return len(cluster.times("probe a n3"))


@effect("cluster", "cancel-removed-actions", {None: [0], "false": [0, 10, 20]})
def when_a_monitor_runs_that_was_removed(setting):
    cluster = Watched(f"{UNFENCED} {setting}; {A} meta default-monitor=false").up()
    cluster.change(Request("delete", xpath="//op"))
    cluster.run(20_000)
    return cluster.times("monitor a")


@effect("cluster", "enable-acl", {None: "CibApplied", "true": "Failed"})
def what_a_user_without_rights_is_answered(setting):
    cluster = Watched(f"{UNFENCED} {setting}").up()
    cluster.give("n2", ClientAsked(1, ApplyCib(1, (set_property("cluster-name", "mine"),)), "anna"))
    cluster.run(500)
    return type(cluster.answers[-1][2]).__name__


@effect("cluster", "pe-input-series-max", {None: 3, "2": 2, "0": 0, "-1": 3})
def how_many_of_three_inputs_are_kept(setting):
    limit = cluster_options(Watched(f"{UNFENCED} {setting}").up().controller("n1").document).inputs_max

    async def keep(directory: Path) -> int:
        written: asyncio.Queue = asyncio.Queue()
        writer = InputWriter(InputFiles(directory), written.put_nowait)
        for number in range(3):
            writer.keep(number, "input", b"<cib/>", 1, limit)
        writer.keep(3, "error", b"<cib/>", 1, 1)  # written last, so it marks completion
        writing = asyncio.create_task(writer.run())
        while "pe-error" not in (await written.get()).text:
            pass
        writing.cancel()
        return len(list(directory.glob("pe-input-*")))

    with tempfile.TemporaryDirectory() as directory:
        return asyncio.run(keep(Path(directory)))


# failures


def _starts(cluster: Watched) -> dict[str, int]:
    return Counter(asked.split()[-1] for _, asked in cluster.asked if asked.startswith("start a"))


@effect("cluster", "start-failure-is-fatal", {None: {"n3": 1, "n1": 1}, "false": {"n3": 2}})
def where_a_resource_is_started_whose_first_start_fails(setting):
    cluster = Watched(f"{UNFENCED} {setting}; {A}; {ON_N3}")
    cluster.machines["n3"].resources.faults["a", "start"] = AgentFault("fail", 1)
    return _starts(cluster.up(for_s=5))


def _dies(configuration: str, for_s: int = 12) -> Watched:
    cluster = Watched(f"{configuration}; {ON_N3}").up()
    cluster.process_dies("n3", "a")
    cluster.run(for_s * 1000)
    return cluster


@effect("resource", "migration-threshold", {None: ["n3"], "1": ["n1"]})
def where_a_resource_runs_after_a_failure(setting):
    return _dies(f"{UNFENCED}; {A} meta {setting}").where("a")


@effect("resource", "failure-timeout", {None: ["n1"], "20s": ["n3"]})
def where_a_resource_runs_long_after_a_failure(setting):
    return _dies(f"{UNFENCED}; {A} meta migration-threshold=1 {setting}", for_s=35).where("a")


@effect("resource", "start-retry-delay", {None: 1, "5s": 3})
def how_often_a_failing_start_is_attempted(setting):
    cluster = Watched(f"{UNFENCED}; {A} meta {setting}", ("n1",))
    cluster.results["n1", "a", "start"] = (OcfExit.GENERIC, 20)
    return len(cluster.up(for_s=25).times("start a"))


def _after_death_with(change: Request | None) -> tuple[list[int], list[str]]:
    cluster = Watched(f"{UNFENCED}; {A}; {ON_N3}").up()
    if change is not None:
        cluster.change(change)
    cluster.run(1000)
    cluster.process_dies("n3", "a")
    cluster.run(9000)
    return cluster.times("monitor a", since=2020)[:1], cluster.where("a")


@effect("cluster", "maintenance-mode", {None: ([8], ["n3"]), "true": ([], [])})
def whether_a_resource_is_watched_and_recovered(setting):
    return _after_death_with(set_property(*setting.split("=")) if setting else None)


@effect("resource", "maintenance", {None: ([8], ["n3"]), "true": ([], [])})
@effect("resource", "is-managed", {None: ([8], ["n3"]), "false": ([8], [])})
def whether_one_resource_is_watched_and_recovered(setting):
    name, _, value = setting.partition("=")
    pair = f'<nvpair id="m-1" name="{name}" value="{value}"/>'
    xml = f'<primitive id="a"><meta_attributes id="m">{pair}</meta_attributes></primitive>'.encode()
    return _after_death_with(Request("modify", section="resources", xml=xml) if setting else None)


@effect("clone", "notify", {None: 0, "true": 3})
def how_many_instances_hear_that_they_were_started(setting):
    return len(Watched(f"{UNFENCED}; {A}; clone k a meta {setting}").up().times("notify a"))


# operations


@effect("operation", "interval", {"10s": [0, 10, 20], "7s": [0, 7, 14, 21]})
def when_a_resource_is_monitored(setting):
    return Watched(f"{UNFENCED}; primitive a {AGENT} op monitor {setting}").up(for_s=25).times("monitor a")


@effect("operation", "enabled", {None: [0, 10, 20], "false": []})
@effect("operation", "start-delay", {None: [0, 10, 20], "4s": [4, 14, 24]})
@effect("operation", "interval-origin", {None: [0, 10, 20], "2020-01-01T00:00:03Z": [3, 13, 23]})
def when_a_resource_is_monitored_every_ten_seconds(setting):
    return when_a_resource_is_monitored(f"interval=10s {setting}")


@effect("operation", "role", {None: ["n3"], "Started": ["n3"], "Stopped": ["n1", "n2", "n3"]})
def where_a_resource_is_monitored(setting):
    cluster = Watched(f"{UNFENCED}; {A} {setting}; {ON_N3}").up()
    return sorted(asked.split()[-1] for _, asked in cluster.asked if asked.startswith("monitor a"))


class _Promoting(Watched):
    """A cluster whose agent reports the promoted role."""

    monitor_says = OcfExit.OK

    def fault_of(self, node, operation):
        super().fault_of(node, operation)
        if operation.action in ("promote", "demote", "stop"):
            self.monitor_says = OcfExit.RUNNING_PROMOTED if operation.action == "promote" else OcfExit.OK
        return AgentFault("fail", 1, self.monitor_says) if operation.interval_ms and self.monitor_says else None


@effect(
    "operation",
    "on-fail",
    {None: "monitor demote stop start promote monitor monitor", "demote": "monitor demote promote monitor monitor"},
)
def what_follows_a_failure_of_a_promoted_instance(setting):
    clone = f"{A} role=Promoted {setting}; clone k a meta promotable=true"
    cluster = _Promoting(f"{UNFENCED}; node n1 new master-a=10; {clone}", ("n1",)).up()
    cluster.asked.clear()
    cluster.monitor_says = OcfExit.FAILED_PROMOTED
    cluster.run(20_000)
    return " ".join(asked.split()[0] for _, asked in cluster.asked)


def _slow_start(setting: str, for_s: int) -> Watched:
    cluster = Watched(f"{UNFENCED}; {A} op start {setting}; {ON_N3}")
    cluster.results["n3", "a", "start"] = (TRUE, 8000)
    return cluster.up(for_s=for_s)


@effect("operation", "timeout", {None: ["n3"], "5s": ["n1"]})
def where_a_resource_runs_that_starts_slowly_on_one_node(setting):
    return _slow_start(setting, for_s=12).where("a")


@effect("resource", "default-monitor", {None: ["n3"], "false": []})
def where_a_resource_without_operations_runs_after_a_crash(setting):
    stage = Watched(f"{UNFENCED}; defaults rsc priority=0 {setting}; primitive a {AGENT}; {ON_N3}").up()
    stage.process_dies("n3", "a")
    stage.run(11_000)
    return stage.where("a")


@effect("resource", "immediate-monitor", {None: [0], "false": [8]})
def when_a_crashed_resource_is_stopped(setting):
    stage = Watched(f"{UNFENCED}; defaults rsc priority=0 {setting}; {A}; {ON_N3}").up()
    stage.process_dies("n3", "a")
    stage.machines["n3"].container_died("a")
    stage.run(10_000)
    return stage.times("stop a", since=2020)


def local_facts(meta, parameters=""):
    copy = WorkingCopy.from_bytes(stack_cib(nodes=("n1",)).encode())
    copy.enter(f"primitive a ocf:pacekeeper:Dummy {parameters} meta priority=0 {meta}")
    cluster = cluster_of(copy.document, 0)
    parts = check_local_node(cluster, cluster.nodes[0], float("inf"), Scope(["a"], "n1"))
    return next(each for part in parts for each in part.resources.values())


def compared_files(meta):
    return [item.name for item in local_facts(meta).items]


@effect("resource", "disposable-data", {None: "local", "/usr/bin": "disposable"})
@effect("resource", "replicated-data", {None: "local", "/usr/bin": "replicated"})
def where_the_data_is(setting):
    return local_facts(setting, "datadir=/usr/bin").data["/usr/bin"]


@effect("resource", "files", {None: [], "/srv/absent": ["/srv/absent"]})
def which_files_are_compared(setting):
    return compared_files(setting)


@effect("resource", "exclude-files", {None: ["/srv/absent"], "/srv/a*": []})
def which_files_remain_to_be_compared(setting):
    return compared_files(f"files=/srv/absent {setting}")


@effect("operation", "tolerated-failures", {None: 10, "2": 30})
def when_a_failing_monitor_causes_a_stop(setting):
    stage = Watched(f"{UNFENCED}; {A} {setting}; {ON_N3}").up()
    stage.results["n3", "a", "monitor"] = (OcfExit.GENERIC, 10)
    while not stage.times("stop a") and len(stage.times("monitor a")) < 6:
        stage.run(100)
    return stage.times("stop a")[0] - stage.times("monitor a")[0]


@effect("operation", "record-pending", {None: ["start"], "false": []})
def what_the_status_shows_as_under_way(setting):
    history = _slow_start(setting, for_s=4).history("n3", "a")
    return [entry.operation for entry in history if entry.status == OperationStatus.PENDING]


CARRIED_OUT = tuple(EFFECTS)
