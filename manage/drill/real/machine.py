"""Stops and starts the cluster software on the target node of a live drill.

The node may be unreachable while the software is stopped. The stop and the later start therefore run as one detached
job on the node, which survives the loss of its controller, the drill command and the DC.
"""

from __future__ import annotations

from msgspec import Struct

from crmd.drill_mark import Kind
from manage.actions.other_nodes import run_on, why

_ANSWER_S = 60
_LOOK = (
    'heartbeat check --node "$0" >/dev/null || exit; '
    "if [ -d /run/systemd/system ] && systemctl --quiet is-enabled heartbeat; then echo boots; fi"
)
_PAUSE = """\
if [ -d /run/systemd/system ] && systemctl --quiet is-active heartbeat; then
    exec systemd-run --quiet --collect --description='Pacekeeper: a drill' \
        sh -c "systemctl stop heartbeat; sleep $1; exec systemctl start heartbeat"
fi
setsid -f sh -c 'heartbeat stop; sleep $1; exec heartbeat start --node "$0"' "$0" "$1" </dev/null >/dev/null 2>&1"""


class WayBack(Struct, frozen=True):
    """Describes how the target node will rejoin the cluster after a drill."""

    text: str
    by_ssh: bool = False
    objection: str = ""


def way_back(kind: Kind, node: str) -> WayBack:
    """Determine how the node can rejoin after the drill, without changing anything."""
    if kind == "move":
        return WayBack(f"{node} is taken out of standby")
    (looked,) = run_on([node], ["sh", "-c", _LOOK, node], _ANSWER_S)
    if looked.reached and looked.code:
        return WayBack("", objection=f"the cluster software on {node} would fail to restart: {why(looked)}")
    if kind == "stop" and not looked.reached:
        return WayBack("", objection=f"cannot run commands on {node}: {why(looked)}")
    by_ssh = not run_on([node], ["sh", "-c", "command -v crm"], _ANSWER_S, by_ssh=True)[0].code
    if kind == "stop":
        return WayBack(f"{node} restarts the cluster software automatically", by_ssh)
    if "boots" in looked.out.split():
        return WayBack(f"{node} starts the cluster software at boot", by_ssh)
    if by_ssh:
        return WayBack(f"the cluster software on {node} is started over ssh", by_ssh)
    known = "does not start" if looked.reached else "is not known to start"
    text = (
        f"you must run 'crm cluster start' on {node}, which {known} the cluster software at boot and is not "
        "reachable over ssh"
    )
    return WayBack(text)


def pause(node: str, seconds: int) -> str:
    """Launch a job that stops the cluster software on a node and starts it `seconds` later.

    Return an error message, or an empty string if the job was launched.
    """
    (ran,) = run_on([node], ["sh", "-c", _PAUSE, node, str(seconds)], _ANSWER_S)
    return why(ran) if ran.code else ""


def start(node: str) -> str:
    """Start the cluster software over ssh. Return an error message, or an empty string on success."""
    (ran,) = run_on([node], ["crm", "cluster", "start"], _ANSWER_S, by_ssh=True)
    return why(ran) if ran.code else ""
