"""Plans, starts, resumes, aborts and inspects a rolling restart. Functions raise Failure, ClientError and CibError."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import nullcontext
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ipc import exit_codes
from ipc.change_intent import intending
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.suggested_fix import advise
from manage.drill.live.preflight import Readiness
from manage.drill.live.runner import failure_keys
from manage.health.findings.health_finding import RISK
from manage.installation.upgrade_check.on_nodes import obstacles
from manage.nodes.rolling_restart import checks, maintenance, run_state, service
from manage.nodes.rolling_restart.prediction import NodePlan, predict
from manage.nodes.rolling_restart.run_state import Event, Run
from manage.procedures import cluster_lock
from manage.procedures import rolling_restart_record as record
from manage.resources.replication.replica_sync_state import Replica, Sync
from manage.resources.replication.state_collection import check_replication
from manage.state.status.node_patching import BEGIN, patching_step
from manage.state.status.service_status import read_status_with_services

IDLE_MS = 60_000
"""How long to wait for a busy cluster before making the plan."""
_PURPOSE = "a rolling restart"
_FORCE = advise(
    "Check the replication yourself, then repeat the command with --force",
    risk="Promoting an instance that is not in sync loses data.",
)


class Progress(Struct, frozen=True):
    """The state of a rolling restart. Only root on the coordinator gets the lists and `problem`."""

    state: Literal["none", "planned", "running", "stopped", "finished", "aborted"]
    coordinator: str = ""
    """The node on which the run was started."""
    node: str = ""
    """The current node."""
    step: str = ""
    """The current node's step: check, drain, update, restart, sync or verify. With --no-downtime, unmanage and manage
    replace drain and sync."""
    done: tuple[str, ...] = ()
    pending: tuple[str, ...] = ()
    problem: str = ""
    """Why the run has stopped."""
    events: tuple[Event, ...] = ()
    plan: tuple[NodePlan, ...] = ()
    """The nodes in their planned order. Only a dry run reports them."""
    affected: dict[str, tuple[str, ...]] = {}
    """The complete lists that `problem` and the events abbreviate, as last observed: services that are `down` or
    `unknown`, resources with a `missing` instance, and `unsynced` replicas. Empty lists are omitted."""


def plan(
    backend: Backend, run: Run, tell: Callable[[str], None], *, force: bool
) -> tuple[tuple[NodePlan, ...], list[str]]:
    """Order and check the nodes of a new run, without changing the cluster. Return the plan and the warnings."""
    cluster_lock.reject_unfinished(backend.parsed())
    cluster_lock.wait_until_free(tell)
    backend.client().wait_idle(IDLE_MS)
    document = backend.parsed()
    status, replicas = read_status_with_services(document), checks.affected_replicas(run, document)
    run.pending = checks.in_order(run.pending, status, replicas, run.coordinator)
    results = [] if run.no_downtime else checks.check_nodes(backend, run, run.pending, tell)
    objections = [*(text for each in results for text in each.objections), *checks.health_problems(backend)]
    objections += checks.in_place_objections(backend, run, run.pending) if run.no_downtime else ()
    # An update may still replace the installed version.
    upgrade = [] if objections or run.update else checks.upgrade_findings(run, run.pending)
    objections += checks.finding_messages(obstacles(upgrade))
    objections += (
        f"{each.name} is not online" for each in status.nodes if each.name in run.pending and not each.online
    )
    if run.reboot and run.coordinator in run.pending and not service.survives_reboot():
        objections.append(f"{run.coordinator} needs systemd and the default directories to reboot itself")
    unknown = _unknown_replication(replicas, results)
    if unknown and not force:
        objections += (*unknown.values(), _FORCE.text)
    if objections:
        reasons = tuple(f"  {each}" for each in dict.fromkeys(objections))
        raise Failure(exit_codes.ERROR, f"cannot start the rolling {run.verb}:", reasons)
    run.unverified = frozenset(unknown)
    nodes = predict(document, run, int(time.time()))
    run.pending = [each.node for each in nodes]
    warnings = [text for each in results for text in each.remarks]
    warnings += checks.finding_messages(each for each in upgrade if each.level == RISK)
    warnings += (
        f"the pgsql agent will not restart {each.resource} on {each.place} until that former primary is rebuilt. "
        "See 'crm help manual rolling-restart'"
        for each in (replica.instance for replica in replicas)
        if each.agent == "pgsql" and each.is_promoted and each.host in run.pending
    )
    return nodes, list(dict.fromkeys(warnings))


def _unknown_replication(replicas: list[Replica], results: list[Readiness]) -> dict[str, str]:
    """Return a message for each primitive that has, or would promote, an instance in an unknown state."""
    arrivals = (each for ready in results for fate in ready.loss.fates for each in fate.arrivals)
    details = {each.resource: each.replica for each in arrivals if each.sync is Sync.UNKNOWN}
    details |= {each.instance.resource: each.detail for each in replicas if each.sync is Sync.UNKNOWN}
    return {name: f"the replication state of {name} is unknown ({detail})" for name, detail in details.items()}


def start(backend: Backend, run: Run) -> None:
    """Claim the cluster for a planned run, and start its coordinator."""
    with run.intending():
        try:
            cluster_lock.hand_over(backend, _PURPOSE, [record.create(backend.parsed(), run.record)])
        except Failure:
            cluster_lock.reject_unfinished(backend.parsed())
            raise
        try:
            with run_state.locked():  # The coordinator of an aborted run may still be exiting.
                _save_as_running(backend, run, f"the rolling {run.verb} has started")
            service.start()
        except Failure, OSError:
            backend.apply(record.erase(run.key))
            raise


def resumable(backend: Backend) -> Run:
    """Return the stopped run of this node."""
    found, run = _unfinished(backend), run_state.load()
    if run is None or run.key != found.key or run.state in ("finished", "aborted"):
        remedy = f"Resume it on {found.coordinator}, or run '{record.COMMAND} --abort'"
        raise Failure(exit_codes.NO_SUCH, f"this node does not have the state of the rolling restart. {remedy}")
    if run.state == "running" and service.is_running():
        raise Failure(exit_codes.EXISTS, f"the rolling restart has not stopped. Run '{record.COMMAND} --follow'")
    return run


def resume(backend: Backend, run: Run, tell: Callable[[str], None], *, force: bool) -> None:
    """Continue a run that `resumable` returned."""
    with run_state.locked():
        if (stored := run_state.load()) is None or (stored.key, stored.events) != (run.key, run.events):
            raise Failure(exit_codes.EXISTS, "another command has already resumed the rolling restart")
        if force and not run.no_downtime:
            results = checks.check_nodes(backend, run, run.pending, lambda _: None)
            run.unverified |= set(_unknown_replication(check_replication(backend.parsed(), is_live=True), results))
        nodes = read_status_with_services(backend.parsed()).nodes
        # If the standby or maintenance mode has ended meanwhile, a restart would interrupt the node's resources. The
        # node therefore begins again with its checks.
        if run.needs_standby and any(each.name == run.node and patching_step(each) == BEGIN for each in nodes):
            run.phase = "check"
        if run.needs_maintenance and not maintenance.is_held(backend.parsed()):
            run.phase = "check"
        # If the coordinator was killed, its record still holds the cluster-wide lock.
        with cluster_lock.locked(_PURPOSE, tell) if _unfinished(backend).is_stopped else nullcontext():
            _save_as_running(backend, run, f"resumed at {run.node} (step: {run.phase})")
    service.start()


def _save_as_running(backend: Backend, run: Run, text: str) -> None:
    # Only later failures and fencings stop the run. Otherwise the cause of a stop would also stop the resumed run.
    run.known_failures = failure_keys(read_status_with_services(backend.parsed()))
    run.known_fencings = frozenset(each for each in backend.client().fence_history() if each.state.is_over)
    run.state, run.problem, run.since, run.boot_id = "running", "", int(time.time()), run_state.boot_id()
    run.events.append(Event(run.since, text))
    with run.intending():
        backend.apply([record.update(run.record)])
    run_state.save(run)


def abort(backend: Backend) -> tuple[Progress, list[str]]:
    """End the unfinished run without moving any resource. Return its last state, and warnings about what remains."""
    found = _unfinished(backend)
    with intending("aborted the rolling restart"):
        backend.apply(record.erase(found.key))  # From here on, the coordinator can no longer change the CIB.
    document, warnings = backend.parsed(), []
    bans = list(record.bans(document, found.key).values())
    if found.phase in ("update", "restart"):
        warnings.append(f"an update, restart or reboot that has begun on {found.node} is not interrupted")
    if checks.standby_to_restore(document, found.node) is None:
        remedy = advise("Check the node, then bring it online", "crm node online", found.node)
        warnings.append(remedy.after(f"{found.node} stays in standby"))
    if maintenance.is_held(document):
        remedy = advise("When all nodes are online, end it", "crm maintenance off")
        warnings += (remedy.after("the cluster stays in maintenance mode"), *maintenance.end_risks(document))
    if bans:
        remedy = advise("When its replicas are in sync, allow promotion", "crm configure delete", *bans)
        warnings.append(remedy.after(f"resources cannot be promoted on {found.node}"))
    return Progress("aborted", found.coordinator, found.node, found.phase), warnings


def _unfinished(backend: Backend) -> record.RollingRecord:
    if (found := record.read(backend.parsed())) is None:
        raise Failure(exit_codes.NO_SUCH, "there is no unfinished rolling restart")
    return found


def local_progress() -> tuple[str, Progress]:
    """Return the key and state of the last run that this node coordinated, without querying the cluster."""
    is_running = service.is_running()  # Check this first: a coordinator saves its result before it exits.
    if (run := run_state.load()) is None:
        return "", Progress("none")
    # A shutdown ends the coordinator before the user's session, and systemd may no longer answer by then.
    is_rebooting = run.is_rebooting_coordinator and run.boot_id == run_state.boot_id() and not run.is_late(time.time())
    if run.state == "running" and not (is_running or is_rebooting):
        run.state, run.problem = "stopped", f"the coordinator process has exited. See {service.log_location()}"
    node, step = (run.node, run.phase) if run.pending else ("", "")
    done, pending = tuple(run.done), tuple(run.pending)
    return run.key, Progress(
        run.state, run.coordinator, node, step, done, pending, run.problem, tuple(run.events), affected=run.affected
    )


def progress(backend: Backend, *, is_privileged: bool) -> tuple[str, Progress]:
    """Return the state of the cluster's unfinished run, or else of this node's last one.

    The key is empty unless the state comes from this node's file.
    """
    key, local = local_progress() if is_privileged else ("", Progress("none"))
    try:
        found = record.read(backend.parsed())
    except Failure:
        if local.state not in ("running", "stopped"):
            raise
        return key, local  # The run itself may have stopped the cluster software.
    if found is not None and found.key != key:
        return "", Progress("stopped" if found.is_stopped else "running", found.coordinator, found.node, found.phase)
    return key, replace(local, state="aborted") if found is None and local.state == "stopped" else local
