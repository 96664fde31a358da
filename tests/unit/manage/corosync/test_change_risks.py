"""A change that would cost membership, quorum or fencing is refused before anything is written."""

import pytest

from cib.document import Document
from heartbeat.config.corosync_conf import with_value
from heartbeat.file_changes import WatchdogNow
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend
from manage.fencing.sbd.inspection.watchdog_fencing import refuse_loss_of_fencing, watchdog_problems
from manage.stack.corosync import local_corosync
from manage.stack.corosync.config_rollout import Rollout
from manage.stack.corosync.quorum_device import Device, with_device
from tests.simulation.scripted_ring import cib
from tests.unit.crmsh.cluster.test_corosync_level import crm
from tests.unit.manage.corosync.test_rollout import Members, added


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """Four nodes that are fenced by watchdogs with a limit of 11 s."""
    made = Members(tmp_path / "corosync.conf", 4, 4)
    made.cib = cib(list(made.rings), watchdogs=True).encode()
    made.watchdog = WatchdogNow(10_000, 9460, 11_000, is_wanted=True, is_promised=True)
    monkeypatch.setenv("COROSYNC_MAIN_CONFIG_FILE", str(tmp_path / "corosync.conf"))
    monkeypatch.setattr(local_corosync, "reload", lambda: made.done.append("reload"))
    monkeypatch.setattr(local_corosync, "is_engine", lambda: True)
    monkeypatch.setattr("heartbeat.corosync.config_files.PROGRAM", tmp_path / "not-installed")
    monkeypatch.setattr("crmsh.levels.operation.cluster_files.copy_file", lambda *_: made.done.append("push"))
    monkeypatch.setattr(LiveBackend, "client", lambda _: made)
    return made


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("set quorum.expected_votes 9", "no quorum"),
        ("set quorum.two_node 1", "split brain"),
        ("set quorum.provider ''", "would not start"),
        ("del-node n2", "n2 is online"),
        ("set nodelist.node.nodeid 9 1", "nodeid changed"),
        ("set totem.token 300", "stalls for 1600ms"),
        ("set totem.consensus 3600", "less than 1.2 times"),
        ("set totem.token 9000", "watchdog fencing of n1"),
    ],
)
def test_set_push_and_reload_refuse_the_same_changes(cluster, change, reason):
    before = local_corosync.read_text()
    assert reason in crm(change)
    assert local_corosync.read_text() == before
    crm(change, force=True)
    assert reason in crm("push")
    assert reason in crm("reload")
    assert cluster.done == []
    assert reason not in crm("set logging.debug on")
    crm("push", force=True)
    crm("reload", force=True)
    assert cluster.done == ["push", "reload"]


@pytest.mark.parametrize("option", ["auto_tie_breaker", "last_man_standing", "allow_downscale"])
def test_a_device_is_refused_with_an_option_that_excludes_it(cluster, option):
    before = local_corosync.read_text()
    local_corosync.write_text(with_value(before, f"quorum.{option}", "1"))
    with pytest.raises(Failure, match=f"would not start.*{option}"):
        Rollout(cluster, force=True).change(lambda text: with_device(text, Device("third")))
    assert option in crm("set quorum.device.model net")
    local_corosync.write_text(before)
    cluster.tell("n2", startup_options=(option,))
    with pytest.raises(Failure, match=f"still runs with {option}"):
        Rollout(cluster).change(lambda text: with_device(text, Device("third")))
    assert cluster.done == []


def test_a_join_is_refused_if_the_watchdogs_cannot_follow(cluster):
    Rollout(cluster).change(lambda text: added(text, 5), trial=True)
    cluster.watchdog = WatchdogNow(10_000, 9460, 10_000, is_wanted=True, is_promised=True)
    with pytest.raises(Failure, match="but the limit is 10s"):
        Rollout(cluster).change(lambda text: added(text, 5))
    assert cluster.done == []
    Rollout(cluster, force=True).change(lambda text: added(text, 5))
    assert cluster.done[-1] == "reload"


def test_different_keys_are_not_loaded(cluster):
    cluster.tell("n2", key=b"other")
    assert "key file differs" in crm("reload")
    with pytest.raises(Failure, match="key file differs"):
        Rollout(cluster).change(lambda text: added(text, 5), trial=True)
    assert cluster.done == []


def test_watchdog_fencing_keeps_three_nodes(cluster):
    refuse_loss_of_fencing(Document.from_bytes(cluster.cib), ["n4"])
    with pytest.raises(Failure, match="n1, n2 could no longer be fenced"):
        refuse_loss_of_fencing(Document.from_bytes(cluster.cib), ["n3", "n4"])


def test_health_reports_the_state_of_the_watchdogs(cluster):
    def problems():
        return list(watchdog_problems(Document.from_bytes(cluster.cib), cluster.change_files(None, trial=True).members))

    assert problems() == []
    cluster.watchdog = WatchdogNow(7000, 9460, 7000, is_wanted=True, is_promised=False)
    assert "n1: its watchdog timeout is 7000ms, but 9460ms is required" in problems()[0]
