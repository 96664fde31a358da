"""Command forms, checks and hints that users of crmsh 5 rely on."""

import pytest

from manage.cib_backend import LiveBackend
from manage.configuration.checks.agents_check import check_agents
from manage.configuration.checks.default_hints import default_hints
from manage.configuration.checks.resources_check import check_for_cluster
from manage.configuration.editing.working_copy import WorkingCopy
from tests.transcripts.pengine.clusters import read
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

STATEFUL = "primitive s ocf:pacekeeper:Stateful"
MONITORED = f"configure {STATEFUL} op monitor interval=60s op monitor interval=5s role=Promoted"


@pytest.fixture
def cib(tmp_path, monkeypatch):
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path))
    path = tmp_path / "cib/cib.xml"
    path.parent.mkdir()
    path.write_text(TWO_NODES)
    return path


def edited(*lines):
    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    for line in lines:
        copy.enter(line)
    return copy


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("configure set s.monitor.60.on-fail ignore", "interval=60s on-fail=ignore"),
        ("configure set s.monitor.1min.interval 20s", "interval=20s"),
        ("configure primitive id=x Dummy", "primitive x Dummy"),
        ("configure group id=g s", "group g s"),
        ("configure node alpha attributes #cpu=2", "#cpu=2"),
        ("node utilization alpha set cpu=4", "utilization cpu=4"),
    ],
)
def test_accepted_forms(cib, line, shown):
    ran = run(cib, MONITORED, line, "configure show")
    assert not ran.failed, ran.err
    assert shown in ran.out


@pytest.mark.parametrize(
    ("path", "error"),
    [
        ("s.monitor.interval", "intervals 60s, 5s"),
        ("s.monitor.5.timout", "has no"),
        ("t.fake", "matches 2 values"),
        ("op-options.timeout", "op_defaults timeout=VALUE"),
        ("u.fake", "no object 'u'"),
    ],
)
def test_set_rejects_ambiguous_and_unknown_paths(cib, path, error):
    before = run(cib, MONITORED, "configure primitive t Dummy params rule #uname eq alpha fake=1 params fake=2").cib
    ran = run(cib, f"configure set {path} 20")
    assert error in ran.err
    assert ran.cib == before


def test_trace_finds_an_interval_in_another_spelling(cib):
    assert run(cib, MONITORED, "resource trace s monitor 60", "configure show s").out.count("op monitor") == 2


@pytest.mark.parametrize(("name", "severity"), [("vacuum", "warning"), ("monitor2", "warning"), ("montior", "error")])
def test_an_operation_that_the_metadata_omits_is_accepted_unless_it_is_a_misspelt_monitor(name, severity):
    reports = check_agents(edited(f"{STATEFUL} op {name} interval=10s"), None)
    assert [each.severity for each in reports if each.code == "agent.operation.unknown"] == [severity]


def test_unknown_operation_is_an_error_only_if_it_is_new_and_recurring():
    copy = edited(f"{STATEFUL} op monitor_Slave interval=10s")
    once = edited(f"{STATEFUL} op monitor_Slave timeout=10s")
    for checked, severity in ((copy, "error"), (once, "warning"), (WorkingCopy(copy.cib), "warning")):
        (found,) = (each for each in check_agents(checked, None, whole=True) if each.code == "agent.operation.unknown")
        assert found.severity == severity
        assert "op monitor role=Slave" in found.text


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("clone c s meta interleave=false", "set promotable true"),
        ("clone c s meta promotable=false", "set interleave true"),
        ("monitor s:Master 3s", "role=Promoted"),
        ("property enable-startup-probes=true", "deprecated"),
    ],
)
def test_hints_are_given_once(line, hint):
    copy = edited(STATEFUL, line)
    (found,) = default_hints(copy, verbose=True)
    assert hint in found
    assert not list(default_hints(WorkingCopy(copy.cib), verbose=True))


def test_stopped_node_shows_its_stored_configuration_but_cannot_edit_it(cib):
    ran = run(cib, "configure", "show vip", "primitive x Dummy", backend=LiveBackend())
    assert ran.out.startswith("primitive vip")
    assert "may be out of date" in ran.err
    assert (ran.failed, ran.cib) == (True, TWO_NODES)


def test_get_property_names_the_spelling_in_effect(cib):
    ran = run(cib, "configure property fencing-timeout=71", "configure get_property stonith-timeout")
    assert ran.out == "71\n"
    assert "uses the value of fencing-timeout" in ran.err


@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("ra info cluster", "no-quorum-policy"),
        ("ra info pacemaker-fenced", "pcmk_host_map"),
        ("history info", "Nodes: alpha beta\nResources: "),
    ],
)
def test_listings(cib, line, text):
    assert text in run(cib, line).out


@pytest.mark.slow
def test_health_script_runs_the_health_checks(cib):
    assert run(cib, "script run health").out == run(cib, "cluster health").out != ""


@pytest.mark.parametrize("line", ["group g d far", "order o d far", "order o d vpn far"])
@pytest.mark.parametrize("node", ["far", "n1"])
def test_connection_cannot_be_ordered_after_a_resource_on_its_own_node(line, node):
    resources = "primitive far ocf:pacemaker:remote\nprimitive d ocf:heartbeat:Dummy\nprimitive vpn ocf:heartbeat:Dummy"
    root = read(f"node n1\nnode far\n{resources}\nhistory n1 far start 0\nhistory {node} d start 0").root
    root.find(".//node[@uname='far']").attrib.update({"id": "far", "type": "remote"})
    root.find(".//node_state[@uname='far']").attrib.update({"id": "far", "remote_node": "true"})
    copy = WorkingCopy(root)
    copy.enter(line)
    assert [each.code for each in check_for_cluster(copy, None, dict)] == (["remote.order"] if node == "far" else [])


def test_short_timeout_is_mentioned_once_on_a_terminal():
    copy = edited(f"{STATEFUL} op start timeout=1s")
    (found,) = default_hints(copy, verbose=True)
    assert "the start timeout is 1s" in found
    assert not [*default_hints(copy, verbose=False), *default_hints(WorkingCopy(copy.cib), verbose=True)]
