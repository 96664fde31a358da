"""Messages are delivered in the view in which they were sent, in FIFO order. Large messages use a TCP stream."""

from heartbeat.corosync.message_delivery import LINK_WAIT_MS
from heartbeat.corosync.messages import Carried
from tests.unit.heartbeat.corosync.group import DEADTIME_MS, PAYLOAD_BYTES, Group

LONG = bytes(range(256)) * 2


def test_message_reaches_only_its_recipients_and_never_its_sender():
    group = Group()
    group["n1"].send(b"all")
    group["n1"].send(b"two", "n2")
    group["n1"].send(b"")
    group.flush()
    assert [node.payloads for node in group] == [[], [b"all", b"two", b""], [b"all", b""]]


def test_a_message_that_comes_in_a_later_view_is_dropped():
    group = Group()
    group["n1"].send(b"late")
    late = group.unsent.pop()
    group.ring(1, 2, 3)
    group.unsent.append(late)
    group["n1"].send(b"new")
    group.flush()
    assert group["n2"].payloads == [b"new"]


def test_a_message_of_a_view_that_is_not_installed_yet_waits_for_it():
    group = Group()
    ring = group.ring(1, 2, quorate=None)
    group.votequorum(ring, quorate=True, at=(1,))
    group["n1"].send(b"early")
    group.flush()
    assert group["n2"].payloads == []
    group.votequorum(ring, quorate=True, at=(2,))
    assert group["n2"].payloads == [b"early"]


def test_gap_stops_delivery_and_ends_the_view():
    group = Group()
    before = group["n1"].core.view
    group.loses = lambda _, receiver, message: receiver.name == "n2" and getattr(message, "payload", None) == b"2"
    for payload in (b"1", b"2", b"3"):
        group["n1"].send(payload)
    group.flush()
    assert group["n2"].payloads == [b"1"]
    assert group["n1"].core.view.number > before.number
    assert group["n1"].change == ((), ())


def test_large_message_uses_a_stream_and_stays_in_order():
    group = Group(2)
    group.link(*group)
    for payload in (b"before", LONG, b"after"):
        group["n1"].send(payload)
    group.soon, held = type(group.soon)(), group.soon
    group.flush()
    assert group["n2"].payloads == [b"before"]
    group.soon = held
    group.flush()
    assert group["n2"].payloads == [b"before", LONG, b"after"]
    assert [each.payload for each in group["n1"].said(Carried)] == [b"before", b"", b"after"]


def test_large_message_is_fragmented_if_no_stream_connects():
    group = Group()
    group.link(group["n1"], group["n2"])
    group["n1"].send(LONG)
    group["n1"].send(b"after")
    group.run(LINK_WAIT_MS - 100)
    assert group["n1"].said(Carried) == []
    group.run(100)
    assert group["n2"].payloads == group["n3"].payloads == [LONG, b"after"]
    assert max(len(each.payload) for each in group["n1"].said(Carried)) == PAYLOAD_BYTES


def test_stalled_stream_continues_through_the_group():
    group = Group(2)
    group.link(*group)
    before = group["n1"].core.view
    group.streams_flow = False
    group["n1"].send(LONG)
    group["n1"].send(b"after")
    group.run(DEADTIME_MS + 100)
    assert group["n2"].payloads == [LONG, b"after"]
    assert group["n1"].core.view == before


def test_stalled_stream_without_a_fallback_ends_the_view_without_excluding_a_member(monkeypatch):
    monkeypatch.setattr("heartbeat.session.reliable_delivery.STALL_MS", 10 * DEADTIME_MS)
    group = Group(2)
    group.link(*group)
    before, group.streams_flow = group["n1"].core.view, False
    group["n1"].send(LONG)
    group["n1"].send(b"after")
    group.run(DEADTIME_MS + 100)
    assert group["n2"].payloads == []
    assert group["n1"].core.view.number > before.number
    assert group["n1"].core.view.members == before.members
