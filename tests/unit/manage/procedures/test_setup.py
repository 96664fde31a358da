"""The steps of setting up a cluster and its services, on fake nodes."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from manage.access import web_console
from manage.cib_backend import LiveBackend
from manage.importers.pacemaker_and_heartbeat.corosync_conf import read_corosync_conf
from manage.importers.pacemaker_and_heartbeat.from_pacemaker import PacemakerCluster
from manage.nodes.joining import firewalld
from manage.nodes.joining.messages import Finding, Member
from manage.nodes.joining.token import JoinToken
from manage.nodes.setup import join as joining
from tests.unit.crmsh.cluster import test_adopting
from tests.unit.fake_nodes import FakeNodes

JOIN = f"cluster join 192.0.2.1 {JoinToken(b'f' * 16, b's' * 12).text}"
GEO = "cluster geo_init -s east=192.0.2.10,west=192.0.2.20 -t data"


@pytest.fixture
def nodes(monkeypatch, tmp_path):
    lines = "property cluster-name=east", "primitive web ocf:heartbeat:Dummy", "location home web 100: n2"
    return FakeNodes(monkeypatch, tmp_path, *lines)


@pytest.mark.parametrize(("code", "fails"), [(0, False), (firewalld.NOT_INSTALLED, False), (1, True)])
def test_ports_are_opened_on_all_nodes_that_have_firewalld(nodes, code, fails):
    nodes.on(firewalld.RECORD, lambda call: (code if call.node == "n2" else 0, ""))
    assert nodes.crm("cluster init firewalld").failed == fails
    assert nodes.ran(f"{firewalld.RECORD} pacekeeper$") == ["n1", "n2"]


@pytest.mark.parametrize(("option", "down", "installed"), [("-y", [], ["n1", "n2"]), ("", [], []), ("-y", ["n2"], [])])
def test_ssh_keys_need_approval_and_all_nodes(nodes, option, down, installed):
    nodes.on("ssh-keygen|authorized_keys", lambda call: f"{call.node}\nssh-ed25519 AAAA\n")
    nodes.unreachable.update(down)
    nodes.crm(f"cluster init ssh {option}")
    assert nodes.ran("authorized_keys") == installed


@pytest.mark.parametrize("problem", ["", "^ls ", "sha256sum"])
def test_a_geo_site_is_set_up_on_all_nodes_or_on_none(nodes, monkeypatch, problem):
    for name in ("CONF", "KEY"):
        monkeypatch.setattr(f"manage.geo_tickets.booth_files.{name}", str(nodes.root / name))
    nodes.on("^ls |sha256sum|booth-generator|ip .*addr")
    if problem:
        nodes.on(problem, (66, ""), node="n2")
    result = nodes.crm(GEO)
    assert result.failed == bool(problem), result.err
    assert nodes.ran("^write-file .*CONF") == ([] if problem else ["n1", "n2"])
    assert (b"g-booth" in LiveBackend().read()) != bool(problem)


@pytest.mark.parametrize("can_copy", [True, False])
def test_another_console_starts_only_after_it_has_the_users(nodes, monkeypatch, can_copy):
    monkeypatch.setattr(web_console.systemd_unit, "SYSTEMD", nodes.root)
    monkeypatch.setattr(web_console, "prepare_console", lambda: None)
    monkeypatch.setattr(web_console, "_when_ready", lambda: web_console.RunningConsole(["https://n1"], ""))
    monkeypatch.setattr(web_console, "CONSOLE_OPTIONS", nodes.root / "options")
    nodes.on("^crm console enable", "https://n2")
    if not can_copy:
        nodes.on("^write-file ", (1, "No space left on device"))
    result = nodes.crm("cluster remote enable", "console enable 7631 --behind 192.0.2.9 --all")
    assert (nodes.root / "options").read_text() == "OPTIONS=--port 7631 --behind 192.0.2.9\n"
    assert nodes.ran("^systemctl restart") == ["n1"]
    assert nodes.ran("^crm console enable 7631 --behind 192.0.2.9$") == ["n2"] * can_copy
    assert (result.failed, "https://n2" in result.out) == (not can_copy, can_copy)


@pytest.mark.parametrize(
    ("options", "objections", "migrates"),
    [("-y", [], True), ("", [], False), ("-y --dry-run", [], False), ("-y", [Finding("a stop has failed")], False)],
)
def test_a_migration_from_pacemaker_needs_its_checks_and_approval(nodes, monkeypatch, options, objections, migrates):
    theirs = PacemakerCluster(read_corosync_conf(test_adopting.CONF, "conf"), b"key", test_adopting.theirs())
    steps = Mock(inspect_cluster=lambda **_: theirs, migration_objections=lambda _: objections)
    steps.adopt.return_value = theirs.document
    monkeypatch.setattr("manage.importers.pacemaker_and_heartbeat.pacemaker_procedure.from_pacemaker", steps)
    monkeypatch.setattr("manage.importers.pacemaker_and_heartbeat.heartbeat_control.is_running", lambda: False)
    monkeypatch.setattr("manage.importers.pacemaker_and_heartbeat.pacemaker_control.node_name", lambda: "n1")
    result = nodes.crm(f"cluster adopt {options}")
    assert (steps.adopt.called, "has been migrated" in result.err) == (migrates, migrates), result.err
    assert ("differences after the migration:\n  the nodes communicate" in result.out) != bool(objections)


def test_a_node_does_not_return_to_heartbeat_while_another_runs_services(nodes, monkeypatch):
    monkeypatch.setattr("manage.importers.pacemaker_and_heartbeat.from_heartbeat.is_adopted", lambda _: True)
    monkeypatch.setattr("manage.importers.pacemaker_and_heartbeat.from_heartbeat.will_fence", lambda _: False)
    in_maintenance = []

    def roll_back(*_, **__):
        in_maintenance.append(b'name="maintenance-mode" value="true"' in LiveBackend().read())

    monkeypatch.setattr("manage.importers.pacemaker_and_heartbeat.from_heartbeat.roll_back", roll_back)
    assert "roll back n2 first" in nodes.crm("cluster adopt --back -y").err
    nodes.crm("node standby n2", wait=True)
    assert "now run the same command on n2" in nodes.crm("cluster adopt --back -y").err
    assert in_maintenance == [True]


@pytest.fixture
def join(nodes, monkeypatch):
    """Replace the connection to the inviting node, and the steps that install files on this machine."""
    steps = Mock()
    welcome = Mock(remote=None, replaceable=False, engine="heartbeat", members=[Member("n2", ())], sbd=None)
    steps.run_join_checks.return_value = Mock(welcome=welcome, findings=())
    for name in ("run_join_checks", "join_as_member", "finish_node_setup"):
        monkeypatch.setattr(joining, name, getattr(steps, name))
    for name in ("about_name", "other_software", "corosync_conflicts"):
        monkeypatch.setattr(joining, name, lambda *_, **__: ())
    monkeypatch.setattr(joining, "connect", lambda *_: nullcontext())
    nodes.on("^firewall-cmd ")
    return steps


def test_a_running_node_does_not_join_another_cluster(nodes, join):
    assert "already running" in nodes.crm(f"{JOIN} -F").err
    assert join.method_calls == []


@pytest.mark.parametrize(
    ("obstacle", "refused", "accepted"), [("finding", "-y", "-F"), ("name", "", "-y"), ("files", "", "-y")]
)
def test_a_join_changes_nothing_until_its_obstacle_is_overridden(nodes, join, obstacle, refused, accepted):
    nodes.stop("n1")
    join.run_join_checks.return_value.findings = [Finding("the clocks differ")] * (obstacle == "finding")
    join.run_join_checks.return_value.welcome.replaceable = obstacle == "name"
    if obstacle == "files":
        (nodes.directories.config / "ha.cf").touch()
    assert nodes.crm(f"{JOIN} {refused}").failed
    assert not nodes.crm(f"{JOIN} {accepted}").failed
    steps = [call[0] for call in join.method_calls]
    assert steps == ["run_join_checks", "run_join_checks", "join_as_member", "finish_node_setup"]
