"""The I/O shell of the native stack, which converts datagrams into events and sends the core's packets."""

import os
from collections.abc import Callable
from typing import assert_never

import msgspec

from heartbeat import last_words
from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.ha_cf import HaConfig
from heartbeat.crypto.datagram_auth import DatagramRefused, DuplicateDatagram, OpenedDatagram
from heartbeat.daemon.base_daemon import BaseDaemon, LocalNode
from heartbeat.daemon.health_snapshot import link_snapshots
from heartbeat.daemon.latency_meter import TimeMeter
from heartbeat.daemon.log import Log
from heartbeat.daemon.reload import ActiveConfig, PreparedReload, prepare_reload
from heartbeat.events import (
    AddressAnswered,
    ArbiterSaid,
    AskArbiter,
    DatagramReceived,
    DurableState,
    Effect,
    Event,
    ReachChanged,
    Reconfigured,
    SendDatagram,
)
from heartbeat.file_changes import MeasureTimes, NodeSnapshot, ReloadResult, TakeFiles, TimesNow, WaitingLink
from heartbeat.identity.admission import Rejection
from heartbeat.ip_addresses import with_port
from heartbeat.messages import LinkStatus, Member, Status
from heartbeat.network.link_manager import LinkManager
from heartbeat.network.link_reconciler import LinkReconciler
from heartbeat.network.links import UdpLink
from heartbeat.network.mtu_probes import LinkProbes
from heartbeat.network.packet_reader import PacketReader
from heartbeat.network.periodic_pings import PingRounds
from heartbeat.network.pings import EVERY_MS_MAX, Pings
from heartbeat.node import HeartbeatNode
from heartbeat.packets import (
    Denied,
    Echo,
    Heartbeat,
    LastWord,
    OtherEngine,
    Packet,
    SizePacket,
    SizeProbe,
    SizeReport,
)
from heartbeat.supervision.child_processes import CommandOf
from heartbeat.tiebreak.arbiter_link import ArbiterLink
from heartbeat.views.failure_detector import TIMER_PREFIX as DETECTOR_TIMERS
from ipc.module_command import module_command
from ipc.size_limits import limits_of
from ipc.system.boot_clock import boot_clock
from ipc.time_units import Milliseconds


class HeartbeatDaemon(BaseDaemon[Event, SendDatagram | AskArbiter]):
    """The daemon of the native stack, which communicates over the links in ha.cf."""

    PAUSE_ADVICE = "run 'crm cluster timing' to find a safe deadtime"

    def __init__(
        self,
        place: LocalNode,
        config: HaConfig,
        keys: AuthKeys,
        saved: DurableState,
        log: Log,
        command_of: CommandOf = module_command,
    ) -> None:
        """Create the heartbeat daemon for a node that uses the native stack.

        `command_of` maps the name of a child process to its command line.
        """
        message_max = limits_of(os.environ).message
        self._packets = PacketReader()
        self._watch = LinkManager(config.deadtime, self._datagram, log.note, self._links_renewed)
        self._reconciler = LinkReconciler(self._watch, place.bind, log.note)
        pings = self._open_pings(config, log)
        self._pings = PingRounds(pings, self._report_reach)
        self._arbiter = ArbiterLink(config.arbiter, keys, place.bind, log.note, self._count_refusal)
        ties = msgspec.structs.replace(config.ties(), pings=pings.has_external_address)
        self._node = HeartbeatNode(
            place.name, config.nodes, config.timing(), config.settings(), saved, message_max, ties
        )
        super().__init__(place, config, keys, self._node, log, command_of, last_words.__file__)
        self._probes = LinkProbes(place.name, self._watch, self._keys.seal, log.note, self._streams.close_too_large)
        self._meter = TimeMeter(place.directories.state, self._echo_peers, self._send_echo, log.note)

    async def _open(self) -> None:
        self._watch.nodes = self._config.nodes
        await self._reconciler.open(self._config.links)
        await self._streams.listen(self._watch.links)

    def _start_background_work(self) -> None:
        self._report_reach()
        self._reconciler.begin(self._links_changed)
        self._pings.begin()
        self._probes.begin()
        self._arbiter.begin(lambda answer: self.queue_event(ArbiterSaid(answer)))
        self._meter.begin()

    def _close(self) -> None:
        self._reconciler.close()
        self._watch.close()
        self._pings.close()
        self._probes.close()
        self._meter.close()
        self._arbiter.close()

    # ha.cf and authkeys

    def _read_files(self, take: TakeFiles) -> PreparedReload | ReloadResult:
        place, links = self._place, tuple(self._watch.links)
        running = ActiveConfig(
            place.name,
            place.bind,
            place.directories,
            self._config,
            self._keys.keys,
            links,
            self._reconciler.waiting,
        )
        return prepare_reload(take, running, self._lock)

    async def apply_files(
        self, take: TakeFiles, risks_of: Callable[[PreparedReload], list[str]] = lambda _: []
    ) -> ReloadResult:
        """Reload ha.cf and authkeys, and update the links before replying."""
        answer = await super().apply_files(take, risks_of)
        if answer.ok and not take.trial:
            await self._reconciler.reconcile()
        return answer

    def _apply_config(self, ready: PreparedReload, take: TakeFiles) -> None:
        timing = None if ready.config.timing() == self._config.timing() else ready.config.timing()
        self._notice_pause()  # using the old timeouts
        has_new_pings = ready.config.ping != self._config.ping
        self._config = ready.config
        if timing is not None:
            self._watch.silent_after = ready.config.deadtime
            self._retime()
        self._watch.begin([], ready.config.nodes)
        self._reconciler.configure(ready.config.links, ready.lookups)
        self._links_renewed()
        if ready.keys != self._keys.keys:
            self._keys.set_keys(ready.keys)
            self._arbiter.set_keys(ready.keys)
        if has_new_pings:
            self._pings.replace(self._open_pings(ready.config, self._log))
        pings = self._pings.pings.has_external_address if has_new_pings else None
        self.queue_event(Reconfigured(ready.config.nodes, pings, timing))
        if isinstance(take.change, MeasureTimes):
            self._meter.switch(on=take.change.on)

    async def _snapshot(self) -> NodeSnapshot:
        now = self._node_now(link_snapshots(self._config, self._watch.links, self._streams))
        times = TimesNow(self._config.keepalive, self._config.deadtime, self._meter.days)
        arbiter = dict(self._arbiter.versions)
        return msgspec.structs.replace(now, times=times, waiting_links=self._waiting_links(), arbiter_version=arbiter)

    def _open_pings(self, config: HaConfig, log: Log) -> Pings:
        return Pings(
            config.ping,
            config.deadtime + EVERY_MS_MAX,
            # Several pings must fit into half of deadtime.
            min(EVERY_MS_MAX, max(config.keepalive, config.deadtime // 8)),
            log.note,
            lambda asked_at: self.queue_event(AddressAnswered(asked_at)),
            self._watch.is_peers_address,
        )

    # events

    @property
    def _pause_ms(self) -> int:
        """The longest time for which this process may stall without the peers declaring it lost.

        They count deadtime from the last heartbeat, which can be up to one keepalive interval before the stall.
        """
        return max(self._config.deadtime - self._config.keepalive, self._config.deadtime // 2)

    @property
    def _lost_after_ms(self) -> int:
        return self._config.deadtime

    def _decide(self, event: Event, now: Milliseconds) -> list[Effect]:
        effects = self._node.handle(event, now)
        self._probes.me = self._node.me
        return effects

    def _after_events(self) -> None:
        rested, self._watch.rest_ms = self._watch.rest_ms, self._node.rest_ms
        if rested and not self._watch.rest_ms:
            self._watch.catch_up()

    def _check_links(self, now: Milliseconds) -> None:
        self._watch.check_links(now)
        silence = max(self._config.warntime, 2 * self._config.keepalive)
        self._streams.close_silent(Milliseconds(now - silence))

    def _before_timer(self, name: str) -> None:
        if name.startswith(DETECTOR_TIMERS) and self._node.would_lose(name, boot_clock()):
            self._watch.catch_up()  # a peer's heartbeat may be waiting in the socket

    def _update_crash_announcer(self, now: Milliseconds) -> None:
        self._crash_announcer.refresh(self._place.name, self._watch.links, now, has_peers=self._node.has_seen_peer)

    def _echo_peers(self) -> tuple[str, ...]:
        return tuple(peer.name for peer in self._node.hears)

    def _send_echo(self, to: str, asked_at_us: int, is_answer: bool) -> None:
        if self._me is not None and (sealed := self._keys.seal(Echo(self._me, to, asked_at_us, is_answer))) is not None:
            self._watch.send(sealed, (to,))

    def _links_renewed(self) -> None:
        self._listen(self._watch.links)

    def _links_changed(self) -> None:
        self._links_renewed()
        self._report_reach()
        self._update_crash_announcer(boot_clock())

    def _report_reach(self) -> None:
        self.queue_event(ReachChanged(self._reconciler.has_link, self._pings.pings.has_external_address))

    def _datagram(self, link: UdpLink, data: bytes, source: tuple[str, int]) -> None:
        try:
            verified = self._keys.opener.verify(data)
            sender = verified.sender
            if sender == self._me:
                return  # this node's own multicast or broadcast packet
            packet = self._packets.read(sender.name, verified.payload)
            if packet.sender != sender:
                raise DatagramRefused(f"a packet signed by {sender.name} claims to be from {packet.sender.name}")
            # The first two kinds name the incarnation that they answer, so they need no further replay protection.
            if isinstance(packet, Denied):
                self.queue_event(DatagramReceived(packet, link.name))
            elif isinstance(packet, OtherEngine):
                if packet.to == self._me:
                    self._met_other_engine(sender.name, packet.engine, source, gives_way=True)
            elif (rejection := self._node.screen(packet, source[0], boot_clock())) is not None:
                self._reject(link, source, sender, rejection)
                if isinstance(packet, Heartbeat) and sender.name == self._place.name:
                    self.queue_event(DatagramReceived(packet, link.name))  # the core only logs it
            else:
                self._accept(link, self._keys.opener.accept(verified, link.name), packet, len(data), source)
        except DuplicateDatagram:
            pass
        except (DatagramRefused, msgspec.MsgspecError) as error:
            self._count_refusal(with_port(*source), str(error))

    def _reject(self, link: UdpLink, source: tuple[str, int], sender: Member, rejection: Rejection) -> None:
        if rejection.reason:
            self._count_refusal(with_port(*source), rejection.reason, sender.name, rejection.verdict)
        if rejection.denial and self._me and (sealed := self._keys.seal(Denied(self._me, rejection.denial))):
            link.reply(sealed, source[0])

    def _accept(
        self,
        link: UdpLink,
        opened: OpenedDatagram,
        packet: Packet | SizePacket | Echo,
        size: int,
        source: tuple[str, int],
    ) -> None:
        if isinstance(packet, Echo):
            if packet.to == self._place.name and not opened.repeated:
                self._meter.on_echo(packet)
            return
        if isinstance(packet, SizeProbe | SizeReport):
            if opened.sender.name != self._place.name:
                self._probes.on_packet(link, packet, size, source[0])
            return
        now = boot_clock()
        if not isinstance(packet, LastWord):  # a crash announcement does not show that the peer is alive
            hears_me = self._me in packet.hears if link.directed and isinstance(packet, Heartbeat) else None
            self._watch.record_datagram(link, opened.sender.name, source[0], now, hears_me=hears_me)
            if self._node.may_connect_to(opened.sender):
                self._streams.on_peer_seen(link, opened.sender, now)
        if not opened.repeated:
            self.queue_event(DatagramReceived(packet, link.name))

    # effects

    def _perform_own(self, effect: SendDatagram | AskArbiter) -> None:
        match effect:
            case SendDatagram(to, packet):
                if (sealed := self._keys.seal(packet)) is not None:
                    self._watch.send(sealed, to)
            case AskArbiter(question):
                self._arbiter.send(self._keys.seal(question))
            case _:
                assert_never(effect)

    # status

    def _links_status(self, now: Milliseconds) -> list[LinkStatus]:
        since = Milliseconds(now - self._config.deadtime)
        links = [
            LinkStatus(
                link.name
                + (" (removed from ha.cf; the link stays open until no node needs it)" if link.retired else ""),
                link.peers_heard(since),
                link.narrow_paths(),
                ((self._place.name, link.local), *((name, last.address) for name, last in link.heard.items())),
            )
            for link in self._watch.links
        ]
        links += [LinkStatus(f"ping {name}", (name,) if answers else ()) for name, answers in self._pings.status()]
        return links

    def _own_status(self, status: Status) -> Status:
        return msgspec.structs.replace(status, waiting_links=self._waiting_links())

    def _waiting_links(self) -> tuple[WaitingLink, ...]:
        return (*self._reconciler.waiting, *self._pings.pings.waiting, *self._arbiter.waiting)
