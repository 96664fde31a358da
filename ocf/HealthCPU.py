"""Resource agent that derives the node attribute #health-cpu from the processors' idle time.

It accepts the parameters of Pacemaker's HealthCPU agent.
"""

import sys

from ocf import agent
from ocf.agent import Agent, Call, Exit
from ocf.lib import cpu_usage, node_attributes


def _update(call: Call) -> Exit:
    idle = cpu_usage.percentage(call, "idle")
    colour = "red" if idle < call.number("red_limit") else "yellow" if idle < call.number("yellow_limit") else "green"
    node_attributes.publish(call, "#health-cpu", colour, call.text("dampening"))
    return Exit.OK


AGENT = Agent(
    name="HealthCPU",
    version="1.0",
    short="Node health from CPU idle time",
    long="Each monitor measures the idle time for three seconds, and sets the node attribute #health-cpu.\n"
    "Run it as a clone with allow-unhealthy-nodes=true, and set the cluster property node-health-strategy.",
    parameters=(
        node_attributes.state_parameter(),
        cpu_usage.limit_parameter("yellow", "idle time below", "50"),
        cpu_usage.limit_parameter("red", "idle time below", "10"),
        node_attributes.dampening_parameter("dampening", "30s"),
    ),
    actions=node_attributes.measuring_actions(10),
    handlers=node_attributes.measuring_handlers("HealthCPU", "state", _update, at_start=False),
    validate=cpu_usage.validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
