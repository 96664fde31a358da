"""The interface between controller and fencer, including agent runs while lrmd is unavailable."""

import random

from cib.document import Document
from cib.operations import apply_requests
from cib.replication.version_history import start
from cib.requests import Request
from cib.typed_views.empty_cib import empty_document
from crmd.events import ToExecutor
from crmd.member.executor_requests import ExecutorRequests
from crmd.member.local_fencer import FencingOrigin, FencingOver, LocalFencer
from crmd.messages import FenceHistory, FenceRecords
from crmd.outbox import Outbox, take
from crmd.peer_messages import Term
from crmd.recorded.cib_view import CibView
from ipc.time_units import Milliseconds
from lrmd.messages import RunOnce
from stonith.fencer import Fencer

T0 = Milliseconds(0)
DEVICE = b'<primitive id="power" class="stonith" type="fence_x"/>'


def with_device() -> Document:
    document = empty_document()
    apply_requests(document, (Request("create", section="resources", xml=DEVICE),))
    return document


class Replica:
    """One that has just a document."""

    def __init__(self, document: Document) -> None:
        self.document = document
        self.point = start(document.version, "")


class Power:
    """A fencer's side and what it asks for; lrmd is there unless somebody says otherwise."""

    def __init__(self, document: Document, *, connected: bool = True) -> None:
        self.outbox = Outbox()
        fencer = Fencer("n1", random.Random(1))
        self.side = LocalFencer(self.outbox, fencer, CibView(Replica(document)), ExecutorRequests(self.outbox))
        if connected:
            self.side.executor_connected()

    def confirm(self, target: str) -> list[FencingOver]:
        """A person says that a node is down."""
        self.side.confirm(FencingOrigin(Term(1, 1, "n1"), 1, "n1"), target, T0)
        return [effect for effect in take(self.outbox) if isinstance(effect, FencingOver)]

    def agents(self) -> list[str]:
        """What lrmd was asked to run since the last look."""
        return [
            effect.message.action
            for effect in take(self.outbox)
            if isinstance(effect, ToExecutor) and isinstance(effect.message, RunOnce)
        ]


def test_only_device_changes_are_reported() -> None:
    document = with_device()
    side = Power(document).side
    assert side.configure(T0)
    assert not side.configure(T0)
    apply_requests(document, (Request("create", section="resources", xml=DEVICE.replace(b"power", b"other")),))
    assert side.configure(T0)


def test_target_name_is_normalised() -> None:
    document = with_device()
    apply_requests(document, (Request("create", section="nodes", xml=b'<node id="2" uname="Node2"/>'),))
    power = Power(document)
    power.side.configure(T0)
    (over,) = power.confirm("node2")
    assert over.done.target == "Node2"


def test_dc_is_informed_of_nodes_whose_latest_incarnation_was_fenced() -> None:
    power = Power(with_device())
    power.confirm("n2")
    ended = power.side.known({}).ended
    assert [name for name, _ in ended] == ["n2"]
    assert power.side.known({"n2": ended[0][1] + 1}).ended == ()


def test_client_can_clean_up_the_history() -> None:
    power = Power(with_device())
    power.confirm("n2")
    shown = power.side.history(FenceHistory(1), "", T0)
    assert isinstance(shown, FenceRecords)
    assert [record.target for record in shown.records] == ["n2"]
    assert power.side.history(FenceHistory(2, "N2", cleanup=True), "", T0) == FenceRecords(2, ())
    assert power.side.history(FenceHistory(3), "", T0) == FenceRecords(3, ())


def test_agent_runs_are_queued_until_lrmd_connects() -> None:
    power = Power(with_device(), connected=False)
    power.side.configure(T0)
    assert power.agents() == []

    power.side.executor_connected()
    assert power.agents() == ["metadata"]


def test_queued_agent_runs_are_dropped_when_lrmd_dies() -> None:
    power = Power(with_device(), connected=False)
    power.side.configure(T0)
    power.side.executor_lost(T0)
    power.agents()

    power.side.executor_connected()
    assert power.agents() == []


def test_fencing_ended_by_a_configuration_change_is_reported_to_the_dc() -> None:
    document = with_device()
    option = (
        b'<cluster_property_set id="o"><nvpair id="c" name="concurrent-fencing" value="%s"/></cluster_property_set>'
    )
    apply_requests(document, (Request("create", section="crm_config", xml=option % b"false"),))
    power = Power(document)
    power.side.configure(T0)
    for number, target in enumerate(("n2", "n3")):
        power.side.request(FencingOrigin(Term(1, 1, "n1"), number), target, "off", 60_000, 0, T0)
    take(power.outbox)

    # The second no longer waits for the first, and finds nothing that could fence.
    apply_requests(document, (Request("modify", section="crm_config", xml=option % b"true"),))
    apply_requests(document, (Request("delete", xpath="//primitive[@id='power']"),))
    power.side.configure(T0)

    over = [effect for effect in take(power.outbox) if isinstance(effect, FencingOver)]
    assert [(each.asked.number, each.done.ok) for each in over] == [(1, False)]
