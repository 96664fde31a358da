"""What the fencer has to fence with: devices, levels, and what is known of their agents."""

from stonith.device import AgentAction, Device, FenceAction, HostCheck, TopologyLevel
from stonith.events import DevicesChanged
from stonith.hosts import agent_parameters, device_name_of, host_check, parse_list_output, spelled_in
from stonith.metadata import ASSUMED, FenceAgentMetadata, MetadataError, parse_metadata
from stonith.plan import Alternative, alternatives, unfencing
from stonith.runs import describe_end
from stonith.topology import levels_for

_STATUS_KNOWN = (0, 2)
"""Exit codes of `status` by which an agent says that it knows the node: on, and off."""


class DeviceRegistry:
    """Owns the configured devices, the metadata of their agents, and the last list that each device gave.

    Metadata that could not be had is not remembered, since an agent may be installed later.
    """

    def __init__(self) -> None:
        self.devices: tuple[Device, ...] = ()
        self.concurrent = True
        self._levels: tuple[TopologyLevel, ...] = ()
        self._metadata: dict[str, FenceAgentMetadata] = {}
        self._listed: dict[str, tuple[str, ...]] = {}
        """By device: the names that it listed when it last answered."""

    def configure(self, event: DevicesChanged) -> None:
        """The CIB has these devices now."""
        same = {device.id for device in event.devices if device in self.devices}
        self._listed = {name: names for name, names in self._listed.items() if name in same}
        self.devices, self._levels, self.concurrent = event.devices, event.levels, event.concurrent

    def strangers(self) -> list[Device]:
        """One device for each agent whose metadata is not known, in the document's order."""
        found: dict[str, Device] = {}
        for device in self.devices:
            if device.agent not in self._metadata:
                found.setdefault(device.agent, device)
        return list(found.values())

    def learn(self, device: Device, exit_code: int | None, output: str) -> None:
        """The device's agent answered `metadata`. Raises MetadataError."""
        if exit_code != 0:
            raise MetadataError(describe_end(exit_code, output))
        self._metadata[device.agent] = parse_metadata(output)

    def check(self, device: Device) -> HostCheck:
        """How it is found out whom the device reaches."""
        return host_check(device, self._known(device))

    def reaches_by_list(self, device: Device, target: str, exit_code: int | None, output: str) -> bool | None:
        """Whether the device reaches a node by its agent's answer to `list`; None: that is still to be found out.

        A device that answers badly once has not lost its nodes: what it listed before still holds.
        """
        names = parse_list_output(output) if exit_code == 0 else ()
        if names:
            self._listed[device.id] = names
        known = self._listed.get(device.id, ())
        if any(spelled_in(known, name) for name in (target, device_name_of(device, target))):
            return True
        return False if names else None

    def reaches_by_status(self, exit_code: int | None) -> bool:
        """Whether an agent's answer to `status` says that it knows the node."""
        return exit_code in _STATUS_KNOWN

    def tells_states(self, device: Device) -> bool:
        """Whether the device can be asked for the state of a node."""
        return self._known(device).supports("status") or "pcmk_status_action" in device.parameters

    def parameters(self, device: Device, action: AgentAction, target: str | None) -> dict[str, str]:
        """What the agent gets for `action` besides its name."""
        if action == "metadata":
            return {}
        return agent_parameters(device, self._known(device), target, self._listed.get(device.id, ()))

    def patience(self, device: Device, wait_ms: int) -> dict[str, str]:
        """What lets the agent wait so long for its device, unless somebody has said how long.

        Agents drop their own limit when Pacemaker runs them, so its configurations give a slow device only the
        cluster's timeout. Source: the parameter disable_timeout in their metadata.
        """
        is_said = any(name.replace("-", "_") in ("power_timeout", "disable_timeout") for name in device.parameters)
        if is_said or "power_timeout" not in self._known(device).parameters:
            return {}
        return {"power_timeout": str(wait_ms // 1000 + 1)}

    def alternatives(
        self, target: str, action: FenceAction, usable: list[Device], *, on_target: bool, is_up: bool
    ) -> list[Alternative]:
        """All ways to do it with these devices, the first to be tried first; `on_target`: this node is the target.

        `is_up`: the target is a member, so that `on` can only mean to give back what was taken from it.
        Raises UnreadableLevel.
        """
        metadata = {device.agent: self._known(device) for device in usable}
        if action == "on" and is_up and (steps := unfencing(usable, metadata)):
            works_there_only = any(metadata[step.device.agent].on_target for step in steps)
            return [steps] if on_target or not works_there_only else []
        if action == "on":
            # What works on the target only would give any other node the target's key, and take its own away.
            usable = [device for device in usable if on_target or not metadata[device.agent].on_target]
        return alternatives(action, usable, levels_for(target, self._levels), metadata)

    def _known(self, device: Device) -> FenceAgentMetadata:
        return self._metadata.get(device.agent, ASSUMED)
