"""Resource agent that shows in a node attribute whether the resource is running on the node.

It accepts the parameters of Pacemaker's attribute agent.
"""

import sys

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import node_attributes
from ocf.lib.cluster_tools import cluster_answer
from ocf.state_file import Marker


def _name(call: Call) -> str:
    return call.text("name") or f"opa-{call.instance}"


def _marker(call: Call) -> Marker:
    return Marker(call, "attribute", "state")


def _value(call: Call) -> str | None:
    """Return the attribute's value, "" if it is not set, or None if the controller is unavailable."""
    answer = cluster_answer("attrd_updater", "--name", _name(call), "--query")
    return answer and answer.partition(' value="')[2].removesuffix('"')


def _validate(call: Call) -> None:
    node_attributes.require_name(_name(call))
    if call.text("active_value") == call.text("inactive_value"):
        fail(
            Exit.NOT_CONFIGURED,
            f"active_value and inactive_value must differ, but both are {call.text('active_value')!r}",
        )


def _is_stopped(call: Call) -> bool:
    if not node_attributes.is_name(_name(call)):
        return True
    return _marker(call).read() is None and _value(call) in (None, "", call.text("inactive_value"))


def _start(call: Call) -> Exit:
    _marker(call).write()
    try:
        node_attributes.publish(call, _name(call), call.text("active_value"))
    except agent.AgentError:
        _marker(call).remove()  # otherwise, a rejected name would also fail the stop
        raise
    return Exit.OK


def _stop(call: Call) -> Exit:
    # A node without a controller stops its resources itself, and a failed stop would make its watchdog reboot it.
    # If the attribute survives, the next probe fails, and the cluster repeats the stop.
    if not _is_stopped(call) and _value(call) is not None:
        node_attributes.publish(call, _name(call), call.text("inactive_value"))
    _marker(call).remove()
    return Exit.OK


def _monitor(call: Call) -> Exit:
    if _is_stopped(call):
        return Exit.NOT_RUNNING
    value = _value(call)
    if _marker(call).read() is None:
        fail(Exit.GENERIC, f"node attribute {_name(call)} is {value!r}, although the resource was not started")
    # A restart of the controller keeps the attribute, and must not restart the resources that depend on this one.
    if value not in (None, call.text("active_value")):
        fail(Exit.GENERIC, f"node attribute {_name(call)} is {value!r} instead of {call.text('active_value')!r}")
    return Exit.OK


AGENT = Agent(
    name="attribute",
    version="1.0",
    short="Node attribute that follows a resource",
    long="Sets a node attribute to one value when the resource starts, and to another when it stops.",
    parameters=(
        node_attributes.state_parameter(),
        Parameter("name", "Attribute name", "The node attribute to set. Defaults to opa-RESOURCE.", unique=True),
        Parameter("active_value", "Value while running", "The value that a start sets.", default="1"),
        Parameter("inactive_value", "Value while stopped", "The value that a stop sets.", default="0"),
    ),
    actions=(
        *(Action(name, 20) for name in ("start", "stop", "reload", "migrate_to", "migrate_from", "validate-all")),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("meta-data", 5),
    ),
    handlers={
        "start": _start,
        "stop": _stop,
        "monitor": _monitor,
        "reload": _start,
        "migrate_to": _stop,
        "migrate_from": _start,
    },
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
