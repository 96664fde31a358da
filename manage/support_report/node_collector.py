"""Collect one node's data for a report: logs, scheduler inputs, configuration, status and versions.

Unavailable items are reported and do not stop the collection.
"""

from __future__ import annotations

import io
import os
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from cib.disk.archived_versions import archived
from cib.requests import Request
from crmd.client import Client
from crmd.incidents.storage import DIRECTORY, IncidentFiles
from heartbeat.config.corosync_conf import readable
from ipc.files.node_directories import NodeDirectories
from ipc.system.programs import ProgramError, run_program
from ipc.tool_error import Failure
from ipc.version import VERSION
from manage.cib_backend import Backend, BackendError
from manage.common.compression import packed, read_at_most
from manage.common.secrets_in_files import Masking
from manage.configuration.editing.text_diff import configuration_text
from manage.stack.corosync import local_corosync, log_reading
from manage.state.history.log_entry import TimestampParser
from manage.state.history.log_files import lines_of_file, with_rotated
from manage.state.history.log_line_splitting import read_lines
from manage.state.history.log_locations import INCIDENTS, INPUTS, LOG_NAMES, VERSIONS, ZONE_FILE, log_of, zone_name
from manage.state.history.scheduler_inputs import saved_inputs
from manage.support_report import agent_traces
from manage.support_report.report_options import ReportRequest
from pengine.local_timezone import process_zone

SYSTEM_LOGS = ("/var/log/syslog", "/var/log/messages")
COMMANDS = ("uptime", "ip -brief address", "df -h", "free -m", "ps -eo pid,ppid,etime,rss,comm")
"""The commands whose output goes into system.txt."""
OF_COROSYNC = ("corosync -v", "corosync-cfgtool -n", "corosync-quorumtool -s", "corosync-cmapctl runtime.config.")
COMMAND_S_MAX = 20
COPIED_BYTES_MAX = 32 << 20
"""The size limit for a file that is copied whole, and for all agent traces together."""
_HEAD_BYTES = 65_536


class _MaskedCib(Backend):
    """Provides the report's masked CIB in place of the original, so that the status text cannot reveal a secret."""

    def __init__(self, backend: Backend, data: bytes) -> None:
        self._backend, self._data = backend, data
        self.name, self.live = backend.name, backend.live

    def read(self) -> bytes:
        return self._data

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        return self._backend.apply(requests, force)

    def client(self) -> Client:
        return self._backend.client()


class NodeCollector:
    """Writes this node's report files to a directory. `problems` describes the items that are missing.

    The shell supplies `status_text`, which formats the status or raises Failure, the paths of its `crm.conf` files,
    and the value of its variable TZ.
    """

    def __init__(
        self,
        into: Path,
        request: ReportRequest,
        backend: Backend,
        directories: NodeDirectories,
        *,
        status_text: Callable[[Backend], str],
        preference_files: Sequence[str],
        tz: str,
    ) -> None:
        self._into = into
        self._request = request
        self._backend = backend
        self._directories = directories
        self._status_text = status_text
        self._preference_files = preference_files
        self._zone = zone_name(tz)
        self._masking = Masking(request.patterns)
        self.problems: list[str] = []

    def collect(self) -> None:
        """Collect all files. Raise OSError if the report cannot be written."""
        self._into.mkdir(parents=True, exist_ok=True)
        self._cib()
        self._earlier_versions()
        self._inputs()
        log = Path(self._request.log) if self._request.log else log_of(self._directories)
        self._log(log, LOG_NAMES[0])
        for name in self._request.extra_logs:
            self._extra_file(Path(name))
        self._write(ZONE_FILE, self._zone)
        self._incidents()
        if self._request.traces:
            self._traces()
        self._configuration_files()
        for name in self._preference_files:
            if os.path.isfile(name):
                self._copy(Path(name), f"crm.conf.d{os.path.abspath(name)}", self._masking.text)
        if local_corosync.is_engine():
            self._corosync()
        self._write("versions.txt", _versions())
        self._write("system.txt", "".join(self._masking.text(_command_output(command)) for command in COMMANDS))
        if self._request.messages:
            self._system_log()

    def _write(self, name: str, text: str) -> None:
        (self._into / name).write_text(text if text.endswith("\n") else text + "\n", encoding="utf-8")

    def _log(self, path: Path, name: str) -> None:
        if not path.is_file():
            self.problems.append(f"there is no log {path}: specify the log file with -l")
            return
        self._lines(name, lambda: self._readable_lines(path))

    def _readable_lines(self, log: Path) -> Iterator[tuple[float, str]]:
        """Yield the period's entries from a log and its rotated files, continuing after a damaged file."""
        for path in with_rotated(log):
            try:
                yield from lines_of_file(path, self._request.since, self._request.until, process_zone())
            except Failure as failure:
                self.problems.append(failure.text)

    def _extra_file(self, path: Path) -> None:
        """Collect a file named with -E: the period's entries if it has timestamps, otherwise the whole file."""
        name, clock = f"{path.name}.txt", TimestampParser(process_zone(), self._request.until)
        head = b""
        with suppress(OSError, ValueError):  # `_log` reports these errors.
            head = read_at_most(path, path.name, _HEAD_BYTES) if path.is_file() else b""
        if head and all(clock.at(line) is None for line in read_lines(io.BytesIO(head))):
            self._copy(path, name, self._masking.text)
        else:
            self._log(path, name)

    def _copy(self, path: Path, name: str, masked: Callable[[str], str]) -> None:
        try:
            data = read_at_most(path, path.name, COPIED_BYTES_MAX + 1)
        except (OSError, ValueError) as error:
            self.problems.append(f"cannot read {path}: {error}")
            return
        text = data.decode("utf-8-sig", "replace")
        if len(data) > COPIED_BYTES_MAX:
            self.problems.append(f"{path} was omitted, because it exceeds {COPIED_BYTES_MAX >> 20} MiB")
        elif "\0" in text:
            cause = "it is binary or in an encoding such as UTF-16, so its secrets cannot be masked"
            self.problems.append(f"{path} was omitted, because {cause}")
        else:
            (self._into / name).parent.mkdir(parents=True, exist_ok=True)
            self._write(name, masked(text))

    def _traces(self) -> None:
        """Collect the agent traces from the default directory and from those configured during the period."""
        size = 0
        for name in sorted(filter(os.path.isabs, {agent_traces.DEFAULT_DIRECTORY, *self._masking.values["trace_dir"]})):
            try:
                for path in agent_traces.traces_between(Path(name), self._request.since, self._request.until):
                    size += path.stat().st_size
                    if size > COPIED_BYTES_MAX:
                        text = f"some traces in {name} were omitted, because they exceed {COPIED_BYTES_MAX >> 20} MiB"
                        self.problems.append(f"{text}: select a shorter period with -f and -t")
                        break
                    self._copy(path, agent_traces.IN_REPORT + os.path.abspath(path), self._masking.trace)
            except OSError as error:
                self.problems.append(f"not all traces in {name} could be collected: {error.strerror}")

    def _lines(self, name: str, lines: Callable[[], Iterator[tuple[float, str]]]) -> None:
        try:
            with (self._into / name).open("w", encoding="utf-8") as file:
                for _, line in lines():
                    file.write(f"{self._masking.text(line)}\n")
        except PermissionError as error:
            self.problems.append(f"{error.filename} cannot be read by this user")

    def _inputs(self) -> None:
        kept = self._directories.state / INPUTS
        (self._into / INPUTS).mkdir(exist_ok=True)
        try:
            for each in saved_inputs(kept, "", self._request.since, self._request.until):
                target = self._into / INPUTS / f"{each.name}.bz2"
                target.write_bytes(packed(self._masking.document(each.read()), target.name))
                os.utime(target, (each.at, max(each.at, int(each.path.stat().st_mtime))))
        except (PermissionError, ValueError) as error:
            self.problems.append(f"not all scheduler inputs could be read: {error}")

    def _incidents(self) -> None:
        since = self._request.since * 1000
        try:
            account = IncidentFiles(self._directories.state / DIRECTORY).account(since)
        except PermissionError as error:
            self.problems.append(f"{error.filename} cannot be read by this user")
            return
        account.since = account.since and max(account.since, since)
        for step in (step for incident in account.incidents for step in incident.steps):
            step.text = self._masking.text(step.text)
        self._write(INCIDENTS, msgspec.json.encode(account).decode())

    def _cib(self) -> None:
        """Add the CIB to the report, both as XML and in crm syntax.

        Use the copy on disk if the live CIB is unavailable. Also add the cluster status, if it is available.
        """
        backend, has_status = self._backend, False
        try:
            data = backend.read()
        except BackendError as error:
            self.problems.append(
                "the cluster could not be queried, so the status is missing, and the configuration was read "
                f"from disk: {error.text}"
            )
            try:
                data = (self._directories.cib / "cib.xml").read_bytes()
            except OSError as missing:
                self.problems.append(f"there is no configuration: {missing}")
                return
        else:
            has_status = True
        data = self._masking.document(data)
        (self._into / "cib.xml").write_bytes(data)
        self._write_generated("configuration.txt", lambda: configuration_text(data))
        if has_status:
            masked = _MaskedCib(backend, data)
            self._write_generated("crm_mon.txt", lambda: self._masking.raw(self._status_text(masked)))

    def _earlier_versions(self) -> None:
        """Add the archived CIB versions from the report's time range to the report, together with the last version from
        before that range.
        """
        since, until = self._request.since, self._request.until
        try:
            for each in archived(self._directories.cib) if self._directories.cib.is_dir() else ():
                path = Path(each.path)
                at = path.stat().st_mtime
                if at <= until:
                    target = self._into / VERSIONS / path.name
                    target.parent.mkdir(exist_ok=True)
                    target.write_bytes(self._masking.document(path.read_bytes()))
                    os.utime(target, (at, at))
                if at < since:
                    break
        except OSError as error:
            self.problems.append(f"not all earlier versions of the configuration could be read: {error.strerror}")

    def _write_generated(self, name: str, text: Callable[[], str]) -> None:
        try:
            self._write(name, text())
        except Failure as error:
            self.problems.append(f"{name} is missing: {error.text}")

    def _configuration_files(self) -> None:
        """Copy ha.cf and haresources with their secrets masked. authkeys is never included."""
        for name, masked in (("ha.cf", self._masking.ha_cf), ("haresources", self._masking.text)):
            path = self._directories.config / name
            if path.is_file():
                try:
                    self._write(name, masked(path.read_text(encoding="utf-8", errors="replace")))
                except PermissionError:
                    self.problems.append(f"{path} cannot be read by this user")

    def _corosync(self) -> None:
        """Collect corosync.conf, Corosync's link and quorum status, and its log. Its key is never included."""
        self._write_generated(
            "corosync.conf", lambda: self._masking.corosync_conf(readable(local_corosync.read_text()))
        )
        self._write("corosync.txt", self._masking.raw("".join(map(_command_output, OF_COROSYNC))))
        with suppress(Failure):  # already reported above
            self._corosync_log(*log_reading.log_file())

    def _corosync_log(self, log: Path | None, is_used: bool) -> None:
        """Collect the entries of Corosync's log file. If the file is no longer used, append the journal's entries."""
        name = "corosync.log"
        # Corosync creates an empty file even with `to_logfile: no`.
        if log is not None and (is_used or (os.path.isfile(log) and os.path.getsize(log))):
            self._log(log, name)
        if is_used:
            return
        try:
            text = log_reading.journal(f"--since=@{self._request.since}", f"--until=@{self._request.until}")
        except Failure as failure:
            self.problems.append(failure.text)
            return
        if text:
            with (self._into / name).open("a", encoding="utf-8") as file:
                file.write(self._masking.text(text))

    def _system_log(self) -> None:
        since, until = self._request.since, self._request.until
        path = next((Path(name) for name in SYSTEM_LOGS if os.access(name, os.R_OK)), None)
        if path is not None:
            self._lines("messages.txt", lambda: self._readable_lines(path))
            return
        command = ["journalctl", "--quiet", "--no-pager", "-o", "short-iso", f"--since=@{since}", f"--until=@{until}"]
        try:
            with subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
                errors="replace",
            ) as journal:  # fmt: skip
                assert journal.stdout is not None
                lines = journal.stdout
                self._lines("messages.txt", lambda: ((0.0, line.rstrip("\n")) for line in lines))
        except OSError:
            self.problems.append("cannot read the system log: there is no readable log file and no journalctl")


def _versions() -> str:
    system = os.uname()
    lines = [f"Pacekeeper {VERSION}", f"Python {sys.version.split()[0]}", f"{system.sysname} {system.release}"]
    try:
        with open("/etc/os-release", encoding="utf-8") as file:
            lines += [line.partition("=")[2].strip().strip('"') for line in file if line.startswith("PRETTY_NAME=")]
    except OSError:
        pass  # the kernel version is enough
    return "\n".join(lines)


def _command_output(command: str) -> str:
    """Run a command and return its output, headed by the command line."""
    try:
        done = run_program(command.split(), check=False, timeout_s=COMMAND_S_MAX)
    except ProgramError as error:
        return f"# {command}\n{error}\n\n"
    return f"# {command}\n{done.output}{done.errors}\n"
