"""The process that speaks when the messaging process of its node has died: `last_words.py SOCKET LOCK`.

Without fencing the others would start at once what still runs here. This node's executor and controller are stopping
it, but have no voice. So heartbeat keeps this small process beside it, which waits for the end of their connection. A
goodbye on it ends this one silently. Without one it tells the others that the node is being emptied, again and again,
until the executor has ended, and then whether anything is left.

If the executor has died too, this process starts another one to run the stops. If this process is killed as well,
`heartbeat.daemon.after_exit` takes over from the saved plan.

No other heartbeat begins a life on this node, and no other executor is started, while this process holds its lock: so
what it says is of the life that ended, and nobody's but this life's executor can hold the executor's.
"""

import contextlib
import os
import socket
import sys
import time
from collections.abc import Callable, Iterable

import msgspec

from heartbeat.daemon.orphaned_resources import POLL_MS, OrphanedResources
from heartbeat.daemon.saved_plan import SavedPlan, discard_plan, save_plan
from heartbeat.last_words_plan import DISMISSAL, QUICK_MS, LastWordsPlan, pauses_ms
from heartbeat.network.interfaces import SocketAddress, socket_address
from heartbeat.network.link_sender import open_way
from heartbeat.packets import Remains
from heartbeat.realtime import become_realtime, boot_clock
from ipc.directories import NodeDirectories
from ipc.note import Level, Note, render
from ipc.output import follow_rotation

Voice = Callable[[bytes], None]
"""Says a word otherwise than on the plan's links."""


def main(arguments: list[str], voice: Voice | None = None) -> None:
    """Wait for the end of the messaging process; then say what is to be said. The lock is held until this one ends."""
    follow_rotation()
    directories = NodeDirectories.from_environment()

    def save(plan: LastWordsPlan) -> None:
        try:
            save_plan(directories.run, SavedPlan(plan, dict(os.environb), on_corosync=voice is not None))
        except OSError as error:
            text = f"Cannot write to {directories.run}: {error.strerror}. `heartbeat after-exit` will not work"
            _log(plan.node, Note("warning", "last_words.not_saved", text))

    with socket.socket(fileno=int(arguments[0])) as connection:
        plan = await_end(connection, save)
    if plan is not None:
        Speaker(plan, directories, voice).speak()


def await_end(connection: socket.socket, on_plan: Callable[[LastWordsPlan], None]) -> LastWordsPlan | None:
    """Return the last plan of a process that died, or None if it exited cleanly or sent no plan."""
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
                newest = msgspec.msgpack.decode(file.read(), type=LastWordsPlan)
            on_plan(newest)


class Speaker:
    """Sends each word once, in order: a second time it would be taken for a replay."""

    def __init__(self, plan: LastWordsPlan, directories: NodeDirectories, voice: Voice | None = None) -> None:
        self._voice = voice
        self._plan = plan
        self._run = directories.run
        self._resources = OrphanedResources(directories, lambda note: _log(plan.node, note))
        self._sockets: list[tuple[socket.socket, list[SocketAddress]]] = []
        if plan.priority is not None:
            become_realtime(plan.priority)
        for way in plan.ways:
            with contextlib.suppress(OSError):  # a device that is gone; the others hear it on another link
                targets = [socket_address(*target, way.device) for target in way.targets]
                self._sockets.append((open_way(way), targets))

    def speak(self) -> bool:
        """Report to the peers until the stops have ended. Return whether all resources are stopped."""
        self._note("warning", "last_words.begin", "heartbeat died: the others are told that this node is being emptied")
        remains: Remains = "emptying"
        for number, pause_ms in enumerate(pauses_ms()):
            if number < len(self._plan.emptying):  # there are no words if a peer would not understand them
                self._send(self._plan.emptying[number])
            remains = self._wait(pause_ms)
            if remains != "emptying":
                break
        if remains == "empty":
            self._note("notice", "last_words.empty", "Nothing runs here any more: the others are told so")
            self._repeat(self._plan.empty)
        else:
            text = "Not everything here could be stopped: the others start it all the same, unless they fence this node"
            self._note("critical", "last_words.failed", text)
            self._repeat(self._plan.failed)
        discard_plan(self._run)
        return remains == "empty"

    def _wait(self, pause_ms: int) -> Remains:
        """What is left, as soon as that is certain, at the latest after the pause."""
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
    line = f"{time.strftime('%Y-%m-%d %H:%M:%S')} {node} last_words[{os.getpid()}] {render(note)}\n"
    with contextlib.suppress(OSError):  # a full disk must not end the process
        os.write(2, line.encode(errors="replace"))


if __name__ == "__main__":
    main(sys.argv[1:])
