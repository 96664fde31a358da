"""Queries and controls the classic Heartbeat on this machine through its own tools.

Sources: heartbeat(8), cl_status(1) and Debian's systemd unit. Tested with version 3.0.6.
"""

from __future__ import annotations

from pathlib import Path

from heartbeat.systemd_unit import SYSTEMD
from ipc import exit_codes
from ipc.system.programs import run_program, systemctl
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.nodes.joining.node_service_control import TIMEOUT_S
from ocf.lib import process_table

UNIT = "heartbeat"
LOCAL, FOREIGN, ALL, CHANGING = "local", "foreign", "all", "transition"
"""The results of `resource_status` other than `none`.

The node holds its own haresources lines, the other node's, or both.
"""
_PID_FILE = Path("/run/heartbeat.pid")
_STATUS = "/usr/bin/cl_status"
_ENDS_S_MAX = 30.0
_SETTLES_S_MAX = 900.0
"""How long to wait for Heartbeat to acquire its services. It first waits for `initdead`, which can be long."""


def is_running() -> bool:
    """Return whether classic Heartbeat is running on this machine under systemd."""
    return bool(_processes()) and _PID_FILE.exists() and SYSTEMD.is_dir()


def resource_status() -> str:
    """Return the output of `cl_status rscstatus`, which says which haresources groups classic Heartbeat holds on this
    node, such as `local` or `all`.

    Such an answer does not prove that anything runs here, because the category may contain no groups. Raises Failure.
    """
    return run_program([_STATUS, "rscstatus"], timeout_s=TIMEOUT_S).output.strip()


def is_active(node: str) -> bool:
    """Return whether Heartbeat reports a node as active."""
    return run_program([_STATUS, "nodestatus", node], check=False).output.strip() == "active"


def starts_at_boot() -> bool:
    """Return whether Heartbeat's systemd unit is enabled."""
    return systemctl("is-enabled", UNIT, check=False).output.strip() == "enabled"


def terminate(runs_services: bool) -> None:
    """Terminate and disable classic Heartbeat, leaving its resources running.

    If this node runs any, kill Heartbeat's main process, because a normal shutdown would stop them. Killing it causes
    no failover, because by this stage of the migration no other node runs Heartbeat. Raises Failure.
    """
    systemctl("disable", UNIT, timeout_s=TIMEOUT_S)
    if runs_services:
        systemctl("kill", "--signal=KILL", "--kill-who=main", UNIT, timeout_s=TIMEOUT_S)
    else:
        systemctl("stop", UNIT, timeout_s=TIMEOUT_S)
    if not wait_for(lambda: not _processes(), _ENDS_S_MAX, 0.2):
        raise Failure(exit_codes.TIMEOUT, f"Heartbeat is still running after {_ENDS_S_MAX:.0f} s")


def start(at_boot: bool) -> None:
    """Start Heartbeat, and also enable it if `at_boot`. Raises Failure."""
    if at_boot:
        systemctl("enable", UNIT, timeout_s=TIMEOUT_S)
    systemctl("start", UNIT, timeout_s=TIMEOUT_S)


def wait_until_it_holds(wanted: str) -> None:
    """Wait until classic Heartbeat, after being restarted, has taken control of the resources that were left running.

    Raises Failure on timeout.
    """

    def status() -> str:
        return run_program([_STATUS, "rscstatus"], check=False).output.strip()

    if not wait_for(lambda: status() == wanted, _SETTLES_S_MAX, 0.2):
        text = (
            f"Heartbeat has not acquired its services after {_SETTLES_S_MAX:.0f} s: its resource "
            f"status is '{status()}' instead of '{wanted}'"
        )
        raise Failure(exit_codes.TIMEOUT, text, ("  Check the log file that /etc/ha.d/ha.cf specifies.",))


def _processes() -> list[int]:
    """Return the PIDs of classic Heartbeat's processes, found by process name.

    Pacekeeper's own heartbeat daemon is not included, because it runs under the Python interpreter's name.
    """
    return [each.pid for each in process_table.scan() if each.name == UNIT and each.has_our_root()]
