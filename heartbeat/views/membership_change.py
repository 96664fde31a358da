"""Determine which members stayed, left cleanly or were lost between two views."""

from collections.abc import Iterator

import msgspec

from heartbeat.messages import Deaf, Member, View, unheard
from heartbeat.views.failure_detector import Detector
from ipc.log.record import Note
from ipc.time_units import Milliseconds


class Installed(msgspec.Struct, frozen=True):
    """Reports that a new cluster membership has taken effect on this node."""

    view: View
    left: tuple[str, ...]
    lost: tuple[str, ...]
    detected_at: Milliseconds
    still_heard: tuple[str, ...]
    """The former members that have excluded this node although it still receives their heartbeats."""
    deaf: tuple[Deaf, ...] = ()


def compare_views(
    me: Member, before: View | None, view: View, origins: tuple[int, ...], detector: Detector, now: Milliseconds
) -> Installed:
    """Compare a new membership with the previous one, and return which nodes left or were lost.

    `origins` gives, for each node in the new membership, the number of the membership that it comes from. A node that
    has meanwhile been in another partition has missed events here, so it is reported as lost and then rejoins.
    """
    origin = dict(zip(view.members, origins, strict=True))
    left: list[Member] = []
    lost: list[Member] = []
    for member in before.members if before is not None else ():
        assert before is not None
        if member != me and origin.get(member) != before.number:
            (left if detector.announced_leave(member) else lost).append(member)
    times = [detector.lost_at(member) for member in lost]
    return Installed(
        view=view,
        left=tuple(member.name for member in left),
        lost=tuple(member.name for member in lost),
        detected_at=min((at if at is not None else now for at in times), default=Milliseconds(0)),
        still_heard=tuple(member.name for member in lost if member not in origin and member in detector.hears),
        deaf=tuple(_failed_paths(me, view, [member for member in lost if member not in origin], detector, now)),
    )


def _failed_paths(me: Member, view: View, gone: list[Member], detector: Detector, now: Milliseconds) -> Iterator[Deaf]:
    """Yield the (receiver, sender) pairs for which heartbeats are not arriving, between the members and nodes that were
    dropped although still alive.

    Dropped nodes whose heartbeats are overdue are skipped, because they may really be dead and simply not have timed
    out here yet.
    """
    hears = {each.sender: each.hears for each in detector.heard.values()} | {me: detector.hears}
    for other in gone:
        if other in hears and not detector.is_late(other.name, now):
            found = [(other.name, each.name) for each in view.members if each not in hears[other]]
            found += [(each.name, other.name) for each in view.members if other not in hears.get(each, (other,))]
            # If no heartbeat shows a failure, assume that it is the coordinator's. Its view can arrive before its
            # heartbeat.
            yield from found or ([(view.coordinator, other.name)] if view.coordinator != me.name else [])


def note_installed(installed: Installed) -> Note:
    """Return the log message that announces a new cluster membership."""
    view = installed.view
    fields: dict[str, str | int | bool] = {
        "view": view.number,
        "coordinator": view.coordinator,
        "members": ",".join(view.names),
    }
    if installed.left:
        fields["left"] = ",".join(installed.left)
    if installed.lost:
        fields["lost"] = ",".join(installed.lost)
    why = "".join(f"; {told}" for node in installed.lost if (told := unheard(node, installed.deaf)))
    size = "1 node" if len(view.members) == 1 else f"{len(view.members)} nodes"
    return Note("notice", "view.installed", f"Membership changed: {size} (view {view.number}){why}", fields)
