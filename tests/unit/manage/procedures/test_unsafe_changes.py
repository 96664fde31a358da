"""Changes that are known to be unsafe need force."""

import time

import pytest

from crmsh.tools import crm_ticket, stonith_admin
from manage.geo_tickets import booth_leases
from tests.unit.fake_nodes import FakeNodes

WEB = "primitive web ocf:pacekeeper:Dummy"
UNFENCED = "property stonith-enabled=false"
FENCED = (
    "property stonith-enabled=true",
    'primitive power stonith:fence_sim params pcmk_host_list="n1 n2 n3 far" outlet=power',
)


@pytest.mark.parametrize("is_cold_start", [False, True])
def test_maintenance_without_fencing_does_not_end_while_a_node_is_missing(make_nodes, is_cold_start):
    nodes = make_nodes(UNFENCED, names=("n1", "n2", "n3"))
    nodes.succeeds("maintenance on")
    nodes.cluster.crash_and_view("n3")
    if is_cold_start:
        nodes.cluster.run(2000)
        nodes.cluster.power_cut("n1")
        nodes.cluster.power_cut("n2")
        nodes.cluster.run(2000)
        nodes.start("n1", "n2")
    nodes.cluster.run(200_000)
    nodes.succeeds("maintenance off", dry_run=True)  # Nothing would start.
    nodes.succeeds(f"configure {WEB}")
    nodes.cluster.run(1000)
    assert "would start web, which may still run on the missing node n3" in nodes.fails("maintenance off")
    assert stonith_admin.main(["--confirm", "n3"]) == 0
    nodes.cluster.run(1000)
    nodes.succeeds("maintenance off")


@pytest.mark.parametrize(
    "ban",
    [
        "location home vpn 100: n1",
        "location away vpn -inf: far",
        "location away vpn resource-discovery=never -100: far",
    ],
)
def test_a_connection_depends_only_on_a_resource_that_is_kept_off_its_node(monkeypatch, tmp_path, ban):
    lines = ("primitive far ocf:pacemaker:remote", "primitive vpn ocf:pacekeeper:Dummy", ban)
    nodes = FakeNodes(monkeypatch, tmp_path, *FENCED, *lines, remotes=("far",))
    order, remedy = (
        "configure order first Optional: vpn far",
        "location vpn-not-on-far vpn resource-discovery=never -inf: far",
    )
    assert remedy in nodes.fails(order)
    nodes.succeeds(f"configure {remedy}", order)
    assert remedy in nodes.fails("configure delete vpn-not-on-far")


@pytest.fixture
def booth(monkeypatch, tmp_path):
    monkeypatch.setattr(booth_leases, "DIRECTORY", tmp_path)
    (path := tmp_path / "booth.conf").write_text("ticket = __defaults__\nacquire-after = 180\nticket = T\n")
    return path


def slow(name, seconds):
    return f"primitive {name} ocf:pacekeeper:Dummy op stop timeout={seconds}"


def test_a_ticket_must_outlast_the_stop_of_its_resources(make_nodes, booth):
    nodes = make_nodes(*FENCED, slow("fs", 70), slow("db", 70), slow("other", 70), "rsc_ticket t T: fs other")
    order = "configure order first Mandatory: fs db"
    assert "may need 200s to end, but another site can start them after 180s" in nodes.fails(order)
    nodes.succeeds(order, force=True)
    nodes.succeeds("configure set db.stop.timeout 65", "resource stop other")
    assert "may need 205s" in nodes.fails("configure set db.stop.timeout 75")


def test_health_reports_a_wait_that_was_shortened_in_the_file_of_booth(make_nodes, booth):
    nodes = make_nodes(*FENCED, slow("db", 70), "rsc_ticket t T: db")
    assert "may need" not in nodes.on_saved_cib("cluster health")
    booth.write_text("ticket = T\n")
    assert "may need 130s to end, but another site can start them after 0s" in " ".join(
        nodes.on_saved_cib("cluster health").split()
    )


def test_a_node_without_quorum_does_not_present_its_copy_as_the_configuration(make_nodes, tmp_path):
    nodes = make_nodes(*FENCED, WEB, names=("n1", "n2", "n3"))
    lines = (f"configure save {tmp_path}/saved", f"configure apply --check {tmp_path}/saved")
    nodes.succeeds(*lines)
    assert nodes.crm("configure show").err == ""
    nodes.cluster.crash_and_view("n2")
    nodes.cluster.crash_and_view("n3")
    nodes.cluster.run(3000)
    assert "may be outdated" in nodes.crm("configure show").err
    for line in lines:
        assert "no quorum, so its copy of the configuration may be outdated" in nodes.fails(line)
        nodes.succeeds(line, force=True)


@pytest.mark.parametrize(
    ("policy", "settings"), [("fence", ""), ("stop", "mode = manual"), ("stop", "acquire-after = 6m")]
)
def test_a_slow_stop_is_accepted_if_no_other_site_can_overtake_it(make_nodes, booth, policy, settings):
    nodes = make_nodes(*FENCED, slow("db", 300))
    assert "may need 360s" in nodes.fails("configure rsc_ticket t T: db")
    booth.write_text(booth.read_text() + settings)
    nodes.succeeds(f"configure rsc_ticket t T: db loss-policy={policy}")


def test_booth_stops_only_if_the_expiry_of_its_tickets_fences_no_node(make_nodes, booth):
    nodes = make_nodes(
        *FENCED, WEB, "primitive booth ocf:pacemaker:booth-site", "rsc_ticket t T: web loss-policy=fence"
    )
    grant = f"-t T --force -g -S owner -v 1 -S term -v 0 -S expires -v {int(time.time()) + 600}"
    assert crm_ticket.main(grant.split()) == 0
    nodes.cluster.run(2000)
    assert "booth would not renew ticket T, and the cluster would fence n" in nodes.fails("resource stop booth")
    nodes.succeeds("resource restart booth", "site ticket standby T", "resource stop booth")


def test_a_removed_resource_stops_although_the_change_enables_fencing_without_a_device(make_nodes):
    nodes = make_nodes(UNFENCED, WEB)
    nodes.succeeds("configure", "delete --force web", "property stonith-enabled=true", "commit", force=True)
    nodes.cluster.run(2000)
    assert nodes.cluster.where("web") == []


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("configure primitive new ocf:pacekeeper:Dummy op monitor interval=0.5s", "interval=0.5s would mean 0ms"),
        ("configure op_defaults timeout=1.5min", "timeout=1.5min would mean 60000ms"),
        ("configure property cluster-delay=1.5s", "cluster-delay=1.5s would mean 1000ms"),
        ("resource meta web set failure-timeout 0.5h", "failure-timeout=0.5h would mean 0ms"),
        ("configure primitive new ocf:pacekeeper:Dummy meta is_managed=false", "did you mean 'is-managed'"),
        ("configure property maintenance_mode=true", "did you mean 'maintenance-mode'"),
        ("resource meta web set target_role Stopped", "did you mean 'target-role'"),
    ],
)
def test_a_mistyped_setting_needs_force_only_when_it_is_new(make_nodes, line, error):
    nodes = make_nodes(UNFENCED, WEB)
    assert error in nodes.fails(line)
    nodes.succeeds(line, force=True)
    nodes.succeeds("configure primitive other ocf:pacekeeper:Dummy meta owner=1.5s op monitor interval=2.0s")


def test_two_resources_cannot_manage_the_same_unit(make_nodes):
    nodes = make_nodes(UNFENCED, "primitive web systemd:nginx")
    assert "nginx.service is also managed by web" in nodes.fails("configure primitive other systemd:nginx.service")
    own_nodes = ("location web-not-on-n2 web -inf: n2", "location other-not-on-n1 other -inf: n1")
    assert "also managed" not in nodes.crm("configure", "primitive other systemd:nginx", *own_nodes, "commit").err


def test_the_last_available_node_keeps_its_services(make_nodes):
    nodes = make_nodes(*FENCED, WEB)
    nodes.succeeds("node standby n2")
    nodes.cluster.run(2000)
    for line in ("node standby n1", "cluster stop"):
        assert "Bring n2 online first" in nodes.fails(line)
    assert nodes.cluster.where("web") == ["n1"]
    nodes.succeeds("node online n2", "node standby n1 n2")
