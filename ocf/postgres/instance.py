"""The local instance during one action: its parts, its state between actions, and the steps that both roles share."""

import os
import time
from contextlib import suppress

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from ipc import maintenance_monitor
from ocf.agent import AgentError, Call
from ocf.postgres import config_copy, config_files
from ocf.postgres.access_rules import AccessRules
from ocf.postgres.archive_backlog import ArchiveBacklog
from ocf.postgres.cluster import Cluster
from ocf.postgres.config_files import ConfigFiles
from ocf.postgres.data_directory import DataDirectory
from ocf.postgres.installation import Installation
from ocf.postgres.promotion_rules import OwnWal, Verdict, judge
from ocf.postgres.queries import Queries
from ocf.postgres.records import AGENT_ROLE, Report
from ocf.postgres.repair_jobs import RepairJobs
from ocf.postgres.server import Server
from ocf.processes import Process, lives, process

FULL_CHECK_S = 10.0
"""The longest time between two monitors that query the server and the cluster."""
_RELOAD_S = 0.2


class SteadyState(Struct, frozen=True):
    """The result of a full check that left nothing to do."""

    until: float
    processes: list[Process]
    """The postmaster, and the WAL senders or the receiver. These exit when their connection fails."""
    files: list[str] = []
    stamp: int = 0
    """Identifies the content of `files`, the configuration."""
    in_maintenance: bool = False


class Memory(Struct, omit_defaults=True):
    """The state that lasts until a reboot. Times are monotonic."""

    is_started: bool = False
    is_promoted: bool = False
    was_stopped: bool = False
    """Whether the instance has seen no running primary since its start."""
    expects_server: bool = False
    """False while the agent itself keeps the server down, for example during a clone."""
    postmaster: Process | None = None
    """The server under which the token is valid."""
    token: str = ""
    fingerprint: int = 0
    """The data directory's fingerprint when the agent last stopped the server."""
    rejected_rules: tuple[str, str] = ("", "")
    """The last invalid value of the `hba` parameter, and its error."""
    rejected_settings: tuple[str, str] | None = None
    """The value of the `settings` parameter with which the server did not start, and its error."""
    primary_limits: dict[str, int] = {}
    """The primary's `max_connections` and similar settings when this standby started."""
    raised_limits: dict[str, int] = {}
    """Those of them that the command line raises."""
    resumes_with: str | None = None
    """The wait set of a former primary that has kept its token, and has followed no other node."""
    suspended: list[str] | None = None
    """In maintenance, once the primary's revocation of its standbys is final: those for which it has always waited."""
    has_declared: bool = False
    """Whether this unsupervised instance has ended all tokens, or has found a running primary."""
    on_trial: tuple[float, dict[str, int]] | None = None
    """For a primary that was started by hand: when it was found, and what each standby had replayed at first."""
    receiver: Process | None = None
    """The WAL receiver at the last full check."""
    source: str = ""
    """The primary that this standby last followed."""
    addresses: tuple[str, ...] = ()
    is_misconfigured: bool = False
    last_archiving: float | None = None
    role_digest: str = ""
    """Identifies the roles as this primary last wrote them, and the replication password."""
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
        self.in_maintenance = bool(call.meta(maintenance_monitor.META))
        self.installation = installation = Installation(call)
        self.data = DataDirectory(installation)
        self.config = ConfigFiles(installation)
        self.server = Server(installation, self.data)
        self.backlog = ArchiveBacklog(installation)
        self.queries = Queries(installation, self._login_role, self._admit_system_user)
        self.jobs = RepairJobs(installation, self.data)
        self.cluster = Cluster(installation.resource, self.node, self.data, call.text("pgdata"))
        self.notes: list[str] = []
        """The sentences to publish with the next report."""
        self.warnings: list[str] = []
        """The less urgent sentences, which follow the notes."""
        self.is_repair_blocked = False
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
            files, until = self.config.paths(), time.monotonic() + duration_s
            processes = [each for each in found if each]
            self.memory.steady = SteadyState(until, processes, files, config_files.stamp(files), self.in_maintenance)

    def is_steady(self) -> bool:
        """Return whether the last full check is recent, and the role, connections and files are unchanged."""
        steady = self.memory.steady
        if steady is None or time.monotonic() >= steady.until or self.has_new_files():
            return False
        if steady.in_maintenance != self.in_maintenance:
            return False
        return all(map(lives, steady.processes)) and self.data.is_standby() != self.memory.is_promoted

    def has_new_files(self) -> bool:
        """Return whether the configuration files have changed since the last full check that left nothing to do."""
        steady = self.memory.steady
        return steady is not None and config_files.stamp(steady.files) != steady.stamp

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
        self.memory.resumes_with = None
        self.save()

    def verdict(self, report: Report) -> Verdict:
        """Decide whether this instance may be promoted."""
        cluster, initial = self.cluster, self.call.text("initial_primary")
        reports = cluster.reports | {self.node: report}
        wal = OwnWal()
        if report.position and any(each.is_unsupervised for each in reports.values()):
            includes = [name for name, each in reports.items() if self._includes(report, each)]
            wal = OwnWal(self.data.wal(0).history, includes)
        return judge(
            self.node,
            cluster.record,
            reports,
            initial,
            is_cib_current=cluster.state.accepts_changes,
            was_stopped=self.memory.was_stopped,
            wal=wal,
        )

    def with_checkpoint(self, report: Report) -> Report:
        """Add the data's last checkpoint to a report, if the data is an intact copy of the recorded database."""
        data, record = self.data, self.cluster.record
        with suppress(AgentError, OSError):
            is_recorded = record is not None and data.system_id() == record.system_id
            if is_recorded and not (data.is_marked() or data.has_unfinished_restore() or self.jobs.is_damaged()):
                checkpoint = data.last_checkpoint()
                return replace(report, checkpoint=checkpoint, system_id=data.system_id(), lineage=data.lineage())
        return report

    def _includes(self, own: Report, other: Report) -> bool:
        if own.position is None or other.position is None or other.position.lsn > own.position.lsn:
            return False
        if not other.digest:  # That node cannot read its last WAL file.
            return other.position.timeline == own.position.timeline and not other.is_unsupervised
        return self.data.digest(other.position.lsn) == other.digest

    def publish(self, report: Report, score: str) -> None:
        """Publish a report, the collected notes and a promotion score."""
        self.cluster.publish(report, "; ".join(dict.fromkeys((*self.notes, *self.warnings))))
        self.cluster.set_score(self.node, score)
        self.notes.clear()
        self.warnings.clear()

    @property
    def access_rules(self) -> AccessRules:
        """The instance's pg_hba.conf. Raises AgentError."""
        return AccessRules(self.installation, self.config.hba_file(), self.config.ident_file())

    def _login_role(self) -> str:
        with suppress(AgentError, OSError):
            if (block := self.access_rules.block()) and not block.admits_system_user:
                return AGENT_ROLE
        return self.call.text("user")

    def _admit_system_user(self) -> None:
        """Regain access after the agent's role or its map was removed, as by a restore."""
        with suppress(AgentError, OSError):
            if self.access_rules.admit_system_user(True):
                self.server.reload()
                time.sleep(_RELOAD_S)

    def launch_standby(self) -> None:
        """Start the server as a standby that follows no primary yet."""
        self.server.stop(0)
        self.config.remove_old_files()
        config_copy.offer(self.installation, is_wanted=False)
        self.data.mark_as_standby()
        self.accept_settings()
        self.config.write_standby_role(self.node, "")
        self.restore_access()
        self.memory.primary_limits = self.data.primary_limits()
        self.launch(self.memory.primary_limits)

    def launch(self, minimums: dict[str, int]) -> None:
        """Start the server with at least these limits. If new `settings` prevent that, use the last working ones."""
        self._launch(minimums)
        if not self.config.has_untried_settings() or self.server.wait_until_started(self.remaining_s / 4):
            return
        reason = self.server.exit_reason()
        self.server.stop(0)
        self.config.revert_settings()
        self._launch(minimums)
        if self.server.wait_until_started(self.remaining_s / 4):  # Otherwise the settings were not the cause.
            self.memory.rejected_settings = self.call.text("settings"), reason

    def _launch(self, minimums: dict[str, int]) -> None:
        memory, raised_limits = self.memory, self.config.raised_limits(minimums)
        memory.expects_server, memory.waiting_at, memory.raised_limits = True, {}, raised_limits
        memory.is_misconfigured, memory.receiver = False, None
        self.save()
        self.server.launch(raised_limits)
        memory.postmaster = self.server.postmaster()
        self.save()

    def stop_server(self) -> None:
        """Stop the server, so that it can only start again as a standby. Raises AgentError."""
        self.server.stop(self.remaining_s * 0.6)
        if self.memory.expects_server:
            with suppress(OSError):
                if not self.data.has_unfinished_restore():
                    self.data.mark_as_standby()
            self.memory.fingerprint = self.data.fingerprint()
        self.memory.expects_server = self.memory.is_promoted = False
        self.memory.receiver = None
        self.save()

    def restore_access(self) -> None:
        """Put the agent's rules back into a pg_hba.conf that was replaced, so that the agent can log in."""
        try:
            if self.access_rules.restore_block():
                self.server.reload()
        except OSError as error:
            self.notes.append(f"cannot write {self.config.hba_file()}: {error}")

    def accept_settings(self) -> bool:
        """Take over the `settings` parameter, and return whether it is new. An invalid value produces a warning."""
        try:
            if (rejected := self.memory.rejected_settings) and rejected[0] == self.call.text("settings"):
                raise ValueError(f"the server does not start with it. {rejected[1]}")
            self.memory.rejected_settings = None
            return self.config.accept_parameter()
        except ValueError as error:
            self.warnings.append(f"the parameter settings was not applied: {error}")
            return False
