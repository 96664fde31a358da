"""postgresql resource agent: a replicated PostgreSQL database that repairs its standbys. See `ocf.postgres`."""

import re
import sys
import time
from collections.abc import Callable
from contextlib import suppress

from ipc.system.waiting import FOREVER, wait_for
from ocf import agent
from ocf.agent import Action, Agent, AgentError, Call, Exit, Handler, Parameter, fail
from ocf.lib import watch
from ocf.postgres import primary, standby, supervision, upkeep
from ocf.postgres.instance import Instance, Memory
from ocf.postgres.promotion_rules import NEVER
from ocf.postgres.queries import QueryError
from ocf.postgres.records import AGENT_ROLE, Report, State
from ocf.postgres.sync_rules import Mode

_START_S = 10.0
"""How long a start waits for the server. A longer recovery continues in the background."""
_UNFINISHED = (State.STARTING, State.INITIALIZING)
_HANDOVER_S = 5.0
"""How long standbys skip their full check during a switchover. A changed report would abort its transition."""


def _start(instance: Instance) -> Exit:
    supervision.check_server(instance)
    if instance.server.postmaster():
        if not instance.memory.is_promoted or not supervision.needs_confirmation(instance):
            return Exit.OK
        instance.stop_server()
    instance.installation.require_supported_version()
    instance.installation.create_directories()
    old = instance.memory
    instance.memory = Memory(
        is_started=True, was_stopped=True, token=old.token, fingerprint=old.fingerprint, resumes_with=old.resumes_with,
        has_declared=old.has_declared, addresses=old.addresses, source=old.source,
    )  # fmt: skip
    deadline = time.monotonic() + min(_START_S, instance.remaining_s / 2)
    wait_for(lambda: time.monotonic() >= deadline or _advance_start(instance), FOREVER, 0.2)
    return Exit.OK


def _advance_start(instance: Instance) -> bool:
    """Take the next step of a standby's start, and return whether the start is complete."""
    with suppress(QueryError):
        report = standby.maintain(instance)
        # A primary that resumes would have to repeat its recovery.
        return report is not None and (report.state not in _UNFINISHED or primary.can_resume(instance))
    return False


def _stop(instance: Instance) -> Exit:
    """Stop the instance. It keeps its token and score, so that a crashed primary is promoted again in place."""
    instance.jobs.stop()
    _note_changes(instance)
    instance.stop_server()
    was_started, instance.memory.is_started = instance.memory.is_started, False
    if was_started and instance.refresh():
        with suppress(AgentError, OSError):
            if instance.config.has_role() and not instance.data.has_unfinished_restore():
                upkeep.take_over_backlog(instance)
            upkeep.archive_backlog(instance)
        instance.cluster.publish(instance.with_checkpoint(Report(State.STOPPED, instance.memory.token)), "")
    return Exit.OK


def _note_changes(instance: Instance, *, was_unmonitored: bool = False) -> None:
    """Record what an administrator has done to the server. A failure must not prevent a stop or fail a probe."""
    with suppress(AgentError, OSError):
        supervision.end_maintenance(instance)
        supervision.check_server(instance, was_unmonitored=was_unmonitored)
        if was_unmonitored:
            supervision.check_connection(instance, was_unmonitored=True)
        if instance.data.is_marked() and instance.cluster.refresh():
            supervision.declare(instance)


def _promote(instance: Instance) -> Exit:
    supervision.check_server(instance)
    role = _role(instance)
    if role is Exit.NOT_RUNNING:
        fail(Exit.NOT_RUNNING, "cannot promote: the instance is not running")
    if role is not Exit.RUNNING_PROMOTED or supervision.needs_confirmation(instance):
        primary.promote(instance)
    return Exit.OK


def _demote(instance: Instance) -> Exit:
    _note_changes(instance)
    if instance.memory.is_promoted or _role(instance) is Exit.RUNNING_PROMOTED:
        instance.memory.is_started = True
        primary.demote(instance)
    return Exit.OK


def _role(instance: Instance) -> Exit:
    """Return the instance's role according to its processes and files."""
    if instance.server.postmaster():
        return Exit.OK if instance.data.is_standby() else Exit.RUNNING_PROMOTED
    if instance.memory.is_promoted:
        return Exit.FAILED_PROMOTED
    if instance.memory.is_started or instance.jobs.running():
        return Exit.OK
    return Exit.GENERIC if instance.server.all_processes() else Exit.NOT_RUNNING


def _monitor(instance: Instance) -> Exit:
    if instance.in_maintenance:
        with suppress(QueryError, AgentError, OSError):  # The administrator may do anything to the server.
            primary.release_lost_standbys(instance)
        return Exit.RUNNING_PROMOTED
    if not instance.call.is_probe:
        if watch.is_immediate_run() and _may_be_restarting(instance):
            watch.postpone("PostgreSQL was shut down, and may be restarting", watch.RESTART_S)
        role = _maintain(instance)
        watch.processes(instance.server.postmaster())
        return role
    _note_changes(instance, was_unmonitored=True)  # A probe follows maintenance.
    role = _role(instance)
    if role is Exit.NOT_RUNNING and instance.cluster.refresh():
        _report_stopped_data(instance)
    return role


def _report_stopped_data(instance: Instance) -> None:
    """Publish how far the data has advanced, because a node in standby may have the latest copy."""
    cluster = instance.cluster
    published = cluster.reports.get(instance.node)
    if published is None:
        # Without a score, a location constraint would make the scheduler demote the primary in favour of this node.
        cluster.set_score(instance.node, NEVER)
    report = instance.with_checkpoint(Report(State.STOPPED, published.token if published else ""))
    if published.state is State.STOPPED if published else report.checkpoint:
        cluster.publish(report, "")


def _may_be_restarting(instance: Instance) -> bool:
    """Return whether the server is starting or has removed its pid file. A killed server leaves the file behind."""
    return instance.memory.expects_server and not instance.server.is_ready()


def _maintain(instance: Instance) -> Exit:
    """Check the instance, do the work of its role, and return the result of a monitor."""
    role = _role(instance)
    if role is Exit.NOT_RUNNING:
        return role
    if role not in (Exit.OK, Exit.RUNNING_PROMOTED):
        fail(role, instance.server.exit_reason())
    failure = Exit.GENERIC if role is Exit.OK else Exit.FAILED_PROMOTED
    supervision.check_server(instance)
    if role is Exit.OK and instance.memory.is_promoted:
        fail(Exit.FAILED_PROMOTED, "PostgreSQL has not left recovery")
    instance.memory.is_started = True
    try:
        if role is Exit.OK:
            standby.maintain(instance)
        else:
            primary.maintain(instance)
    except QueryError as error:
        # A restart would not help a server that is out of connections, or is recovering from a backend's crash.
        if not (error.is_connection_error and instance.queries.is_answering()):
            fail(failure, f"cannot query PostgreSQL: {error}")
        if report := instance.cluster.reports.get(instance.node):
            instance.cluster.publish(report, f"cannot query PostgreSQL: {error}")
    return role


def _reload(instance: Instance) -> Exit:
    return Exit.NOT_RUNNING if _maintain(instance) is Exit.NOT_RUNNING else Exit.OK


def _notify(instance: Instance) -> Exit:
    """Do the next monitor's work now if commits or a promotion wait for it. Other events must not delay a failover."""
    call, memory = instance.call, instance.memory
    stopping = call.meta("notify_stop_uname").split()
    is_same_primary = call.meta("notify_promote_uname").split() == [memory.source]
    match call.meta("notify_type"), call.meta("notify_operation"):
        case "pre", "demote" if not memory.is_promoted:
            if not instance.has_new_files():
                instance.mark_steady([], _HANDOVER_S)
            return Exit.OK
        case ("pre", "promote") | (_, "demote"):
            return Exit.OK
        case _, "stop" if memory.is_promoted and instance.node not in stopping:
            memory.leaving = memory.leaving | dict.fromkeys(stopping, time.monotonic())
        case "post", "start" if not call.meta("notify_promote_uname").strip():
            memory.leaving = {}
        case "post", "promote" if call.text("mode") == Mode.STRICT or is_same_primary:
            pass
        case _:
            memory.steady = None
            return Exit.OK
    memory.steady = None
    with suppress(AgentError):  # The next monitor reports the failure.
        _maintain(instance)
    return Exit.OK


def _validate(call: Call) -> None:
    """Check the parameters, except for `settings` and `hba`, where a typing error must not stop the database."""

    def require(name: str, is_valid: object, expected: str) -> None:
        if not is_valid:
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {call.text(name)!r} is not {expected}")

    for name in ("pgdata", "bindir", "config", "socketdir", "logfile"):
        require(name, not call.text(name) or re.fullmatch(r"/.+", call.text(name)), "an absolute path")
    for name in ("max_lag_mb", "max_slot_wal_mb", "replication_timeout"):
        require(name, 0 < call.number(name) <= 2_000_000, "between 1 and 2000000")
    require("port", 0 < call.number("port") < 1 << 16, "between 1 and 65535")
    require("mode", call.text("mode") in tuple(Mode), "sync, strict or async")
    role = call.text("replication_user")
    require("replication_user", re.fullmatch(r"[a-z_][a-z0-9_]{0,62}", role), "a role name in lower case")
    require("replication_user", role not in (call.text("user"), AGENT_ROLE), "a dedicated role")
    require("replication_network", re.fullmatch(r"[\w.:/-]+", call.text("replication_network")), "a pg_hba address")
    if not re.fullmatch(r"[ -~]+", call.text("replication_password")):
        fail(Exit.NOT_CONFIGURED, "parameter replication_password: only printable ASCII characters are allowed")
    if (call.meta("promoted_max") or "1") != "1":
        fail(Exit.NOT_CONFIGURED, "the clone must have promoted-max=1, because PostgreSQL has only one primary")


def _handler(action: Callable[[Instance], Exit]) -> Handler:
    def handle(call: Call) -> Exit:
        instance = Instance(call)
        if action is _monitor and not call.is_probe and instance.is_steady():
            watch.processes(instance.memory.postmaster)
            return Exit.RUNNING_PROMOTED if instance.memory.is_promoted else Exit.OK
        if action not in (_notify, _promote):
            instance.memory.steady = None
        try:
            return action(instance)
        finally:
            instance.save()

    return handle


AGENT = Agent(
    name="postgresql",
    version="1.0",
    short="Replicated PostgreSQL database",
    long="Runs PostgreSQL 15 or newer with streaming replication, as a clone with promotable=true and notify=true.\n"
    "Only an instance with every acknowledged commit is promoted. Standbys are cloned and rewound automatically.",
    parameters=(
        Parameter("pgdata", "Data directory", "If it is missing or empty, the node clones the primary.",
                  required=True, unique=True),
        Parameter("initial_primary", "First primary",
                  "The node that has the database, or creates it. Ignored after the first promotion.", reloadable=True),
        Parameter("replication_password", "Replication password",
                  "The password that the agent gives the replication role. Store it as a cluster secret.",
                  required=True, reloadable=True),
        Parameter("replication_user", "Replication role", "The role that the agent creates for the standbys.",
                  default="pacekeeper"),
        Parameter("replication_network", "Replication network",
                  "The addresses from which the replication role may connect, as in pg_hba.conf.\n"
                  "members: only the addresses that the cluster's nodes use.",
                  default="all", reloadable=True),
        Parameter("mode", "Replication mode",
                  "sync: commits wait for all standbys that are in sync, and continue if there is none.\n"
                  "strict: commits block while no standby is in sync.\n"
                  "async: commits never wait, and a failover can lose some.", default="sync", reloadable=True),
        Parameter("max_lag_mb", "Lag limit", "In async mode, a standby that lacks more MB of WAL is not promoted.",
                  "integer", "16", reloadable=True),
        Parameter("max_slot_wal_mb", "WAL retention limit",
                  "The MB of WAL that the primary keeps for a standby. A standby that needs more is cloned again.",
                  "integer", "10240", reloadable=True),
        Parameter("replication_timeout", "Replication timeout",
                  "The seconds after which a silent replication connection is closed.", "integer", "5",
                  reloadable=True),
        Parameter("settings", "Server settings",
                  "Settings for all nodes, which act like ALTER SYSTEM: name=value, separated by semicolons.",
                  reloadable=True),
        Parameter("hba", "Client authentication rules",
                  "Lines for all nodes that precede pg_hba.conf, separated by semicolons.", reloadable=True),
        Parameter("bindir", "Program directory", "By default, the directory for the database's version."),
        Parameter("config", "Configuration file",
                  "By default, postgresql.conf in the data directory or in Debian's directory for it."),
        Parameter("copy_config", "Copy the configuration",
                  "Whether a new standby replaces the directory of the configuration file with the primary's.",
                  "boolean", "false", reloadable=True),
        Parameter("port", "Port", "The server's port, which is the same on all nodes.", "integer", "5432"),
        Parameter("socketdir", "Socket directory", "The directory of the Unix socket.", default="/run/postgresql"),
        Parameter("user", "System user", "The owner of the data, and the database superuser.", default="postgres"),
        Parameter("logfile", "Server log", "By default, /var/log/postgresql/pacekeeper-RESOURCE.log."),
    ),
    actions=(
        Action("start", 120),
        Action("stop", 120),
        Action("promote", 600),
        Action("demote", 120),
        Action("monitor", 60, interval_s=2, depth=0),
        Action("notify", 60),
        Action("reload-agent", 60),
        Action("meta-data", 5),
        Action("validate-all", 20),
    ),
    handlers={
        "start": _handler(_start),
        "stop": _handler(_stop),
        "promote": _handler(_promote),
        "demote": _handler(_demote),
        "monitor": _handler(_monitor),
        "notify": _handler(_notify),
        "reload-agent": _handler(_reload),
    },
    validate=_validate,
    tolerant=True,
)  # fmt: skip


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
