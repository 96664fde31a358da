"""Makes simulated members use the protocol of the first release, to test mixed-version clusters."""

from __future__ import annotations

from contextlib import AbstractContextManager

from msgspec.structs import replace

from crmd.controller import Controller
from crmd.dc.private_attribute_updates import PrivateChanges
from crmd.member.dc_follower import Follower
from crmd.member.election import Election
from crmd.peer_messages import (
    NO_TERM,
    Dampened,
    FencerEnvelope,
    FilesAnswer,
    FilesOrder,
    JoinAck,
    JoinRequest,
    OfRemote,
    PeerMessage,
    PrivateChanged,
    PrivateSet,
    Reached,
    Term,
    ToRemote,
    TryToReach,
)
from ipc.time_units import Milliseconds
from lab.simulator.checks.fencing import FencingWatch
from lab.simulator.nodes.machine import SimulatedMachine
from lrmd.messages import ResourceTable
from stonith.messages import ResetYourself
from tests.simulation.patching import replaced

_SINCE = (FilesOrder, FilesAnswer, ResetYourself, PrivateChanged, Dampened, OfRemote, ToRemote, TryToReach, Reached)


def earlier_members(*names: str) -> AbstractContextManager[None]:
    """Make the named nodes behave like release 0.1. Sending them a newer message type raises AssertionError."""
    request, heard = Follower.request, Controller._peer_message  # noqa: SLF001
    begin = Election._begin  # noqa: SLF001
    gather, recorded = PrivateChanges.gather, PrivateChanges.recorded

    def ask_as_before(side: Follower, term: Term, table: ResourceTable | None, stopping: bool) -> JoinRequest:
        asked = request(side, term, table, stopping)
        before = replace(asked, knows=(), fencing=None, served=NO_TERM, private=(), recorded=())
        return before if side._me in names else asked  # noqa: SLF001

    def hear_as_before(controller: Controller, sender: str, message: PeerMessage) -> None:
        said = message.message if isinstance(message, FencerEnvelope) else message
        me = controller._me  # noqa: SLF001
        if me in names and sender not in names and isinstance(said, _SINCE):
            raise AssertionError(f"{me} runs release 0.1 and cannot decode {type(said).__name__} from {sender}")
        if isinstance(message, JoinAck) and (me in names or sender in names):
            message = JoinAck(message.term)
        heard(controller, sender, message)

    def begin_as_before(election: Election, round_: int, reason: str, now: Milliseconds) -> object:
        goes_ahead = election.goes_ahead
        if election._me in names:  # noqa: SLF001
            election.goes_ahead = lambda: False
        try:
            return begin(election, round_, reason, now)
        finally:
            election.goes_ahead = goes_ahead

    def gather_as_before(changes: PrivateChanges) -> tuple[PrivateSet, ...]:
        return () if changes._term.dc in names else gather(changes)  # noqa: SLF001

    def record_as_before(changes: PrivateChanges) -> None:
        if changes._term.dc not in names:  # noqa: SLF001
            recorded(changes)

    def tells_as_before(_watch: FencingWatch, machine: SimulatedMachine) -> bool:
        return machine.name not in names

    return replaced(
        (FencingWatch, "tells_of_resets", tells_as_before),
        (Election, "_begin", begin_as_before),
        (Follower, "request", ask_as_before),
        (Controller, "_peer_message", hear_as_before),
        (PrivateChanges, "gather", gather_as_before),
        (PrivateChanges, "recorded", record_as_before),
    )
