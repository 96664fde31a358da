"""A node gets no resources until every member knows that it joined, or while a fence device may still reset it."""

from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.node_admission import Admission
from crmd.dc.outbox import DcOutbox
from crmd.outbox import SendToMembers, take
from crmd.peer_messages import FencingHere, Forward, Term
from ipc.time_units import Milliseconds

T0 = Milliseconds(0)


class Scene:
    def __init__(self) -> None:
        self.outbox = DcOutbox()
        self.resets = ClusterFencingStatus(lambda _name: 7)
        self.gate = Admission(self.outbox, Term(4, 2, "n1"), self.resets, 5000)

    def asked(self) -> dict[str, int]:
        """The questions that went out since the last look, by member."""
        sent = [effect for effect in take(self.outbox) if isinstance(effect, SendToMembers)]
        return {effect.to[0]: effect.message.number for effect in sent if isinstance(effect.message, Forward)}


def test_gate_opens_when_all_members_answered_the_latest_query() -> None:
    scene = Scene()
    scene.gate.await_confirmation(("n1", "n2", "n3"), T0)
    first = scene.asked()
    assert list(first) == ["n2", "n3"]
    scene.gate.await_confirmation(("n1", "n2", "n3"), T0)
    second = scene.asked()
    scene.gate.on_reply("n2", second["n2"])
    scene.gate.on_reply("n3", first["n3"])
    assert scene.gate.unconfirmed == ("n3",)
    scene.gate.on_reply("n3", second["n3"])
    assert scene.gate.open


def test_departed_member_is_not_awaited() -> None:
    scene = Scene()
    scene.gate.await_confirmation(("n1", "n2"), T0)
    assert not scene.gate.open
    scene.gate.remove_member("n2")
    assert scene.gate.open


def test_quarantine_ends_with_a_reply_to_a_query_sent_after_the_reset() -> None:
    scene = Scene()
    scene.resets.update("n2", FencingHere(("n3",), ()))
    scene.gate.hold("n3")
    scene.gate.await_confirmation(("n1", "n2", "n3"), T0)
    before = scene.asked()
    scene.gate.resets_changed()
    assert scene.asked() == {}

    scene.resets.update("n2", FencingHere((), (("n3", 6),)))
    scene.gate.resets_changed()
    after = scene.asked()
    assert scene.gate.on_reply("n3", before["n3"]) == "", "it may have been reset since"
    assert scene.gate.holds("n3")
    assert scene.gate.on_reply("n3", after["n3"]) == "n3"
    assert not scene.gate.holds("n3")


def test_second_reset_extends_the_quarantine() -> None:
    scene = Scene()
    scene.gate.hold("n3")
    scene.gate.resets_changed()
    asked = scene.asked()
    scene.resets.update("n2", FencingHere(("n3",), ()))
    scene.gate.resets_changed()
    assert scene.gate.on_reply("n3", asked["n3"]) == ""
    scene.resets.update("n2", FencingHere((), ()))
    scene.gate.resets_changed()
    assert scene.gate.on_reply("n3", scene.asked()["n3"]) == "n3"
