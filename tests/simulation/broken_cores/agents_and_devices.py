"""Deliberate defects in the handling of unusual agents, fence devices and configuration changes.

Only seeds with `Scenario.habits` can detect them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager

import lrmd.operation_results
import lrmd.start_parameters
import stonith.fencing_plan
import stonith.topology
from lab.simulator.nodes.agents import SimulatedResources
from lrmd.agent_timeouts import ProcessRun
from lrmd.events import AgentExited, AgentNotRun, StartParameters
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.messages import OcfExit, Operation
from lrmd.start_parameters import ExecutionStep
from stonith.agent_metadata import FenceAgentMetadata
from stonith.device import Device
from tests.simulation.patching import replaced


def reboot_unfences_the_node() -> AbstractContextManager[None]:
    """Emulate a reboot with `off` and `on`, even for a fabric device whose `on` unfences the node."""

    def sequence(
        devices: list[Device], action: str, _metadata: Mapping[str, FenceAgentMetadata]
    ) -> stonith.fencing_plan.Alternative:
        steps = ("off", "on") if action == "reboot" else (action,)
        return tuple(stonith.fencing_plan.DeviceStep(device, step) for step in steps for device in devices)  # type: ignore[arg-type]

    return replaced((stonith.fencing_plan, "_sequence", sequence))


def fencing_levels_are_case_sensitive() -> AbstractContextManager[None]:
    """Match fencing levels case-sensitively, so that only one of two power supplies is switched off."""
    return replaced((stonith.topology, "is_same_node", lambda one, other: one == other))


def stop_uses_current_parameters() -> AbstractContextManager[None]:
    """Stop a resource with its current parameters instead of those with which it was started."""

    def first_step(_operation: Operation, _started: StartParameters | None) -> ExecutionStep:
        return ExecutionStep.ORDERED

    return replaced((lrmd.start_parameters, "first_step", first_step))


def reserved_exit_code_loses_the_result() -> AbstractContextManager[None]:
    """Treat an agent's exit code as a lost result if it equals the internal code for "unknown"."""
    real = lrmd.operation_results.outcome_of

    def outcome_of(event: AgentExited | AgentNotRun, run: ProcessRun) -> ExecutionOutcome:
        outcome = real(event, run)
        unknown = isinstance(event, AgentExited) and event.exit_code == OcfExit.UNKNOWN
        return outcome._replace(is_known=False) if unknown else outcome

    return replaced((lrmd.operation_results, "outcome_of", outcome_of))


def stop_ignores_a_busy_resource() -> AbstractContextManager[None]:
    """Make agents report a successful stop while the resource is still in use."""
    return replaced((SimulatedResources, "_sees_what_holds", lambda _resources, _resource: False))


CORES: dict[str, Callable[[], AbstractContextManager[None]]] = {
    make.__name__: make
    for make in (
        reboot_unfences_the_node,
        fencing_levels_are_case_sensitive,
        stop_uses_current_parameters,
        reserved_exit_code_loses_the_result,
        stop_ignores_a_busy_resource,
    )
}
