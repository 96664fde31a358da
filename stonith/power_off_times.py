"""The measured power-off times of fence devices, and their form in the CIB's status section.

A measurement runs from the start of the fence agent until it has confirmed that the node is off.
`crmd.member.power_off_recorder` maintains the records. docs/design/fencing.md explains why they are not configuration.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from hashlib import sha256
from typing import Annotated

import msgspec

from cib.document import Document
from cib.requests import Request
from cib.status import tag
from ipc.access.secret_masking import PATTERNS, SUSPECT_PATTERNS, is_secret, shown
from stonith.device import Device

KEPT_MEASUREMENTS = 5
"""The number of recent measurements of which the longest counts."""
_STEP_MS = 100
_TAG = "power_off_times"
_SCHEDULING_PARAMETERS = ("delay", "pcmk_delay_base", "pcmk_delay_max", "priority")
"""The parameters that only decide when a device is used."""
_MEASUREMENTS = re.compile(r"([0-9a-f]{16}):([0-9]{1,9}(?:,[0-9]{1,9})*)")
_Digest = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{16}\Z")]
_Times = Annotated[tuple[Annotated[int, msgspec.Meta(ge=0, lt=10**9)], ...], msgspec.Meta(min_length=1)]


def identifying_parameters(parameters: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return a device's parameters in sorted order, without its delays and secrets."""
    return sorted(
        (name, shown(name, value))
        for name, value in parameters.items()
        if name not in _SCHEDULING_PARAMETERS and not is_secret(name, PATTERNS + SUSPECT_PATTERNS)
    )


def device_digest(device: Device) -> str:
    """Return a digest of a device's agent and `identifying_parameters`."""
    return sha256(msgspec.json.encode((device.agent, identifying_parameters(device.parameters)))).hexdigest()[:16]


class PowerOffTimes(msgspec.Struct, frozen=True):
    """The recent measurements for one target."""

    serial: Annotated[int, msgspec.Meta(ge=0, lt=10**17)] = 0
    """Increases with each change, so that the newer of two copies can be chosen."""
    by_device: dict[_Digest, _Times] = {}
    """The times in milliseconds, oldest first, for each `device_digest`."""

    def with_measurement(self, device: Device, took_ms: int, wall: int) -> PowerOffTimes:
        """Return the record with one more measurement, rounded up. `wall` is the Unix time."""
        digest = device_digest(device)
        earlier = self.by_device.get(digest, ())
        rounded_ms = max(1, -(-took_ms // _STEP_MS)) * _STEP_MS
        if set(earlier) == {rounded_ms}:
            return self
        # The clock makes a measurement outrank the copy of an absent node, even if this node has lost its own copy.
        times = (*earlier, rounded_ms)[-KEPT_MEASUREMENTS:]
        return PowerOffTimes(max(self.serial + 1, wall), self.by_device | {digest: times})

    def longest_ms(self, device: Device) -> int | None:
        """Return a device's longest recent measurement, or None if it has none."""
        return max(self.by_device.get(device_digest(device), ()), default=None)

    def limited_to(self, digests: Collection[str]) -> PowerOffTimes:
        """Return the record without the measurements of other devices."""
        kept = {digest: times for digest, times in self.by_device.items() if digest in digests}
        return self if kept == self.by_device else PowerOffTimes(self.serial + 1, kept)

    def to_text(self) -> str:
        """Return the measurements as an attribute value, such as `0123456789abcdef:1300,900`."""
        return " ".join(f"{digest}:{','.join(map(str, times))}" for digest, times in sorted(self.by_device.items()))


def power_off_ms(document: Document, device: Device, target: str) -> int | None:
    """Return the longest recent time in which a device switched a node off, or None if it has not been measured."""
    return published_times(document).get(target.lower(), PowerOffTimes()).longest_ms(device)


def published_times(document: Document) -> dict[str, PowerOffTimes]:
    """Return the valid records in the status section, by the target's name in lower case."""
    status = document.section("status")
    records = {}
    for element in () if status is None else status.iterchildren(_TAG):
        target = element.get("target", "")
        serial = element.get("serial", "")
        found = [_MEASUREMENTS.fullmatch(word) for word in element.get("devices", "").split()]
        if element.get("id") == _element_id(target) and re.fullmatch("[0-9]{1,18}", serial) and all(found):
            by_device = {each[1]: tuple(map(int, each[2].split(","))) for each in found if each}
            records[target] = PowerOffTimes(int(serial), by_device)
    return records


def publish_request(target: str, record: PowerOffTimes | None) -> Request:
    """Return the request that writes a target's record to the status section, or deletes it if `record` is None."""
    identity = ("id", _element_id(target))
    if record is None:
        return Request("delete", section="status", xml=f"{tag(_TAG, [identity])}/>".encode())
    values = [identity, ("target", target), ("serial", str(record.serial)), ("devices", record.to_text())]
    return Request("modify", section="status", xml=f"{tag(_TAG, values)}/>".encode(), allow_create=True)


def _element_id(target: str) -> str:
    return f"power-off-times-{target}"
