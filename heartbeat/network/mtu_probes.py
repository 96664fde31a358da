"""Send and receive the MTU probes of `heartbeat.network.link_mtu` on all links, and log the results."""

import asyncio
import contextlib
import shlex
from collections.abc import Callable

from heartbeat.file_changes import NarrowPath
from heartbeat.ip_addresses import UDP_HEADER_BYTES, ip_header_bytes
from heartbeat.messages import Member
from heartbeat.network.interfaces import mtu_of, without_fragmentation
from heartbeat.network.link_manager import LinkManager
from heartbeat.network.link_mtu import HURRY, LinkSizes, round_ms
from heartbeat.network.links import UdpLink
from heartbeat.packets import SizeProbe, SizeReport
from ipc.log.record import Note
from ipc.system.boot_clock import boot_clock
from ipc.time_units import Milliseconds

_PADDING_MIN = 256
"""The smallest padding. From this size on, its length prefix has a constant size on the wire."""


class LinkProbes:
    """Sends probe packets on each link to find paths that drop large packets (MTU black holes).

    It logs once when such a path appears, changes or recovers.
    """

    def __init__(
        self,
        name: str,
        watch: LinkManager,
        seal: Callable[[SizeProbe | SizeReport], bytes | None],
        note: Callable[[Note], None],
        changed: Callable[[], None],
    ) -> None:
        """Create the MTU prober for all links. `changed` is called whenever the known MTU of a path changes."""
        self._name = name
        self._watch = watch
        self._seal = seal
        self._note = note
        self._changed = changed
        self.me: Member | None = None
        """This node's incarnation. No probes are sent while it is None."""
        self._sizes: dict[str, LinkSizes] = {}
        self._timer: asyncio.TimerHandle | None = None

    def begin(self) -> None:
        """Send any probes that are due, and schedule the next check after the shortest probe interval."""
        now, nodes = boot_clock(), len(self._watch.nodes)
        self._sizes = {link.name: self._state_for(link) for link in self._watch.links}
        for link in self._watch.links:
            sizes = self._sizes[link.name]
            sizes.forget_silent(nodes, now)
            for peer in list(link.narrow):
                self._update_path(link, peer)
            if now >= sizes.due_at(nodes):
                self._send(link, sizes, now)
        self._timer = asyncio.get_running_loop().call_later((round_ms(nodes) // HURRY + 1) / 1000, self.begin)

    def close(self) -> None:
        """Stop sending probes."""
        if self._timer is not None:
            self._timer.cancel()

    def on_packet(self, link: UdpLink, packet: SizeProbe | SizeReport, length: int, address: str) -> None:
        """Handle an authenticated MTU probe, or a peer's probe results, of `length` bytes from `address`."""
        if isinstance(packet, SizeProbe):
            self._state_for(link).record_probe(packet.sender.name, length + _headers(address), boot_clock())
        else:
            self._state_for(link).record_report(packet, boot_clock())
            self._update_path(link, packet.sender.name)

    def _state_for(self, link: UdpLink) -> LinkSizes:
        if link.name not in self._sizes:
            self._sizes[link.name] = LinkSizes(self._name)
        return self._sizes[link.name]

    def _send(self, link: UdpLink, sizes: LinkSizes, now: Milliseconds) -> None:
        to = self._receivers(link, sizes, now)
        empty = self._seal(SizeProbe(self.me, bytes(_PADDING_MIN))) if self.me is not None and to else None
        if self.me is None or empty is None:
            return
        unpadded = len(empty) - _PADDING_MIN + _headers(link.heard[to[0]].address)
        with contextlib.suppress(OSError):  # a missing interface is reported elsewhere
            probes, report = sizes.round(self.me, mtu_of(link.device, link.plan.family), to, now)
            with without_fragmentation(link.socket):
                for size, names in probes:
                    if size - unpadded >= _PADDING_MIN:
                        self._put(link, SizeProbe(self.me, bytes(size - unpadded)), names)
            if report.whole - unpadded >= _PADDING_MIN:
                self._put(link, report, to)

    def _receivers(self, link: UdpLink, sizes: LinkSizes, now: Milliseconds) -> tuple[str, ...]:
        """Return the active peers to send MTU probes to."""
        return tuple(sorted({*self._watch.heard_lately(link, now), *sizes.peers} & link.heard.keys()))

    def _put(self, link: UdpLink, packet: SizeProbe | SizeReport, to: tuple[str, ...]) -> None:
        if (data := self._seal(packet)) is not None:
            link.send(data, to)

    def _update_path(self, link: UdpLink, peer: str) -> None:
        sizes = self._state_for(link)
        path = sizes.black_hole_to(peer)
        if path == link.narrow.get(peer):
            return
        fields: dict[str, str | int | bool] = {"link": link.name, "peer": peer}
        if path is not None:
            link.narrow[peer] = path
            self._note(_black_hole_warning(link, path, fields))
        else:
            del link.narrow[peer]
            if peer in sizes.peers:
                text = f"MTU problem on {link.name} resolved: full-size packets pass between this node and {peer} again"
                self._note(Note("notice", "link.wide", text, fields))
        self._changed()


def _headers(address: str) -> int:
    return ip_header_bytes(address) + UDP_HEADER_BYTES


def _black_hole_warning(link: UdpLink, path: NarrowPath, fields: dict[str, str | int | bool]) -> Note:
    text = (
        f"MTU problem on {link.name} between this node and {path.peer}: packets of {path.lost} bytes are "
        f"dropped, but packets of {path.passes} bytes arrive. Fix the network, or run 'ip link set "
        f"{shlex.quote(link.device)} mtu {path.passes}' on all nodes"
    )
    return Note("warning", "link.narrow", text, {**fields, "lost": path.lost, "passes": path.passes})
