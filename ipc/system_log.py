"""The daemons' lines in the system's log, which is the journal where systemd runs: one form for all, with the node.

Source: RFC 3164 for the priority and the tag; sd_notify(3) for how a service knows that it is one.
"""

import os
import socket
from collections.abc import Mapping

from ipc.note import Level, Note, render

FACILITY_VARIABLE = "PACEKEEPER_LOG_FACILITY"
"""How the messaging layer tells its children."""
FACILITIES = {
    "kern": 0, "user": 1, "mail": 2, "daemon": 3, "auth": 4, "syslog": 5, "lpr": 6, "news": 7, "uucp": 8, "cron": 9,
    "authpriv": 10, "ftp": 11, **{f"local{number}": 16 + number for number in range(8)},
}  # fmt: skip
_SEVERITY: dict[Level, int] = {"debug": 7, "info": 6, "notice": 5, "warning": 4, "error": 3, "critical": 2}
_SOCKET = "/dev/log"
_LINE_BYTES_MAX = 8192


def usual_facility(environ: Mapping[str, str]) -> str:
    """Where ha.cf names none: people look for a unit's lines in the journal."""
    return "daemon" if "NOTIFY_SOCKET" in environ else ""


class SystemLog:
    """Never waits: a line that the system's log does not take is in the node's own."""

    def __init__(self, process: str, facility: str, path: str = _SOCKET) -> None:
        """`facility` empty: nothing is sent."""
        self._tag = f"{process}[{os.getpid()}]"
        self._facility = FACILITIES.get(facility)
        self._path = path
        self._socket: socket.socket | None = None

    def send(self, node: str, note: Note) -> None:
        """One line."""
        if self._facility is None:
            return
        line = render(Note(note.level, note.event, note.text, {**note.fields, "on": node}))
        data = f"<{self._facility * 8 + _SEVERITY[note.level]}>{self._tag}: {line}".encode(errors="replace")
        try:
            if self._socket is None:
                self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
            self._socket.sendto(data[:_LINE_BYTES_MAX], self._path)
        except OSError:
            pass
