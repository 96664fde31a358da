"""Read the properties of this machine that a copy of its disk does not inherit."""

import secrets
import zlib
from pathlib import Path

from heartbeat.packets import Machine, Origin
from ipc.files.optional_files import text_or_empty

ADDRESSES_MAX = 4
"""The number of MAC addresses that each heartbeat carries."""

_UNSTABLE = ("1", "2")
"""The values of `addr_assign_type` for a random address, and for an address taken from another interface."""


def local_origin() -> Origin:
    """Return a new identity for this process."""
    return Origin(secrets.randbits(32), read_machine(Path("/sys")))


def read_machine(sysfs: Path) -> Machine:
    """Return the system UUID's checksum and the MAC addresses of the network cards.

    Virtual interfaces count only if there is no card, as in a container, because systemd derives their addresses from
    /etc/machine-id.
    """
    uuid = _read(sysfs / "class/dmi/id/product_uuid").lower()
    interfaces = sorted(sysfs.glob("class/net/*"))
    cards = [each for each in interfaces if (each / "device").exists()]
    addresses = dict.fromkeys(filter(None, map(_stable_address, cards or interfaces)))
    return Machine(zlib.crc32(uuid.encode()), tuple(addresses)[:ADDRESSES_MAX])


def _stable_address(interface: Path) -> int:
    """Return an interface's Ethernet address, or 0 if it has none that survives a reboot."""
    text = _read(interface / "bonding_slave/perm_hwaddr")
    if not text and _read(interface / "addr_assign_type") not in _UNSTABLE:
        text = _read(interface / "address")
    return int(text.replace(":", ""), 16) if text.count(":") == 5 else 0


def _read(path: Path) -> str:
    return text_or_empty(path).strip()
