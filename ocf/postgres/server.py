"""Starts, signals and stops the server processes. `pg_ctl` is not used, because it polls only every 100 ms."""

import os
import re
import signal
import time
from collections.abc import Mapping
from pathlib import Path

from ipc.system.waiting import wait_for
from ocf import processes
from ocf.agent import Exit, fail
from ocf.lib import process_table
from ocf.lib.process_table import ProcessInfo
from ocf.postgres.data_directory import DataDirectory
from ocf.postgres.installation import Installation
from ocf.processes import Process

_LAUNCH_S = 20.0
_KILL_S = 6.0
_CONSUMERS_S = 2.0
"""How long a shutdown waits for the archiver and for other programs that stream WAL, before it asks them to exit."""
_ARCHIVER_S = 3.0
"""How long the archiver may then take for its current file."""


def growing_pause(waited_s: float) -> float:
    """Return the pause between two polls of the server, which grows with the time waited."""
    return min(0.2, max(0.005, waited_s / 20))


class Server:
    """The server of one data directory. Its processes are recognised by their working directory."""

    def __init__(self, installation: Installation, data: DataDirectory) -> None:
        self._installation = installation
        self._data = data
        self._options_file = installation.pgdata / "postmaster.opts"
        self._pid_file = installation.pgdata / "postmaster.pid"
        self._own_options = (
            f"data_directory={installation.pgdata}",
            f"config_file={installation.pgdata}/pacekeeper.conf",
        )
        """An option with which the agent starts the server, and its counterpart in release 1.1."""

    def postmaster(self) -> Process | None:
        """Return the main process if it is running."""
        found = process_table.find(processes.pid_in(self._pid_file))
        return processes.identity(found) if found and self._owns(found) else None

    def all_processes(self) -> list[Process]:
        """Return all server processes, including those that have outlived the postmaster."""
        return processes.matching(self._owns)

    def _owns(self, found: ProcessInfo) -> bool:
        if os.path.basename(found.program()) != "postgres":
            return False
        if found.link("cwd").removesuffix(" (deleted)") == str(self._installation.pgdata):
            return True
        # The directory may have been renamed under a running server.
        return any(each in self._own_options for each in found.arguments())

    def has_ever_run(self) -> bool:
        """Return whether a server has been started in this directory. Backups and clones omit the evidence."""
        return bool(self._installation.read(self._options_file))

    def was_started_by_agent(self) -> bool:
        """Return whether the agent started or adopted the most recent server."""
        options = self._installation.read(self._options_file)
        return any(f'"{each}"' in options for each in self._own_options)

    def adopt(self) -> None:
        """Record that the agent supervises a server that was started by hand."""
        if not self.was_started_by_agent():
            options = self._installation.read(self._options_file).rstrip("\n")
            self._installation.write(self._options_file, f'{options} "-c" "{self._own_options[0]}"\n')

    def runs_replaced_program(self) -> bool:
        """Return whether the server's executable has been replaced since the start."""
        found = process_table.find(processes.pid_in(self._pid_file))
        return found is not None and found.link("exe").endswith(" (deleted)")

    def is_ready(self) -> bool:
        """Return whether the server has begun to accept connections."""
        return self._installation.read(self._pid_file).split()[-1:] == ["ready"]

    def wait_until_ready(self, limit_s: float) -> None:
        """Wait until the server accepts connections or has exited."""
        wait_for(lambda: self.is_ready() or not self.postmaster(), limit_s, growing_pause)

    def wait_until_started(self, limit_s: float) -> bool:
        """Wait until the server has accepted its settings and reads WAL. Return False if it has exited."""
        wait_for(lambda: not self.postmaster() or self.is_ready() or self.recovering_segment(), limit_s, growing_pause)
        return self.postmaster() is not None

    def recovering_segment(self) -> str:
        """Return the WAL file that recovery reads or waits for, or "". This needs no connection."""
        match = re.search(r"[0-9A-F]{24}", " ".join(each.title() for each in self._startup()))
        return match[0] if match else ""

    def _startup(self) -> list[ProcessInfo]:
        return self._titled(r"startup\b *(recovering|waiting|$)")

    def _titled(self, pattern: str) -> list[ProcessInfo]:
        title = re.compile(rf"postgres: (.+?: )?{pattern}")
        return [each for each in process_table.scan() if self._owns(each) and title.match(each.title())]

    def launch(self, settings: Mapping[str, int]) -> None:
        """Start the server with temporary settings, without waiting for recovery. No server process may be running."""
        installation = self._installation
        # After a reboot, the pids in the lock files can belong to other processes.
        socket_lock = Path(installation.call.text("socketdir"), f".s.PGSQL.{installation.call.number('port')}.lock")
        if str(installation.pgdata) in installation.read(socket_lock).splitlines():
            installation.remove(socket_lock)
        installation.remove(self._pid_file)
        options = [f"config_file={installation.own_config()}", self._own_options[0]]
        options += [f"{name}={value}" for name, value in settings.items()]
        command = [str(installation.bindir / "postgres"), "-D", str(installation.pgdata)]
        command += [word for option in options for word in ("-c", option)]
        pid = installation.spawn(command, installation.logfile, installation.server_variables())
        wait_for(lambda: self.postmaster() or not processes.process(pid), _LAUNCH_S, growing_pause)

    def reload(self) -> None:
        """Make the server read its configuration files."""
        if postmaster := self.postmaster():
            processes.send(postmaster, signal.SIGHUP)

    def request_promotion(self) -> None:
        """Ask a standby to replay its remaining WAL and leave recovery.

        Repeat the request until it is obeyed. A starting server discards it, and recovery may sleep once more.
        """
        with self._installation.as_owner():
            (self._installation.pgdata / "promote").touch(0o600)
        if postmaster := self.postmaster():
            processes.send(postmaster, signal.SIGUSR1)

    def stop(self, patience_s: float) -> None:
        """Shut the server down, by force after `patience_s`. Raise AgentError if a process survives."""
        if postmaster := self.postmaster():
            deadline = time.monotonic() + patience_s
            if processes.end([postmaster], [(signal.SIGCONT, 0), (signal.SIGINT, min(patience_s, _CONSUMERS_S))]):
                self._hurry_shutdown(postmaster, deadline)
                processes.end([postmaster], [(signal.SIGQUIT, _KILL_S)])
        if left := processes.end(self.all_processes(), [(signal.SIGQUIT, 1), (signal.SIGKILL, _KILL_S)]):
            fail(Exit.GENERIC, f"PostgreSQL process {left[0].pid} survived SIGKILL")

    def _hurry_shutdown(self, postmaster: Process, deadline: float) -> None:
        """Wait for the final checkpoint and the standbys, but not for an archive backlog or a stalled WAL consumer."""
        role = re.escape(self._installation.call.text("replication_user"))
        for each in self._titled(rf"(archiver\b|walsender (?!{role} ))"):
            processes.send(processes.identity(each), signal.SIGTERM)  # The archiver completes its current file.

        def has_sent_all_wal() -> bool:
            return self._data.has_written_shutdown_checkpoint() and not self._titled("walsender ")

        wait_for(
            lambda: not processes.lives(postmaster) or has_sent_all_wal(), deadline - time.monotonic(), growing_pause
        )
        wait_for(lambda: not processes.lives(postmaster), min(_ARCHIVER_S, deadline - time.monotonic()), growing_pause)

    def exit_reason(self) -> str:
        """Describe an unexpected exit, with the fatal error at the end of the log if there is one."""
        lines = self._installation.last_lines(self._installation.logfile)[-8:]
        errors = [line.split(":  ", 1)[-1] for line in lines if re.search(r"(FATAL|PANIC):  ", line)]
        detail = f" (last error: {errors[-1]})" if errors else ""
        return f"PostgreSQL has exited{detail}. See {self._installation.logfile}"
