"""The ExecStopPost hooks that keep the `pacemaker` compatibility unit and the node's unit in the same state.

Unit dependencies cannot express this. `systemctl start pacemaker` must wait for the node to start, and `stop` must wait
for it to stop, but an ordering dependency provides only one of the two. Each hook therefore inspects the other unit's
job and requests only what is missing. An existing job is never cut short, and is replaced only on a later user request.
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from heartbeat import systemd_unit
from heartbeat.systemd_unit import UNIT, Unit
from ipc.system.programs import ProgramNotFound, run_program, systemctl

PACEMAKER, COROSYNC = "pacemaker.service", "corosync.service"
ON_COROSYNC = "heartbeat.service.d/corosync.conf"
"""The drop-in that exists if the node uses Corosync, in which case `corosync` is the real unit."""
SCRIPT_OF_PACKAGE = "[/]dpkg/info/(pacemaker|corosync)[.]|[/]rpm-tmp[.]"
"""A `pgrep -f` pattern for package scripts, some of which call systemctl directly and bypass the wrappers."""
_SBD = "sbd.service"
_ORDERED_BY = Path("/run/pacekeeper/stand-ins-stopped-by")
"""Holds the PID of the last `on_node_stop` hook that requested a stop, since systemd does not record a job's origin."""
_FOLLOWS_S_MAX = 20.0
_MORE_TIME_S = 60.0


def action_for_node(asked: str, node: Unit, *, ordered_by: int = 0) -> str:
    """Decide whether a stop or restart of the replacement `pacemaker` unit must be passed on to Pacekeeper's own unit,
    whose state is `node`.

    Return `stop`, `restart`, or "" to do nothing. A stop is passed on even if Pacekeeper's unit is about to start. The
    stop must be the newer request, because the start would otherwise have cancelled it. A stop that Pacekeeper's own
    stop hook requested is not passed on. It is recognised by the requester's PID, `ordered_by`.
    """
    if asked == "restart":
        return asked if node.active == "active" and not node.job else ""
    is_down = node.active in ("inactive", "failed") and not node.job
    return asked if asked == "stop" and not (is_down or node.job == "stop" or _is_followed(node, ordered_by)) else ""


def unit_to_stop(node: Unit, *, ended_well: bool, sbd_runs: bool, on_corosync: bool = False) -> str:
    """Return which of Pacekeeper's replacement units, `pacemaker` or `corosync`, to stop after the heartbeat daemon has
    exited.

    Return "" if the daemon is restarting. Stopping `corosync` also stops `pacemaker` and sbd. It is therefore avoided
    after a crash, when sbd must keep running to receive the fencing message. The real Corosync is never stopped,
    because a lock manager may depend on it.
    """
    if node.job == "restart" or (node.job == "start" and node.job_waits):
        return ""
    return PACEMAKER if on_corosync or (sbd_runs and not ended_well) else COROSYNC


def on_pacemaker_stop() -> str:
    """Forward a stop or restart of the `pacemaker` compatibility unit to Pacekeeper's unit, and wait for the stop.

    Return systemd's error, if any.
    """
    node = systemd_unit.query_unit()  # Query the node first, so that the next query reflects any new start.
    asked = systemd_unit.query_unit(PACEMAKER).job
    if asked not in ("stop", "restart") or (asked == "stop" and _is_followed(node, _ordered_by())):
        return ""
    refusal = _pass_on(asked, node)

    def goes_on(node: Unit) -> bool:
        nonlocal asked, refusal
        if asked == "restart" and systemd_unit.query_unit(PACEMAKER).job == "stop":  # The hook is not run again.
            asked, refusal = "stop", _pass_on("stop", node)
        return _is_still_stopping(node)

    systemd_unit.wait_while(goes_on)
    return refusal


def _pass_on(asked: str, node: Unit) -> str:
    order = action_for_node(asked, node, ordered_by=_ordered_by())
    return systemctl("--no-block", order, UNIT, check=False).problem if order and not _is_by_package() else ""


def on_node_stop(*, ended_well: bool) -> str:
    """Stop Pacekeeper's replacement `pacemaker` and `corosync` units after the heartbeat daemon has exited.

    Return systemd's error message, or "" on success. Wait until `pacemaker` has stopped, because its stop hook could
    otherwise stop a daemon that has just been started again.
    """
    sbd_runs = systemd_unit.query_unit(_SBD).active == "active"
    has_job = bool(systemd_unit.query_unit(PACEMAKER).job)  # If so, its hook is waiting for this one.
    on_corosync = Path("/etc/systemd/system", ON_COROSYNC).exists()
    unit = unit_to_stop(systemd_unit.query_unit(), ended_well=ended_well, sbd_runs=sbd_runs, on_corosync=on_corosync)
    if not unit:
        return ""
    with contextlib.suppress(OSError):
        _ORDERED_BY.write_text(str(os.getpid()))
    refusal = systemctl("--no-block", "--job-mode=fail", "stop", unit, check=False).problem
    if not has_job:
        systemd_unit.wait_while(lambda pacemaker: pacemaker.job == "stop", PACEMAKER, seconds=_FOLLOWS_S_MAX)
    return refusal


def _is_followed(node: Unit, ordered_by: int) -> bool:
    """Return whether the replacement `pacemaker` unit is stopping only because Pacekeeper's daemon has already exited.

    `node` is the state of Pacekeeper's unit, which is then running its stop hook. If that unit is about to start again,
    the result is True only if the hook itself requested the stop.
    """
    return node.sub == "stop-post" and (node.job not in ("start", "restart") or ordered_by == node.control_pid)


def _ordered_by() -> int:
    try:
        return int(_ORDERED_BY.read_text())
    except OSError, ValueError:
        return 0


def _is_still_stopping(node: Unit) -> bool:
    if node.active == "deactivating":  # The node's own timeouts apply.
        systemd_unit.extend_timeout(_MORE_TIME_S)
    return node.is_stopping or not node.active


def _is_by_package() -> bool:
    try:
        return run_program(["pgrep", "-f", SCRIPT_OF_PACKAGE], check=False).code == 0
    except ProgramNotFound:
        return False
