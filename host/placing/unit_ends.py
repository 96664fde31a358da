"""How the end of the unit `pacemaker` and that of our node's follow each other; the two units run this as they end.

Dependencies between units can't say it: `systemctl start pacemaker` has to wait for the node to be up and `stop` for it
to be down, and an order between two units gives only one of these. So each looks at what systemd is doing with the
other, and orders only what nobody has ordered yet. A job that is there is never hurried, and called off only by a
later order of somebody's.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
from pathlib import Path

from heartbeat import by_systemd
from heartbeat.by_systemd import UNIT, Unit

PACEMAKER, COROSYNC = "pacemaker.service", "corosync.service"
ON_COROSYNC = "heartbeat.service.d/corosync.conf"
"""Is among the units where Corosync is the node's engine: then `corosync` is no stand-in."""
SCRIPT_OF_PACKAGE = "[/]dpkg/info/(pacemaker|corosync)[.]|[/]rpm-tmp[.]"
"""For `pgrep -f`: some call `systemctl` by themselves, where `package_scripts` does not see it."""
_SBD = "sbd.service"
_ORDERED_BY = Path("/run/pacekeeper/stand-ins-stopped-by")
"""Has the number of the last process of `node_ends` that has ordered a stop: systemd does not tell whose a job is."""
_FOLLOWS_S_MAX = 20.0
_MORE_TIME_S = 60.0


def order_for_node(asked: str, node: Unit, *, ordered_by: int = 0) -> str:
    """What the job of `pacemaker` means for the node: `stop`, `restart`, or nothing.

    A start of the node turns a stop job of `pacemaker` into a start. So where the node has a start job beside that stop
    job, the stop is the later order, unless the node's own end has ordered it: `ordered_by` is that process.
    """
    if asked == "restart":
        return asked if node.active == "active" and not node.job else ""
    is_down = node.active in ("inactive", "failed") and not node.job
    return asked if asked == "stop" and not (is_down or node.job == "stop" or _is_followed(node, ordered_by)) else ""


def unit_to_stop(node: Unit, *, ended_well: bool, sbd_runs: bool, on_corosync: bool = False) -> str:
    """Which stand-in follows a node that has ended; `corosync` takes `pacemaker` along. Empty: it comes back at once.

    sbd is a part of `corosync`. Where the node has died, it has to be there for the message that resets this machine.
    The real Corosync stays in any case: a lock manager may live on it.
    """
    if node.job == "restart" or (node.job == "start" and node.job_waits):
        return ""
    return PACEMAKER if on_corosync or (sbd_runs and not ended_well) else COROSYNC


def pacemaker_ends() -> str:
    """Pass a stop or restart on to the node, and wait until that has stopped. Returns what systemd has refused."""
    node = by_systemd.look()  # first: if it has been started again, the next look shows that as well
    asked = by_systemd.look(PACEMAKER).job
    if asked not in ("stop", "restart") or (asked == "stop" and _is_followed(node, _ordered_by())):
        return ""
    refusal = _pass_on(asked, node)

    def goes_on(node: Unit) -> bool:
        nonlocal asked, refusal
        if asked == "restart" and by_systemd.look(PACEMAKER).job == "stop":  # this command is not run again for that
            asked, refusal = "stop", _pass_on("stop", node)
        return _is_still_stopping(node)

    by_systemd.wait_while(goes_on)
    return refusal


def _pass_on(asked: str, node: Unit) -> str:
    order = order_for_node(asked, node, ordered_by=_ordered_by())
    return by_systemd.order("--no-block", order, UNIT) if order and not _is_by_package() else ""


def node_ends(*, ended_well: bool) -> str:
    """Let the stand-ins follow. Returns what systemd has refused.

    Waits for `pacemaker`: so no new node can be there yet when that looks whether there is one to stop.
    """
    sbd_runs = by_systemd.look(_SBD).active == "active"
    has_job = bool(by_systemd.look(PACEMAKER).job)  # then it is the one that waits
    on_corosync = Path("/etc/systemd/system", ON_COROSYNC).exists()
    unit = unit_to_stop(by_systemd.look(), ended_well=ended_well, sbd_runs=sbd_runs, on_corosync=on_corosync)
    if not unit:
        return ""
    with contextlib.suppress(OSError):
        _ORDERED_BY.write_text(str(os.getpid()))
    refusal = by_systemd.order("--no-block", "--job-mode=fail", "stop", unit)
    if not has_job:
        by_systemd.wait_while(lambda pacemaker: pacemaker.job == "stop", PACEMAKER, seconds=_FOLLOWS_S_MAX)
    return refusal


def _is_followed(node: Unit, ordered_by: int) -> bool:
    """Whether a stop of `pacemaker` only follows its end: nothing is left of it but `node_ends`, which may be waiting.

    Not so where the node is to come back, and somebody else has ordered the stop.
    """
    return node.sub == "stop-post" and (node.job not in ("start", "restart") or ordered_by == node.control_pid)


def _ordered_by() -> int:
    try:
        return int(_ORDERED_BY.read_text())
    except (OSError, ValueError):
        return 0


def _is_still_stopping(node: Unit) -> bool:
    if node.active == "deactivating":  # its own bounds hold
        by_systemd.ask_for_time(_MORE_TIME_S)
    return node.is_stopping or not node.active


def _is_by_package() -> bool:
    try:
        return subprocess.run(["pgrep", "-f", SCRIPT_OF_PACKAGE], capture_output=True, check=False).returncode == 0
    except FileNotFoundError:
        return False
