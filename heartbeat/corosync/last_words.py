"""The crash announcer (`heartbeat.last_words`) for Corosync, which sends through a separate process group."""

import contextlib
import sys

from heartbeat import last_words
from heartbeat.corosync.library_bindings import CorosyncError, Group
from heartbeat.corosync.messages import CRASH_ANNOUNCER_GROUP


class GroupSender:
    """Tells the other nodes through Corosync that this node's heartbeat daemon has crashed.

    Delivery is not guaranteed. The sender reconnects if Corosync restarts.
    """

    def __init__(self) -> None:
        self._open = contextlib.ExitStack()
        self._group: Group | None = None
        self._has_joined = False

    def send(self, word: bytes) -> None:
        """Send one notice of the heartbeat daemon's crash to the Corosync process group, without retrying."""
        try:
            if self._group is None:
                self._group = self._open.enter_context(Group(CRASH_ANNOUNCER_GROUP, lambda *_: None, lambda _: None))
            self._has_joined = self._has_joined or self._group.join()
            if self._has_joined:
                self._group.send(word)
            while self._group.dispatch():
                pass
        except CorosyncError:
            self._open.close()
            self._group, self._has_joined = None, False


if __name__ == "__main__":
    last_words.main(sys.argv[1:], GroupSender().send)
