"""Decide what a device's `status` action proves about a node's power."""

import re

from msgspec.structs import replace

from cib.catalogue.fence_agents import POWER_CONTROLLERS
from stonith.agent_metadata import FenceAgentMetadata
from stonith.device import Device
from stonith.events import AgentRan, RunAgent

OFF = 2
"""The exit code of `status` for a node that is off."""
_SAYS_OFF = re.compile(r"^Status: OFF\s*$", re.IGNORECASE | re.MULTILINE)
_COMPLAINS = re.compile(
    r"\b(?:usage|error|failed|cannot|can't|unable|invalid|illegal|unrecognized|missing|no such|not found|denied)\b",
    re.IGNORECASE,
)


def reports_power(device: Device, known: FenceAgentMetadata) -> bool:
    """Return whether the device's `status` describes a node's power, as opposed to its storage access or SBD slot."""
    is_storage = device.provides == "unfencing" or known.on_is_unfencing or known.on_target
    return known.supports("status") and not (is_storage or device.is_sbd or device.only_listens)


def is_authoritative(device: Device, known: FenceAgentMetadata) -> bool:
    """Return whether the device's "off" means that the node runs nowhere.

    That does not hold for an agent that sees one hypervisor, which reports "off" after a live migration.
    """
    return reports_power(device, known) and (device.agent in POWER_CONTROLLERS or known.is_status_authoritative)


def without_false_off(call: RunAgent, result: AgentRan) -> AgentRan:
    """Turn the result of a `status` call into a failure if the agent's own error gave the exit code for "off".

    Shells, argparse and some agents, such as fence_ibm_vpc without its key file, use that code for usage errors.
    Such a result must not confirm that a node is off, because its resources would then run twice.
    """
    if call.action != "status" or result.exit_code != OFF or _SAYS_OFF.search(result.output):
        return result
    # The known agents share a library that always prints the status, and their `quiet` option hides every error.
    # Other agents may answer with the exit code alone, so only an error message refutes them.
    if call.agent not in POWER_CONTROLLERS and not _COMPLAINS.search(f"{result.output}\n{result.errors}"):
        return result
    reason = f"the agent exited with {OFF}, but did not report that the node is off"
    return replace(result, exit_code=None, errors=f"{(result.errors or result.output).rstrip()}\n{reason}".lstrip())
