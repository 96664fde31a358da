"""Each member asks its fencing devices when a tool anywhere wants to know."""

from __future__ import annotations

import pytest

from crmd.events import ClientAsked
from crmd.messages import CheckFencing, ClientReply, ClientRequest, Failed, Fence, FencingChecked
from lab.simulator.stage import DEVICE, Stage
from tests.unit.crmd.stack import two


def ask(cluster: Stage, node: str, request: ClientRequest, user: str = "") -> None:
    cluster.answers.clear()
    cluster.give(node, ClientAsked(1, request, user))


def reply(cluster: Stage) -> ClientReply:
    cluster.run_until(lambda: bool(cluster.answers))
    ((_, _, answer),) = cluster.answers
    return answer


@pytest.mark.parametrize("at", ["n1", "n2"])
def test_a_member_says_what_its_devices_answered_and_remembers_it(at: str) -> None:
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


def test_only_the_first_bad_answer_is_worse_than_the_last(monkeypatch: pytest.MonkeyPatch) -> None:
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


def test_a_fencing_goes_before_a_test() -> None:
    cluster = two(stonith=True)
    cluster.fence_ms = 5000
    ask(cluster, "n1", CheckFencing(1, "n1"))
    cluster.run(100)
    assert not cluster.answers, "the device takes its time"
    cluster.give("n1", ClientAsked(2, Fence(1, "n2", "reboot")))
    refused = reply(cluster)
    assert isinstance(refused, Failed)
    assert refused.text == "n1: the test was cancelled because n2 is being fenced; try again afterwards"


def test_who_may_not_change_the_status_can_only_see_the_last_test() -> None:
    cluster = two(stonith=True, options='<nvpair id="acl" name="enable-acl" value="true"/>')
    ask(cluster, "n1", CheckFencing(1, "n2"), user="nobody")
    refused = reply(cluster)
    assert isinstance(refused, Failed)
    assert refused.rc == 4
    ask(cluster, "n1", CheckFencing(1, "n2", last=True), user="nobody")
    assert isinstance(reply(cluster), FencingChecked)
