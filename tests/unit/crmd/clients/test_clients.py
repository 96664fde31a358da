"""The controller routes each reply only to the client that sent the request."""

import pytest

from cib.document import Document
from cib.replication.version_history import HistoryPoint, start
from crmd.events import ClientAsked, ToClient
from crmd.member.executor_requests import ExecutorRequests
from crmd.member.membership import KnownMembership
from crmd.messages import Done, Fence, UpdateAttribute, WaitIdle
from crmd.outbox import Outbox, TellDc, take
from crmd.peer_messages import ForwardAnswer
from crmd.recorded.cib_view import CibView
from crmd.serving.requests import ToolRequests, ToolWrite
from ipc.time_units import Milliseconds

NOW = Milliseconds(0)


class Empty:
    """A replica with nothing in it."""

    document = Document.from_bytes(b"<cib/>")

    @property
    def point(self) -> HistoryPoint:
        return start(self.document.version, "")


class Tools:
    """The tools of one controller."""

    def __init__(self, incarnation: int) -> None:
        self.outbox = Outbox()
        self.membership = KnownMembership()
        self.clients = ToolRequests(
            self.outbox,
            "n1",
            incarnation,
            CibView(Empty()),
            self.membership,
            ExecutorRequests(self.outbox),
            lambda: True,
        )

    def pass_on(self, client: int, request: Fence | WaitIdle) -> int:
        """Ask for something that only the DC can do; its number there."""
        self.clients.submit(ClientAsked(client, request, "root", "crm"), NOW)
        (number,) = [effect.message.number for effect in take(self.outbox) if isinstance(effect, TellDc)]
        return number

    def answered(self, number: int, text: str) -> list:
        """The DC's answer, and what follows from it."""
        self.clients.on_reply(ForwardAnswer(number, Done(0, text)))
        return take(self.outbox)


def test_dc_reply_reaches_the_requesting_client() -> None:
    tools = Tools(incarnation=1000)
    first = tools.pass_on(7, Fence(1, "n2", "off"))
    tools.pass_on(8, WaitIdle(2, 1000))
    assert tools.answered(first, "fenced") == [ToClient(7, Done(1, "fenced"))]


def test_dc_reply_to_a_previous_controller_is_discarded() -> None:
    """Both requests are the first of their controller; the second tool would be told that its node was fenced."""
    before = Tools(incarnation=1000).pass_on(7, Fence(1, "n2", "off"))
    tools = Tools(incarnation=1200)
    tools.pass_on(8, Fence(1, "n3", "off"))
    assert tools.answered(before, "n2 was fenced") == []


@pytest.mark.parametrize(("dc", "effects"), [("n2", [TellDc, ToClient]), ("", [ToolWrite])])
def test_change_is_delayed_only_if_there_is_a_dc(dc: str, effects: list[type]) -> None:
    tools = Tools(incarnation=1000)
    tools.clients.new_dc(dc)
    request = UpdateAttribute(1, "", "pingd", "100", "reboot", dampen_ms=5000)
    tools.clients.submit(ClientAsked(7, request, "root", "attrd_updater"), NOW)
    assert [type(effect) for effect in take(tools.outbox)] == effects
