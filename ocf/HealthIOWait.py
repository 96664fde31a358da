"""Resource agent that derives the node attribute #health-iowait from the processors' I/O wait time.

It accepts the parameters of Pacemaker's HealthIOWait agent.
"""

import sys

from ocf import agent
from ocf.agent import Agent, Call, Exit
from ocf.lib import cpu_usage, node_attributes


def _update(call: Call) -> Exit:
    iowait = cpu_usage.percentage(call, "iowait")
    colour = (
        "red" if iowait > call.number("red_limit") else "yellow" if iowait > call.number("yellow_limit") else "green"
    )
    node_attributes.publish(call, "#health-iowait", colour, call.text("dampening"))
    return Exit.OK


AGENT = Agent(
    name="HealthIOWait",
    version="1.0",
    short="Node health from CPU I/O wait time",
    long="Each monitor measures the I/O wait time for three seconds, and sets the node attribute #health-iowait.\n"
    "Run it as a clone with allow-unhealthy-nodes=true, and set the cluster property node-health-strategy.",
    parameters=(
        node_attributes.state_parameter(),
        cpu_usage.limit_parameter("yellow", "I/O wait time above", "10"),
        cpu_usage.limit_parameter("red", "I/O wait time above", "15"),
        node_attributes.dampening_parameter("dampening", "5s"),
    ),
    actions=node_attributes.measuring_actions(10),
    handlers=node_attributes.measuring_handlers("HealthIOWait", "state", _update, at_start=False),
    validate=cpu_usage.validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
