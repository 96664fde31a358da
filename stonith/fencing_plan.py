"""Plan how to fence a target, as an ordered list of alternatives that each consist of device actions."""

from collections.abc import Mapping

import msgspec

from stonith.agent_metadata import FenceAgentMetadata
from stonith.device import MEANS_OFF, Device, FenceAction, TopologyLevel
from stonith.events import DevicesChanged
from stonith.host_mapping import may_fence
from stonith.topology import UnreadableLevel, levels_for


class DeviceStep(msgspec.Struct, frozen=True):
    """One action on one fence device.

    `may_fail` is true if the action only powers an already fenced node back on, so that its failure does not fail the
    fencing.
    """

    device: Device
    action: FenceAction
    may_fail: bool = False
    part_of: FenceAction | None = None
    """The action whose timeout applies, if it differs from `action`."""


Alternative = tuple[DeviceStep, ...]


def alternatives(
    action: FenceAction,
    usable: list[Device],
    levels: list[TopologyLevel] | None,
    metadata: Mapping[str, FenceAgentMetadata],
) -> list[Alternative]:
    """Return the possible ways to perform a fencing action, in the order in which to try them. Each is a list of agent
    calls.

    `usable` lists the devices that can fence the target, and `metadata` is keyed by agent. If the target has fencing
    `levels`, there is one entry for each level whose devices are all usable. Otherwise there is one entry per device,
    ordered by priority and then by configuration order.
    """
    return [_sequence(devices, action, metadata) for devices in device_sets(usable, levels)]


def device_sets(usable: list[Device], levels: list[TopologyLevel] | None) -> list[list[Device]]:
    """Return the combinations of devices that can each fence the target, in the order in which the fencer
    tries them.
    """
    by_id = {device.id: device for device in usable}
    if levels is not None:
        sets = [[by_id[name] for name in level.devices] for level in levels if all(n in by_id for n in level.devices)]
    else:
        sets = [[device] for device in sorted(usable, key=lambda device: -device.priority)]
    return [devices for devices in sets if devices]


def configured_device_sets(fencing: DevicesChanged, target: str) -> list[list[Device]]:
    """Return `device_sets` as far as the configuration shows them, without querying any device."""
    usable = [each for each in fencing.devices if may_fence(each, target)]
    try:
        return device_sets(usable, levels_for(target, fencing.levels))
    except UnreadableLevel:
        return []


def unfencing(usable: list[Device], metadata: Mapping[str, FenceAgentMetadata]) -> Alternative:
    """Return the steps that restore a node's storage or network access, or an empty tuple if no device needs that.

    All unfencing devices are included regardless of the topology, because each controls different disks or ports.
    """
    return tuple(DeviceStep(device, "on") for device in usable if _unfences(device, metadata))


def _unfences(device: Device, metadata: Mapping[str, FenceAgentMetadata]) -> bool:
    return device.provides == "unfencing" or metadata[device.agent].on_is_unfencing


def _sequence(devices: list[Device], action: FenceAction, metadata: Mapping[str, FenceAgentMetadata]) -> Alternative:
    """Return the steps that perform an action with all the given devices.

    A reboot with several devices switches all of them off and then on, because rebooting redundant power supplies one
    at a time would leave the node running. A device that cannot reboot leaves the node off. A single IPMI device
    also gets separate calls, so that the failover need not wait until the node has power again.
    """
    can_split = devices[0].reboots_by_off_and_on and _powers_on_again(devices[0], metadata)
    is_one_call = len(devices) == 1 and not can_split and _can_reboot(devices[0], metadata)
    if action != "reboot" or is_one_call:
        return tuple(DeviceStep(device, action) for device in devices)
    off = tuple(DeviceStep(device, "off") for device in devices)
    return off + tuple(
        DeviceStep(device, "on", may_fail=True) for device in devices if _powers_on_again(device, metadata)
    )


def with_separate_off(alternative: Alternative, known: FenceAgentMetadata) -> Alternative:
    """Return the steps of a single `reboot` call with an `off` before it, if the agent would begin with that anyway.

    The power-off can then be killed without interrupting the power-on. The agent's `reboot` remains the last step,
    because its `on` may mean something else, such as restoring network access.
    """
    step = alternative[0]
    off = DeviceStep(step.device, "off", part_of="reboot")
    if step.action != "reboot" or not (shows_in_status(step, known) and shows_in_status(off, known)):
        return alternative
    return (off, DeviceStep(step.device, "reboot", may_fail=True))


def shows_in_status(step: DeviceStep, known: FenceAgentMetadata) -> bool:
    """Return whether `status` shows afterwards if the command of this step has taken effect.

    That holds for a power device that switches the node off. A reset leaves no trace, storage fencing may have been
    half done, and SBD reports a node as off before it has read its message.
    """
    device = step.device
    if device.is_sbd or not known.supports("status") or not _powers_on_again(device, {device.agent: known}):
        return False
    method = device.parameters.get("method", known.reboot_method).lower()
    command = device.command(step.action).lower()
    return command in MEANS_OFF or (command == "reboot" and method == "onoff")


def _can_reboot(device: Device, metadata: Mapping[str, FenceAgentMetadata]) -> bool:
    return metadata[device.agent].supports("reboot") or bool(device.configured_command("reboot"))


def _powers_on_again(device: Device, metadata: Mapping[str, FenceAgentMetadata]) -> bool:
    """Return whether a reboot should run this fence device's `on` action after `off`.

    The result is False if reboot is configured as `off`, or if the agent cannot reboot. It is also False if `on` means
    unfencing, because that would restore the target's disk access while its resources start elsewhere. An `on` that
    must run on the target cannot run at all, because the target is down.
    """
    known = metadata[device.agent]
    if _unfences(device, metadata) or known.on_target or device.command("reboot").lower() in MEANS_OFF:
        return False
    return known.supports("on") and _can_reboot(device, metadata)
