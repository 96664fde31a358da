"""Queries a PostgreSQL server on this host, version 10 or later, whichever agent manages it.

The server's postmaster.pid gives its socket and programs. Everything runs as the database's owner, so root opens no
path that this user or a container controls.

Sources: "The Cumulative Statistics System", "System Administration Functions" and "Hot Standby" in PostgreSQL's manual.
"""

from __future__ import annotations

import pwd
import re
import subprocess
import time
from contextlib import suppress

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from ipc.transport.safe_decoding import from_json
from manage.resources.replication.containers import exec_command
from ocf.lib.run_program import SYSTEM_PATH
from ocf.postgres.records import AGENT_ROLE, SLOT_PREFIX

_TIMEOUT_S = 10
_PAUSES_S = (0.2, 0.8, 2.0)
"""The pauses between samples. A delay that ends within them is normal."""
_LOG_BYTES = 256 * 1024
_ANSWER_BYTES_MAX = 3 * _LOG_BYTES
_PSQL = r"""
[ -r "$1/postmaster.pid" ] || { echo "no server is running in $1"; exit 1; }
{ read -r pid; read -r _; read -r _; read -r port; read -r socket; } <"$1/postmaster.pid"
psql=$(dirname "$(readlink "/proc/$pid/exe" || echo /usr/bin/postgres)")/psql
[ -x "$psql" ] || psql=psql
export PGCONNECT_TIMEOUT=5 PGAPPNAME=pacekeeper-health PGCLIENTENCODING=UTF8
export PGOPTIONS='-c search_path=pg_catalog -c default_transaction_read_only=on -c statement_timeout=5s'
export PGHOST="${socket:-localhost}" PGPORT="$port" PGDATABASE=postgres
[ -e "$1/pacekeeper_applied.conf" ] && "$psql" -XwqAt -U "$3" -c '' 2>/dev/null && export PGUSER="$3"
exec "$psql" -XwqAt -c "$2"
"""
_STATE = """
select json_strip_nulls(json_build_object(
    'role', case when standby then 'standby' else 'primary' end,
    'system_id', (pg_control_system()).system_identifier::text,
    'timeline', case when standby
        then greatest((select received_tli from pg_stat_wal_receiver),
            (pg_control_recovery()).min_recovery_end_timeline, (pg_control_checkpoint()).timeline_id)
        else ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int end,
    'position', case when standby then greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
        else pg_current_wal_flush_lsn() end - '0/0',
    'replayed', case when standby then pg_last_wal_replay_lsn() - '0/0' end,
    'is_paused', case when standby then pg_is_wal_replay_paused() end,
    'is_streaming', exists (select from pg_stat_wal_receiver where status = 'streaming'),
    'limits', (select json_object_agg(name, setting::int) from pg_settings
        where name in ('max_connections', 'max_prepared_transactions', 'max_locks_per_transaction',
            'max_worker_processes')
        or name = 'max_wal_senders' and current_setting('server_version_num')::int >= 120000),
    'standby_names', case when not standby and current_setting('synchronous_commit') not in ('off', 'local')
        then current_setting('synchronous_standby_names') end,
    'synchronous', array(select lower(application_name) from pg_stat_replication
        where state = 'streaming' and sync_state in ('sync', 'quorum')),
    'waiting', array(select hashtext(concat(pid, ' ', backend_xid, ' ', query_start)) from pg_stat_activity
        where wait_event = 'SyncRep' limit 10000)
)) from pg_is_in_recovery() as standby
"""
_DETAILS = f"""
select json_build_object(
    'unarchived', (select count(*) from pg_ls_dir('pg_wal/archive_status') as name
        where name like '%.ready' and current_setting('archive_mode') <> 'off'),
    'failed_file', coalesce((select last_failed_wal from pg_stat_archiver
        where last_failed_time > coalesce(last_archived_time, '-infinity')
            and pg_stat_file('pg_wal/archive_status/' || last_failed_wal || '.ready', true) is distinct from null), ''),
    'unsynchronised', array(select concat_ws(' in ', 'role ' || rolname, 'database ' || datname)
        from pg_db_role_setting left join pg_roles on pg_roles.oid = setrole
            left join pg_database on pg_database.oid = setdatabase
        where current_setting('synchronous_standby_names') <> ''
            and array_to_string(setconfig, ' ') ~* 'synchronous_commit=(off|local|false|no|0)' order by 1 limit 10),
    'slots', array(select json_build_object('name', slot_name, 'is_active', active,
            'is_synced', to_jsonb(slot) @> '{{"synced": true}}')
        from pg_replication_slots as slot where not temporary and left(slot_name, {len(SLOT_PREFIX)}) <> '{SLOT_PREFIX}'
        order by slot_name limit 100),
    'pending', array(select name from pg_settings where pending_restart),
    'settings', (select json_object_agg(name, value) from (
        select name,
                case when vartype = 'string' then '#' || hashtext(reset_val) else current_setting(name) end as value
            from pg_settings where source = 'configuration file' and reset_val is distinct from boot_val
        union all select 'pg_hba.conf', '#' || hashtext(string_agg(
                concat_ws(' ', type, database, user_name, address, netmask, auth_method, options), ';'))
            from pg_hba_file_rules where not (database[1] = 'replication' and database[2] is not null)) as each))
"""
"""Text values are hashed, because they may contain passwords. The agent's own replication rules are left out."""
_LOG = f"""
select encode(pg_read_binary_file(path, greatest(size - {_LOG_BYTES}, 0), {_LOG_BYTES}), 'hex')
from coalesce(pg_current_logfile('stderr'), '/proc/self/fd/2') as path, pg_stat_file(path) where size > 0
"""
"""Reads the end of the server's log. A pipe or a socket has no size, and is not read."""
_RECEIVER_MESSAGE = re.compile(
    r'(?:FATAL|LOG):  (?:\w{5}: )?(?:streaming replication receiver "[^"]*" )?(?:(?:re)?started streaming WAL|('
    r"(?:could not (?:connect to the primary server|start WAL streaming|(?:receive data from|send data to) WAL stream)"
    r"|terminating walreceiver due to timeout|database system identifier differs|highest timeline \d+ of the primary"
    r"|new timeline \d+ (?:forked off|is not a child)).*))"
)
"""Only these messages are reported, because other lines of the log may contain user data."""


class PostgresQuery(Struct, frozen=True):
    """A request for the replication state of a PostgreSQL server. Its fields locate the server on its host."""

    pgdata: str
    user: str
    container: str = ""
    position: int = 0
    """The primary's WAL position. A standby that is behind it is given a moment to catch up."""


class OtherSlot(Struct, frozen=True):
    """A replication slot that Pacekeeper's agent did not create."""

    name: str
    is_active: bool = False
    is_synced: bool = False
    """Whether this is a standby's copy of a failover slot."""


class PostgresDetails(Struct, frozen=True):
    """The state of a server's archiver, slots and settings."""

    unarchived: int = 0
    failed_file: str = ""
    """The WAL file that the archiver has failed to archive and is retrying."""
    unsynchronised: tuple[str, ...] = ()
    """The roles and databases whose commits do not wait for the synchronous standbys."""
    slots: tuple[OtherSlot, ...] = ()
    settings: dict[str, str] = {}
    """The settings that differ from PostgreSQL's defaults. A value that begins with `#` is a hash."""
    pending: tuple[str, ...] = ()
    """The settings whose new values wait for a restart."""


class PostgresState(Struct, frozen=True):
    """The replication state that a PostgreSQL server reports. WAL positions are in bytes."""

    role: str
    """`primary` or `standby`. Empty if the query failed."""
    error: str = ""
    """Why the query failed, or the last error of a standby that receives no WAL."""
    system_id: str = ""
    timeline: int = 0
    position: int = 0
    """The end of the WAL on this server's disk."""
    replayed: int = 0
    is_paused: bool = False
    is_streaming: bool = False
    is_stalled: bool = False
    """Whether a standby lacked WAL and received none during the query. A dead connection is listed until a timeout."""
    limits: dict[str, int] = {}
    """The settings that must be at least as high on a standby as on the primary."""
    standby_names: str = ""
    """A primary's `synchronous_standby_names`. Empty if commits do not wait for a standby."""
    synchronous: tuple[str, ...] = ()
    """The application names of the connected synchronous standbys, in lower case."""
    waiting: frozenset[int] = frozenset()
    """An identifier for each commit that waited for a standby throughout the query."""
    details: PostgresDetails | None = None
    """None if the user is not a superuser."""

    @property
    def lacks_standbys(self) -> bool:
        """Whether fewer synchronous standbys are connected than a commit needs."""
        count = re.match(r"(?i)\s*(?:first|any)?\s*(\d{1,9})\s*\(", self.standby_names)
        return len(self.synchronous) < (int(count[1]) if count else bool(self.standby_names))


def query_postgresql(query: PostgresQuery) -> PostgresState:
    """Return the replication state of a PostgreSQL server, or the reason why the query failed."""
    try:
        state = _observe(query)
    except (OSError, msgspec.MsgspecError) as error:
        return PostgresState("", str(error))
    with suppress(OSError, msgspec.MsgspecError):
        state = replace(state, details=from_json(_run(query, _DETAILS).encode(), PostgresDetails))
    if state.role == "standby" and (state.is_stalled or not state.is_streaming):
        try:
            log = bytes.fromhex(_run(query, _LOG)).decode(errors="replace")
        except OSError, ValueError:
            return state
        return replace(state, error=last_receiver_error(log))
    return state


def last_receiver_error(log: str) -> str:
    """Return the WAL receiver's last error in a server log, unless streaming has started since."""
    messages = _RECEIVER_MESSAGE.findall(log)
    return " ".join(messages[-1].split()) if messages else ""


def _observe(query: PostgresQuery) -> PostgresState:
    """Sample the state until nothing is delayed, or until the pauses are used up."""

    def is_behind() -> bool:
        return state.is_streaming and state.position < query.position

    first = state = from_json(_run(query, _STATE).encode(), PostgresState)
    for pause in _PAUSES_S:
        if not (state.waiting or state.lacks_standbys or is_behind()):
            break
        time.sleep(pause)
        later = from_json(_run(query, _STATE).encode(), PostgresState)
        state = replace(later, waiting=state.waiting & later.waiting)
    return replace(state, is_stalled=is_behind() and state.position == first.position)


def _run(query: PostgresQuery, statement: str) -> str:
    """Return the single value that a statement selects, or an empty string. Raises OSError."""
    prefix = exec_command(query.container, f"--user={query.user}") if query.container else _as_user(query.user)
    arguments = query.pgdata, statement, AGENT_ROLE
    command = ["timeout", "-s", "KILL", str(_TIMEOUT_S), *prefix, "sh", "-c", _PSQL, "sh", *arguments]
    with subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd="/",
        env=None if query.container else {"PATH": SYSTEM_PATH},
    ) as run:  # fmt: skip
        output = run.stdout.read(_ANSWER_BYTES_MAX) if run.stdout is not None else b""
    lines = output.decode(errors="replace").splitlines()
    if run.returncode:
        raise OSError(lines[0].removeprefix("psql: error: ") if lines else f"no answer within {_TIMEOUT_S} s")
    return lines[-1] if lines else ""  # Warnings precede the value.


def _as_user(name: str) -> list[str]:
    try:
        user = pwd.getpwnam(name)
    except KeyError, ValueError:
        raise OSError(f"there is no user '{name}'") from None
    if user.pw_uid == 0:
        raise OSError("PostgreSQL cannot run as root")
    return ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--init-groups"]
