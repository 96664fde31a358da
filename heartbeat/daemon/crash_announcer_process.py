"""Start and update the helper process that notifies the other nodes if this daemon crashes."""

import os
import signal
import socket
import subprocess
from collections.abc import Callable, Iterable
from itertools import repeat

import msgspec

from heartbeat.crash_announcement_plan import (
    DISMISSAL,
    DRAIN_ANNOUNCEMENTS,
    FINAL_ANNOUNCEMENTS,
    HOLDS_MS,
    CrashAnnouncementPlan,
)
from heartbeat.crypto.datagram_auth import DatagramSealer
from heartbeat.daemon.crash_plan_file import discard_plan
from heartbeat.daemon.log import Log
from heartbeat.lock_file import take_lock
from heartbeat.messages import Member
from heartbeat.network.link_sender import link_target
from heartbeat.network.links import UdpLink
from heartbeat.packets import LastWord
from heartbeat.supervision.child_processes import CRASH_ANNOUNCER_LOCK
from ipc import entry_points
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.log.rotation import OUTPUT_VARIABLE, sighup_blocked
from ipc.module_command import module_command
from ipc.system import syscalls
from ipc.time_units import Milliseconds

AGAIN_MS = 10_000
"""The minimum interval between attempts to start the crash announcer."""

END_S_MAX = 1.0


class CrashAnnouncerProcess:
    """Manages the crash announcer, a helper process that notifies the peers if the heartbeat daemon dies.

    The helper always has the latest messages to send. It also holds a lock that keeps a restarted daemon from rejoining
    the cluster until the helper has finished.
    """

    def __init__(self, directories: NodeDirectories, priority: int | None, log: Log, program: str) -> None:
        """Set up the helper process that notifies the peers if the heartbeat daemon dies.

        `program` is the file to run, and `priority` is the real-time priority for sending announcements.
        """
        self._program = program
        self._directories = directories
        self._priority = priority
        self._log = log
        self._words: tuple[tuple[bytes, ...], ...] = ()
        self._told: CrashAnnouncementPlan | None = None
        self._process: subprocess.Popen[bytes] | None = None
        self._connection: socket.socket | None = None
        self._not_before = Milliseconds(0)

    def seal(self, sealer: DatagramSealer, me: Member, encode: Callable[[LastWord], bytes]) -> None:
        """Prepare the authenticated messages that will notify the peers if this daemon crashes.

        `me` identifies the node and its current run.
        """
        draining, empty, failed = (
            encode(LastWord(me, "emptying", HOLDS_MS)),
            encode(LastWord(me, "empty", 0)),
            encode(LastWord(me, "failed", 0)),
        )
        counts = DRAIN_ANNOUNCEMENTS, FINAL_ANNOUNCEMENTS, FINAL_ANNOUNCEMENTS
        kinds = zip((draining, empty, failed), counts, strict=True)
        sealed = sealer.seal_last(word for kind, count in kinds for word in repeat(kind, count))
        first, second = DRAIN_ANNOUNCEMENTS, DRAIN_ANNOUNCEMENTS + FINAL_ANNOUNCEMENTS
        self._words = sealed[:first], sealed[first:second], sealed[second:]

    def refresh(self, node: str, links: Iterable[UdpLink], now: Milliseconds, *, has_peers: bool) -> None:
        """Keep the crash announcer ready.

        This helper process notifies the peers if the daemon dies. Start it if necessary, and give it up-to-date
        messages to send. Call this periodically. The messages are withheld until the node `has_peers`.
        """
        if not self._words:
            return
        if self._process is None or self._process.poll() is not None:
            self._start(now)
        draining, empty, failed = self._words if has_peers else ((), (), ())
        plan = CrashAnnouncementPlan(node, tuple(map(link_target, links)), draining, empty, failed, self._priority)
        if self._connection is None or plan == self._told:
            return
        try:
            _send_plan(self._connection, plan)
        except OSError:  # the process has exited or is behind; retry on the next call
            return
        if has_peers and (self._told is None or not self._told.emptying):
            text = "The crash announcer is ready to notify the other nodes if the heartbeat daemon dies"
            self._log.note(Note("info", "last_will.ready", text))
        self._told = plan

    def reopen_log(self) -> None:
        """Signal the crash announcer to reopen its log file after log rotation."""
        if self._process is not None:
            self._process.send_signal(signal.SIGHUP)

    def dismiss(self) -> None:
        """Stop the helper process that reports daemon crashes to the peers.

        The daemon is exiting cleanly, so the helper sends nothing.
        """
        self._words = ()  # prevents a later call from restarting the process
        self._end_process()
        discard_plan(self._directories.run)

    def _end_process(self) -> None:
        connection, self._connection = self._connection, None
        process, self._process = self._process, None
        if connection is None or process is None:
            return
        with connection:
            try:
                connection.send(DISMISSAL)
                process.wait(END_S_MAX)
            except OSError, subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def _start(self, now: Milliseconds) -> None:
        if now < self._not_before:
            return
        if self._process is not None:
            text = (
                "The helper process that notifies other nodes if this daemon crashes has exited with status "
                f"{self._process.returncode}; restarting it"
            )
            self._log.note(Note("warning", "last_will.ended", text))
        self._not_before = Milliseconds(now + AGAIN_MS)
        if self._connection is not None:
            self._connection.close()
        self._process = self._connection = self._told = None
        try:
            self._spawn()
        except OSError as error:
            text = f"Cannot start the helper process that notifies other nodes if this daemon crashes: {error}"
            self._log.note(Note("warning", "last_will.refused", text))

    def _spawn(self) -> None:
        lock = take_lock(self._directories.run / CRASH_ANNOUNCER_LOCK)
        if lock is None:  # another process is testing the lock
            self._not_before = Milliseconds(0)
            return
        # Run it by file name, so that a search of the process list for `-m heartbeat` finds only the daemon.
        command, environment = module_command(entry_points.HEARTBEAT)
        output = self._log.children_output()
        mine, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        try:
            with its, sighup_blocked():
                self._process = subprocess.Popen(
                    [*command[:-2], self._program, str(its.fileno())],
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                    cwd="/",
                    env={
                        **os.environ,
                        OUTPUT_VARIABLE: str(self._log.children),
                        **self._directories.environment(),
                        **environment,
                    },
                    start_new_session=True,
                    pass_fds=(its.fileno(), lock),
                )
        except OSError:
            mine.close()
            raise
        finally:
            os.close(output)
            os.close(lock)
        mine.setblocking(False)
        self._connection = mine


def _send_plan(connection: socket.socket, plan: CrashAnnouncementPlan) -> None:
    """Give the crash announcer process the messages to send if this daemon dies.

    They are passed as an in-memory file (memfd), so that they arrive in one piece whatever their size.
    """
    descriptor = syscalls.memfd_create("testament")
    with open(descriptor, "wb") as file:
        file.write(msgspec.msgpack.encode(plan))
        file.flush()
        socket.send_fds(connection, [b"testament"], [descriptor])
