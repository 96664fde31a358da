"""The I/O shell of a remote node, which connects its core to the network, the executor, local tools and timers."""

from __future__ import annotations

import asyncio
import errno
import itertools
import os
import signal
import socket
import ssl
import sys
import traceback
from collections import deque
from contextlib import suppress
from functools import partial
from typing import Any, assert_never

from crmd.daemon.cli_server_process import ToolsProcess
from crmd.daemon.guard_keeper import GuardKeeper
from crmd.daemon.health_inspection_runner import Inspector
from crmd.daemon.remote_node_stream import LinkStream
from crmd.events import FromExecutor, ToExecutor
from crmd.log import NoteLog
from crmd.remote_access.credential_files import UnusableFile
from crmd.remote_access.remote_node_certificates import machine_context
from crmd.remote_messages import Inspect, Secrets, ToolBytes, Trust, Trusted
from crmd.serving.file_descriptor_limit import is_shortage
from heartbeat.lock_file import is_locked, take_lock
from heartbeat.systemd_unit import notify
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.log.log_file import LogFile
from ipc.log.record import Note
from ipc.log.rotation import OUTPUT_VARIABLE, follow_rotation, reopen_output
from ipc.node_options import action_limit, start_state
from ipc.system.boot_clock import boot_clock
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.transport import unix_sockets
from lrmd.systemd.guard_list import GuardList
from remoted.cli_request_relay import ToolRelay
from remoted.events import (
    Effect,
    EmptyExecutor,
    EndLink,
    Event,
    FromMember,
    LeaseChanged,
    LifeBegan,
    MemberGone,
    OwnerChanged,
    StopAsked,
    ToMember,
)
from remoted.executor_process import ExecutorProcess
from remoted.lease import BACKSTOP_MS, Lease
from remoted.lease_file import LeaseFile
from remoted.machine import RemoteMachine
from remoted.secret_store import SecretStore
from remoted.tls_listener import IncomingMessage, MemberListener, bind
from remoted.trusted_ca_certificates import change_trust

PROCESS = "remoted"
LOG = "remoted.log"
LOCK = "remoted.lock"
CLOSE_S = 1.0
CLAIM_TIMEOUT_S = 10.0
"""The time after which a connection is closed unless it belongs to the owner."""


class RemoteDaemon:
    """The remote node daemon.

    It passes events to the node's state machine one at a time, and performs the requested I/O.
    """

    def __init__(self, directories: NodeDirectories, log: NoteLog, context: ssl.SSLContext, systemd: str) -> None:
        """Set up the remote node daemon.

        `systemd` is the address of systemd's notification socket, or an empty string.
        """
        self._directories = directories
        self._log = log
        self._systemd = systemd
        self._loop = asyncio.get_running_loop()
        self._lease_file = LeaseFile(directories.run)
        self._lease_is_saved = True
        self._core = RemoteMachine(self._lease_file.load(), start_state(os.environ), action_limit(os.environ))
        self._events: deque[Event] = deque()
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._links: dict[int, LinkStream[IncomingMessage]] = {}
        self._numbers = itertools.count(1)
        self._owner = 0
        self._executor = ExecutorProcess(directories, directories.log / LOG, self._post, log.note)
        self._listener = MemberListener(context, self._on_connected, log.note)
        self._relay = ToolRelay()
        self._inspector = Inspector()
        self._inspections: dict[int, asyncio.Task[None]] = {}
        self._tools = ToolsProcess(directories.tools_socket, log.note)
        self._secrets = SecretStore(directories, log.note)
        self._guards = GuardKeeper(directories, log.note)
        self._defect: asyncio.Future[int] = self._loop.create_future()

    async def serve(self, bound: socket.socket) -> int:
        """Run until the daemon is stopped, and return the exit code."""
        self._loop.set_exception_handler(self._loop_failed)
        self._loop.add_signal_handler(signal.SIGHUP, self._reopen_logs)
        for number in (signal.SIGTERM, signal.SIGINT):
            self._loop.add_signal_handler(number, self._stop_asked)
        server = await unix_sockets.serve(self._directories.crmd_socket, self._relay.serve)
        executor = asyncio.create_task(self._executor.run())
        works = (self._listener.run(bound), self._tools.keep(), self._guards.run())
        others = [asyncio.create_task(work) for work in works]
        for task in others:
            task.add_done_callback(lambda done: done.cancelled() or done.result())
        self._log.note(Note("notice", "started", f"waiting for the cluster at port {bound.getsockname()[1]}"))
        notify(self._systemd, f"READY=1\nSTATUS={self._status}")
        try:
            await asyncio.wait((executor, self._defect), return_when=asyncio.FIRST_COMPLETED)
            if self._defect.done():
                return self._defect.result()
            self._secrets.clear()
            self._log.note(Note("notice", "ended", "this machine has left the cluster"))
            return executor.result()
        finally:
            server.close()
            with suppress(OSError):
                self._directories.crmd_socket.unlink()
            executor.cancel()
            for task in others:
                task.cancel()
            # Otherwise `asyncio.run` cancels the tasks again while they reap their child processes.
            await asyncio.wait(others, timeout=CLOSE_S)

    def _post(self, event: Event) -> None:
        """Pass an event to the remote node's state machine without delay, so that it is handled before any later
        message.
        """
        self._events.append(event)
        if len(self._events) > 1:
            return
        try:
            while self._events:
                self._handle(self._events[0])
                self._events.popleft()
        except Exception as error:
            self._on_internal_error(error)

    def _handle(self, event: Event) -> None:
        if isinstance(event, FromExecutor):
            self._secrets.reported(event.message)
        elif isinstance(event, LifeBegan):
            self._secrets.clear()
        for effect in self._core.handle(event, boot_clock()):
            self._perform(effect)

    def _perform(self, effect: Effect) -> None:
        match effect:
            case ToMember(link, message):
                if link in self._links:
                    self._links[link].send(message)
            case EndLink(link):
                if link in self._links:
                    self._links.pop(link).close()
            case OwnerChanged(link, node):
                self._owner = link
                self._log.configure(node, 0)
                self._relay.owner_changed(self._links[link].send if link in self._links else None)
                notify(self._systemd, f"STATUS={self._status}", wait=False)
            case LeaseChanged(lease):
                self._lease_changed(lease)
            case EmptyExecutor():
                self._relay.give_up()  # the cluster relies on prompt stops, so agents must not wait for an owner
                self._executor.drain(effect)
            case ToExecutor(message):
                self._secrets.before_request(message)
                self._executor.send(message)
            case SetTimer(name, at):
                self._perform(CancelTimer(name))
                self._timers[name] = self._loop.call_later((at - boot_clock()) / 1000, self._post, TimerFired(name))
            case CancelTimer(name):
                if name in self._timers:
                    self._timers.pop(name).cancel()
            case Note():
                self._log.note(effect)
            case _:
                assert_never(effect)

    def _lease_changed(self, lease: Lease) -> None:
        try:
            self._lease_file.save(lease)
            self._lease_is_saved = True
        except OSError as error:
            if self._lease_is_saved:
                text = (
                    "Cannot save this remote node's lease (its permission to run resources) in "
                    f"{self._directories.run}: {error.strerror}. Repair the directory"
                )
                self._log.note(Note("critical", "lease.not_saved", f"{text} before the daemon is restarted"))
            self._lease_is_saved = False
        self._executor.stop_at(lease.backstop_at)
        # 0 turns the watchdog off. Killing the daemon stops all resources, which only an expired lease justifies.
        watchdog_ms = max(BACKSTOP_MS, lease.backstop_at - boot_clock()) if lease.is_held else 0
        notify(self._systemd, f"WATCHDOG_USEC={watchdog_ms * 1000}\nWATCHDOG=1", wait=not lease.is_held)

    @property
    def _status(self) -> str:
        return f"connected to {self._core.owner}" if self._core.owner else "no cluster node is connected"

    def _on_connected(self, stream: LinkStream[IncomingMessage]) -> None:
        link = next(self._numbers)
        self._links[link] = stream
        self._loop.call_later(CLAIM_TIMEOUT_S, self._end_unless_owner, link)
        stream.begin(partial(self._on_message, link), lambda _reason: self._on_disconnected(link))

    def _on_message(self, link: int, message: IncomingMessage) -> None:
        if isinstance(message, Trust):
            self._links[link].send(self._trust(message))
            self._on_disconnected(link)
        elif isinstance(message, Inspect):
            if link not in self._inspections:
                self._inspections[link] = asyncio.create_task(self._inspect(link, message))
        elif not isinstance(message, ToolBytes | Secrets | GuardList):
            self._post(FromMember(link, message))
        elif link == self._owner and isinstance(message, ToolBytes):
            self._relay.answered(message)
        elif link == self._owner and isinstance(message, Secrets):
            self._secrets.receive(message)
        elif link == self._owner and isinstance(message, GuardList):
            self._guards.set(message)

    async def _inspect(self, link: int, request: Inspect) -> None:
        result = await self._inspector.run(request.topic, request.question)
        del self._inspections[link]
        if link in self._links:
            self._links[link].send(result)
        self._end_unless_owner(link)

    def _trust(self, order: Trust) -> Trusted:
        try:
            self._listener.context = change_trust(self._directories.config, order)
        except (ValueError, OSError, UnusableFile) as error:
            return Trusted(str(error)[:300])
        text = (
            "now trusting only the cluster's new certificate authority"
            if order.alone
            else ("added the cluster's new certificate authority")
        )
        self._log.note(Note("notice", "link.authority", text))
        return Trusted()

    def _end_unless_owner(self, link: int) -> None:
        if link != self._owner and link in self._links and link not in self._inspections:
            self._on_disconnected(link)

    def _on_disconnected(self, link: int) -> None:
        self._perform(EndLink(link))
        self._post(MemberGone(link))

    def _stop_asked(self) -> None:
        self._log.note(
            Note("notice", "stop.asked", "shutdown requested; waiting for the cluster to move the resources away")
        )
        notify(self._systemd, "STOPPING=1")
        self._post(StopAsked())

    def _reopen_logs(self) -> None:
        self._log.reopen(lambda: self._loop.call_soon_threadsafe(self._reopen_children_logs))

    def _reopen_children_logs(self) -> None:
        reopen_output()
        self._executor.reopen_logs()
        self._tools.reopen_logs()

    def _loop_failed(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        if not is_shortage(context):
            self._on_internal_error(context.get("exception") or RuntimeError(context["message"]))

    def _on_internal_error(self, error: BaseException) -> None:
        """Exit after an internal error. The executor detects the exit and stops all resources."""
        lines = "".join(traceback.format_exception(error))
        self._log.note(Note("critical", "defect", f"exiting because of an internal error: {error!r}\n{lines}"))
        if not self._defect.done():
            self._defect.set_result(exit_codes.SOFTWARE)


def run(directories: NodeDirectories, port: int, address: str = "") -> int:
    """Run the remote node daemon and return its exit code."""
    follow_rotation()
    try:
        context = machine_context(directories.config)
    except UnusableFile as error:
        return _refuse(exit_codes.CONFIG, str(error))
    try:
        make_directory(directories.run, 0o755)
        if is_locked(directories.run / "crmd.lock"):
            return _refuse(
                exit_codes.CONFIG, "this machine is running as a cluster member and cannot also be a remote node"
            )
        if take_lock(directories.run / LOCK) is None:
            return _refuse(
                exit_codes.TRY_AGAIN, f"another instance is already using the run directory {directories.run}"
            )
        make_directory(directories.log, 0o750)
        file = LogFile(directories.log / LOG)
        file.check()
    except OSError as error:
        return _refuse(exit_codes.CANNOT_CREATE, f"cannot write {error.filename}: {error.strerror}")
    try:
        bound = bind(port, address)
    except OSError as error:
        if address and error.errno != errno.EADDRINUSE:
            return _refuse(
                exit_codes.UNAVAILABLE,
                f"cannot listen on '{address}': {error.strerror}. Set PCMK_remote_address or --address to an address "
                "of this machine",
            )
        text = f"cannot listen on port {port} ({os.strerror(error.errno or 0)})"
        return _refuse(
            exit_codes.UNAVAILABLE,
            f"{text}: stop pacemaker_remote if it is running, or choose another port with --port",
        )
    with bound:
        return _run_with_log(directories, file, bound, context)


def _run_with_log(directories: NodeDirectories, file: LogFile, bound: socket.socket, context: ssl.SSLContext) -> int:
    for name in ("WATCHDOG_USEC", "WATCHDOG_PID"):
        os.environ.pop(name, None)  # services must not inherit them
    os.environ[OUTPUT_VARIABLE] = str(directories.log / LOG)
    reopen_output()
    log = NoteLog(out=file, process=PROCESS)
    log.configure(os.uname().nodename, 0)

    async def serve_in_loop() -> int:
        return await RemoteDaemon(directories, log, context, os.environ.pop("NOTIFY_SOCKET", "")).serve(bound)

    try:
        return asyncio.run(serve_in_loop())
    finally:
        log.close()


def _refuse(code: int, text: str) -> int:
    sys.stderr.write(f"pacekeeper-remoted: {text}\n")
    return code
