"""Publish an agent's measurements as transient node attributes."""

import re
import sys

from ocf.agent import Action, Call, Exit, Handler, Parameter, fail
from ocf.lib.cluster_tools import call_tool
from ocf.state_file import Marker

_TOOL = "attrd_updater"
_ATTRIBUTE = re.compile(r"[^\s\"'<>&-][^\s\"'<>&]*")


def is_name(name: str) -> bool:
    """Return whether a text is a valid node attribute name."""
    return _ATTRIBUTE.fullmatch(name) is not None


def require_name(name: str, parameter: str = "name") -> None:
    """Raise AgentError unless a text is a valid node attribute name."""
    if not is_name(name):
        fail(Exit.NOT_CONFIGURED, f"parameter {parameter}: {name!r} is not a valid attribute name")


def publish(call: Call, name: str, value: str, delay: str = "0") -> None:
    """Set a node attribute with a dampening delay. Raise AgentError on failure."""
    # Start and reload also set the dampening delay, which the attribute retains.
    how = "--update" if call.meta("name") == "monitor" else "--update-both"
    if wrong := call_tool(_TOOL, "--name", name, how, value, "--delay", delay):
        fail(Exit.GENERIC, f"cannot set node attribute {name} to {value}: {wrong}")


def delete(name: str) -> None:
    """Delete a node attribute. A failure is only logged, because a failed stop would get the node fenced."""
    if is_name(name) and (wrong := call_tool(_TOOL, "--name", name, "--delete")):
        sys.stderr.write(f"{wrong}\n")


def measuring_handlers(
    agent: str, state: str, update: Handler, *, at_start: bool = True, deletes: str = ""
) -> dict[str, Handler]:
    """Return the handlers of an agent that calls `update` at each monitor. `state` is its state file parameter.

    A stop deletes the attribute that the parameter `deletes` names. Health attributes must not be deleted: the cluster
    stops the agent on an unhealthy node, and would then move the resources back.
    """

    def start(call: Call) -> Exit:
        Marker(call, agent, state).write()
        return update(call) if at_start else Exit.OK

    def stop(call: Call) -> Exit:
        Marker(call, agent, state).remove()
        if deletes:
            delete(call.text(deletes))
        return Exit.OK

    def monitor(call: Call) -> Exit:
        if Marker(call, agent, state).read() is None:
            return Exit.NOT_RUNNING
        return Exit.OK if call.is_probe else update(call)

    return {"start": start, "stop": stop, "monitor": monitor, "reload-agent": update}


def measuring_actions(timeout_s: int, interval_s: int = 10) -> tuple[Action, ...]:
    """Return the actions of an agent that uses `measuring_handlers`."""
    return (
        *(Action(name, timeout_s) for name in ("start", "stop", "reload-agent", "validate-all")),
        Action("monitor", timeout_s, interval_s=interval_s, depth=0),
        Action("meta-data", 5),
    )


def state_parameter(name: str = "state") -> Parameter:
    """Declare the parameter that names the state file."""
    return Parameter(name, "State file", "The file that marks the resource as running.", unique=True)


def dampening_parameter(name: str, default: str) -> Parameter:
    """Declare the parameter that holds the dampening delay."""
    text = "How long the cluster waits for further changes before it acts on a new value."
    return Parameter(name, "Dampening interval", text, default=default, reloadable=True)
