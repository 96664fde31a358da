"""Stops and starts the cluster software on the target node of a live drill.

The node may be unreachable while the software is stopped. The stop and the later start therefore run as one detached
job on the node, which survives the loss of its controller, the drill command and the DC.
"""

from __future__ import annotations

from msgspec import Struct

from crmd.running_drill_record import Kind
from manage.nodes.remote_execution.run_on_nodes import command_error_text, run_on

_ANSWER_S = 60
_CHECK_SCRIPT = (
    'heartbeat check --node "$0" >/dev/null || exit; '
    "if [ -d /run/systemd/system ] && systemctl --quiet is-enabled heartbeat; then echo boots; fi"
)
_PAUSE = """\
if [ -d /run/systemd/system ] && systemctl --quiet is-active heartbeat; then
    exec systemd-run --quiet --collect --description='Pacekeeper: a drill' \
        sh -c "systemctl stop heartbeat; sleep $1; exec systemctl start heartbeat"
fi
setsid -f sh -c 'heartbeat stop; sleep $1; exec heartbeat start --node "$0"' "$0" "$1" </dev/null >/dev/null 2>&1"""


class RejoinPlan(Struct, frozen=True):
    """Describes how the target node will rejoin the cluster after a drill."""

    text: str
    by_ssh: bool = False
    objection: str = ""
    is_manual: bool = False
    """Whether the user has to start the cluster software."""


def plan_rejoin(kind: Kind, node: str) -> RejoinPlan:
    """Determine how the node can rejoin after the drill, without changing anything."""
    if kind == "move":
        return RejoinPlan(f"{node} is taken out of standby")
    (looked,) = run_on([node], ["sh", "-c", _CHECK_SCRIPT, node], _ANSWER_S)
    if looked.reached and looked.code:
        return RejoinPlan(
            "", objection=f"the cluster software on {node} would fail to restart: {command_error_text(looked)}"
        )
    if kind == "stop" and not looked.reached:
        return RejoinPlan("", objection=f"cannot run commands on {node}: {command_error_text(looked)}")
    by_ssh = not run_on([node], ["sh", "-c", "command -v crm"], _ANSWER_S, by_ssh=True)[0].code
    if kind == "stop":
        return RejoinPlan(f"{node} restarts the cluster software automatically", by_ssh)
    if "boots" in looked.out.split():
        return RejoinPlan(f"{node} starts the cluster software at boot", by_ssh)
    if by_ssh:
        return RejoinPlan(f"the cluster software on {node} is started over ssh", by_ssh)
    known = "does not start" if looked.reached else "is not known to start"
    text = (
        f"you must run 'crm cluster start' on {node}. That node {known} the cluster software at boot, "
        "and it is not reachable over ssh"
    )
    return RejoinPlan(text, is_manual=True)


def pause(node: str, seconds: int) -> str:
    """Launch a job that stops the cluster software on a node and starts it `seconds` later.

    Return an error message, or an empty string if the job was launched.
    """
    (ran,) = run_on([node], ["sh", "-c", _PAUSE, node, str(seconds)], _ANSWER_S)
    return command_error_text(ran) if ran.code else ""


def start(node: str) -> str:
    """Start the cluster software over ssh. Return an error message, or an empty string on success."""
    (ran,) = run_on([node], ["crm", "cluster", "start"], _ANSWER_S, by_ssh=True)
    return command_error_text(ran) if ran.code else ""
