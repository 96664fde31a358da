"""Tests for `dlm_stonith` as dlm_controld calls it, using a fake controller and clock."""

import io
from types import SimpleNamespace

import pytest

from bench.service import document
from crmd.client import ClientError
from crmd.messages import FenceRecord, FenceRecords
from crmsh.tools import dlm_stonith
from ipc import exit_codes
from stonith.messages import FencingState

FAILED_AT = 1000
PENDING = FenceRecord("n2", "reboot", FencingState.PENDING, "n1", "n1", "power", "crmd", 0)


class Cluster:
    def __init__(self) -> None:
        self.now = 0.0
        self.engine, self.dc = "corosync", "n1"
        self.fenced_until = lambda: FAILED_AT - 1
        self.records = lambda: ()
        self.refusal = None
        self.asked = []
        self.logged = []

    def sleep(self, seconds):
        self.now += seconds

    def fencing_of(self, target):
        assert target == "n2"
        return FenceRecords(1, self.records(), self.fenced_until())

    def state(self):
        return SimpleNamespace(dc=self.dc)

    def query(self):
        action = '<nvpair id="a" name="stonith-action" value="off"/><nvpair id="t" name="stonith-timeout" value="7s"/>'
        return document(ids={"7": "n1"}, more_options=action).encode()

    def fence(self, *request):
        self.asked.append(request)
        if self.refusal:
            raise self.refusal


@pytest.fixture
def cluster(monkeypatch):
    made = Cluster()
    ids = (("n1", 1), ("n2", 7))
    monkeypatch.setattr(dlm_stonith, "open_backend", lambda: SimpleNamespace(client=lambda: made))
    monkeypatch.setattr(dlm_stonith, "ask_heartbeat", lambda _: SimpleNamespace(engine=made.engine, node_ids=ids))
    clock = SimpleNamespace(monotonic=lambda: made.now, sleep=made.sleep, time=lambda: FAILED_AT)
    monkeypatch.setattr(dlm_stonith, "time", clock)
    monkeypatch.setattr("syslog.syslog", lambda _, text: made.logged.append(text))
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"\nnode=7\nfail_time=%d\n" % FAILED_AT)))
    return made


def test_fencing_after_the_failure_succeeds_immediately(cluster) -> None:
    cluster.fenced_until = lambda: FAILED_AT
    assert (dlm_stonith.main([]), cluster.asked, cluster.now) == (0, [], 0)


def test_fencing_before_the_failure_triggers_a_new_cluster_fencing(cluster) -> None:
    assert (dlm_stonith.main([]), cluster.asked) == (0, [("n2", "off", 7000)])


def test_past_fencing_is_ignored_without_a_failure_time(cluster) -> None:
    cluster.fenced_until = lambda: FAILED_AT
    assert (dlm_stonith.main(["-n", "7"]), len(cluster.asked)) == (0, 1)


def test_pending_fencing_is_awaited(cluster) -> None:
    cluster.records = lambda: (PENDING,)
    cluster.fenced_until = lambda: FAILED_AT if cluster.now > 200 else 0
    assert (dlm_stonith.main([]), cluster.asked) == (0, [])
    assert cluster.now > 200


def test_wait_for_the_cluster_to_fence_is_bounded(cluster) -> None:
    cluster.dc = ""
    assert (dlm_stonith.main([]), len(cluster.asked)) == (0, 1)
    assert cluster.now >= dlm_stonith.BEGUN_S


def test_failed_fencing_returns_failure_and_is_logged(cluster) -> None:
    cluster.refusal = ClientError(exit_codes.ERROR, "no device can fence n2")
    assert (dlm_stonith.main([]), len(cluster.asked)) == (exit_codes.ERROR, 1)
    assert cluster.logged == [
        "node 7 is not confirmed as fenced, so its DLM locks stay blocked: no device can fence n2"
    ]


def test_result_lost_in_a_dc_change_is_recovered(cluster) -> None:
    cluster.refusal = ClientError(exit_codes.NO_SUCH, "the DC has changed")
    cluster.fenced_until = lambda: FAILED_AT if cluster.asked else 0
    assert (dlm_stonith.main([]), len(cluster.asked)) == (0, 1)


@pytest.mark.parametrize("words", ["-n 2", "-n n2", "-n 0", "-t 5", "-n 7 -t 0", "-n 7 -t -1", "-n " + "9" * 21])
def test_bad_input_fences_nobody(cluster, words: str) -> None:
    assert dlm_stonith.main(words.split()) in (exit_codes.USAGE, exit_codes.NO_SUCH)
    assert cluster.asked == []


def test_node_ids_are_rejected_on_the_native_stack(cluster) -> None:
    cluster.engine = "heartbeat"
    assert (dlm_stonith.main([]), cluster.asked) == (exit_codes.NOT_CONFIGURED, [])
