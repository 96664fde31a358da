"""Answer a `stonith_admin` query with the fencer's own device selection, without fencing anything."""

from __future__ import annotations

from contextlib import suppress
from typing import Literal

from msgspec.structs import replace

from ipc.text.fence_agent_errors import fence_agent_error
from ipc.time_units import Milliseconds
from stonith.agent_call_queue import DeviceRuns, describe_end
from stonith.agent_metadata import MetadataError
from stonith.device import DEFAULT_QUERY_TIMEOUT_MS, Device, QueryAction
from stonith.device_registry import DeviceRegistry
from stonith.device_search import DeviceSearch
from stonith.events import AgentRan, DevicesChanged, RunAgent
from stonith.host_mapping import configured_check, parse_list_output, static_names
from stonith.topology import UnreadableLevel

Question = Literal["devices", "targets", "monitor"]
"""The devices that can fence a node, the nodes of a device, or whether a device responds."""
_JOB = 1


class DeviceQuery:
    """A query about fence devices that is in progress.

    `names` and `problems` hold the result once `is_over` is true.
    """

    def __init__(self, configured: DevicesChanged, question: Question, name: str, timeout_ms: int = 0) -> None:
        """Prepare a query about the configured fence devices.

        `timeout_ms` replaces the devices' own timeouts unless it is 0.
        """
        self._registry, self._runs = DeviceRegistry(), DeviceRuns()
        self._registry.configure(configured)
        self._name, self._timeout_ms = name, timeout_ms
        self._inquiry: DeviceSearch | None = None
        self.names: tuple[str, ...] = ()
        self.problems: list[str] = []
        device = next((each for each in configured.devices if each.id == name), None)
        if question == "devices":
            self._inquiry = DeviceSearch(self._registry, self._runs, _JOB, name)
        elif device is None:
            self.problems.append(f"there is no fencing device '{name}'")
        elif question == "targets" and configured_check(device) == "static-list":
            self.names = tuple(dict.fromkeys(static_names(device)))
        else:
            self._ask(device, "list" if question == "targets" else "monitor")

    @property
    def is_over(self) -> bool:
        """Whether all agent calls have ended."""
        return not self._runs.started()

    def begin(self, now: Milliseconds) -> list[RunAgent]:
        """Return the agent calls that can start now."""
        if self._inquiry is not None and self._inquiry.advance():
            self._select(self._inquiry.reaching)
        orders = [run.order for run in self._runs.start(now)[0]]
        return [replace(order, timeout_ms=self._timeout_ms or order.timeout_ms) for order in orders]

    def ran(self, event: AgentRan, now: Milliseconds) -> list[RunAgent]:
        """Process the result of a fence agent call, and return the next calls that the query needs."""
        run, _ = self._runs.end(event.run)
        assert run is not None
        if self._inquiry is None:
            self._record(run.device, event, lists=run.action == "list")
        elif run.purpose == "metadata":
            with suppress(MetadataError):  # the registry then assumes a standard agent
                self._registry.store_metadata(run.device, event.exit_code, event.output)
            self._inquiry.run_finished(run.number)
        elif problem := self._inquiry.answered(run, event.exit_code, event.output, event.errors):
            self.problems.append(problem)
        return self.begin(now)

    def _ask(self, device: Device, action: QueryAction) -> None:
        parameters = self._registry.parameters(device, action, None)
        self._runs.begin(_JOB, "query", device, action, parameters, device.timeout_ms(action, DEFAULT_QUERY_TIMEOUT_MS))

    def _record(self, device: Device, event: AgentRan, *, lists: bool) -> None:
        if event.exit_code != 0:
            what = "could not list its nodes" if lists else "does not answer"
            why = fence_agent_error(event.errors) or describe_end(event.exit_code, event.output)
            self.problems.append(f"the agent {device.agent} of {device.id} {what}: {why}")
        elif lists:
            self.names = parse_list_output(event.output)

    def _select(self, reaching: list[Device]) -> None:
        """Set the query's result to those devices in `reaching` that the target's fencing topology allows."""
        try:
            plan = self._registry.alternatives(self._name, "off", reaching, on_target=False, is_up=False)
        except UnreadableLevel as error:
            self.problems.append(str(error))
            return
        used = {step.device.id for steps in plan for step in steps}
        self.names = tuple(device.id for device in reaching if device.id in used)
        self.problems += [
            f"{device.id} is not used, because no usable fencing level of {self._name} includes this device"
            for device in reaching
            if device.id not in used
        ]
