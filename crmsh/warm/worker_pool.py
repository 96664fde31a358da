"""A pool of pre-forked workers. Each worker exits after one call, so no state leaks between calls."""

from __future__ import annotations

import os
import select
import signal
import socket
import struct
from collections.abc import Callable
from typing import NoReturn

from crmsh.warm.worker import release_streams
from ipc.system import syscalls

CallHandler = Callable[[socket.socket, Callable[[], object]], None]
"""Handles a connection. If it accepts the call, it invokes the callback and never returns."""

_PID = struct.Struct("i")


def run_pool(listener: socket.socket, carry_out: CallHandler, ready: int, end: int, unused_s: float) -> None:
    """Keep idle worker processes available to run command-line tools.

    `ready` is the number of idle workers to maintain. Return when the file descriptor `end` becomes readable, or
    when no tool has run for `unused_s`. A worker that accepts a call at that moment still completes it.
    """
    taken, taker = os.pipe()
    end_of_all, lifeline = os.pipe()
    waiting: set[int] = set()
    processes: dict[int, int] = {}
    """Process ids by pidfd."""
    poller = select.poll()
    for descriptor in (taken, end):
        poller.register(descriptor, select.POLLIN)
    while True:
        while len(waiting) < ready:
            pid = os.fork()
            if pid == 0:
                os.close(lifeline)  # only the parent keeps this open, so workers see EOF when it exits
                _wait(listener, carry_out, end_of_all, taker)
            waiting.add(pid)
            pidfd = syscalls.pidfd_open(pid)
            processes[pidfd] = pid
            poller.register(pidfd, select.POLLIN)
        events = poller.poll(unused_s * 1000)
        if not events and len(processes) == len(waiting):
            return
        for descriptor, _ in events:
            if descriptor == end:
                return
            if descriptor == taken:
                waiting.difference_update(pid for (pid,) in _PID.iter_unpack(os.read(taken, 64 * _PID.size)))
            else:
                poller.unregister(descriptor)
                os.close(descriptor)
                pid = processes.pop(descriptor)
                os.waitpid(pid, 0)
                waiting.discard(pid)


def _wait(listener: socket.socket, carry_out: CallHandler, end: int, taker: int) -> NoReturn:
    """In a forked worker, wait for a request to run a tool, handle it and exit."""
    try:
        os.setsid()
        release_streams()
        for number in (signal.SIGHUP, signal.SIGTERM):
            signal.signal(number, signal.SIG_DFL)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        own = _PID.pack(os.getpid())
        poller = select.epoll()
        poller.register(end, select.EPOLLIN)
        poller.register(listener.fileno(), select.EPOLLIN | syscalls.EPOLLEXCLUSIVE)  # one caller wakes one process
        while end not in dict(poller.poll()):
            try:
                connection, _ = listener.accept()
            except BlockingIOError:
                continue  # another worker accepted the connection
            carry_out(connection, lambda: os.write(taker, own))
            connection.close()
    except KeyboardInterrupt, OSError:
        pass  # the launcher has exited or is exiting
    finally:
        os._exit(0)  # never run the parent's cleanup code
