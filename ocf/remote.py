"""Metadata for the connection resource of a remote node. The controller performs its operations internally."""

import sys

from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail

_PORT_MAX = 65535
_CONTROLLER_ACTIONS = ("start", "stop", "monitor", "migrate_to", "migrate_from", "reload", "reload-agent")


def _validate(call: Call) -> None:
    if not 0 < call.number("port") <= _PORT_MAX:
        fail(Exit.NOT_CONFIGURED, f"parameter port: {call.text('port')!r} is not between 1 and {_PORT_MAX}")


def _refuse(_call: Call) -> Exit:
    fail(
        Exit.UNIMPLEMENTED,
        "only the cluster can connect to a remote node, so this agent cannot be run manually. Use 'crm "
        "resource start' and 'crm status'",
    )


AGENT = Agent(
    name="remote",
    version="1.0",
    short="Connection to a remote node",
    long="Adds a machine that runs pacekeeper-remoted to the cluster as a non-voting node, named after this resource.\n"
    "'crm cluster add --remote NAME' creates the resource and the certificate that the machine needs.",
    parameters=(
        Parameter("server", "Remote node address", "Host name or IP address. Defaults to the resource name."),
        Parameter("addr", "Remote node address", "An alias for server. It takes precedence if both are set."),
        Parameter("port", "TCP port", "The port on which pacekeeper-remoted listens.", kind="integer", default="3121"),
        Parameter(
            "reconnect_interval",
            "Delay between reconnection attempts",
            "How long to wait before each attempt to reconnect after a failure. With 0, the cluster retries\n"
            "immediately. If that fails on all cluster nodes, it does not retry until you run 'crm resource cleanup'.",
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
    handlers=dict.fromkeys(_CONTROLLER_ACTIONS, _refuse),
    validate=_validate,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
