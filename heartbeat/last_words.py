"""The process that speaks when the messaging process of its node has died: `last_words.py SOCKET LOCK`.

Without fencing the others would start at once what still runs here. This node's executor and controller are stopping
it, but have no voice. So heartbeat keeps this small process beside it, which waits for the end of their connection. A
goodbye on it ends this one silently. Without one it tells the others that the node is being emptied, again and again,
until the executor has ended, and then whether anything is left.

It decides by what the executor leaves in the run directory: `lrmd.lock` is held as long as it works, and `lrmd/order`
names what may be active. A start is written there before it is carried out, and removed only after a good stop.

No other heartbeat begins a life on this node, and no other executor is started, while this process holds its lock: so
what it says is of the life that ended, and nobody's but this life's executor can hold the executor's.
"""

import contextlib
import os
import socket
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec

from heartbeat.last_words_plan import DISMISSAL, QUICK_MS, LastWordsPlan, pauses_ms
from heartbeat.lock_file import is_locked
from heartbeat.network.interfaces import SocketAddress, socket_address
from heartbeat.network.link_sender import open_way
from heartbeat.packets import Remains
from heartbeat.realtime import become_realtime, boot_clock
from ipc.directories import NodeDirectories
from ipc.note import Level, Note, render
from ipc.output import follow_rotation

LOOK_MS = 50
"""How often the executor is looked for."""

SUCCESSOR_MS = 2000
"""An executor that died just before heartbeat did may have a successor that is not there yet."""


Voice = Callable[[bytes], None]
"""Says a word otherwise than on the plan's links."""


def main(arguments: list[str], voice: Voice | None = None) -> None:
    """Wait for the end of the messaging process; then say what is to be said. The lock is held until this one ends."""
    follow_rotation()
    with socket.socket(fileno=int(arguments[0])) as connection:
        plan = await_end(connection)
    if plan is not None and plan.emptying:
        Speaker(plan, NodeDirectories.from_environment().run, voice).speak()


def await_end(connection: socket.socket) -> LastWordsPlan | None:
    """The last plan of a process that died; None when it left in good order, or had nothing to say."""
    newest = None
    while True:
        message, descriptors, _, _ = socket.recv_fds(connection, 64, 1)
        if not message:
            break
        if newest is not None:
            os.close(newest)
            newest = None
        if message == DISMISSAL:
            return None
        newest = descriptors[0] if descriptors else None
    if newest is None:
        return None
    with open(newest, "rb") as file:
        file.seek(0)
        return msgspec.msgpack.decode(file.read(), type=LastWordsPlan)


class Speaker:
    """Sends each word once, in order: a second time it would be taken for a replay."""

    def __init__(self, plan: LastWordsPlan, run: Path, voice: Voice | None = None) -> None:
        self._voice = voice
        self._plan = plan
        self._run = run
        self._free_since: int | None = None
        self._sockets: list[tuple[socket.socket, list[SocketAddress]]] = []
        if plan.priority is not None:
            become_realtime(plan.priority)
        for way in plan.ways:
            with contextlib.suppress(OSError):  # a device that is gone; the others hear it on another link
                targets = [socket_address(*target, way.device) for target in way.targets]
                self._sockets.append((open_way(way), targets))

    def speak(self) -> None:
        """Until this node is empty, or nobody is there any more who would empty it."""
        self._note("warning", "last_words.begin", "heartbeat died: the others are told that this node is being emptied")
        remains: Remains = "emptying"
        for word, pause_ms in zip(self._plan.emptying, pauses_ms(), strict=False):
            self._send(word)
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

    def _wait(self, pause_ms: int) -> Remains:
        """What is left, as soon as that is certain, at the latest after the pause."""
        until = boot_clock() + pause_ms
        while (remains := self.remains(boot_clock())) == "emptying" and (left := until - boot_clock()) > 0:
            time.sleep(min(left, LOOK_MS) / 1000)
        return remains

    def remains(self, now: int) -> Remains:
        """What the dead life has left at this moment."""
        if is_locked(self._run / "lrmd.lock"):
            self._free_since = None
            return "emptying"
        if not self._active():
            return "empty"
        self._free_since = now if self._free_since is None else self._free_since
        return "failed" if now - self._free_since >= SUCCESSOR_MS else "emptying"

    def _active(self) -> bool:
        """Whether the executor's order of start names anything. What can't be read counts as active."""
        try:
            return bool(msgspec.msgpack.decode((self._run / "lrmd" / "order").read_bytes(), type=tuple[str, ...]))
        except FileNotFoundError:
            return False
        except (OSError, msgspec.MsgspecError):
            return True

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
        stamp = time.strftime("%Y-%m-%d %H:%M:%S")
        line = f"{stamp} {self._plan.node} last_words[{os.getpid()}] {render(Note(level, event, text))}\n"
        with contextlib.suppress(OSError):  # a full disk must not silence it
            os.write(2, line.encode(errors="replace"))


if __name__ == "__main__":
    main(sys.argv[1:])
