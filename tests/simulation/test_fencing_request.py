"""A request to fence the DC reports what really happened, although the DC's reply is lost."""

from types import SimpleNamespace

import pytest

from crmd.client import ClientError
from crmd.messages import Failed, Fence, FenceHistory
from manage.fencing.devices import fence_node
from tests.simulation.remote_stage import cluster

pytestmark = pytest.mark.simulation


class ClientOnC:
    def __init__(self, stage):
        self.stage = stage

    def ask(self, request):
        self.stage.answers.clear()
        self.stage.ask("c", request)
        self.stage.run_until(lambda: self.stage.answers)
        reply = self.stage.answers[0][2]
        if isinstance(reply, Failed):
            raise ClientError(reply.rc, reply.text)
        return reply

    def fence(self, *arguments):
        return self.ask(Fence(1, *arguments))

    def fence_history(self, target):
        return self.ask(FenceHistory(1, target)).records


@pytest.fixture
def stage(monkeypatch):
    stage = cluster()
    clock = SimpleNamespace(monotonic=lambda: stage.now / 1000, sleep=lambda seconds: stage.run(int(seconds * 1000)))
    monkeypatch.setattr(fence_node, "time", SimpleNamespace(time=lambda: 1_700_000_000))
    monkeypatch.setattr("ipc.system.waiting.time", clock)
    monkeypatch.setattr(fence_node, "_OUTCOME_S", 10)
    return stage


@pytest.mark.parametrize("device_reports_after_ms", [0, 5000])
def test_fencing_the_dc_succeeds(stage, device_reports_after_ms):
    stage.fence_report_ms = device_reports_after_ms
    assert fence_node.request_fencing(ClientOnC(stage), "a") == "a was fenced (reboot) by fence"


def test_an_earlier_fencing_does_not_confirm_a_request_whose_reply_is_lost(stage):
    client = ClientOnC(stage)
    fence_node.request_fencing(client, "r2")
    stage.settle()
    stage.fence_ok = False
    stage.at(50, lambda: stage.kill_controller("a"))

    with pytest.raises(ClientError, match=r"could not be fenced|unknown whether"):
        fence_node.request_fencing(client, "r2")


def test_a_request_ends_if_the_dc_reboots_between_two_views(stage):
    stage.ask("c", Fence(1, "r2", "reboot", 60_000))
    stage.run(50)
    stage.answers.clear()

    stage.power_cut("a")
    stage.boot("a")
    stage.run(500)
    stage.install("a", "b", "c")
    stage.run(3000)

    assert [type(reply) for _, _, reply in stage.answers] == [Failed]
