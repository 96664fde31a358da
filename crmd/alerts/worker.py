"""The worker process that runs alert agents for the controller, several at a time.

Requests and replies are lines on standard input, which is a socket. After the controller exits, the worker continues
with queued and running alerts for a limited time, so that a node's final events are still reported.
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

from crmd.alerts.agent_runner import AlertEnded, AlertRun, kill_descendants, run
from ipc.log.rotation import follow_rotation
from ipc.system.process_priority import reset_priority

AT_ONCE = 10
"""The maximum number of agents that run concurrently."""
EXIT_GRACE_S = 30.0
"""The maximum time to continue running alerts after the controller has exited."""
NICENESS = 5
"""Gives recovery priority over alerts when CPU time is scarce."""


def give_up() -> None:
    """Wait for the grace period, then kill the remaining agents and exit."""
    time.sleep(EXIT_GRACE_S)
    kill_descendants()
    os._exit(1)


def serve(
    connection: socket.socket, perform: Callable[[AlertRun], AlertEnded] = run, last: Callable[[], None] = give_up
) -> None:
    """Run the alert agents that the controller requests, until the connection closes and all agents have finished.

    When the connection closes, `last` is called in a new thread. By default, it kills the remaining agents after a
    grace period.
    """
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
    """Run alert agents for the controller that started this worker process."""
    follow_rotation()
    reset_priority()
    os.nice(NICENESS)
    serve(socket.socket(fileno=0))


if __name__ == "__main__":
    main()
