"""A forced join must not admit a node whose SBD slot no daemon reads."""

from types import SimpleNamespace

import pytest

from ipc.tool_error import Failure
from manage.fencing.sbd.inspection import disks_and_daemons
from manage.nodes.joining import sbd_join
from manage.nodes.joining.messages import SbdOffer


def force_join(monkeypatch, uuid, *, has_unit):
    """Join with matching settings, a stopped sbd and no watchdog. Return the stacks that were made to require sbd."""
    bound = []
    monkeypatch.setattr(
        disks_and_daemons,
        "query_sbd_daemons",
        lambda _: [disks_and_daemons.SbdDaemon("n2", (), {"SBD_DEVICE": "/dev/one"})],
    )
    monkeypatch.setattr(disks_and_daemons, "read_uuids", lambda nodes, _: dict.fromkeys(nodes, uuid))
    monkeypatch.setattr(sbd_join, "can_provide_watchdog", lambda *_: False)
    monkeypatch.setattr(sbd_join, "claim_unit", lambda: None)
    monkeypatch.setattr(sbd_join.node_service_control, "has_unit", lambda: has_unit)
    monkeypatch.setattr(sbd_join.sbd_unit, "bind_to_node", bound.append)
    offer = SbdOffer({"/dev/one": "shared"}, {}, "/dev/watchdog", 0, has_slot=True)
    sbd_join.set_up(SimpleNamespace(sbd=offer, watchdog_driver="", engine="heartbeat"))
    return bound


@pytest.mark.parametrize(("uuid", "has_unit"), [("other", True), ("shared", False)])
def test_join_is_rejected_if_sbd_would_not_read_the_slot(monkeypatch, uuid, has_unit):
    with pytest.raises(Failure, match="cannot be forced"):
        force_join(monkeypatch, uuid, has_unit=has_unit)


@pytest.mark.parametrize("uuid", ["shared", ""])
def test_node_cannot_start_without_sbd(monkeypatch, uuid):
    assert force_join(monkeypatch, uuid, has_unit=True) == ["heartbeat"]
