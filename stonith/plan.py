"""The steps that fence a target: alternatives in order, each a sequence that has to succeed as a whole."""

from collections.abc import Mapping

import msgspec

from stonith.device import MEANS_OFF, Device, FenceAction, TopologyLevel
from stonith.metadata import FenceAgentMetadata


class DeviceStep(msgspec.Struct, frozen=True):
    """One action on one device. Where it may fail, the node is down already and only stays off."""

    device: Device
    action: FenceAction
    may_fail: bool = False


Alternative = tuple[DeviceStep, ...]


def alternatives(
    action: FenceAction,
    usable: list[Device],
    levels: list[TopologyLevel] | None,
    metadata: Mapping[str, FenceAgentMetadata],
) -> list[Alternative]:
    """All ways to do `action` to `target`, the one to be tried first at the front.

    `usable` are the devices that can fence the target, in the document's order; `metadata` is by agent. Where it has
    `levels` (those of `topology.levels_for`) only they count: each one is an alternative, in their order, and one that
    names a device that is not usable is left out. Otherwise (None) each device is an alternative, by priority, then in
    the document's order.
    """
    return [_sequence(devices, action, metadata) for devices in device_sets(usable, levels)]


def device_sets(usable: list[Device], levels: list[TopologyLevel] | None) -> list[list[Device]]:
    """Return the devices of each alternative, in the order in which the fencer tries them."""
    by_id = {device.id: device for device in usable}
    if levels is not None:
        sets = [[by_id[name] for name in level.devices] for level in levels if all(n in by_id for n in level.devices)]
    else:
        sets = [[device] for device in sorted(usable, key=lambda device: -device.priority)]
    return [devices for devices in sets if devices]


def unfencing(usable: list[Device], metadata: Mapping[str, FenceAgentMetadata]) -> Alternative:
    """The steps that give a node back what devices took from it; none where no device takes anything but power.

    All of them, whatever the levels say: each opens the way to other disks or ports, and the node needs all of these.
    """
    return tuple(
        DeviceStep(device, "on")
        for device in usable
        if device.provides == "unfencing" or metadata[device.agent].on_is_unfencing
    )


def _sequence(devices: list[Device], action: FenceAction, metadata: Mapping[str, FenceAgentMetadata]) -> Alternative:
    """The steps for devices that all have to act.

    A reboot with several devices is off with all, then on with those that may: rebooting one power supply after the
    other would leave the node running all the time. A device that can't reboot is switched off, and stays so.
    """
    if action != "reboot" or (len(devices) == 1 and _can_reboot(devices[0], metadata)):
        return tuple(DeviceStep(device, action) for device in devices)
    off = tuple(DeviceStep(device, "off") for device in devices)
    if len(devices) == 1:
        return off
    return off + tuple(DeviceStep(device, "on", may_fail=True) for device in devices if _comes_back(device, metadata))


def _can_reboot(device: Device, metadata: Mapping[str, FenceAgentMetadata]) -> bool:
    return metadata[device.agent].supports("reboot") or bool(device.configured_command("reboot"))


def _comes_back(device: Device, metadata: Mapping[str, FenceAgentMetadata]) -> bool:
    """Whether a reboot with this device ends with the node switched on.

    Not where the configuration says that a reboot is to be off, nor where the agent can't reboot: its `on` is no part
    of fencing then. Where `on` is unfencing the victim would have its disks back while its services start elsewhere.
    """
    known = metadata[device.agent]
    if known.on_is_unfencing or device.command("reboot").lower() in MEANS_OFF:
        return False
    return known.supports("on") and _can_reboot(device, metadata)
