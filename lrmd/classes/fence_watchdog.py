"""The device that stands for the nodes' own watchdogs: it names nodes, and nobody ever has it switch anything.

It answers here, since there is nothing to talk to. Whether nodes reset themselves is the fencer's business
(`stonith.own_resets`).
"""

from lrmd.classes.agent_class import ImmediateResult
from lrmd.messages import OcfExit, Operation

NAME = "fence_watchdog"
_METADATA = """<?xml version="1.0" ?>
<resource-agent name="fence_watchdog" shortdesc="Nodes that reset themselves by their watchdog">
<longdesc>Says which nodes may count as fenced because their own watchdog must have reset them. Without such a device
all may. The option fencing-watchdog-timeout switches that on.</longdesc>
<parameters/>
<actions><action name="monitor"/><action name="metadata"/></actions>
</resource-agent>
"""
_HARMLESS = ("start", "stop", "monitor", "validate-all")


def answer(operation: Operation) -> ImmediateResult:
    """What it says to an operation."""
    if operation.action in ("metadata", "meta-data"):
        return ImmediateResult(OcfExit.OK, _METADATA)
    if operation.action in _HARMLESS:
        return ImmediateResult(OcfExit.OK)
    return ImmediateResult(
        OcfExit.GENERIC, f"{NAME} can't be told to {operation.action} a node: nodes reset themselves"
    )
