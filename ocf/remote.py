"""Metadata for the connection resource of a remote node. The controller performs its operations internally."""

import sys

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail

_PORT_MAX = 65535
_OF_CONTROLLER = ("start", "stop", "monitor", "migrate_to", "migrate_from", "reload", "reload-agent")


def _validate(call: Call) -> None:
    if not 0 < call.number("port") <= _PORT_MAX:
        fail(Exit.NOT_CONFIGURED, f"parameter port: {call.text('port')!r} is not between 1 and {_PORT_MAX}")


def _refuse(_call: Call) -> Exit:
    fail(Exit.UNIMPLEMENTED, "only the cluster connects to a remote node: use 'crm resource start' and 'crm status'")


AGENT = Agent(
    name="remote",
    version="1.0",
    short="Connection to a remote node",
    long="Makes a machine that runs pacekeeper-remoted a node without a vote, which has the name of this resource.\n"
    "'crm cluster add --remote NAME' makes the resource, and the certificate that the machine needs.",
    parameters=(
        Parameter("server", "Address of the machine", "Its host name or address; else the name of the resource."),
        Parameter("addr", "Address of the machine", "The same as server, and goes before it."),
        Parameter("port", "TCP port", "Where pacekeeper-remoted listens there.", kind="integer", default="3121"),
        Parameter(
            "reconnect_interval",
            "Pause before a lost machine is tried again",
            "A duration. After a failure the machine is tried again this often. With 0 it is tried at once, and\n"
            "after a start that has failed on all members not before 'crm resource cleanup'.",
            default="0",
            reloadable=True,
        ),
    ),
    actions=(
        Action("start", 60),
        Action("stop", 60),
        Action("monitor", 30, interval_s=30),
        Action("migrate_to", 60),
        Action("migrate_from", 60),
        Action("reload", 60),
        Action("reload-agent", 60),
        Action("meta-data", 5),
        Action("validate-all", 20),
    ),
    handlers=dict.fromkeys(_OF_CONTROLLER, _refuse),
    validate=_validate,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
