"""The edit, both health commands and the fencing test agree on whether SBD works."""

import pytest

from crmd.messages import InspectNode, Output
from heartbeat.config.corosync_conf import with_value
from manage.health.runner import examine
from manage.stack.corosync import node_list
from stonith.sbd import SETTINGS
from tests.unit.manage.procedures.fake_sbd import FENCING, FakeSbd


@pytest.fixture
def sbd(make_nodes):
    return FakeSbd(make_nodes(*FENCING))


def levels(nodes, prefix="fencing.sbd-", ignored="fencing.sbd-single-disk"):
    findings = [each for each in examine(nodes.context().backend)[1] if each.code != ignored]
    return {each.code.removeprefix(prefix): each.level for each in findings if each.code.startswith(prefix)}


def failures(nodes):
    return [nodes.crm(line).failed for line in ("cluster fence-test", "cluster health sbd", "sbd status")]


def test_disk_under_another_name_passes(sbd):
    sbd.links["/dev/alias"] = "/dev/one"
    assert not sbd.nodes.crm("resource param kill set devices /dev/alias").err
    assert levels(sbd.nodes) == {"ok": "well"}
    assert not sbd.nodes.ran("sbd"), "the background check must not need remote commands"
    assert not any(failures(sbd.nodes))


@pytest.mark.parametrize(
    ("line", "code", "warning"),
    [
        ("resource param kill set devices /dev/two", "unwatched", "does not watch /dev/two"),
        ("configure set kill.devices /dev/two", "unwatched", "does not watch /dev/two"),
        ("resource param kill set power_timeout 10", "agent-timeout", "fencing always fails"),
        ("resource param kill set pcmk_reboot_timeout 5s", "fencing-timeout", "fencing times out"),
        ("configure property fencing-timeout=5s", "fencing-timeout", "fencing times out"),
    ],
)
def test_unsafe_edit_is_reported_everywhere(sbd, line, code, warning):
    assert warning in sbd.nodes.fails(line)
    assert levels(sbd.nodes) == {"ok": "well"}
    assert warning in sbd.nodes.crm(line, force=True).err
    assert all(failures(sbd.nodes))
    assert levels(sbd.nodes) == {code: "wrong"}
    assert not levels(sbd.nodes, "fencing.tested")


def test_an_existing_problem_does_not_block_other_edits(sbd):
    sbd.nodes.crm("resource param kill set devices /dev/two", force=True)
    assert "does not watch /dev/two" in sbd.nodes.succeeds("resource param kill set power_timeout 100").err


def test_disks_that_cannot_fence_are_wrong(sbd):
    sbd.uuids["n2"], sbd.headers["/dev/one"]["msgwait"] = 2, 5
    assert levels(sbd.nodes) == {"not-shared": "wrong", "msgwait": "wrong"}
    assert all(failures(sbd.nodes))


@pytest.mark.parametrize(("watched", "level"), [(2, "risk"), (1, "wrong")])
def test_a_node_must_watch_most_disks(sbd, watched, level):
    assert not sbd.nodes.crm("sbd device add /dev/two /dev/three -y").failed
    sbd.watched["n2"] = sbd.watched["n2"][:watched]
    assert levels(sbd.nodes) == {"unwatched": level}
    assert failures(sbd.nodes) == [level == "wrong", True, True]


def test_settings_that_would_drop_the_disk_are_a_risk(sbd):
    sbd.nodes.write("n2", SETTINGS, "SBD_DEVICE=/dev/two")
    assert levels(sbd.nodes) == dict.fromkeys(("unlisted", "unreadable", "settings-differ"), "risk")


def test_older_node_is_not_checked_rather_than_passed(sbd):
    sbd.nodes.replies[InspectNode] = lambda request: Output(request.id, 0, b"{}")
    assert "sbd was not checked" in sbd.nodes.crm("cluster fence-test").out
    assert levels(sbd.nodes) == {"not-run": "?"}


@pytest.mark.parametrize(("transport", "expected"), [("udpu", {"": "risk"}), ("knet", {})])
def test_health_reports_an_old_corosync_transport(make_nodes, tmp_path, transport, expected):
    nodes = FakeSbd(make_nodes(engine="corosync")).nodes
    text = with_value(node_list.new_conf("shop", "n1", ["10.0.0.1"]), "totem.transport", transport)
    (tmp_path / "corosync.conf").write_text(text)
    assert levels(nodes, "machines.corosync-transport") == expected


def test_a_single_disk_is_a_risk_that_fails_no_check(sbd):
    assert levels(sbd.nodes, ignored="") == {"ok": "well", "single-disk": "risk"}
    result = sbd.nodes.crm("cluster health sbd")
    assert not result.failed
    assert "all nodes reset themselves if that disk is unavailable for 5 s" in result.err
    sbd.nodes.succeeds("sbd device add /dev/two /dev/three -y")
    assert levels(sbd.nodes, ignored="") == {"ok": "well"}


@pytest.mark.parametrize(
    ("retry", "warning", "advised_s"),
    [('"queue"', "max_polling_interval is 20 s", 25), ("18", "no_path_retry * polling_interval is 90 s", 95)],
)
def test_longer_multipath_timeout_is_reported_until_the_advice_is_followed(sbd, retry, warning, advised_s):
    defaults = "defaults {\n\tpolling_interval 5\n\tmax_polling_interval 20\n\tfast_io_fail_tmo 5\n}\n"
    sbd.nodes.on("^multipathd", lambda _: f"{defaults}devices {{\n\tdevice {{\n\t\tno_path_retry {retry}\n\t}}\n}}\n")
    assert "multipath" not in sbd.nodes.crm("cluster health sbd").err
    sbd.nodes.on("^lsblk --inverse", lambda _: "part\nmpath\ndisk\ndisk\n")
    result = sbd.nodes.crm("cluster health sbd")
    advice = f"sbd configure watchdog-timeout={advised_s}"
    assert not result.failed
    assert warning in result.err
    assert advice in result.err
    sbd.nodes.succeeds(advice)
    assert "multipath" not in sbd.nodes.crm("cluster health sbd").err
