"""The process that runs alerts for the controller, a few at a time, so that neither waits for the other.

It gets a line for each through its standard input, which is a socket, and answers there. When the controller ends, what
was begun and what waits is still run, for a while: a node's last words are worth telling.
"""

from __future__ import annotations

import os
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import msgspec

from crmd.alerts.running import AlertEnded, AlertRun, end_all, run
from ipc.ordinary import become_ordinary
from ipc.output import follow_rotation

AT_ONCE = 10
"""Programs that run at the same time."""
LAST_S = 30.0
"""How long this process outlives the controller, if alerts take that long."""
NICENESS = 5
"""Recovery goes first where processors are short."""


def give_up() -> None:
    """End with all that still runs, after a while."""
    time.sleep(LAST_S)
    end_all()
    os._exit(1)


def serve(
    connection: socket.socket, perform: Callable[[AlertRun], AlertEnded] = run, last: Callable[[], None] = give_up
) -> None:
    """Run what comes until the other side is gone and all is done; `last` begins when the other side is gone."""
    decoder = msgspec.json.Decoder(AlertRun)
    sending = threading.Lock()

    def carry_out(wanted: AlertRun) -> None:
        line = msgspec.json.encode(perform(wanted)) + b"\n"
        with sending, suppress(OSError):  # the controller may be gone
            connection.sendall(line)

    with ThreadPoolExecutor(AT_ONCE) as pool:
        for line in connection.makefile("rb"):
            pool.submit(carry_out, decoder.decode(line))
        threading.Thread(target=last, daemon=True).start()


def main() -> None:
    """Serve the controller that started this process."""
    follow_rotation()
    become_ordinary()
    os.nice(NICENESS)
    serve(socket.socket(fileno=0))


if __name__ == "__main__":
    main()
