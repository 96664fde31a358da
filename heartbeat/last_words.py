"""The crash announcer: a helper process that notifies the other nodes if the local heartbeat daemon dies.

Without fencing, the other nodes would start resources that are still running here. The local executor is stopping them
but cannot reach the peers. This process waits for its connection to the daemon to close. Unless it was dismissed first,
it repeatedly announces that the node is draining until the executor exits, and then reports whether all resources
stopped.

If the executor has died too, this process starts another one to run the stops. If this process is also killed,
`heartbeat.daemon.crash_cleanup` continues from the saved plan.

While this process holds its lock, a new daemon starts neither an incarnation nor an executor. The announcements and the
executor's lock therefore always refer to the crashed incarnation.

Usage: `last_words.py SOCKET_FD`. The file name must not change, because a daemon that was started before an upgrade
starts it by path.
"""

import contextlib
import os
import socket
import sys
import time
from collections.abc import Callable, Iterable
from functools import partial

import msgspec

from heartbeat.crash_announcement_plan import DISMISSAL, QUICK_MS, CrashAnnouncementPlan, pauses_ms
from heartbeat.daemon.crash_plan_file import SavedPlan, discard_plan, save_plan
from heartbeat.daemon.orphaned_resources import POLL_MS, OrphanedResources
from heartbeat.network.interfaces import SocketAddress, socket_address
from heartbeat.network.link_sender import open_send_socket
from heartbeat.packets import Remains
from heartbeat.realtime_scheduling import become_realtime
from ipc.files.directory_writer import DirectoryWriter
from ipc.files.node_directories import NodeDirectories
from ipc.log.log_file import LogFile, log_line
from ipc.log.record import Level, Note
from ipc.log.rotation import follow_rotation
from ipc.system.boot_clock import boot_clock

_OUTPUT = LogFile()

Transport = Callable[[bytes], None]
"""A function that sends an announcement by another transport than the plan's links."""


def main(arguments: list[str], voice: Transport | None = None) -> None:
    """Wait for the heartbeat daemon to exit. If it crashed, notify the other nodes."""
    follow_rotation()
    directories = NodeDirectories.from_environment()
    writer = DirectoryWriter(directories.run)

    def save(plan: CrashAnnouncementPlan) -> None:
        try:
            saved = SavedPlan(plan, dict(os.environb), on_corosync=voice is not None)
            writer.write("plan", partial(save_plan, directories.run, saved))
        except OSError as error:
            text = (
                f"Cannot write to {directories.run}: {error.strerror}. `heartbeat after-exit` will be unable "
                "to stop resources if all cluster processes are killed"
            )
            _log(plan.node, Note("warning", "last_words.not_saved", text))

    with socket.socket(fileno=int(arguments[0])) as connection:
        plan = await_end(connection, save)
    if plan is not None:
        CrashAnnouncer(plan, directories, voice).announce()


def await_end(
    connection: socket.socket, on_plan: Callable[[CrashAnnouncementPlan], None]
) -> CrashAnnouncementPlan | None:
    """Wait for the heartbeat daemon to exit.

    If it crashed, return the crash notices that it had prepared in advance for its peers. Return None if it exited
    cleanly or had prepared none.
    """
    newest = None
    while True:
        message, descriptors, _, _ = socket.recv_fds(connection, 64, 1)
        if not message:
            return newest
        if message == DISMISSAL:
            return None
        for descriptor in descriptors:
            with open(descriptor, "rb") as file:
                file.seek(0)
                newest = msgspec.msgpack.decode(file.read(), type=CrashAnnouncementPlan)
            on_plan(newest)


class CrashAnnouncer:
    """Sends, in order, the messages that the heartbeat daemon prepared to notify its peers of a crash.

    Each is sent once, because peers reject replays.
    """

    def __init__(
        self, plan: CrashAnnouncementPlan, directories: NodeDirectories, voice: Transport | None = None
    ) -> None:
        self._voice = voice
        self._plan = plan
        self._run = directories.run
        self._resources = OrphanedResources(directories, lambda note: _log(plan.node, note))
        self._sockets: list[tuple[socket.socket, list[SocketAddress]]] = []
        if plan.priority is not None:
            become_realtime(plan.priority)
        for way in plan.ways:
            with contextlib.suppress(OSError):  # the interface is gone; use the other links
                targets = [socket_address(*target, way.device) for target in way.targets]
                self._sockets.append((open_send_socket(way), targets))

    def announce(self) -> bool:
        """Keep telling the peers that this node is stopping its resources after a crash, then send them the outcome.

        Return whether all resources are stopped.
        """
        self._note(
            "warning",
            "last_words.begin",
            "heartbeat died; notifying the other nodes that this node is stopping its resources",
        )
        remains: Remains = "emptying"
        for number, pause_ms in enumerate(pauses_ms()):
            if number < len(self._plan.emptying):  # the list is empty if the daemon had seen no peer
                self._send(self._plan.emptying[number])
            remains = self._wait(pause_ms)
            if remains != "emptying":
                break
        if remains == "empty":
            self._note(
                "notice", "last_words.empty", "All resources on this node have stopped; notifying the other nodes"
            )
            self._repeat(self._plan.empty)
        else:
            text = "Some resources could not be stopped. Without fencing, the other nodes will start them anyway"
            self._note("critical", "last_words.failed", text)
            self._repeat(self._plan.failed)
        _OUTPUT.flush()
        discard_plan(self._run)
        return remains == "empty"

    def _wait(self, pause_ms: int) -> Remains:
        """Wait up to `pause_ms` for this node's resources to stop after a daemon crash, and return how far the stopping
        has got.
        """
        until = boot_clock() + pause_ms
        while (remains := self._resources.poll()) == "emptying" and (left := until - boot_clock()) > 0:
            time.sleep(min(left, POLL_MS) / 1000)
        return remains

    def _repeat(self, words: Iterable[bytes]) -> None:
        for word in words:
            self._send(word)
            time.sleep(QUICK_MS / 1000)

    def _send(self, word: bytes) -> None:
        if self._voice is not None:
            self._voice(word)
        for sock, targets in self._sockets:
            for target in targets:
                with contextlib.suppress(OSError):
                    sock.sendto(word, target)

    def _note(self, level: Level, event: str, text: str) -> None:
        _log(self._plan.node, Note(level, event, text))


def _log(node: str, note: Note) -> None:
    _OUTPUT.write(log_line(node, "last_words", note))


if __name__ == "__main__":
    main(sys.argv[1:])
