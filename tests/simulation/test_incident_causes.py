"""Whole clusters record the true cause of each outage, whatever else happens at the same time."""

from datetime import UTC, datetime

import pytest

from cib.property_requests import set_property
from cib.requests import Request
from crmd import running_drill_record
from crmd.events import ClientAsked
from crmd.incidents.recorder import PAUSE_MS
from crmd.messages import ApplyCib, Fence, UpdateAttribute
from ipc.change_intent import Intent
from lab.simulator.bundles import CLONED, meta
from lab.simulator.scenario import connection, primitive
from lab.simulator.world import BOOT_OFFSET_MS
from lrmd.messages import AgentTraits
from manage.state.history.incidents import timeline
from pengine.causes import root_cause_tracing, scheduler_input_history
from tests.drivers.simulator.incidents.actions import Action
from tests.drivers.simulator.incidents.cluster import run_seed
from tests.drivers.simulator.incidents.observer import IncidentLog
from tests.drivers.simulator.incidents.oracle import Episode, Tally
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage
from tests.drivers.sweep.outage_faults import OUTAGES
from tests.drivers.sweep.outage_setups import OutageSetup
from tests.simulation.remote_stage import location

pytestmark = pytest.mark.simulation

MEMBERS = ("a", "b", "c")
ORDER = '<rsc_order id="db-first" first="db" then="site"/>'


class Site(Stage):
    """a is the DC. The group `site` prefers `home`, and `db` prefers c."""

    def __init__(self, constraints="", resources="", home="b", traits=None):
        remotes = () if home in MEMBERS else (home,)
        cib = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair id="fencing" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes>{"".join(f'<node id="{name}" uname="{name}"/>' for name in MEMBERS)}</nodes>
<resources><primitive id="{DEVICE}" class="stonith" type="fence_sim"><instance_attributes id="fence-ia">
<nvpair id="hosts" name="pcmk_host_list" value="a b c r1"/><nvpair id="outlet" name="outlet" value="1"/>
</instance_attributes></primitive>{connection(home) if home == "r1" else ""}
<group id="site">{primitive("ip")}{primitive("web")}</group>{primitive("db")}{resources}</resources>
<constraints>{location("site", home, 100)}{location("db", "c", 100)}{constraints}</constraints>
</configuration><status/></cib>"""
        super().__init__(*MEMBERS, cib=cib, remotes=remotes)
        self.recorded = IncidentLog(self)
        for machine in self.machines.values():
            machine.resources.traits = traits
        self.boot(*MEMBERS, *remotes)
        self.run(10)
        self.install(*MEMBERS)
        self.run(3000)

    def change(self, *requests, user="alice", intent=None):
        self.give("a", ClientAsked(1, ApplyCib(1, requests, intent=intent), user, "crm"))
        self.run(20)

    def add(self, section, xml):
        self.change(Request("modify", section, xml=xml.encode(), allow_create=True))

    def decoy(self):
        self.change(set_property("remark", str(self.now)), user="bob")

    def history(self):
        """Let the cluster recover, and return each incident's cause, whether it was planned, and its outages."""
        self.run(8000)
        found = self.recorded.incidents()
        return [(each.cause, each.is_planned, sorted(one.service for one in each.outages)) for each in found]


def ban_if(expression):
    return f'<rsc_location id="ban" rsc="site"><rule id="rule" score="-INFINITY">{expression}</rule></rsc_location>'


@pytest.mark.parametrize("node", ["a", "b", "r1"])
def test_a_shutdown_is_not_blamed_on_the_last_change(node):
    site = Site(home=node)
    site.results[node, "web", "stop"] = (-1, 2000)
    site.decoy()
    site.remotes[node].stop_messaging() if node in site.remotes else site.stop_node(node)
    site.decoy()
    assert site.history() == [(f"{node} was shut down", True, ["site"])]


def test_a_view_that_overtakes_the_leave_announcement_is_not_a_node_loss():
    site = Site()
    site.goodbye_ms = 1000
    site.stop_node("b")
    site.run(500)
    site.crash_and_view("b", 0)
    assert site.history() == [("b was shut down", True, ["site"])]


def test_a_move_names_its_author_and_includes_dependent_services():
    site = Site(ORDER)
    site.decoy()
    site.add("constraints", location("db", "a", 500))
    site.decoy()
    assert site.history() == [("alice changed the configuration with crm (at-db-a)", True, ["db", "site"])]
    reasons = {each.service: each.stop.reason for each in site.recorded.incidents()[0].outages}
    assert reasons == {"db": "moves-away", "site": "required"}


def test_a_planned_move_is_described_by_its_intent():
    site = Site()
    site.decoy()
    constraint = Request("modify", "constraints", xml=location("db", "a", 500).encode(), allow_create=True)
    site.change(constraint, set_property("remark", "x"), intent=Intent("1", "moved db to a"))
    site.decoy()
    assert site.history() == [("alice moved db to a", True, ["db"])]
    assert timeline(site.recorded.incidents()[0])[-1].text == "db running on a"


@pytest.mark.parametrize(("name", "is_restart"), [("level", False), ("config", True)])
def test_a_reload_is_not_an_outage(name, is_restart):
    site = Site(traits=AgentTraits(restart_parameters=("config",)))

    def set_parameter(name, value):
        pair = f'<instance_attributes id="ia"><nvpair id="{name}" name="{name}" value="{value}"/></instance_attributes>'
        site.change(Request("modify", "resources", xml=primitive("web", pair).encode()))

    set_parameter("level", 1)
    assert site.history() == []
    assert any("reload-agent web" in line for line in site.trace)
    set_parameter(name, 2)
    assert site.history() == [("alice changed the configuration with crm (site)", True, ["site"])] * is_restart


def test_changes_that_are_observed_together_are_not_blamed_on_the_last_author(monkeypatch):
    site = Site()
    monkeypatch.setattr(scheduler_input_history, "RESOURCES_PER_SECOND", 0)
    site.decoy()
    site.add("constraints", location("db", "b", 1))
    site.add("constraints", location("db", "a", 500))
    site.decoy()
    assert site.history() == [("the configuration was changed (at-db-a)", True, ["db"])]


def test_a_failed_check_is_unplanned_and_names_the_attribute():
    site = Site(ban_if('<expression id="e" attribute="check" operation="eq" value="0"/>'))
    site.decoy()
    for node, name in (("b", "load"), ("b", "check"), ("c", "check")):
        site.ask("a", UpdateAttribute(2, node, name, "0", "reboot"))
    assert site.history() == [("attribute check on b changed to 0", False, ["site"])]


def test_a_time_based_rule_is_not_blamed_on_a_change():
    start = datetime.fromtimestamp(BOOT_OFFSET_MS // 1000 + 4, UTC).isoformat()
    site = Site(ban_if(f'<date_expression id="e" operation="gt" start="{start}"/>'))
    site.decoy()
    assert site.history() == [("a time-based rule or a timeout took effect", True, ["site"])]


def test_simultaneous_failures_are_separate_incidents():
    site = Site()
    site.process_dies("b", "web")
    site.process_dies("c", "db")
    assert sorted(site.history()) == [
        ("monitor of db failed on c (not running)", False, ["db"]),
        ("monitor of web failed on b (not running)", False, ["site"]),
    ]


def test_a_dependent_joins_the_incident_and_is_traced_only_after_the_failover(monkeypatch):
    site, decide, states = Site(ORDER), root_cause_tracing._decide, []  # noqa: SLF001
    monkeypatch.setattr(
        root_cause_tracing, "_decide", lambda *given: states.append(site.state("a").idle) or decide(*given)
    )
    site.results["b", "web", "start"] = (-1, 2000)
    site.crash_and_view("c")
    assert site.history() == [("c lost (no heartbeat on any link)", False, ["db", "site"])]
    assert set(states) == {True}


@pytest.mark.parametrize("resource", ["web", ""])
def test_a_refresh_is_not_an_outage(resource):
    site = Site()
    site.results["b", "web", "monitor"] = (-1, 2000)
    site.clients.refresh(resource)
    site.run(1500)
    assert site.recorded.incidents() == site.history() == []


def test_a_refresh_that_finds_the_service_stopped_is_an_outage():
    site = Site()
    site.process_dies("c", "db")
    site.clients.refresh("db")
    assert site.history() == [("a probe found db not running on c", False, ["db"])]


def test_services_in_a_guest_share_the_incident_of_its_virtual_machine():
    site = Site(location("vm", "b", 100), primitive("vm", meta("vm", {"remote-node": "g1"})), home="g1")
    earlier = len(site.history())
    assert site.where("web") == ["g1"]
    site.results["b", "vm", "monitor"] = (7, 10)
    site.run_until(lambda: not site.where("vm"))
    site.results.clear()
    assert site.history()[earlier:] == [("monitor of vm failed on b (not running)", False, ["site", "vm"])]


def test_a_new_group_member_is_not_an_outage():
    site = Site()
    site.results["b", "cache", "start"] = (-1, 2000)
    site.add("resources", f'<group id="site">{primitive("cache")}</group>')
    assert (site.history(), site.where("cache")) == ([], ["b"])


@pytest.mark.parametrize("report_ms", [0, 3000], ids=["fenced first", "lost first"])
def test_a_failed_stop_and_its_fencing_are_one_incident(report_ms):
    site = Site(home="c")
    site.fence_report_ms = report_ms
    site.results["c", "db", "stop"] = (1, 10)
    site.process_dies("c", "db")
    assert site.history() == [("monitor of db failed on c (not running)", False, ["db", "site"])]
    assert site.recorded.incidents()[0].steps[-1].event.code == "fenced"


@pytest.mark.parametrize(
    ("report_ms", "cause"), [(0, "c fenced at the request of alice"), (3000, "fencing of c requested by alice")]
)
def test_a_manual_fencing_is_one_incident(report_ms, cause):
    site = Site(ORDER)
    site.fence_report_ms = report_ms
    site.give("a", ClientAsked(1, Fence(1, "c", "reboot"), asker="alice"))
    assert site.history() == [(cause, False, ["db", "site"])]


def test_a_move_during_a_manual_fencing_is_not_blamed_on_the_fencing():
    site = Site(location("r1", "c", 100), home="r1")
    site.fence_report_ms = 3000
    site.give("a", ClientAsked(1, Fence(1, "c", "reboot"), asker="bob"))
    site.run(100)
    site.add("constraints", location("site", "a", 500))
    assert ("alice changed the configuration with crm (at-site-a)", True, ["site"]) in site.history()


@pytest.mark.parametrize("alone_ms", [0, 300, 2000])
def test_a_returning_node_does_not_report_its_own_absence_as_an_outage(alone_ms):
    site = Site()
    site.crash_and_view("b")
    site.run(6000)
    site.results["b", "web", "start"] = (-1, 3000)
    site.boot("b")
    site.run(10)
    if alone_ms:
        site.install("b")
        site.run(alone_ms)
    site.install(*MEMBERS)
    assert site.history() == [("b lost (no heartbeat on any link)", False, ["site"]), ("b joined", True, ["site"])]
    assert "software_stopped" not in [each.code for each in site.recorded.ended["b"]]


def test_a_withdrawn_absence_is_not_listed_while_the_cluster_is_busy():
    site = Site(location("site", "a", 500))
    site.stop_node("b")
    site.run(6000)
    site.results["b", "web", "monitor"] = (-1, 1000)
    site.boot("b")
    site.run(10)
    site.install(*MEMBERS)
    for _ in range(40):
        site.run(100)
        assert site.recorded.incidents() == []


def test_a_drill_is_the_cause_of_its_own_moves_only():
    site, mark = Site(), running_drill_record.DrillMark("k", "move", "b", "root", "a", BOOT_OFFSET_MS // 1000)
    for step in (running_drill_record.write, running_drill_record.hold, running_drill_record.erase):
        site.change(*step(site.controller("a").document, mark))
        site.run(1000)
    site.clients.set_standby("b", on=True)
    assert [each[0] for each in site.history()] == ["drill --move b by root"] * 2 + ["b was put in standby"]


@pytest.mark.parametrize("inside", ["", primitive("app")], ids=["container only", "with a primitive"])
@pytest.mark.parametrize(("replicas", "per_host", "away"), [(1, 1, ["shop"]), (2, 1, []), (2, 2, [])])
def test_a_bundle_is_served_while_one_replica_serves(inside, replicas, per_host, away):
    runtime = f'<podman image="shop" replicas="{replicas}" replicas-per-host="{per_host}"/>'
    bans = "".join(location("shop", node, "-INFINITY") for node in MEMBERS[:per_host])
    site = Site(bans, f'<bundle id="shop">{runtime}{inside}</bundle>')
    assert site.where(f"shop-podman-{replicas - 1}")
    site.clients.refresh("shop")
    assert site.history() == []
    site.process_dies(site.where("shop-podman-0")[0], "shop-podman-0")
    site.run_until(lambda: bool(site.where("shop-podman-0")), 70_000)
    assert [each[1:] for each in site.history()] == [(False, away)]
    assert [(each.code, each.services) for each in site.recorded.incidents()] == [("operation_failed", ["shop"])]


@pytest.mark.parametrize("seed", [3, 6])
def test_random_incidents_have_true_causes(seed):
    tally = Tally()
    run_seed(seed, 3, tally)
    assert tally.counts["incidents"] >= 3
    assert tally.has_passed, tally.remarks


def test_the_oracle_rejects_the_cause_of_another_service():
    site, tally = Site(), Tally()
    site.process_dies("c", "db")
    site.history()
    other = Action("crash", lambda: None, [{"code": "operation_failed"}], "mail")
    tally.judge("", Episode(0, [other], ended={("c", "mail")}), site.recorded.incidents(), 0)
    assert tally.counts == {"incidents": 1, "false cause": 1, "false outage": 1, "missed outage": 1}


def test_the_decisive_part_of_one_update_is_the_cause():
    site = Site('<rsc_ticket id="needs" rsc="db" ticket="T" loss-policy="stop"/>')
    for granted in ("true", "false"):
        states = "".join(f'<ticket_state id="{name}" granted="{granted}"/>' for name in "STU")
        site.add("status", f"<tickets>{states}</tickets>")
        site.run(1000)
    assert site.history() == [("ticket T was revoked", False, ["db"])]


@pytest.mark.parametrize("lost", ["a", "b"], ids=["DC", "member"])
@pytest.mark.parametrize("delay_ms", [PAUSE_MS // 5, 400], ids=["read after the join", "read before the join"])
def test_no_member_records_a_recovery_on_the_lost_node(lost, delay_ms, monkeypatch):
    """A member has joined the DC after four message delays, and receives the record of the loss after six."""
    site = Site(home=lost)
    monkeypatch.setattr("tests.drivers.simulator.scripted_cluster.MESSAGE_MS", delay_ms)
    site.crash_and_view(lost)
    site.run(20_000)
    for node in set(MEMBERS) - {lost}:
        (incident,) = site.recorded.ended[node]
        assert [(each.service, list(each.nodes)) for each in incident.outages] == [("site", site.where("web"))]
        assert incident.detection_ms >= 1000


def set_role(site, role):
    site.add("resources", f'<group id="site">{meta("site", {"target-role": role})}</group>')


@pytest.mark.parametrize("stop_ms", [10, 600, 3000])
def test_a_requested_stop_is_planned_downtime_however_long_it_takes(stop_ms):
    site = Site()
    site.results["b", "web", "stop"] = site.results["b", "ip", "stop"] = (-1, stop_ms)
    set_role(site, "Stopped")
    site.run(stop_ms + 8000)
    set_role(site, "Started")
    assert site.history() == [("site was stopped and started on request", True, ["site"])]
    least, most = site.recorded.incidents()[0].outages[0].bounds(0, BOOT_OFFSET_MS + site.now)
    assert 7000 <= least <= 8100
    assert 8000 <= most - stop_ms <= 9200


def test_a_requested_stop_that_fails_slowly_is_one_unplanned_incident():
    site = Site()
    site.results["b", "web", "stop"] = (1, 3000)
    set_role(site, "Stopped")
    assert site.history() == [("attempt to stop web on b failed (exit code 1)", False, ["site"])]


@pytest.mark.parametrize("is_restarting", [True, False])
def test_a_promotion_score_is_a_cause_only_while_its_service_is_up(is_restarting):
    def score(value):
        site.ask("b", UpdateAttribute(2, "b", f"master-{CLONED}", value, "reboot"))

    tie = '<rsc_colocation id="tie" rsc="site" with-rsc="pgs" with-rsc-role="Promoted" score="INFINITY"/>'
    site = Site(
        tie + location("pgs", "b", 100),
        f'<clone id="pgs">{meta("pgs", {"promotable": "true", "clone-max": "1"})}{primitive(CLONED)}</clone>',
    )
    score("100")
    assert (site.history(), site.where("web")) == ([], ["b"])
    site.results["b", CLONED, "demote"] = (-1, 3000)
    if is_restarting:
        changed = '<instance_attributes id="new"><nvpair id="list" name="node_list" value="a b"/></instance_attributes>'
        site.add("resources", f'<primitive id="{CLONED}">{changed}</primitive>')
    site.run(500)
    score("-INFINITY")
    site.run(6000)
    score("100")
    causes = f"attribute master-{CLONED} on b changed to -INFINITY", "alice changed the configuration with crm (pgs)"
    assert site.history() == [(causes[is_restarting], is_restarting, ["pgs", "site"])]


def test_tolerated_failures_count_towards_the_detection_time_and_downtime():
    tolerance = (
        '<instance_attributes id="t"><nvpair id="t1" name="tolerated-failures" value="3"/></instance_attributes>'
    )
    monitor = f'<operations><op id="slow" name="monitor" interval="2s">{tolerance}</op></operations>'
    site = Site(
        location("job", "b", 100), f'<primitive id="job" class="ocf" provider="lab" type="Sim">{monitor}</primitive>'
    )
    site.results["b", "job", "monitor"] = (1, 10)
    broken_ms = site.run_until(lambda: not site.where("job"))
    site.results.clear()
    site.history()
    (incident,) = site.recorded.incidents()
    assert 6000 < broken_ms <= incident.detection_ms <= incident.outages[0].bounds(0, incident.ended)[1] < 10_000


@pytest.mark.parametrize("after_command_ms", [0, 100, 700])
def test_a_dc_that_rejoins_while_its_bmc_acts_causes_one_outage(after_command_ms):
    cluster = OutageSetup.parse("pair-dc", "patient").make_cluster()
    recorded = IncidentLog(cluster)
    cluster.power.delay_ms = (100, 100)
    cluster.power.latency_ms = (1500, 1500)
    cluster.boot_later = lambda *_: None
    for machine in cluster.machines.values():
        machine.power_on()
    cluster.world.run(cluster.world.now + 40_000)
    link = OUTAGES["link"].script(cluster, "n1")
    next(link)
    cluster.power.stalls_before_command["n2"] = 1
    while not cluster.world.reached["stalls before a power command"]:
        assert cluster.world.step(120_000)
    cluster.world.run(cluster.world.now + after_command_ms)
    next(link, None)
    cluster.world.run(cluster.world.now + 40_000)

    (incident,) = recorded.ended["n2"]
    assert [step.text for step in incident.steps] == ["n1 lost (no heartbeat on any link)", "n1 fenced"]
    assert [each.nodes for each in incident.outages if each.down_at] == [("n2",)]
