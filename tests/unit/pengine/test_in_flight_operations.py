"""Which actions of a new transition may start while earlier operations are in flight."""

import pytest
from lxml import etree

from pengine import wire
from pengine.graph import Busy
from pengine.wire import LoadDocument, Outcome, Schedule
from pengine.worker import Worker
from tests.transcripts.pengine.clusters import NOW, build

TEXT = """option stonith-enabled=false
node n1
node n2
primitive a ocf:heartbeat:Dummy
primitive b ocf:heartbeat:Dummy
primitive c ocf:heartbeat:Dummy
primitive d ocf:heartbeat:Dummy
group g c d
colocation a-with-b inf: a b
"""


def touched(text: str, *busy: Busy) -> set[str]:
    """The resources for which anything is to be done."""
    root = build(text)[0]
    for name in ("admin_epoch", "epoch", "num_updates"):
        root.set(name, "1")
    worker = Worker()
    worker.handle(wire.encode_request(LoadDocument(etree.tostring(root))))
    answer = worker.handle(wire.encode_request(Schedule(1, NOW, busy=busy)))
    assert answer is not None
    outcome = wire.decode_reply(answer)
    assert isinstance(outcome, Outcome)
    actions = [action for synapse in outcome.graph.synapses for action in synapse.actions]
    return {action.resource.id for action in actions if action.resource is not None}


def test_all_actions_may_start_if_nothing_is_in_flight() -> None:
    assert touched(TEXT) == {"a", "b", "c", "d"}


@pytest.mark.parametrize(("busy", "left"), [("a", {"c", "d"}), ("b", {"c", "d"}), ("d", {"a", "b"})])
def test_resources_related_to_a_busy_resource_are_deferred(busy: str, left: set[str]) -> None:
    assert touched(TEXT, Busy(busy, "n1")) == left


def test_one_busy_instance_defers_the_clone() -> None:
    text = TEXT.replace("group g c d", "clone k c")
    assert touched(text, Busy("c:1", "n1")) == {"a", "b", "d"}


@pytest.mark.parametrize(
    "text",
    [
        TEXT.replace("option ", "option placement-strategy=balanced "),
        TEXT.replace("option ", "option stop-all-resources=true "),
    ],
)
def test_cluster_wide_actions_wait(text: str) -> None:
    assert touched(text, Busy("d", "n1")) == set()


def test_busy_orphan_may_affect_any_resource() -> None:
    assert touched(TEXT, Busy("deleted", "n1")) == set()


REMOTE = """option stonith-enabled=false
node n1
primitive far ocf:pacemaker:remote{meta}
primitive a ocf:heartbeat:Dummy
primitive b ocf:heartbeat:Dummy
location a-far a -INFINITY n1
location b-near b -INFINITY far resource-discovery=never
history n1 far start 0
history n1 a monitor 7
state far in_ccm=1
"""


def test_remote_actions_wait_for_a_busy_connection() -> None:
    assert touched(REMOTE.format(meta="")) == {"a", "b"}
    assert touched(REMOTE.format(meta=""), Busy("far", "n1")) == {"b"}


def test_connection_stop_waits_for_operations_on_its_node() -> None:
    text = REMOTE.format(meta=" meta target-role=Stopped") + "history far a monitor 7\n"
    assert touched(text, Busy("a", "n1")) == {"far", "b"}
    assert touched(text, Busy("a", "far")) == {"b"}


MADE = """option stonith-enabled=false
node n1
primitive a ocf:heartbeat:Dummy
primitive vm ocf:heartbeat:Dummy meta remote-node=guest
primitive inside ocf:heartbeat:Dummy
bundle b image 1 192.0.2.1 inside
location a-near a INFINITY n1
location b-near b INFINITY n1
history n1 vm monitor 7
"""
OF_BUNDLE = {"b-ip-192.0.2.1", "b-podman-0", "b-0", "inside"}


@pytest.mark.parametrize(
    ("busy", "left"),
    [("b-podman-0", {"a", "vm", "guest"}), ("guest", {"a", *OF_BUNDLE}), ("a", {"vm", "guest", *OF_BUNDLE})],
)
def test_implicit_bundle_and_guest_resources_block_nothing_else(busy: str, left: set[str]) -> None:
    assert touched(MADE, Busy(busy, "n1")) == left
