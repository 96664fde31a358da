"""The I/O shell for Corosync, which converts Corosync callbacks into events and sends to the process group."""

import asyncio
import os
from dataclasses import replace
from typing import assert_never

import msgspec

from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.ha_cf import HaConfig
from heartbeat.corosync import config_files, last_words
from heartbeat.corosync.connection_threads import Connected, GroupHandle, Owner, QuorumHandle, RingHandle
from heartbeat.corosync.events import (
    CorosyncEnded,
    CorosyncEvent,
    CorosyncPaused,
    GroupChanged,
    GroupDelivered,
    JoinGroup,
    LastWordHeard,
    LeaveGroup,
    Multicast,
    RingChanged,
)
from heartbeat.corosync.messages import CRASH_ANNOUNCER_GROUP, GROUP, GroupMessage, Process
from heartbeat.corosync.node import CorosyncNode
from heartbeat.corosync.runtime_config import Ring, RingUnusable
from heartbeat.crypto.datagram_auth import DatagramRefused
from heartbeat.daemon.base_daemon import BaseDaemon, LocalNode
from heartbeat.daemon.log import Log
from heartbeat.daemon.reload import ActiveConfig, PreparedReload, prepare_reload
from heartbeat.events import DurableState, LayerEffect
from heartbeat.file_changes import NodeSnapshot, PutRingFiles, ReloadResult, TakeFiles
from heartbeat.ip_addresses import canonical_address, with_port
from heartbeat.messages import LinkStatus, Member, Status
from heartbeat.network.corosync_links import RingLinks
from heartbeat.network.stack_mismatch_detection import OtherEnginePort
from heartbeat.packets import Heartbeat, LastWord, OtherEngine
from heartbeat.supervision.child_processes import CommandOf
from ipc.log.record import Note
from ipc.module_command import module_command
from ipc.size_limits import limits_of
from ipc.system.boot_clock import boot_clock
from ipc.time_units import Milliseconds
from ipc.transport.safe_decoding import from_msgpack, msgpack_decoder

WAITING_MESSAGES_MAX = 4
"""The limit of the send queue, as a multiple of the maximum message size."""
CLOSE_S_MAX = 1.0

GroupEffect = JoinGroup | LeaveGroup | Multicast

_encode = msgspec.msgpack.Encoder().encode
_decode = msgpack_decoder(GroupMessage)


class CorosyncDaemon(BaseDaemon[CorosyncEvent, GroupEffect]):
    """The heartbeat daemon of a node that uses Corosync as its cluster stack."""

    PAUSE_ADVICE = "increase totem.token in corosync.conf to tolerate longer pauses"

    def __init__(
        self,
        place: LocalNode,
        config: HaConfig,
        keys: AuthKeys,
        saved: DurableState,
        ring: Ring,
        log: Log,
        command_of: CommandOf = module_command,
    ) -> None:
        """Create the heartbeat daemon for a node that uses Corosync.

        `ring` is Corosync's active configuration. `command_of` maps a child's name to its command line.
        """
        message_max = limits_of(os.environ).message
        self._file = config
        self._ring = ring
        self._node = CorosyncNode(place.name, ring.settings, config.initdead, config.settings(), saved, message_max)
        super().__init__(place, _effective_config(config, ring), keys, self._node, log, command_of, last_words.__file__)
        self._waiting_max = WAITING_MESSAGES_MAX * message_max
        self._links = RingLinks(place.name, config.udpport, self._streams)
        self._hears: tuple[Member, ...] = ()
        self._other_engine = OtherEnginePort(self._datagram)
        self._group: GroupHandle | None = None
        """The current or most recent handle of the main process group."""
        self._is_in_group = False
        self._handles: list[GroupHandle | QuorumHandle | RingHandle] = []
        """The handles for quorum, configuration and crash announcements."""
        self._answered_at: Milliseconds | None = None
        """The time of Corosync's last response, or None if there is no silence left to report to the core."""

    def _owner(self) -> Owner:
        return Owner(asyncio.get_running_loop(), self._priority, lambda reason: self.queue_event(CorosyncEnded(reason)))

    async def _open(self) -> None:
        self._update_addresses()
        await self._streams.listen(list(self._links.links.values()))
        for note in self._other_engine.open(self._config.udpport):
            self.note(note)

    def _start_background_work(self) -> None:
        self._handles = [
            QuorumHandle(self._owner(), self.queue_event, self._answered, lambda: self._config.keepalive),
            RingHandle(self._owner(), self._place.name, self._reloaded, self._linked),
            GroupHandle(CRASH_ANNOUNCER_GROUP, self._owner(), self._on_crash_announcement, lambda _: None),
        ]
        for handle in self._handles:
            handle.begin()

    def _close(self) -> None:
        self._other_engine.close()
        handles = [*self._handles, *filter(None, [self._group])]
        for handle in handles:
            handle.close()
        until = boot_clock() / 1000 + CLOSE_S_MAX
        for handle in handles:
            handle.wait(max(0.0, until - boot_clock() / 1000))

    # events

    @property
    def _pause_ms(self) -> int:
        return self._ring.settings.token_ms

    def _notice_pause(self) -> None:
        """Detect that this process or Corosync has stalled.

        The daemon must know this before it handles further Corosync events, because events from before the stall are
        outdated.
        """
        super()._notice_pause()
        if self._answered_at is None:
            return
        silence = self._alive_at - self._answered_at
        if silence > self._pause_ms + self._config.keepalive:  # Corosync is polled once per keepalive
            self._answered_at = None
            self._handle(CorosyncPaused(silence))

    def _answered(self) -> None:
        self._notice_pause()
        self._answered_at = self._alive_at

    def _decide(self, event: CorosyncEvent, now: Milliseconds) -> list[LayerEffect | GroupEffect]:
        return self._node.handle(event, now)

    def _after_events(self) -> None:
        if self._node.hears != self._hears:
            self._check_links(self._alive_at)

    def _check_links(self, now: Milliseconds) -> None:
        self._hears = self._node.hears
        self._links.keep_streams(self._hears, now)

    def _update_crash_announcer(self, now: Milliseconds) -> None:
        self._crash_announcer.refresh(self._place.name, (), now, has_peers=True)

    def _group_changed(self, event: GroupChanged | RingChanged) -> None:
        if isinstance(event, RingChanged):
            self._wake_handles()
        self.queue_event(event)

    def _wake_handles(self) -> None:
        for handle in self._handles:
            handle.wake()

    def _delivered(self, sender: Process, data: bytes) -> None:
        try:
            self.queue_event(GroupDelivered(sender, _decode(data)))
        except msgspec.MsgspecError as error:
            self._refuse(sender, f"malformed message in the Corosync process group: {str(error)[:200]!a}")

    def _on_crash_announcement(self, speaker: Process, data: bytes) -> None:
        try:
            opened = self._keys.opener.open(data, CRASH_ANNOUNCER_GROUP)
            word = from_msgpack(opened.payload, LastWord)
            if word.sender != opened.sender:
                raise DatagramRefused(f"a packet signed by {opened.sender.name} claims to be from {word.sender.name}")
        except (DatagramRefused, msgspec.MsgspecError) as error:
            self._refuse(speaker, str(error))
            return
        # The next announcement may be delayed while a ring forms.
        holds_ms = word.holds_ms and word.holds_ms + self._config.deadtime
        self.queue_event(LastWordHeard(msgspec.structs.replace(word, holds_ms=holds_ms)))

    def _refuse(self, sender: Process, reason: str) -> None:
        address = next(iter(self._ring.addresses.get(sender.node, {}).values()), f"node {sender.node}")
        self._count_refusal(with_port(address, 0), reason)

    def _datagram(self, data: bytes, source: tuple[str, int]) -> bytes | None:
        """Handle a heartbeat from a peer that uses the native stack while this node uses Corosync.

        Return a reply that tells the peer about the mismatch, or None if no reply can be sent. Packets that are not
        signed with this cluster's key are ignored.
        """
        try:
            beat = from_msgpack(self._keys.opener.open(data, "heartbeat").payload, Heartbeat)
        except DatagramRefused, msgspec.MsgspecError:
            return None
        self._met_other_engine(
            beat.sender.name, "heartbeat", (canonical_address(source[0]), source[1]), gives_way=beat.quorate
        )
        if self._me is None:
            return None
        return self._keys.seal(OtherEngine(self._me, beat.sender, "corosync"))

    # Corosync's configuration

    def _reloaded(self, ring: Ring | RingUnusable) -> None:
        self._wake_handles()
        if isinstance(ring, RingUnusable):
            self.note(Note("error", "config.refused", f"{ring}; keeping the previous node list"))
            return
        if ring == self._ring:
            return
        self._notice_pause()  # using the old timeouts
        self._answered_at = None  # the old polling interval could count as a pause
        self._ring = ring
        self._config = _effective_config(self._file, ring)
        self._retime()
        self._update_addresses()
        self._listen(list(self._links.links.values()))
        self.queue_event(ring.settings)
        text = (
            f"Corosync configuration reloaded: nodes {', '.join(self._config.nodes)}; deadtime "
            f"{self._config.deadtime} ms"
        )
        self.note(Note("notice", "config.taken", text))

    def _update_addresses(self) -> None:
        self._links.set_addresses({node.name: self._ring.addresses[node.id] for node in self._ring.settings.nodes})

    def _linked(self, connected: Connected) -> None:
        nodes = self._ring.settings.nodes
        self._links.connected = {node.name: connected[node.id] for node in nodes if node.id in connected}
        self._check_links(boot_clock())

    # ha.cf and authkeys

    def _read_files(self, take: TakeFiles) -> PreparedReload | ReloadResult:
        place = self._place
        if isinstance(take.change, PutRingFiles):
            problems = config_files.replace_files(take.change, place.name, self._lock, trial=take.trial)
            changes = () if problems else (f"{config_files.CONF}: replaced",)
            return ReloadResult(
                take.number, not problems, changes, problems=problems, keys=self._lock.show(self._keys.keys)
            )
        running = ActiveConfig(place.name, place.bind, place.directories, self._file, self._keys.keys, ())
        return prepare_reload(take, running, self._lock)

    def _apply_config(self, ready: PreparedReload, take: TakeFiles) -> None:
        self._file = ready.config
        self._config = _effective_config(ready.config, self._ring)
        if ready.keys != self._keys.keys:
            self._keys.set_keys(ready.keys)

    async def _snapshot(self) -> NodeSnapshot:
        ring = await asyncio.to_thread(config_files.ring_now)
        return msgspec.structs.replace(
            self._node_now(self._links.now()), ring=ring, waiting_links=self._links.waiting()
        )

    # effects

    def _perform_own(self, effect: GroupEffect) -> None:
        match effect:
            case JoinGroup():
                self._leave_group()
                self._group = GroupHandle(GROUP, self._owner(), self._delivered, self._group_changed, self._group)
                self._is_in_group = True
                self._group.begin()
            case LeaveGroup():
                self._leave_group()
            case Multicast(message):
                self._multicast(message)
            case _:
                assert_never(effect)

    def _leave_group(self) -> None:
        self._is_in_group = False
        if self._group is not None:
            self._group.close()

    def _multicast(self, message: GroupMessage) -> None:
        """Queue a message for the Corosync process group.

        If the queue is full, leave the group instead of dropping the message, because the peers rely on receiving every
        message from a member.
        """
        if self._group is None or not self._is_in_group:
            return
        if self._group.waiting_bytes <= self._waiting_max:
            self._group.send(_encode(message))
            return
        text = f"Leaving the Corosync process group: the send queue exceeds {self._waiting_max} bytes"
        self.note(Note("error", "group.overrun", text))
        self._leave_group()
        self.queue_event(GroupChanged(()))

    # status

    def _links_status(self, now: Milliseconds) -> list[LinkStatus]:
        return self._links.status()

    def _own_status(self, status: Status) -> Status:
        """Return the daemon's status with the Corosync-specific fields filled in.

        Commands that are run on other nodes may travel through Corosync, so the status reports them as unencrypted
        unless Corosync encrypts its traffic.
        """
        commands = "unencrypted" if status.commands == "on" and not self._ring.is_encrypted else status.commands
        return msgspec.structs.replace(status, commands=commands, waiting_links=self._links.waiting())


def _effective_config(file: HaConfig, ring: Ring) -> HaConfig:
    """Return the ha.cf settings with the nodes and timeouts replaced by Corosync's."""
    return replace(
        file,
        nodes=tuple(node.name for node in ring.settings.nodes),
        keepalive=Milliseconds(ring.settings.timeouts.keepalive_ms),
        deadtime=Milliseconds(ring.settings.timeouts.deadtime_ms),
    )
