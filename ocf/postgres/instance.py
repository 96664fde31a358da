"""The local instance during one action: its parts, its state between actions, and the steps that both roles share."""

import os
import time
from contextlib import suppress

import msgspec
from msgspec import Struct

from ocf.agent import Call
from ocf.postgres.cluster import Cluster
from ocf.postgres.config_files import ConfigFiles
from ocf.postgres.data_directory import DataDirectory
from ocf.postgres.installation import Installation
from ocf.postgres.promotion_rules import Verdict, judge
from ocf.postgres.queries import Queries
from ocf.postgres.records import Report
from ocf.postgres.repair_jobs import RepairJobs
from ocf.postgres.server import Server
from ocf.processes import Process, lives, process

FULL_CHECK_S = 10.0
"""The longest time between two monitors that query the server and the cluster."""


class SteadyState(Struct, frozen=True):
    """The result of a full check that left nothing to do."""

    until: float
    processes: list[Process]
    """The postmaster, and the WAL senders or the receiver. These exit when their connection fails."""


class Memory(Struct, omit_defaults=True):
    """The state that lasts until a reboot. Times are monotonic."""

    is_started: bool = False
    is_promoted: bool = False
    expects_server: bool = False
    """False while the agent itself keeps the server down, for example during a clone."""
    postmaster: Process | None = None
    """The server under which the token is valid."""
    token: str = ""
    fingerprint: int = 0
    """The data directory's fingerprint when the agent last stopped the server."""
    own_hba: str = ""
    rejected_hba: tuple[str, str] = ("", "")
    """The content of the last invalid pg_hba.conf, and its error."""
    primary_limits: dict[str, int] = {}
    role_digest: str = ""
    """Identifies the password that this primary has given the replication role."""
    waits_since: int | None = None
    """An LSN that was read after the wait set stopped being empty."""
    leaving: dict[str, float] = {}
    """The time at which the cluster announced the stop of each standby."""
    waiting_at: dict[str, tuple[str, float]] = {}
    """The LSN and the WAL file at which recovery was last seen, and since when."""
    rewinds: int = 0
    """The number of rewinds since the standby last streamed."""
    last_job: float | None = None
    steady: SteadyState | None = None


class Instance:
    """The local instance of the database."""

    def __init__(self, call: Call) -> None:
        self.call = call
        self.node = call.meta("on_node") or os.uname().nodename
        self.installation = installation = Installation(call)
        self.data = DataDirectory(installation)
        self.config = ConfigFiles(installation)
        self.server = Server(installation)
        self.queries = Queries(installation)
        self.jobs = RepairJobs(installation, self.data)
        self.cluster = Cluster(installation.resource, self.node)
        self.notes: list[str] = []
        """The sentences to publish with the next report."""
        self._deadline = time.monotonic() + call.limit_s
        self._memory_file = call.state_directory / f"postgresql-{installation.resource}.state"
        self.memory = Memory()
        with suppress(OSError, msgspec.DecodeError):
            self.memory = msgspec.json.decode(self._memory_file.read_bytes(), type=Memory)
        self._saved = msgspec.json.encode(self.memory)

    @property
    def remaining_s(self) -> float:
        """The time until the action times out."""
        return self._deadline - time.monotonic()

    def save(self) -> None:
        """Store the memory. If that fails, delete the old copy, because only outdated memory is unsafe."""
        data = msgspec.json.encode(self.memory)
        if data == self._saved:
            return
        temporary = self._memory_file.with_suffix(".new")
        try:
            temporary.parent.mkdir(parents=True, exist_ok=True)
            temporary.touch(0o600)
            temporary.write_bytes(data)
            temporary.replace(self._memory_file)
            self._saved = data
        except OSError:
            with suppress(OSError):
                self._memory_file.unlink()

    def mark_steady(self, replication_pids: list[int], duration_s: float = FULL_CHECK_S) -> None:
        """Let the next monitors check only that the processes still exist, which needs no program."""
        found = [self.server.postmaster(), *map(process, replication_pids)]
        if all(found):
            self.memory.steady = SteadyState(time.monotonic() + duration_s, [each for each in found if each])

    def is_steady(self) -> bool:
        """Return whether the last full check is recent, and the server has kept its role and connections since."""
        steady = self.memory.steady
        if steady is None or time.monotonic() >= steady.until:
            return False
        return all(map(lives, steady.processes)) and self.data.is_standby() != self.memory.is_promoted

    def refresh(self) -> bool:
        """Read the cluster's state, and end a token that the cluster no longer has. Return False without a state."""
        if not self.cluster.refresh():
            return False
        published = self.cluster.reports.get(self.node)
        if published is None or not published.token or published.token != self.memory.token:
            self.renew_token()
        return True

    def renew_token(self) -> None:
        """Give up the status of a holder, until the primary has verified this instance again."""
        self.memory.token = os.urandom(6).hex()
        self.save()

    def verdict(self, report: Report) -> Verdict:
        """Decide whether this instance may be promoted."""
        cluster, initial = self.cluster, self.call.text("initial_primary")
        reports = cluster.reports | {self.node: report}
        return judge(self.node, cluster.record, reports, initial, is_cib_current=cluster.state.accepts_changes)

    def publish(self, report: Report, score: str) -> None:
        """Publish a report, the collected notes and a promotion score."""
        self.cluster.publish(report, "; ".join(dict.fromkeys(self.notes)))
        self.cluster.set_score(self.node, score)
        self.notes.clear()

    def check_stopped_data(self) -> None:
        """End the token if the data directory is gone, or has changed since the agent stopped the server."""
        fingerprint, record = self.data.fingerprint(), self.cluster.record
        is_holder = record is not None and record.vouches_for(self.node, self.memory.token)
        has_lost_data = is_holder and record is not None and record.system_id != self.data.system_id()
        if fingerprint != self.memory.fingerprint or has_lost_data:
            self.memory.fingerprint = fingerprint
            self.renew_token()

    def launch_standby(self) -> None:
        """Start the server as a standby that follows no primary yet."""
        self.server.stop(0)
        self.data.mark_as_standby()
        self.config.write_standby_role(self.node, "")
        self._write_settings()
        self.config.write_main()
        self.adjust_limits(self.data.primary_limits())
        self.memory.own_hba = self.config.find_own_hba()
        if not self.config.hba.exists():  # Only a running server can check the `hba` parameter.
            self.installation.write(self.config.hba, self.config.hba_text(self.memory.own_hba, ""))
        self.launch()

    def launch(self) -> None:
        """Start the server with its current configuration files."""
        self.memory.expects_server, self.memory.waiting_at = True, {}
        self.save()
        self.server.launch()
        self.memory.postmaster = self.server.postmaster()

    def check_same_server(self) -> None:
        """End the token if the server was stopped or restarted by hand, because its data may have been restored."""
        if self.memory.expects_server and (postmaster := self.server.postmaster()) != self.memory.postmaster:
            self.memory.postmaster = postmaster
            self.renew_token()

    def stop_server(self) -> None:
        """Stop the server, so that it can only start again as a standby. Raises AgentError."""
        self.server.stop(self.remaining_s * 0.6)
        if self.memory.expects_server:
            with suppress(OSError):
                self.data.mark_as_standby()
            self.memory.fingerprint = self.data.fingerprint()
        self.memory.expects_server = self.memory.is_promoted = False
        self.save()

    def adjust_limits(self, primary_limits: dict[str, int]) -> None:
        """Configure this standby with at least the primary's `max_connections` and similar settings."""
        self.config.raise_limits(primary_limits)
        self.memory.primary_limits = primary_limits

    def apply_parameters(self) -> bool:
        """Update the running server's configuration, and return whether a setting changed.

        Invalid settings and rules only produce a note.
        """
        has_new_settings = self._write_settings()
        if has_new_settings and not self.memory.is_promoted:
            self.adjust_limits(self.data.primary_limits())
        if has_changed := has_new_settings | self.config.write_main():
            self.server.reload()
        if self._write_hba():
            self.server.reload()
        return has_changed

    def _write_settings(self) -> bool:
        try:
            return self.config.write_settings()
        except ValueError as error:
            self.notes.append(f"the parameter settings was not applied: {error}")
            return False

    def _write_hba(self) -> bool:
        memory, path = self.memory, self.config.hba
        memory.own_hba = memory.own_hba or self.config.find_own_hba()
        old, new = self.installation.read(path), self.config.hba_text(memory.own_hba, self.call.text("hba"))
        if new == old:
            return False
        if ascii(new) != memory.rejected_hba[0]:
            error = "not checked"
            try:
                self.installation.write(path, new)
                error = self.queries.hba_error()
            finally:
                if error:  # The server would not start with this file.
                    self.installation.write(path, old)
            if not error:
                return True
            memory.rejected_hba = ascii(new), error
        self.notes.append(f"the parameter hba and {memory.own_hba} were not applied: {memory.rejected_hba[1]}")
        return False
