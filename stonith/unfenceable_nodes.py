"""Evaluate fence device test results to find nodes that cannot be fenced and devices that fence no node."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

import msgspec

from stonith.device import Device, TopologyLevel, is_same_node
from stonith.host_mapping import may_fence
from stonith.messages import DeviceAnswer
from stonith.topology import UnreadableLevel, levels_for

Answers = Mapping[str, Iterable[DeviceAnswer]]
"""Device test results, by the member that ran the test."""


def nodes_without_fencing(
    nodes: Iterable[str], levels: tuple[TopologyLevel, ...], answers: Answers, devices: Collection[Device] = ()
) -> list[str]:
    """Return the nodes that no other member can fence, according to the fence device tests.

    A node is considered only if another member has test results for it. For a device that has not been tested yet, the
    configuration determines which nodes it can fence.
    """
    return [
        node
        for node in nodes
        if (asked := [told for member, told in answers.items() if not is_same_node(member, node)])
        and not any(_suffices(node, levels, told, devices) for told in asked)
    ]


def _suffices(
    node: str, levels: tuple[TopologyLevel, ...], told: Iterable[DeviceAnswer], devices: Collection[Device]
) -> bool:
    """Return whether one member's test results show that it can fence `node`."""
    good = {each.device for each in told if each.ok and each.target and is_same_node(each.target, node)}
    tested = {each.device for each in told}
    good |= {device.id for device in devices if device.id not in tested and may_fence(device, node)}
    try:
        mine = levels_for(node, levels)
    except UnreadableLevel:
        return False
    return bool(good) if mine is None else any(level.devices and good.issuperset(level.devices) for level in mine)


class DeviceTrouble(msgspec.Struct, frozen=True):
    """A problem with a fence device, and the members that observed it."""

    device: str
    target: str
    """The affected node, or an empty string if the whole device is affected."""
    members: tuple[str, ...]
    text: str

    @property
    def sentence(self) -> str:
        """A one-line description of the problem."""
        what = f"fails for {self.target}" if self.target else "does not answer"
        return f"fencing device {self.device} {what} (tested from {', '.join(self.members)}): {self.text}"


def device_troubles(answers: Answers, *, only_new: bool = False) -> list[DeviceTrouble]:
    """Return the device problems in the test results, reporting an unresponsive device only once.

    With `only_new`, omit problems that the previous test also found.
    """
    noticed: dict[tuple[str, str, str], list[str]] = {}
    for member, told in answers.items():
        silent = {each.device for each in told if not each.target and not each.ok}
        for each in told:
            if not each.ok and (each.worse or not only_new) and not (each.target and each.device in silent):
                noticed.setdefault((each.device, each.target, each.text), []).append(member)
    return [DeviceTrouble(device, target, tuple(members), text) for (device, target, text), members in noticed.items()]


def devices_without_targets(nodes: Collection[str], answers: Answers) -> list[str]:
    """Return the fence devices that respond to tests but cannot fence any node.

    This can be concluded only if there are test results for every node, and the result is empty otherwise. The results
    for a node must come from another member, because no member tests whether it can fence itself.
    """
    if not all(any(not is_same_node(member, node) for member in answers) for node in nodes) and len(nodes) > 1:
        return []
    told = [each for member in answers.values() for each in member]
    there = dict.fromkeys(each.device for each in told if not each.target and each.ok)
    useful = {each.device for each in told if each.target}
    return [device for device in there if device not in useful]
