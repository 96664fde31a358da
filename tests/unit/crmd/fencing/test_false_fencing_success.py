"""A node that survives its fencing resets itself before its resources start elsewhere."""

from unittest.mock import Mock

from crmd.dc.fencing_requests import OWN_REBOOT_MS
from crmd.messages import Fence, UpdateAttribute
from crmd.recorded.cib_view import CibView
from heartbeat.daemon import base_daemon, log
from ipc.files.background_writer import BackgroundWriter
from tests.unit.crmd.stack import everything_runs_once, two


def test_failover_leaves_the_target_time_to_reset_itself(monkeypatch):
    cluster = two(stonith=True)
    (target,) = set(cluster.names) - {cluster.acting_dc()}
    resource = next(name for name in "ab" if cluster.where(name) == [target])
    monkeypatch.setattr(cluster.power, "_switch", lambda *_: True)
    cluster.ask(cluster.acting_dc(), Fence(1, target, "reboot"))
    cluster.run_until(lambda: any(f"{target} reset: " in line for line in cluster.trace))
    cluster.run(60)
    assert cluster.started(resource) == 1
    cluster.crash_and_view(target)
    cluster.run(5000)
    everything_runs_once(cluster)


def test_late_reply_does_not_bring_a_fenced_node_back_online(monkeypatch):
    cluster = two(stonith=True)
    (target,) = set(cluster.names) - {cluster.acting_dc()}
    monkeypatch.setattr(cluster.power, "_switch", lambda *_: True)
    cluster.ask("n1", UpdateAttribute(1, target, "standby", "on", "forever"))
    cluster.run(1000)
    cluster.ask(cluster.acting_dc(), Fence(2, target, "reboot"))
    cluster.run(cluster.fence_ms // 2)
    cluster.stall_controller(target)
    cluster.run(cluster.fence_ms + OWN_REBOOT_MS)
    cluster.resume_controller(target)
    cluster.run(50)
    assert not CibView(cluster.controller(cluster.acting_dc())).node_row(target).in_ccm


def test_hung_log_does_not_use_up_that_time(monkeypatch, tmp_path):
    waits = []
    monkeypatch.setattr(BackgroundWriter, "wait", lambda _, seconds: waits.append(seconds))
    monkeypatch.setattr(base_daemon, "reboot_machine", reboot := Mock())
    daemon = Mock(_log=log.Log("n1", None, None, None, tmp_path / "output"))
    waits.clear()
    base_daemon.BaseDaemon._reboot(daemon, "fenced")  # noqa: SLF001
    assert reboot.called
    assert 0 < sum(waits) * 1000 < OWN_REBOOT_MS / 2
