"""Send the daemons' log records to syslog or the systemd journal, tagged with the node name.

Sources: RFC 3164 for the format, and sd_notify(3) for detecting that systemd started the process.
"""

import os
import socket
from collections.abc import Mapping

from ipc.log.record import Level, Note, render

FACILITY_VARIABLE = "PACEKEEPER_LOG_FACILITY"
"""The environment variable in which the heartbeat daemon passes the syslog facility to its children."""
FACILITIES = {
    "kern": 0, "user": 1, "mail": 2, "daemon": 3, "auth": 4, "syslog": 5, "lpr": 6, "news": 7, "uucp": 8, "cron": 9,
    "authpriv": 10, "ftp": 11, **{f"local{number}": 16 + number for number in range(8)},
}  # fmt: skip
_SEVERITY: dict[Level, int] = {"debug": 7, "info": 6, "notice": 5, "warning": 4, "error": 3, "critical": 2}
_SOCKET = "/dev/log"
_LINE_BYTES_MAX = 8192


def usual_facility(environ: Mapping[str, str]) -> str:
    """Return the default syslog facility: `daemon` under systemd, where users expect journal entries,
    otherwise none.
    """
    return "daemon" if "NOTIFY_SOCKET" in environ else ""


class SystemLog:
    """A non-blocking syslog client. It drops lines that syslog cannot accept, since the node has its own log."""

    def __init__(self, process: str, facility: str, path: str = _SOCKET) -> None:
        """Create a syslog client that logs under the name `process`. An empty `facility` disables sending."""
        self._tag = f"{process}[{os.getpid()}]"
        self._facility = FACILITIES.get(facility)
        self._path = path
        self._socket: socket.socket | None = None

    def send(self, node: str, note: Note) -> None:
        """Send one log record."""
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
