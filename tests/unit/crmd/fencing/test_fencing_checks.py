"""A client on any node can have each member test its fence devices."""

from __future__ import annotations

import pytest

from crmd.events import ClientAsked
from crmd.messages import CheckFencing, ClientReply, ClientRequest, Failed, Fence, FencingChecked
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage
from tests.unit.crmd.stack import two


def ask(cluster: Stage, node: str, request: ClientRequest, user: str = "") -> None:
    cluster.answers.clear()
    cluster.give(node, ClientAsked(1, request, user))


def reply(cluster: Stage) -> ClientReply:
    cluster.run_until(lambda: bool(cluster.answers))
    ((_, _, answer),) = cluster.answers
    return answer


@pytest.mark.parametrize("at", ["n1", "n2"])
def test_member_reports_and_stores_device_results(at: str) -> None:
    cluster = two(stonith=True)
    ask(cluster, at, CheckFencing(7, "n2", last=True))
    assert reply(cluster) == FencingChecked(7, "n2", (), 0), "it was never tested"
    ask(cluster, at, CheckFencing(8, "n2"))
    tested = reply(cluster)
    assert isinstance(tested, FencingChecked)
    assert [(each.device, each.target, each.ok, each.text) for each in tested.answers] == [
        (DEVICE, "", True, "answers"),
        (DEVICE, "n1", True, "on"),
    ]
    assert tested.checked_at
    ask(cluster, at, CheckFencing(9, "n2", last=True))
    assert reply(cluster) == FencingChecked(9, "n2", tested.answers, tested.checked_at)


def test_only_the_first_failure_is_a_regression(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = two(stonith=True)
    power, answers = cluster.power, []
    good = power.ask
    monkeypatch.setattr(
        power,
        "ask",
        lambda asking, operation, done: good(
            asking, operation, done if operation.action == "metadata" else lambda *_: done(1, "gone")
        ),
    )
    for number in (1, 2):
        ask(cluster, "n1", CheckFencing(number, "n2"))
        tested = reply(cluster)
        assert isinstance(tested, FencingChecked)
        assert not any(each.ok for each in tested.answers)
        answers.append([each.worse for each in tested.answers])
    assert answers == [[True, True], [False, False]]


def test_fencing_takes_precedence_over_a_device_test() -> None:
    cluster = two(stonith=True)
    cluster.fence_ms = 5000
    ask(cluster, "n1", CheckFencing(1, "n1"))
    cluster.run(100)
    assert not cluster.answers, "the device takes its time"
    cluster.give("n1", ClientAsked(2, Fence(1, "n2", "reboot")))
    refused = reply(cluster)
    assert isinstance(refused, Failed)
    assert refused.text == "n1: the test was cancelled because n2 is being fenced; try again afterwards"


def test_user_without_status_write_access_can_only_read_the_last_result() -> None:
    cluster = two(stonith=True, options='<nvpair id="acl" name="enable-acl" value="true"/>')
    ask(cluster, "n1", CheckFencing(1, "n2"), user="nobody")
    refused = reply(cluster)
    assert isinstance(refused, Failed)
    assert refused.rc == 4
    ask(cluster, "n1", CheckFencing(1, "n2", last=True), user="nobody")
    assert isinstance(reply(cluster), FencingChecked)
