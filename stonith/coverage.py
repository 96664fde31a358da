"""What the answers of fencing devices mean together: which node nothing can fence, and which device is of no use."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

import msgspec

from stonith.device import Device, TopologyLevel, is_same_node
from stonith.hosts import may_fence
from stonith.messages import DeviceAnswer
from stonith.topology import UnreadableLevel, levels_for

Answers = Mapping[str, Iterable[DeviceAnswer]]
"""By the member that asked."""


def out_of_reach(
    nodes: Iterable[str], levels: tuple[TopologyLevel, ...], answers: Answers, devices: Collection[Device] = ()
) -> list[str]:
    """The nodes that no member can fence, as far as another member has asked: no node fences itself.

    Any of `devices` that a member has not tested yet is judged by its configuration.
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
    """Whether what one member was answered is enough to fence a node from there."""
    good = {each.device for each in told if each.ok and each.target and is_same_node(each.target, node)}
    tested = {each.device for each in told}
    good |= {device.id for device in devices if device.id not in tested and may_fence(device, node)}
    try:
        mine = levels_for(node, levels)
    except UnreadableLevel:
        return False
    return bool(good) if mine is None else any(level.devices and good.issuperset(level.devices) for level in mine)


class DeviceTrouble(msgspec.Struct, frozen=True):
    """Something that is wrong with a device, wherever it was noticed."""

    device: str
    target: str
    """The node that it could not fence; empty: any."""
    members: tuple[str, ...]
    text: str

    @property
    def sentence(self) -> str:
        """For people."""
        what = f"fails for {self.target}" if self.target else "does not answer"
        return f"fencing device {self.device} {what} (asked on {', '.join(self.members)}): {self.text}"


def troubles(answers: Answers, *, only_new: bool = False) -> list[DeviceTrouble]:
    """What is wrong; `only_new`: what was well the last time. A device that does not answer is told of once."""
    noticed: dict[tuple[str, str, str], list[str]] = {}
    for member, told in answers.items():
        silent = {each.device for each in told if not each.target and not each.ok}
        for each in told:
            if not each.ok and (each.worse or not only_new) and not (each.target and each.device in silent):
                noticed.setdefault((each.device, each.target, each.text), []).append(member)
    return [DeviceTrouble(device, target, tuple(members), text) for (device, target, text), members in noticed.items()]


def of_no_use(nodes: Collection[str], answers: Answers) -> list[str]:
    """The devices that answer and reach no node, in their order.

    No member asks about itself, so that nothing can be said unless each node was asked about by another one.
    """
    if not all(any(not is_same_node(member, node) for member in answers) for node in nodes) and len(nodes) > 1:
        return []
    told = [each for member in answers.values() for each in member]
    there = dict.fromkeys(each.device for each in told if not each.target and each.ok)
    useful = {each.device for each in told if each.target}
    return [device for device in there if device not in useful]
