"""The agent's SQL, for the local server and for the primary."""

import hashlib
import hmac
import os
import socket
from base64 import b64encode
from collections.abc import Callable, Iterable
from contextlib import suppress

import msgspec
from msgspec import Struct

from ocf.postgres.config_text import format_conninfo
from ocf.postgres.installation import Installation
from ocf.postgres.records import AGENT_ROLE, SLOT_PREFIX
from ocf.postgres.sync_rules import Slot

_REACH_S = 0.5
"""The time to reach the primary's port. It is short, because a promotion waits for a running monitor."""
_BAD_CONNECTION = 2
"""An exit code of psql."""
_FILE_BYTES_MAX = 64 << 20
_SCRAM_ITERATIONS = 4096
_SESSION = (
    "-c synchronous_commit=local -c search_path=pg_catalog -c default_transaction_read_only=off "
    r"-c default_transaction_isolation=read\ committed -c statement_timeout=15s"
)
_TIMELINE = "('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int"
_BEFORE_STATUS = r"""
    select array(select name from pg_settings where pending_restart) as pending \gset
    select coalesce(bool_or(applied), false) as can_reload from pg_file_settings \gset
"""
"""Reading pg_file_settings also marks the changes that no reload has read yet as pending in this session."""
_HBA_ERRORS = """
    select coalesce(to_json(rule) ->> 'file_name', current_setting('hba_file')) as file, line_number as line,
        coalesce(error, 'invalid rule') as error
    from pg_hba_file_rules as rule where error is not null or type is null"""
_ROLES = f"""(select encode(sha256(convert_to(concat(array_agg(role order by oid)), 'SQL_ASCII')), 'hex')
    from pg_authid as role where rolreplication or rolname = '{AGENT_ROLE}')"""
_CONFIGURATION = f"""
    json_build_object('pending_restart', :'pending'::text[], 'can_reload', :'can_reload'::boolean,
        'has_tls', current_setting('ssl')::boolean, 'has_tls_client', exists(select from pg_stat_ssl where ssl),
        'has_agent_role', exists(select from pg_roles where rolname = '{AGENT_ROLE}' and rolsuper and rolcanlogin),
        'errors', array(select to_json(each) from (
            select coalesce(sourcefile, current_setting('config_file')) as file, coalesce(sourceline, 0) as line,
                concat(name || ': ', error) as error
            from pg_file_settings
            where error is not null and (sourcefile is not null or not :'can_reload'::boolean)
                and not exists(select from pg_settings
                    where pending_restart and lower(pg_settings.name) = lower(pg_file_settings.name))
            union all {_HBA_ERRORS} limit 3) as each)) as configuration"""
_OWN_SLOTS = f"slot_type = 'physical' and starts_with(slot_name, '{SLOT_PREFIX}')"
_REWIND_FUNCTIONS = (
    "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), "
    "pg_read_binary_file(text, bigint, bigint, boolean)"
)


class QueryError(Exception):
    """A connection or a statement failed."""

    def __init__(self, text: str, *, is_connection_error: bool = True) -> None:
        super().__init__(text)
        self.is_connection_error = is_connection_error


class FileError(Struct, frozen=True):
    """An invalid line in a configuration file."""

    file: str
    line: int | None
    error: str


class Configuration(Struct, frozen=True):
    """The server's view of its configuration files as they are on disk."""

    pending_restart: list[str] = []
    can_reload: bool = True
    """False if an error makes the server ignore all changes of settings."""
    has_tls: bool = False
    has_tls_client: bool = False
    """Whether TLS is known to work. The setting is on even if a reload could not load the certificate."""
    has_agent_role: bool = False
    errors: list[FileError] = []


class PrimaryStatus(Struct, frozen=True):
    """The state of the local primary."""

    timeline: int
    flushed: int
    inserted: int
    checkpoint_start: int
    checkpoint_timeline: int
    standby_names: str
    slots: dict[str, Slot]
    sender_pids: list[int]
    writable_s: float
    """The time since the server started or recovered from a crash."""
    roles: str
    """A hash that changes with the agent's roles, including their passwords."""
    configuration: Configuration


_PRIMARY_STATUS = f"""
    select {_TIMELINE} as timeline, pg_current_wal_flush_lsn() - '0/0' as flushed,
        pg_current_wal_insert_lsn() - '0/0' as inserted, redo_lsn - '0/0' as checkpoint_start,
        timeline_id as checkpoint_timeline, current_setting('synchronous_standby_names') as standby_names,
        (select coalesce(extract(epoch from now() - min(backend_start)), 0) from pg_stat_activity
            where backend_type = 'walwriter') as writable_s, {_ROLES} as roles, {_CONFIGURATION},
        (select coalesce(json_object_agg(slot_name, json_build_object(
                'is_connected', pid is not null, 'flushed', coalesce(flush_lsn, restart_lsn, '0/0') - '0/0',
                'replayed', coalesce(replay_lsn, '0/0') - '0/0',
                'priority', coalesce(sync_priority, 0), 'is_lost', restart_lsn is null or wal_status = 'lost')), '{{}}')
            from pg_replication_slots left join pg_stat_replication
                on pid = active_pid and application_name = slot_name and flush_lsn is not null
            where {_OWN_SLOTS}) as slots,
        array(select pid from pg_stat_replication where starts_with(application_name, '{SLOT_PREFIX}')) as sender_pids
    from pg_control_checkpoint()"""


class StandbyStatus(Struct, frozen=True):
    """The state of the local standby."""

    is_drained: bool
    """Whether recovery has replayed all local WAL."""
    replayed: int
    is_paused: bool = False
    receiver_pid: int | None = None
    sender: str | None = None
    timeline: int | None = None
    """The timeline that is being received."""
    slots: list[str] = []
    """The slots that this server had as a primary, and that the new primary replaces."""
    configuration: Configuration = Configuration()


_STANDBY_STATUS = f"""
    select exists(select from pg_stat_activity where backend_type = 'startup'
            and wait_event in ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')) as is_drained,
        pg_last_wal_replay_lsn() - '0/0' as replayed, pg_is_wal_replay_paused() as is_paused,
        pid as receiver_pid, sender_host as sender, received_tli as timeline, {_CONFIGURATION},
        array(select slot_name from pg_replication_slots as slot where {_OWN_SLOTS}
            or to_jsonb(slot) @> '{{"failover": true, "synced": false}}') as slots
    from (select) as one_row left join pg_stat_wal_receiver on status = 'streaming'"""


class SourceStatus(Struct, frozen=True):
    """The state of the primary, as a standby queries it before a repair."""

    system_id: str
    timeline: int
    flushed: int
    checkpoint_timeline: int
    history: str
    segments: list[str]
    """The names of the WAL files."""
    segment_bytes: int
    slots: list[str]
    tablespaces: list[str]
    """The directories of the tablespaces outside the data directory."""
    is_supervised: bool
    """False while a server that was started by hand awaits confirmation. It may have been restored."""


_SOURCE_STATUS = f"""
    select system_identifier::text as system_id, timeline, pg_current_wal_flush_lsn() - '0/0' as flushed,
        timeline_id as checkpoint_timeline, bytes_per_wal_segment as segment_bytes,
        array(select name from pg_ls_dir('pg_wal', true, false) as name where name ~ '^[0-9A-F]{{24}}$') as segments,
        coalesce(encode(pg_read_binary_file('pg_wal/' || upper(lpad(to_hex(timeline), 8, '0')) || '.history',
            0, 10000000, true), 'escape'), '') as history,
        array(select slot_name from pg_replication_slots where {_OWN_SLOTS} and not active) as slots,
        array(select path from pg_tablespace, pg_tablespace_location(oid) as path where path ~ '^/') as tablespaces,
        pg_stat_file('pacekeeper_unsupervised', true) is null
            and encode(pg_read_binary_file('postmaster.opts'), 'escape')
                ~ '"data_directory=|/pacekeeper.conf"' as is_supervised
    from pg_control_system(), pg_control_checkpoint(), pg_control_init(), (select {_TIMELINE} as timeline) as own"""


class Queries:
    """Runs SQL through `psql`. Methods raise QueryError."""

    def __init__(
        self, installation: Installation, login_role: Callable[[], str], on_rejection: Callable[[], None]
    ) -> None:
        """`login_role` returns the role for the local server. `on_rejection` is called if `AGENT_ROLE` fails."""
        self._login_role = login_role
        self._on_rejection = on_rejection
        self._installation = installation
        self._call = installation.call

    def primary_status(self) -> PrimaryStatus:
        """Query the local primary."""
        return msgspec.json.decode(self._run(_BEFORE_STATUS + _as_json(_PRIMARY_STATUS)), type=PrimaryStatus)

    def standby_status(self) -> StandbyStatus:
        """Query the local standby."""
        return msgspec.json.decode(self._run(_BEFORE_STATUS + _as_json(_STANDBY_STATUS)), type=StandbyStatus)

    def source_status(self, host: str) -> SourceStatus:
        """Query the primary on another node."""
        port = self._call.number("port")
        try:
            socket.create_connection((host, port), _REACH_S).close()
        except (OSError, UnicodeError) as error:
            raise QueryError(f"cannot connect to {host} port {port}: {error}") from None
        return msgspec.json.decode(self._run(_as_json(_SOURCE_STATUS), host), type=SourceStatus)

    def source_bytes(self, host: str) -> int:
        """Return the size of all databases on another node."""
        return int(self._run("select sum(pg_database_size(oid)) from pg_database", host))

    def source_digest(self, host: str, segment: str, length: int) -> str:
        """Return the SHA-256 of the start of a WAL file on another node, or "" if the file is missing."""
        statement = f"""
            select encode(sha256(pg_read_binary_file('pg_wal/' || max(name collate "C"), 0, {length}, true)), 'hex')
            from pg_ls_dir('pg_wal', true, false) as name where name ~ '^.{{8}}{segment}$'"""
        return self._run(statement, host)

    def source_file(self, host: str, name: str) -> str:
        """Return a file of another node's data directory in Base64, or "" if it is missing."""
        return self._run(f"select encode(pg_read_binary_file('{name}', 0, {_FILE_BYTES_MAX}, true), 'base64')", host)

    def source_addresses(self, host: str) -> tuple[str, ...]:
        """Return the local addresses from which connections to another node are made. This sends no packet."""
        found = set()
        with suppress(OSError, UnicodeError):
            for family, kind, _, _, address in socket.getaddrinfo(
                host, self._call.number("port"), type=socket.SOCK_DGRAM
            ):
                with suppress(OSError), socket.socket(family, kind) as probe:
                    probe.connect(address)
                    found.add(probe.getsockname()[0])
        return tuple(sorted(found))

    def is_answering(self) -> bool:
        """Return whether the local server responds at all, if only to reject a connection."""
        return self._installation.run("pg_isready", "--timeout=10", "-d", self.conninfo()).code in (0, 1)

    def admits_agent_role(self) -> bool:
        """Return whether the agent can log in to the local server with its own role."""
        with suppress(QueryError):
            return self._psql("show is_superuser", self.conninfo(role=AGENT_ROLE), {}) == "on"
        return False

    def hba_errors(self) -> list[FileError]:
        """Return the errors in the pg_hba.conf on disk."""
        return msgspec.json.decode(
            self._run(f"select coalesce(json_agg(each), '[]') from ({_HBA_ERRORS}) as each"), type=list[FileError]
        )

    def checkpoint(self, limit_s: float) -> None:
        """Request an immediate checkpoint. It continues in the background after `limit_s`."""
        self._run(f"set statement_timeout = {int(limit_s * 1000)};\n\\set ON_ERROR_STOP off\ncheckpoint")

    def free_connections(self) -> None:
        """End the sessions with blocked commits if few connections are left. This acknowledges none of the commits."""
        self._run("""
            select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'
                and (select count(*) from pg_stat_activity where backend_type = 'client backend')
                    > 0.8 * current_setting('max_connections')::int""")

    def end_queries_that_block_replay(self) -> None:
        """End a standby's open transactions if recovery waits for one. PostgreSQL shows which only for locks."""
        self._run("""
            select pg_terminate_backend(session.pid) from pg_stat_activity as session, pg_stat_activity as startup
            where session.backend_type = 'client backend' and session.pid <> pg_backend_pid()
                and (session.xact_start is not null or session.state = 'disabled') and startup.backend_type = 'startup'
                and (startup.wait_event_type ~ '^(Lock|Buffer)' or startup.wait_event ~ '^RecoveryConflict')""")

    def change_slots(self, dropped: Iterable[str], created: Iterable[str] = ()) -> None:
        """Drop replication slots unless they are in use, and then create the missing ones."""
        self._run(f"""
            select pg_drop_replication_slot(slot_name) from pg_replication_slots
                where not active and slot_name = any('{{{",".join(dropped)}}}');
            select pg_create_physical_replication_slot(wanted, true) from unnest('{{{",".join(created)}}}'::name[])
                as wanted where wanted not in (select slot_name from pg_replication_slots)""")

    def ensure_roles(self) -> str:
        """Create or update the agent's role and the standbys' role. Return the new value of `PrimaryStatus.roles`."""
        role, verifier = self._call.text("replication_user"), _scram_verifier(self._call.text("replication_password"))
        return self._run(f"""
            begin;
            select 'create role {AGENT_ROLE}' where to_regrole('{AGENT_ROLE}') is null \\gexec
            alter role {AGENT_ROLE} login superuser password null;
            select 'create role "{role}"' where to_regrole('"{role}"') is null \\gexec
            alter role "{role}" login replication password '{verifier}';
            grant connect on database postgres to "{role}";
            grant pg_read_all_stats to "{role}";
            grant execute on function {_REWIND_FUNCTIONS} to "{role}";
            select {_ROLES};
            commit""")

    def conninfo(self, host: str = "", role: str = "") -> str:
        """Return the connection string for another node, or by default for the local server."""
        call = self._call
        common = format_conninfo(port=call.number("port"), dbname="postgres")
        if not host:
            return f"{common} {format_conninfo(host=call.text('socketdir'), user=role or self._login_role())}"
        timeouts = "connect_timeout=5 keepalives_idle=5 keepalives_interval=2 keepalives_count=5 tcp_user_timeout=15000"
        return f"{common} {format_conninfo(host=host, user=call.text('replication_user'))} {timeouts}"

    def _run(self, sql: str, host: str = "") -> str:
        if host:
            return self._psql(sql, self.conninfo(host), {"PGPASSWORD": self._call.text("replication_password")})
        try:
            return self._psql(sql, self.conninfo(), {})
        except QueryError as error:
            if self._login_role() != AGENT_ROLE:
                raise
            # Each rejection names the role, in any language. A statement fails if the role has lost its privileges.
            is_rejected = AGENT_ROLE in str(error) if error.is_connection_error else not self.admits_agent_role()
            if not is_rejected:
                raise
        self._on_rejection()
        return self._psql(sql, self.conninfo(), {})

    def _psql(self, sql: str, conninfo: str, secrets: dict[str, str]) -> str:
        variables = {"PGOPTIONS": _SESSION, "PGAPPNAME": "pacekeeper agent", **secrets}
        # Blocked commits can occupy all ordinary connections. Replication connections have their own limit.
        for kind in ("off", "database"):
            arguments = ("-XAtqw", "-v", "ON_ERROR_STOP=1", "-d", f"{conninfo} replication={kind}")
            done = self._installation.run("psql", *arguments, stdin=sql, variables=variables)
            if done.code != _BAD_CONNECTION or "timeout expired" in done.errors:
                break
        if done.code:
            text = done.errors.partition("\n")[0].removeprefix("psql: error: ")
            raise QueryError(text, is_connection_error=done.code == _BAD_CONNECTION)
        return done.output.strip()


def _as_json(query: str) -> str:
    return f"select to_json(result) from ({query}) as result"


def _scram_verifier(password: str) -> str:
    """Hash a password as in RFC 5803, so that the server cannot log it with the statement."""
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, _SCRAM_ITERATIONS)
    stored_key = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    parts = (b64encode(each).decode() for each in (salt, stored_key, hmac.digest(salted, b"Server Key", "sha256")))
    return "SCRAM-SHA-256${}:{}${}:{}".format(_SCRAM_ITERATIONS, *parts)
