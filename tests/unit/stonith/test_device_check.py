"""The queries that test whether fence devices would work, and the evaluation of their results."""

from __future__ import annotations

from ipc.time_units import Milliseconds, WallSeconds
from stonith.device import Device
from stonith.device_check import Checkup
from stonith.events import AgentRan, DevicesChanged, RunAgent
from stonith.messages import DeviceAnswer

NODES = ("n1", "N2", "n3")
TOOK_MS = 5

Said = dict[str, tuple[int | None, str]]
"""What an agent answers: by action, and for status also by `status NODE`."""


def metadata(*actions: str) -> tuple[int, str]:
    listed = "".join(f'<action name="{name}"/>' for name in ("off", "monitor", *actions))
    parameters = '<parameters><parameter name="plug"/></parameters>'
    return 0, f'<resource-agent name="x">{parameters}<actions>{listed}</actions></resource-agent>'


def check(said: Said, members: tuple[str, ...] = NODES, **parameters: str) -> tuple[list[str], list[DeviceAnswer]]:
    """Look at one device from n1: what it was asked, and what came of it."""
    now = Milliseconds(0)
    it = Checkup(DevicesChanged((Device("power", "fence_x", parameters),)), "n1", NODES, members)
    asked, orders = [], it.begin(now)
    while orders:
        order = orders.pop(0)
        assert isinstance(order, RunAgent)
        question = " ".join([order.action, *([plug] if (plug := order.parameters.get("plug")) else [])])
        asked.append(question)
        code, output = said.get(question, said.get(order.action, (0, "")))
        now = Milliseconds(now + TOOK_MS)
        orders += it.ran(AgentRan(order.run, code, output, "", WallSeconds(0)), now)
    assert it.is_over
    return asked, list(it.answers.values())


def test_every_other_node_is_queried_by_its_mapped_name() -> None:
    asked, answers = check({"metadata": metadata("status")}, pcmk_host_map="n1:1;n2:2;n3:3")
    assert asked == ["metadata", "monitor", "status 2", "status 3"]
    assert answers == [
        DeviceAnswer("power", "", True, "answers", TOOK_MS),
        DeviceAnswer("power", "N2", True, "on", TOOK_MS),
        DeviceAnswer("power", "n3", True, "on", TOOK_MS),
    ]


def test_device_that_reports_a_live_member_as_off_fails() -> None:
    said: Said = {"metadata": metadata("status"), "status": (2, "")}
    _, (_, second, third) = check(said, members=("n1", "n2"), pcmk_host_list="n2 n3")
    assert (second.ok, second.text) == (
        False,
        "the fence device reports that N2 is off although N2 is up, so it would fence the wrong machine",
    )
    assert (third.ok, third.text) == (True, "off"), "it is no member"


def test_only_listed_nodes_are_queried() -> None:
    said: Said = {"metadata": metadata("status", "list"), "list": (0, "n3,\nother,\n")}
    asked, answers = check(said)
    assert asked == ["metadata", "monitor", "list", "status n3"]
    assert [answer.target for answer in answers] == ["", "n3"]


def test_status_error_in_a_host_check_means_the_node_is_not_covered() -> None:
    said: Said = {"metadata": metadata("status"), "status N2": (1, "no such plug")}
    assert [answer.target for answer in check(said)[1]] == ["", "n3"]
    named = check(said, pcmk_host_list="n2")[1][1]
    assert (named.target, named.ok, named.text) == ("N2", False, "no such plug (exit code 1)"), "it has to know it"


def test_unresponsive_device_is_queried_once() -> None:
    asked, (answer,) = check({"metadata": metadata("status"), "monitor": (None, "")}, pcmk_host_list="n2 n3")
    assert asked == ["metadata", "monitor"]
    assert (answer.ok, answer.text) == (False, "no answer in time")


def test_agent_without_status_is_checked_by_monitor() -> None:
    asked, answers = check({"metadata": metadata(), "monitor": (1, "refused")}, pcmk_host_list="n2")
    assert asked == ["metadata", "monitor"]
    assert [(answer.ok, answer.text) for answer in answers] == [
        (False, "refused (exit code 1)"),
        (False, "the device does not answer"),
    ]


def test_an_agent_without_metadata_is_named_with_the_reason() -> None:
    _, (answer,) = check({"metadata": (0, "usage: …")})
    assert (answer.ok, answer.target) == (False, "")
    assert answer.text.startswith("cannot read the agent's metadata: it is not well-formed XML")
