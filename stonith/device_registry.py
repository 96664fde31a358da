"""The fencer's registry of devices, topology levels and agent metadata."""

from stonith.agent_call_queue import describe_end
from stonith.agent_metadata import ASSUMED, FenceAgentMetadata, MetadataError, parse_metadata
from stonith.device import AgentAction, Device, FenceAction, HostCheck
from stonith.events import DevicesChanged
from stonith.fencing_plan import Alternative, DeviceStep, alternatives, shows_in_status, unfencing
from stonith.host_mapping import agent_parameters, device_name_of, host_check, parse_list_output, spelled_in
from stonith.power_agents import is_authoritative, reports_power
from stonith.topology import levels_for

_STATUS_KNOWN = (0, 2)
"""The exit codes of `status` for on and off, both of which show that the device knows the node."""


class DeviceRegistry:
    """Stores the configured devices, their agents' metadata and each device's last list of targets.

    A failure to read metadata is not cached, because the agent may be installed later.
    """

    def __init__(self) -> None:
        self.configuration = DevicesChanged(())
        self._metadata: dict[str, FenceAgentMetadata] = {}
        self._listed: dict[str, tuple[str, ...]] = {}
        """The result of each device's last successful `list` call."""

    @property
    def devices(self) -> tuple[Device, ...]:
        """The enabled devices, in configuration order."""
        return self.configuration.devices

    def configure(self, event: DevicesChanged) -> None:
        """Replace the devices and levels with those in the CIB."""
        same = {device.id for device in event.devices if device in self.devices}
        self._listed = {name: names for name, names in self._listed.items() if name in same}
        self.configuration = event

    def without_metadata(self) -> list[Device]:
        """Return one device for each agent whose metadata is not cached, in configuration order."""
        found: dict[str, Device] = {}
        for device in self.devices:
            if device.agent not in self._metadata:
                found.setdefault(device.agent, device)
        return list(found.values())

    def store_metadata(self, device: Device, exit_code: int | None, output: str) -> None:
        """Parse and cache the result of an agent's `metadata` call. Raises MetadataError."""
        if exit_code != 0:
            raise MetadataError(describe_end(exit_code, output))
        self._metadata[device.agent] = parse_metadata(output)

    def check(self, device: Device) -> HostCheck:
        """Return the `pcmk_host_check` method that is used to determine which nodes a device can fence."""
        return host_check(device, self.metadata(device))

    def reaches_by_list(self, device: Device, target: str, exit_code: int | None, output: str) -> bool | None:
        """Return whether a device can fence `target` according to a `list` call, or None if that is inconclusive.

        If the call failed, the device's previous list is used.
        """
        names = parse_list_output(output) if exit_code == 0 else ()
        if names:
            self._listed[device.id] = names
        known = self._listed.get(device.id, ())
        if any(spelled_in(known, name) for name in (target, device_name_of(device, target))):
            return True
        return False if names else None

    def reaches_by_status(self, exit_code: int | None) -> bool:
        """Return whether the exit code of a `status` call shows that the device knows the node."""
        return exit_code in _STATUS_KNOWN

    def supports_status(self, device: Device) -> bool:
        """Return whether the device supports the `status` action."""
        return self.metadata(device).supports("status") or "pcmk_status_action" in device.parameters

    def reports_power(self, device: Device) -> bool:
        """See `stonith.power_agents.reports_power`."""
        return reports_power(device, self.metadata(device))

    def is_authoritative(self, device: Device) -> bool:
        """See `stonith.power_agents.is_authoritative`."""
        return is_authoritative(device, self.metadata(device))

    def shows_in_status(self, step: DeviceStep) -> bool:
        """See `stonith.fencing_plan.shows_in_status`."""
        return shows_in_status(step, self.metadata(step.device))

    def deferred_power_wait_ms(self, step: DeviceStep) -> int:
        """Return the `power_wait` that the fencer spends after it has reported the power-off, instead of the agent.

        This applies only to the default of an IPMI agent. A BMC reports the machine's own state, whereas the power
        supply behind a PDU needs that time to drain.
        """
        device = step.device
        is_set = any(name.replace("-", "_") == "power_wait" for name in device.parameters)
        applies = step.action == "off" and device.reboots_by_off_and_on and not is_set
        return self.metadata(device).power_wait_ms if applies else 0

    def parameters(self, device: Device, action: AgentAction, target: str | None) -> dict[str, str]:
        """Return the parameters to pass to a device's agent for an action."""
        if action == "metadata":
            return {}
        return agent_parameters(device, self.metadata(device), target, self._listed.get(device.id, ()))

    def timeout_parameters(self, device: Device, wait_ms: int) -> dict[str, str]:
        """Return a `power_timeout` parameter that makes a fence agent wait `wait_ms` for its device.

        The result is empty if the agent has no such parameter, or if the administrator has configured the agent's
        timeout.

        This supports slow devices in configurations from Pacemaker. Those set only the cluster's timeout, because fence
        agents disable their own timeout under Pacemaker (see their `disable_timeout` parameter).
        """
        is_said = any(name.replace("-", "_") in ("power_timeout", "disable_timeout") for name in device.parameters)
        if is_said or "power_timeout" not in self.metadata(device).parameters:
            return {}
        return {"power_timeout": str(wait_ms // 1000 + 1)}

    def alternatives(
        self, target: str, action: FenceAction, usable: list[Device], *, on_target: bool, is_up: bool
    ) -> list[Alternative]:
        """Return the possible ways to perform a fencing action, in the order in which to try them. Each is a list of
        agent calls.

        `on_target` is true if the local node is the target. `is_up` is true if the target is a cluster member, in which
        case `on` means unfencing rather than powering on. Raises UnreadableLevel.
        """
        metadata = {device.agent: self.metadata(device) for device in usable}
        if action == "on" and is_up and (steps := unfencing(usable, metadata)):
            works_there_only = any(metadata[step.device.agent].on_target for step in steps)
            return [steps] if on_target or not works_there_only else []
        if action == "on":
            # Run elsewhere, an on_target action would replace that node's key with the target's.
            usable = [device for device in usable if on_target or not metadata[device.agent].on_target]
        return alternatives(action, usable, levels_for(target, self.configuration.levels), metadata)

    def metadata(self, device: Device) -> FenceAgentMetadata:
        """Return the metadata of a device's agent, or the assumed metadata if it has not been read."""
        return self._metadata.get(device.agent, ASSUMED)
