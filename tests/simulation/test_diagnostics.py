"""Every diagnostic command against every kind of resource and node, on a node that runs no part of the service."""

from functools import partial

import pytest

from crmd.messages import CleanupResource
from lab.simulator.nodes import agents
from lab.simulator.scenario import connection, primitive
from lrmd.events import AgentExited
from manage.frontend.cib_source import FileOrigin
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.view_models.health_findings import health
from manage.frontend.view_models.resource_details import resource_details
from manage.health import assessment
from manage.state.status.service_status import read_status_with_services
from tests.simulation.diagnosed_cluster import KINDS, Kind, cluster, saved
from tests.unit.crmsh.shell import run

pytestmark = pytest.mark.simulation

REASON, OUTPUT = "cannot open the data", "FATAL: <data> is on a read-only file system"
REPLICATED = ["clone", "cloned group", "bundle without primitive", "container of bundle", "primitive in bundle"]


@pytest.fixture(autouse=True)
def _agents_print_errors(monkeypatch, tmp_path):
    monkeypatch.setattr(agents, "AgentExited", partial(AgentExited, exit_reason=REASON, error_lines=(OUTPUT,)))
    monkeypatch.setattr("manage.state.history.log_locations.log_of", lambda _: tmp_path / "ha-log")
    (tmp_path / "ha-log").touch()


def status(stage):
    return read_status_with_services(stage.controller("a").document.to_bytes())


def service(stage):
    return next(each for each in status(stage).services if each.name == "svc")


def console(cib):
    return SnapshotCache(FileOrigin(cib, cib.name), assessment).snapshot()


def crash(stage, kind):
    """End the first victim on its first host, and wait for the recovery."""
    host = kind.hosts[0]
    stage.process_dies(host, next(each for each in kind.victims if host in stage.where(each)))
    before = len(stage.graphs)
    stage.run_until(lambda: len(stage.graphs) > before, 70_000)
    stage.run(1000)
    stage.settle()


def assert_error_output_is_shown(cib):
    assert f"| {OUTPUT}" in run(cib, "resource failures svc").out
    assert f"| {OUTPUT}" in run(cib, "history resource svc").out
    assert {each.lines for each in resource_details(console(cib), "svc").error_output} == {(OUTPUT,)}


@pytest.mark.parametrize("name", KINDS)
def test_healthy_service(name, tmp_path):
    stage = cluster(KINDS[name])
    cib = saved(stage, tmp_path)

    assert service(stage).state == "runs"
    assert "CRITICAL" not in run(cib, "cluster health").out
    assert run(cib, "resource failures svc").out == "No failed operations.\n"
    assert resource_details(console(cib), "svc").resource.level == "well"
    assert OUTPUT[-20:] not in cib.read_text()


@pytest.mark.parametrize("name", KINDS)
def test_start_fails_on_every_host(name, tmp_path):
    stage = cluster(KINDS[name], failing="start")
    cib = saved(stage, tmp_path)

    first = run(cib, "cluster health").out.splitlines()[0]
    assert first.startswith("CRITICAL")
    assert REASON in first
    assert "crm resource failures" in first
    assert REASON in run(cib, "explain svc").out.splitlines()[0]
    assert REASON in health(console(cib)).findings[0].cause
    assert service(stage).state == "down"
    assert REASON in service(stage).cause
    assert_error_output_is_shown(cib)


@pytest.mark.parametrize("name", KINDS)
def test_recovered_failure(name, tmp_path):
    stage = cluster(KINDS[name])
    crash(stage, KINDS[name])
    cib = saved(stage, tmp_path)

    findings = run(cib, "cluster health").out
    assert REASON in findings
    assert "CRITICAL" not in findings
    assert service(stage).state == "troubled"
    assert_error_output_is_shown(cib)

    stage.ask("a", CleanupResource(1, "svc", ""))
    stage.run(3000)
    assert run(saved(stage, tmp_path), "resource failures svc").out == "No failed operations.\n"


@pytest.mark.parametrize("name", KINDS)
def test_lost_host_is_the_only_cause(name, tmp_path):
    stage = cluster(KINDS[name])
    lost = "r1" if "r1" in KINDS[name].hosts else "b"
    stage.fence_ms = 50_000
    (stage.power_cut if lost == "r1" else stage.crash_and_view)(lost)
    stage.run_until(lambda: stage.told("fence.asked"))
    cib = saved(stage, tmp_path)

    assert service(stage).awaited == (() if name in REPLICATED else (lost,))
    assert f"node {lost} is lost" in run(cib, "cluster health").out
    explanation = run(cib, "explain svc").out.splitlines()[0]
    assert f"{lost} may still be running" in explanation or f"fencing of {lost}" in explanation


def test_group_that_waits_for_fencing_blames_no_member(tmp_path):
    stage = cluster(KINDS["group"])
    stage.fence_ok = False
    stage.crash_and_view("b")
    stage.run(3000)

    assert "crm explain" not in [each.action for each in console(saved(stage, tmp_path)).remedies("fs")]


@pytest.mark.parametrize("name", REPLICATED)
def test_one_instance_is_enough(name, tmp_path):
    kind = KINDS[name]
    stage = cluster(kind)
    stage.results = {("b", victim, "start"): (1, 50) for victim in kind.victims}
    crash(stage, kind)

    assert (service(stage).state, len(service(stage).nodes)) == ("troubled", 1)
    assert REASON in run(saved(stage, tmp_path), "explain svc").out.splitlines()[0]


def test_failure_of_a_guest_is_shown_for_its_virtual_machine(tmp_path):
    stage = cluster(KINDS["on guest node"])
    crash(stage, Kind("", ("vm",)))

    assert OUTPUT in run(saved(stage, tmp_path), "resource failures vm").out


def test_invalid_parameter_names_the_node_and_the_reason(tmp_path):
    stage = cluster(KINDS["primitive"])
    stage.results = {("b", "svc", "start"): (6, 50)}
    crash(stage, KINDS["primitive"])

    assert f"configuration error on b: {REASON}" in run(saved(stage, tmp_path), "cluster health").out


def test_earlier_failure_is_not_the_cause_of_an_outage():
    kind = Kind(primitive("svc"), ("svc",), ("b", "c", "a"))
    stage = cluster(kind)
    stage.clients.prefer("svc", "c")
    stage.results = {("c", "svc", "start"): (1, 50), ("a", "svc", "start"): (-1, 1500)}
    stage.run(20_000)
    assert (stage.where("svc"), service(stage).state) == (["b"], "troubled")

    stage.crash_and_view("b")
    for state in ("waits", "changing"):
        stage.run_until(lambda state=state: service(stage).state == state)
        assert (service(stage).since, service(stage).cause) == (0, "")


def test_output_of_an_earlier_failure_is_not_shown(monkeypatch):
    stage = cluster(KINDS["primitive"])
    crash(stage, KINDS["primitive"])
    monkeypatch.setattr(agents, "AgentExited", AgentExited)
    crash(stage, KINDS["primitive"])

    assert [each.error_lines for each in status(stage).failures] == [()]


@pytest.mark.parametrize(("host", "state"), [("b", "waits"), ("r1", "unknown")])
def test_dead_remote_node_is_not_online_while_members_try_to_connect(host, state, tmp_path):
    kind = Kind(connection("r1") + primitive("svc"), ("svc",), (host, "c"))
    stage = cluster(kind, remotes=("r1",) if host == "b" else (), fenceable="a b c", deadtime_ms=15_000)
    stage.power_cut("r1")
    stage.crash_and_view("b")
    stage.run(1500)
    assert service(stage).state in ("changing", "unknown")
    stage.run(5000)
    cib = saved(stage, tmp_path)

    assert service(stage).state == state
    assert "RemoteOFFLINE: [ r1 ]" in run(cib, "status").out
    findings = run(cib, "cluster health").out
    assert "CRITICAL     remote node r1" in findings
    assert "to remote node r1" in findings
