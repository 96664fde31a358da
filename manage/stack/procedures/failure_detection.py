"""Sets the time after which a silent node is declared lost."""

from __future__ import annotations

from msgspec import Struct

from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.config.initial_timeouts import TOLERATED_FAULT_MS
from heartbeat.corosync import timeouts
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.procedures.cluster_lock import require_change_allowed
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    runs_exclusively,
)
from manage.stack.corosync.config_rollout import Rollout
from manage.stack.native.heartbeat_timing import (
    keepalive_for,
    measured_minimum,
    missing_ms,
    propose,
    set_times,
    times_of,
)


class NewTimeout(Struct, frozen=True):
    """The timeout that the nodes now use, or would use after a dry run."""

    nodes: list[str]
    timeout_ms: int


@runs_exclusively("'crm cluster timing'", idempotent=True)
def set_deadtime(context: ProcedureContext, given_ms: int | None) -> NewTimeout:
    """Set the deadtime of the native stack, by default to the proposed value. Raises Failure or ClientError."""
    client = context.backend.client()
    nodes, off = times_of(client)
    if off:
        text = f"timing: offline nodes ({', '.join(off)}) could not rejoin, because they would keep the old deadtime"
        raise ProcedureError(
            text, ("start all nodes first, or remove those that no longer exist",), rc=exit_codes.UNAVAILABLE
        )
    minimum = measured_minimum(nodes)
    deadtime_ms = propose(nodes).deadtime_ms if given_ms is None else given_ms
    is_shorter = deadtime_ms < max(times.deadtime_ms for times in nodes.values())
    if (given_ms is None or (is_shorter and not context.force)) and missing_ms(nodes):
        text = (
            "timing: some nodes have less than one hour of heartbeat measurements: run 'crm cluster "
            "timing' to start measuring or see the progress"
        )
        raise ProcedureError(text, ("to set a value without measurements, run 'crm -F cluster timing set DEADTIME'",))
    if is_shorter and deadtime_ms < minimum.deadtime_ms and not context.force:
        text = f"timing: {deadtime_ms}ms is not safe, expected {minimum.deadtime_ms}ms or more: {minimum.why}"
        raise ProcedureError(text, ("use 'crm -F' to set it anyway",))
    if is_shorter:
        _warn_if_intolerant(context, deadtime_ms)
    wanted = keepalive_for(deadtime_ms), deadtime_ms
    if {(each.keepalive_ms, each.deadtime_ms) for each in nodes.values()} != {wanted}:
        require_change_allowed()
    if not context.dry_run:
        set_times(client, nodes, deadtime_ms)
    return NewTimeout(list(nodes), deadtime_ms)


@runs_exclusively("'crm cluster timing'", idempotent=True)
def set_token(context: ProcedureContext, token_ms: int) -> NewTimeout:
    """Set Corosync's token timeout. Raises Failure."""
    rollout = Rollout(context.backend.client(), force=context.force)
    if rollout.off:
        text = f"timing: offline nodes ({', '.join(rollout.off)}) would rejoin with a different token timeout"
        raise ProcedureError(
            text, ("start all nodes first, or remove those that no longer exist",), rc=exit_codes.UNAVAILABLE
        )
    config = read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", local_node_name()).config
    if config is not None and config.watchdog and (silent := rollout.unreported):
        text = f"timing: cannot check the watchdog timeout, because {', '.join(silent)} did not report"
        raise ProcedureError(text, ("  Run 'crm cluster health' for the reason.",))
    is_shorter = any(token_ms < ring.token_ms for ring in rollout.rings.values())
    rollout.change(lambda text: timeouts.with_token(text, token_ms), trial=context.dry_run)
    if is_shorter:
        _warn_if_intolerant(context, token_ms)
    return NewTimeout(list(rollout.rings), token_ms)


def _warn_if_intolerant(context: ProcedureContext, timeout_ms: int) -> None:
    if timeout_ms <= TOLERATED_FAULT_MS:
        context.warning(
            f"with this timeout, a network outage or stall of about {timeout_ms / 1000:g} s can get a healthy node "
            "fenced: see 'crm help manual timeouts'"
        )
