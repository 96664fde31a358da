"""Update the open links after ha.cf has changed. Remaining links keep their sockets, so they lose no packets."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial

from heartbeat.config.links import Bcast, Link, Mcast, Ucast
from heartbeat.network.links import LinkError, LinkPlan, UdpLink, open_planned, plan_links, set_multicast, ucast_ends


@dataclass(slots=True)
class LinkChanges:
    """The changes to the network links that a reload requires.

    Prepare them in a worker thread, because resolving names can block. Then call `perform` in the event loop.
    """

    opened: list[UdpLink] = field(default_factory=list)
    _stay: list[Callable[[], None]] = field(default_factory=list)
    _retired: list[UdpLink] = field(default_factory=list)

    def perform(self) -> list[UdpLink]:
        """Update the links that stay configured, mark removed links for closing, and return the new links."""
        for change in self._stay:
            change()
        for link in self._retired:
            link.retired = True
        return self.opened

    def undo(self) -> None:
        """Cancel the changes and close the newly opened links."""
        for link in self.opened:
            link.close()

    def schedule_update(self, change: Callable[[], None]) -> None:
        """Schedule an update of a link that remains configured."""
        self._stay.append(change)

    def schedule_retirement(self, link: UdpLink) -> None:
        """Schedule a link that is no longer configured to be closed once it is no longer needed."""
        self._retired.append(link)


def prepare(present: Iterable[UdpLink], links: tuple[Link, ...], bind: str | None) -> LinkChanges:
    """Open any new links and return the pending changes. If this raises LinkError, nothing has changed."""
    wanted = {_identity(plan): plan for plan in plan_links(links)}
    changes = LinkChanges()
    names = []
    for link in present:
        plan = wanted.pop(_identity(link.plan), None)
        names.append(link.name)
        if plan is None:
            changes.schedule_retirement(link)
        else:
            changes.schedule_update(_change(link, plan, bind))
    changes.opened = open_planned(wanted.values(), bind, names)
    return changes


def remaining(present: Iterable[UdpLink], links: tuple[Link, ...]) -> list[UdpLink]:
    """Return the open links that are also among the configured `links`. Raises LinkError."""
    wanted = {_identity(plan) for plan in plan_links(links)}
    return [link for link in present if _identity(link.plan) in wanted]


def _identity(plan: LinkPlan) -> tuple[str, str, int]:
    match plan.lines[0]:
        case Bcast(device, port):
            return "bcast", device, port
        case Mcast(device, group, port):
            return f"mcast {group}", device, port
        case Ucast(device, _, port):
            return "ucast6" if plan.is_ipv6 else "ucast", device, port


def _change(link: UdpLink, plan: LinkPlan, bind: str | None) -> Callable[[], None]:
    if plan == link.plan:
        return partial(_keep, link)
    line = plan.lines[0]
    if isinstance(line, Mcast):
        return partial(_set_multicast, link, line)
    return partial(_set_targets, link, plan, *ucast_ends(plan, bind))


def _keep(link: UdpLink) -> None:
    link.retired = False


def _set_multicast(link: UdpLink, line: Mcast) -> None:
    _keep(link)
    link.plan = LinkPlan((line,))
    set_multicast(link.socket, line.ttl, loop=line.loop)


def _set_targets(link: UdpLink, plan: LinkPlan, targets: tuple[tuple[str, int], ...], local: str) -> None:
    """Update the addresses to which a unicast link sends.

    An address that was removed from ha.cf stays in use while a peer is still active at it. See
    `heartbeat.network.link_manager`.
    """
    _keep(link)
    gone = {address for address, _ in link.targets} - {address for address, _ in targets}
    link.guests |= {name: heard.address for name, heard in link.heard.items() if heard.address in gone}
    link.plan, link.targets, link.local = plan, targets, local


__all__ = ["LinkChanges", "LinkError", "prepare", "remaining"]
