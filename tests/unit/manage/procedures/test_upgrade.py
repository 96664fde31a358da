"""The upgrade check's place in a rolling restart, and a run without downtime, on fake nodes."""

import re
from functools import partial

import pytest

from cib.tree.xpath_cost import CostGuard
from cib.values.attribute_names import LEFT_RUNNING
from manage.cib_backend import LiveBackend
from manage.health.findings.health_finding import WRONG, Finding
from manage.nodes.rolling_restart import control, maintenance, run_state, service
from manage.procedures import rolling_restart_record as record
from tests.drivers.simulator.scripted_cluster import DEVICE
from tests.simulation.test_bundle_primary import bundle
from tests.unit.fake_nodes import Killed
from tests.unit.manage.procedures.test_rolling_restart import DATABASE, WEB, RestartableNodes

COMMAND = "cluster rolling-restart -y --detach --timeout 60"
HARM = Finding.of(WRONG, "upgrade.start", "the next start of web would fail")


class UpgradableNodes(RestartableNodes):
    """Nodes whose restart keeps the machine running."""

    def __init__(self, monkeypatch, *arguments, **options):
        super().__init__(monkeypatch, *arguments, **options)
        self.jobs, self.while_stopped = [], lambda: None
        self.cluster.power_cut = self._end_daemons
        monkeypatch.setattr("os.execvp", lambda *_: None)
        self.on("rolling-restart poll", lambda call: "exists=yes\nexit=0" if job(call) in self.jobs else "exists=no")

    def _end_daemons(self, name):
        machine = self.cluster.machines[name]
        machine.wanted = False
        for process in (machine.controller, machine.executor, machine.messaging):
            process.die("exit 0")

    def _restart(self, call):
        self.jobs.append(job(call))
        if run_state.load().phase == "restart":
            self.restarted.append(call.node)
            machine = self.cluster.machines[call.node]
            self.cluster.stop_node(call.node)
            self.cluster.run_until(lambda: machine.controller is None)
            self.cluster.run(1000)
            self.while_stopped()
            machine.start_messaging()
            self.start()
            self.after_restart()

    def upgrade(self, options=""):
        self.do(f"{COMMAND} --no-downtime {options}")
        return self.coordinate()

    def resume(self):
        LiveBackend().apply([record.update(run_state.load().record)])
        control.resume(LiveBackend(), control.resumable(LiveBackend()), print, force=False)
        return self.coordinate()

    @property
    def interruptions(self):
        return [line for line in self.cluster.trace if re.search(f"agent (stop|demote) (?!{DEVICE})", line)]


def job(call):
    return call.node, call.words[-1]


def in_maintenance():
    return maintenance.is_held(LiveBackend().parsed())


@pytest.fixture
def cluster(monkeypatch, tmp_path):
    return partial(UpgradableNodes, monkeypatch, tmp_path)


@pytest.fixture
def pinned(cluster):
    """A service that can run only on n2."""
    return cluster(WEB, "location away web -inf: n1")


def test_services_and_primaries_keep_running(cluster):
    nodes = cluster(WEB, *DATABASE)
    nodes.report_replica("n1", 1000, "LATEST")
    run = nodes.upgrade("--update true")
    assert (run.state, sorted(nodes.restarted), nodes.interruptions) == ("finished", ["n1", "n2"], []), run.problem
    assert b"rolling" not in LiveBackend().client().query(section="configuration")
    nodes.do("resource stop web")
    assert nodes.interruptions


def test_a_service_on_a_remote_node_keeps_running(cluster):
    nodes = cluster(
        WEB,
        "primitive far ocf:pacemaker:remote op monitor interval=30s",
        "location there web inf: far",
        remotes=("far",),
    )
    assert "far is a remote node" in nodes.fails(f"{COMMAND} --no-downtime far")
    before, run = nodes.interruptions, nodes.upgrade()
    assert (run.state, nodes.cluster.where("web"), nodes.interruptions) == ("finished", ["far"], before), run.problem


def test_a_bundle_keeps_its_primary(cluster):
    device = f"primitive {DEVICE} stonith:fence_sim pcmk_host_list='n1 n2' outlet=1"
    nodes = cluster(f"xml {bundle()}", device, "property stonith-enabled=true")
    nodes.do("node status-attr base-0 set master-db 100")
    assert any(each.resources.promoted for each in nodes.cluster.machines.values())
    run = nodes.upgrade()
    assert (run.state, nodes.interruptions, nodes.cluster.fence_log) == ("finished", [], []), run.problem


@pytest.mark.parametrize("mode", ["", "--no-downtime"])
def test_a_finding_prevents_the_restart(cluster, mode):
    nodes = cluster(WEB)
    nodes.findings = [HARM]
    assert HARM.text in nodes.fails(f"{COMMAND} {mode}")
    nodes.do(f"{COMMAND} {mode} --update true n2")
    assert (HARM.text in nodes.coordinate().problem, nodes.restarted, in_maintenance()) == (True, [], False)
    nodes.findings = []
    assert (nodes.resume().state, nodes.restarted) == ("finished", ["n2"])


def test_a_check_that_crashes_or_is_missing_is_no_pass(pinned):
    pinned.on("^upgrade-check", (1, "ImportError"), node="n2")
    assert "could not be run on n2: ImportError" in pinned.fails(f"{COMMAND} --no-downtime")
    pinned.on("^upgrade-check", (64, "unknown command"), node="n2")
    assert "not ready" in pinned.fails("cluster upgrade-check")
    assert "could not be run on n2: unknown command" in pinned.fails(f"{COMMAND} --no-downtime")


def test_a_service_that_needs_a_transient_attribute_keeps_running(cluster):
    nodes = cluster(WEB, "location needs web rule -inf: not_defined ready")
    nodes.do("node status-attr n2 set ready 1")
    assert (nodes.upgrade("n2").state, in_maintenance(), nodes.interruptions) == ("finished", False, [])


def test_maintenance_stays_on_while_its_end_would_stop_a_service(cluster):
    nodes = cluster(WEB, "location needs web rule -inf: not_defined ready")
    nodes.do("node status-attr n2 set ready 1")
    nodes.after_restart = partial(nodes.do, "node status-attr n2 delete ready")
    assert "ending maintenance would stop web on n2" in nodes.upgrade("n2").problem
    assert in_maintenance()
    assert "crm maintenance off" not in nodes.on_saved_cib("cluster health")
    nodes.do("node status-attr n2 set ready 1")
    assert (nodes.resume().state, in_maintenance(), nodes.interruptions) == ("finished", False, [])


def test_a_service_that_the_new_agent_does_not_find_is_not_started_again(pinned):
    pinned.while_stopped = partial(pinned.cluster.process_dies, "n2", "web")
    assert "ending maintenance would start web" in pinned.upgrade("n2").problem
    assert "stays in maintenance mode" in pinned.succeeds("cluster rolling-restart --abort").err
    assert (in_maintenance(), pinned.cluster.started("web")) == (True, 1)


def test_a_start_state_is_undone(pinned):
    pinned.cluster.machines["n2"].start_state = "standby"
    run = pinned.upgrade("n2")
    assert (run.state, pinned.interruptions) == ("finished", [])
    assert "n2: restored standby=off" in [each.text for each in run.events]


def test_the_maintenance_of_a_user_is_not_taken_over(pinned):
    pinned.do("maintenance on")
    assert "already in maintenance mode" in pinned.fails(f"{COMMAND} --no-downtime")


def test_no_node_restarts_after_a_user_has_ended_maintenance(pinned):
    pinned.kill_at("rolling-restart poll")
    with pytest.raises(Killed):
        pinned.upgrade("n2")
    pinned.do("maintenance off")
    assert (pinned.coordinate().state, pinned.restarted) == ("stopped", [])
    assert (pinned.resume().state, pinned.interruptions) == ("finished", [])


@pytest.mark.parametrize("phase", ["unmanage", "restart", "manage", "verify"])
def test_a_killed_run_is_resumed(pinned, monkeypatch, phase):
    pinned.do(f"{COMMAND} --no-downtime n2")
    pinned.kill_when(lambda _: run_state.load().phase == phase)
    with pytest.raises(Killed):
        pinned.coordinate()
    pinned.is_killed = False
    monkeypatch.setattr(service, "is_running", lambda: False)
    assert (pinned.resume().state, pinned.restarted, pinned.interruptions) == ("finished", ["n2"], [])
    assert not in_maintenance()


def test_a_run_finishes_on_a_large_cib(cluster, monkeypatch):
    nodes = cluster(WEB, "property " + " ".join(f"note-{number}=x" for number in range(900)))
    monkeypatch.setattr(CostGuard, "on", True)
    assert (nodes.upgrade().state, in_maintenance(), nodes.interruptions) == ("finished", False, [])


@pytest.mark.parametrize(("dc_version", "state"), [("1.2.0-2e132445", "finished"), ("2.0.0", "stopped")])
def test_the_mark_that_a_dc_of_release_1_2_cannot_delete_does_not_stop_a_run(cluster, monkeypatch, dc_version, state):
    monkeypatch.setattr("crmd.recorded.cib_view.VERSION", dc_version)
    monkeypatch.setattr("crmd.recorded.cib_view.CibView.clear_marks", lambda *_: [])
    nodes = cluster(WEB, "location away web -inf: n1")
    assert (nodes.upgrade("n2").state, nodes.interruptions) == (state, [])
    assert (LEFT_RUNNING.encode() in LiveBackend().read()) == (state == "stopped")
