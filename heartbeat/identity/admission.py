"""Decide whether a new incarnation of a peer may replace the known one (pure core).

The rest of the cluster takes a new incarnation as proof that the previous one has ended. A higher generation does not
prove that, because a copy of the disk produces one too.
"""

from collections import deque
from dataclasses import dataclass

from heartbeat.messages import Member, View
from heartbeat.packets import Denial, Origin, Verdict
from ipc.log.record import Note
from ipc.time_units import Milliseconds

PROCESSES_MAX = 1024
"""The number of rejected processes, and of former members, that are remembered."""


@dataclass(slots=True)
class Applicant:
    """The sender of a packet, as the packet describes it."""

    member: Member
    origin: Origin | None
    """None in a crash announcement."""
    sequence: int = 0
    address: str = ""
    has_ended: bool = False
    """Whether the incarnation has announced its shutdown or its crash."""

    def __str__(self) -> str:
        hardware = self.origin.machine.label if self.origin is not None else ""
        return f"{self.address} ({hardware})" if self.address and hardware else self.address or hardware or "a machine"


@dataclass(frozen=True, slots=True)
class Rejection:
    """The decision to drop a packet because of its sender's identity."""

    reason: str = ""
    """An explanation for the administrator, or an empty string if the packet is dropped silently."""
    verdict: Verdict = "wait"
    denial: Denial | None = None
    """The reply to the sender, or None if its packet has no origin."""


@dataclass(slots=True)
class _Holder:
    """The incarnation that currently uses a node's name."""

    latest: Applicant
    heard_at: Milliseconds
    is_proven: bool = False
    """Whether the incarnation has responded to this node, so that its packets cannot be replays."""


class Admission:
    """Tracks the incarnation that holds each peer's name. The records outlast this node's own incarnations."""

    def __init__(self) -> None:
        self.quiet_ms = 0
        """The silence after which an incarnation may be replaced. 0 if the cluster stack excludes duplicates itself."""
        self.deadtime_ms = 0
        self._fencing = True
        self._began_at: Milliseconds | None = None
        self._holders: dict[str, _Holder] = {}
        self._members: dict[str, Applicant] = {}
        """The last incarnation of each peer that shared a view with this node."""
        self._past_members: deque[tuple[str, int]] = deque(maxlen=PROCESSES_MAX)
        self._down: tuple[str, ...] = ()
        self._candidates: dict[tuple[str, int], Milliseconds] = {}
        """The time of the first packet from each process that has not been admitted."""

    def set_cluster_state(self, down: tuple[str, ...], *, fencing: bool) -> None:
        """Record the absent nodes that were fenced or left cleanly, and whether fencing is enabled."""
        self._down, self._fencing = down, fencing

    def installed(self, view: View) -> list[Note]:
        """Record the members of a new view, and return a warning for each node that has moved to other hardware."""
        notes = []
        for member in view.members:
            holder, before = self._holders.get(member.name), self._members.get(member.name)
            if holder is None or holder.latest.member != member:
                continue
            holder.is_proven, self._members[member.name] = True, holder.latest
            if before is None or before.member != member:
                self._past_members.append(_process(holder.latest))
            if before is not None and _is_other_machine(before, holder.latest):
                text = (
                    f"{member.name} has moved from {before} to {holder.latest}. "
                    "Check that the node's fence device controls the new machine"
                )
                notes.append(Note("warning", "peer.machine_changed", text, {"peer": member.name}))
        self._down = tuple(name for name in self._down if name not in view.names)
        return notes

    def holder_of(self, name: str) -> Member | None:
        """Return the admitted incarnation of a node, or None if there is none yet."""
        holder = self._holders.get(name)
        return None if holder is None else holder.latest.member

    def screen(
        self, applicant: Applicant, now: Milliseconds, *, me: Member | None = None, hears: tuple[Member, ...] = ()
    ) -> Rejection | None:
        """Admit the sender of a heartbeat, status message or crash announcement, or return the reason not to.

        `hears` lists the incarnations from which the sender receives heartbeats.
        """
        name, origin = applicant.member.name, applicant.origin
        holder = self._holders.get(name)
        if self._began_at is None:
            self._began_at = now
        if origin is not None and origin.role == "duplicate":
            return reject_duplicate(applicant, str(holder.latest) if holder is not None else "an absent machine")
        if holder is None:
            if origin is not None and origin.role == "newcomer" and now < self._began_at + self.deadtime_ms:
                return reject(applicant, "wait", f"{applicant} may be a copy of {name}; waiting for the original")
        elif applicant.member == holder.latest.member and not _is_other_process(applicant, holder.latest):
            holder.is_proven = holder.is_proven or me in hears
            return self._renew(holder, applicant, now)
        elif applicant.member <= holder.latest.member:
            return self._outdated(holder, applicant)
        elif (rejection := self._objection(holder, applicant, now)) is not None:
            return rejection
        self._candidates.pop(_process(applicant), None)
        self._holders[name] = _Holder(applicant, now, is_proven=me in hears)
        return None

    def _renew(self, holder: _Holder, applicant: Applicant, now: Milliseconds) -> Rejection | None:
        latest = holder.latest
        if applicant.sequence > latest.sequence:
            applicant.has_ended |= latest.has_ended
            holder.latest, holder.heard_at = applicant, now
        elif applicant.has_ended:
            latest.has_ended = True
        elif applicant.sequence < latest.sequence and now - holder.heard_at >= self.deadtime_ms:
            return self._outdated(holder, applicant)  # the sender's memory may have been rolled back
        return None

    def _outdated(self, holder: _Holder, applicant: Applicant) -> Rejection:
        latest = holder.latest
        name, generation = latest.member.name, latest.member.generation
        was_member = _process(applicant) in self._past_members
        verdict: Verdict = "superseded" if was_member and _process(latest) in self._past_members else "outdated"
        # Another process must skip the whole generation, whatever its sequence number is.
        newest = (generation + 1, 0) if _is_other_process(applicant, latest) else (generation, latest.sequence)
        return reject(applicant, verdict, f"sent before {name} last restarted, or from a restored snapshot", newest)

    def _objection(self, holder: _Holder, applicant: Applicant, now: Milliseconds) -> Rejection | None:
        """Return the reason why an incarnation with a higher generation may not replace the holder, if any."""
        name, latest = applicant.member.name, holder.latest
        if _process(applicant) == _process(latest):
            return None
        is_concurrent = False
        is_newcomer = applicant.origin is not None and applicant.origin.role == "newcomer"
        if self.quiet_ms and (holder.is_proven or is_newcomer):
            overlap_ms = holder.heard_at - self._first_seen(applicant, now)
            if holder.is_proven and overlap_ms >= self.deadtime_ms:
                return reject_duplicate(applicant, str(latest))
            is_concurrent = overlap_ms >= self.quiet_ms
            needed_ms = self.deadtime_ms if is_concurrent or _is_other_machine(applicant, latest) else self.quiet_ms
            if not latest.has_ended and now - holder.heard_at < needed_ms:
                return reject(applicant, "wait", f"{applicant} has started as {name}, but {latest} still is {name}")
        member = self._members.get(name)
        if member is None or not self._fencing or name in self._down:
            return None
        if is_concurrent or _is_other_machine(applicant, member):
            reason = f"{applicant} has started as {name}, but the previous {name}, {member}, has not been fenced"
            return reject(applicant, "unfenced", reason)
        return None

    def _first_seen(self, applicant: Applicant, now: Milliseconds) -> Milliseconds:
        first_at = self._candidates.setdefault(_process(applicant), now)
        if len(self._candidates) > PROCESSES_MAX:
            del self._candidates[next(iter(self._candidates))]
        return first_at


def reject_duplicate(applicant: Applicant, original: str) -> Rejection:
    """Return the rejection of a machine that has run at the same time as the node whose name it uses."""
    reason = f"two machines run as {applicant.member.name}: {original} is the node, and {applicant} is refused"
    return reject(applicant, "duplicate", reason)


def reject(applicant: Applicant, verdict: Verdict, reason: str, newest: tuple[int, int] = (0, 0)) -> Rejection:
    """Return a rejection, with a denial if the sender can receive one."""
    origin = applicant.origin
    denial = None if origin is None else Denial(applicant.member, origin.nonce, verdict, reason, newest)
    return Rejection(reason, verdict, denial)


def _process(applicant: Applicant) -> tuple[str, int]:
    member, origin = applicant.member, applicant.origin
    return member.name, -member.generation if origin is None else origin.nonce


def _is_other_process(one: Applicant, other: Applicant) -> bool:
    return one.origin is not None and other.origin is not None and one.origin.nonce != other.origin.nonce


def _is_other_machine(one: Applicant, other: Applicant) -> bool:
    return one.origin is not None and other.origin is not None and one.origin.machine.differs_from(other.origin.machine)
