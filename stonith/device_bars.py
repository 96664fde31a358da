"""Track the devices that would confirm the fencing of a node that keeps running, and must therefore not fence it."""

from collections.abc import Collection, Iterable
from zlib import crc32

from stonith.agent_metadata import ASSUMED
from stonith.device import Device, is_same_node
from stonith.host_mapping import agent_parameters
from stonith.messages import PowerSource
from stonith.power_off_times import identifying_parameters


def power_source(device: Device, target: str) -> PowerSource:
    """Return the identity of a device's `status` query, without secrets, timeouts and delays."""
    parameters = identifying_parameters(agent_parameters(device, ASSUMED, target))
    return PowerSource(device.id, target, crc32(repr((device.agent, device.command("status"), parameters)).encode()))


def describe_bar(device: str, target: str, *, is_sbd: bool = False) -> str:
    """Return the reason why a barred device is not used."""
    if is_sbd:
        return f"{device} is not used to fence {target}, because sbd on {target} does not watch the device's disks"
    return f"{device} is not used to fence {target}, because it reported {target} as off while {target} was running"


class DeviceBars:
    """This node's copy of the bars, with the members that are known to have each one."""

    def __init__(self) -> None:
        self._holders: dict[PowerSource, set[str]] = {}
        self._devices: dict[str, Device] = {}
        self.active: tuple[PowerSource, ...] = ()
        """The bars of the configured devices. Others are kept, because a bar can arrive before its configuration."""

    def configure(self, devices: Iterable[Device]) -> None:
        """Apply the bars to new devices. A bar does not apply once its device sends another query."""
        self._devices = {device.id: device for device in devices}
        self._update()

    def add(self, bars: Iterable[PowerSource], holder: str) -> list[PowerSource]:
        """Record that the member `holder` has these bars, and return those that are new."""
        new = [bar for bar in bars if bar not in self._holders]
        for bar in bars:
            self._holders.setdefault(bar, set()).add(holder)
        self._update()
        return new

    def lift(self, source: PowerSource) -> bool:
        """Remove a bar, and return whether it existed."""
        if self._holders.pop(source, None) is None:
            return False
        self._update()
        return True

    def keep_holders(self, members: Collection[str]) -> None:
        """Forget that nodes outside `members` had bars, because they lose them when they restart."""
        for holders in self._holders.values():
            holders.intersection_update(members)

    def is_barred(self, device: Device, target: str) -> bool:
        """Return whether the device must not fence `target`."""
        return any(bar.device == device.id and is_same_node(bar.target, target) for bar in self.active)

    def are_known_to(self, member: str, target: str) -> bool:
        """Return whether `member` has all the bars for `target`. A member of release 1.2 has none."""
        return all(member in self._holders[bar] for bar in self.active if is_same_node(bar.target, target))

    def _update(self) -> None:
        configured = (bar for bar in self._holders if bar.device in self._devices)
        self.active = tuple(bar for bar in configured if bar == power_source(self._devices[bar.device], bar.target))
