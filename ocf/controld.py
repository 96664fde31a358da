"""Resource agent for dlm_controld, the lock manager daemon that GFS2, OCFS2 and lvmlockd need on each node.

It accepts the parameters of Pacemaker's controld agent. See dlm_controld(8) and dlm_tool(8).
"""

import os
import re
import shlex
import shutil
import signal
import sys
import time
from pathlib import Path

from ipc.system.dlm import LOCKSPACES
from ipc.system.waiting import wait_for
from ocf import agent, processes
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import watch
from ocf.lib.cluster_tools import tool_output
from ocf.lib.missing_packages import fail_not_installed
from ocf.lib.run_program import SYSTEM_PATH, run
from ocf.processes import Process

CONFIGURATION = Path("/sys/kernel/config")
_TIMEOUT_FRACTION = 0.9
"""The fraction of an action's timeout that is spent waiting. The rest is reserved for reporting a failure."""
_NO = ("false", "no", "off", "n", "0")


def _is_control_daemon(program: str) -> bool:
    """Return whether a program name is dlm_controld or a variant of it.

    Other names are unsafe to configure, because the stop action signals every process with the configured name.
    """
    return re.match(r"((dlm|gfs)_)?controld", Path(program).name) is not None


def _processes_of(program: str) -> list[Process]:
    name = Path(program).name
    return processes.matching(lambda each: Path(each.program()).name == name)


def _daemons(call: Call) -> list[Process]:
    return _processes_of(call.text("daemon")) if _is_control_daemon(call.text("daemon")) else []


def _lockspaces() -> str:
    """Return the names of the kernel's DLM lockspaces as a comma-separated list."""
    return ", ".join(sorted(each.name for each in LOCKSPACES.glob("*")))


def _refuse_orphans() -> None:
    """Fail if lockspaces exist while dlm_controld is not running.

    The node can neither leave nor recover such lockspaces, so they block the other nodes.
    """
    if (names := _lockspaces()) and not _processes_of("dlm_controld"):
        fail(Exit.GENERIC, f"dlm_controld exited with active lockspaces ({names}). Reboot or fence this node")


def _monitor(call: Call) -> Exit:
    if not (daemons := _daemons(call)):
        _refuse_orphans()
        return Exit.NOT_RUNNING
    if "stateful_merge_wait=1" in run(["dlm_tool", "status", "-v"], "dlm_controld does not respond").split():
        fail(Exit.GENERIC, "both sides of a network partition have kept their DLM locks. Fence one side")
    watch.processes(*daemons)
    return Exit.OK


def _start(call: Call) -> Exit:
    deadline = time.monotonic() + call.limit_s * _TIMEOUT_FRACTION
    if not _daemons(call):
        _refuse_orphans()
        if shutil.which(call.text("daemon"), path=SYSTEM_PATH) is None:
            fail_not_installed(f"{call.text('daemon')} is not installed", "dlm-controld")
        if not _is_control_daemon(call.text("daemon")):
            fail(Exit.NOT_CONFIGURED, f"parameter daemon: {call.text('daemon')} is not dlm_controld")
        _require_fencing(call)
        _prepare_kernel()
        run([call.text("daemon"), *shlex.split(call.text("args"))], f"cannot start {call.text('daemon')}")
    wait_for(lambda: _has_members() or not _daemons(call), deadline - time.monotonic())
    if not _has_members():
        if not _daemons(call):
            fail(Exit.GENERIC, "dlm_controld exited during startup. It needs 'engine corosync'; see the system log")
        fail(Exit.GENERIC, "dlm_controld received no membership from Corosync. See 'dlm_tool dump'")
    return _monitor(call)


def _has_members() -> bool:
    """Return whether the daemon has registered Corosync's members with the kernel."""
    return any(CONFIGURATION.glob("dlm/cluster/comms/*"))


def _require_fencing(call: Call) -> None:
    if call.flag("allow_fencing_disabled"):
        return
    for name in ("fencing-enabled", "stonith-enabled"):
        if value := tool_output("crm_attribute", "--type=crm_config", f"--name={name}", "--query", "--quiet"):
            if value.lower() in _NO:
                fail(Exit.NOT_CONFIGURED, f"{name} is {value}, but DLM needs fencing to recover a lost node's locks")
            return


def _prepare_kernel() -> None:
    if not LOCKSPACES.exists():
        run(["modprobe", "dlm"], "cannot load the dlm kernel module")
    if not os.path.ismount(CONFIGURATION):
        run(["mount", "-t", "configfs", "configfs", str(CONFIGURATION)], f"cannot mount {CONFIGURATION}")


def _stop(call: Call) -> Exit:
    """Send SIGTERM to dlm_controld repeatedly until it exits.

    The daemon ignores SIGTERM while DLM lockspaces exist. SIGKILL is never used, because it would leave those
    lockspaces in the kernel without a daemon to manage them.
    """
    deadline = time.monotonic() + call.limit_s * _TIMEOUT_FRACTION
    while processes.end(_daemons(call), [(signal.SIGTERM, 1.0)]):
        if time.monotonic() > deadline:
            names = _lockspaces()
            fail(Exit.GENERIC, f"lockspaces are in use ({names})" if names else "dlm_controld did not exit")
    _refuse_orphans()
    return Exit.OK


def _validate(call: Call) -> None:
    if call.meta("globally_unique").lower() not in ("", *_NO):
        fail(Exit.NOT_CONFIGURED, "the clone must not be globally-unique, because a node runs only one lock manager")
    try:
        shlex.split(call.text("args"))
    except ValueError as error:
        fail(Exit.NOT_CONFIGURED, f"parameter args: {error}")


AGENT = Agent(
    name="controld",
    version="1.0",
    short="Distributed lock manager (DLM) for cluster filesystems",
    long="Runs dlm_controld. Configure it as a clone on all nodes that mount GFS2 or OCFS2, or that use lvmlockd.\n"
    "It requires fencing, and 'engine corosync' in ha.cf.",
    parameters=(
        Parameter(
            "args",
            "Daemon options",
            "Command-line options for dlm_controld. The default, '-s 0', disables DLM's own startup "
            "fencing,\nbecause the cluster manager performs startup fencing.",
            default="-s 0",
        ),
        Parameter(
            "daemon", "Daemon executable", "Name or path of the dlm_controld executable.", default="dlm_controld"
        ),
        Parameter(
            "allow_fencing_disabled",
            "Start without fencing",
            "Start even if fencing is disabled. The locks of a lost node are then never released.",
            kind="boolean",
            default="false",
            former="allow_stonith_disabled",
        ),
        Parameter(
            "allow_stonith_disabled",
            "Start without fencing",
            "The former name of allow_fencing_disabled.",
            "boolean",
            "false",
        ),
    ),
    actions=(
        Action("start", 90),
        Action("stop", 100),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("meta-data", 5),
        Action("validate-all", 30),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
