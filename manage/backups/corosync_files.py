"""Selects and adapts the Corosync files in a backup, without I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath

from msgspec import Struct

from heartbeat.config.corosync_conf import BadConf, decoded, encoded, parse, with_entry
from heartbeat.ip_addresses import parsed
from ipc import exit_codes
from ipc.system.linux_distribution import SETTINGS_DIRECTORIES
from ipc.tool_error import Failure
from manage.nodes.joining.messages import Finding, Machine
from manage.stack.corosync import node_list

CONF = PurePosixPath("/etc/corosync/corosync.conf")
DIRECTORIES = (CONF.with_name("qdevice"), CONF.with_name("uidgid.d"))
"""The certificates for a quorum device are the same on all nodes."""
PACKAGED = {"/usr/sbin/corosync": "corosync"}
_SETTINGS = (
    *(f"{directory}/{name}" for directory in SETTINGS_DIRECTORIES for name in ("corosync", "corosync-qdevice")),
    "/etc/dlm/dlm.conf",
)


class Ring(Struct, frozen=True):
    """The files and node addresses of a Corosync configuration."""

    files: tuple[PurePosixPath, ...]
    """The files to save, even if a package owns them. Some may not exist."""
    addresses: dict[str, tuple[str, ...]]
    """The addresses of each node, keyed by node name."""


def read(data: bytes, source: object = CONF) -> Ring:
    """Parse corosync.conf. Raises Failure if it is invalid or has no node list."""
    try:
        root = parse(decoded(data))
        addresses = {node.name: tuple(node.addresses.values()) for node in node_list.listed(root)}
        if not addresses:
            raise BadConf("the file is missing or has no nodelist")
    except BadConf as error:
        raise Failure(exit_codes.CONFIG, error.at(source)) from None
    key = PurePosixPath(root.get("totem.keyfile") or CONF.with_name("authkey"))
    files = (CONF, key, *map(PurePosixPath, _SETTINGS))
    return Ring(tuple(path for path in files if path.root == "/" and ".." not in path.parts), addresses)


def with_moved(data: bytes, moved: Mapping[str, str]) -> bytes:
    """Return corosync.conf with its node addresses replaced. `moved` maps old addresses to new ones. Raises Failure."""
    text = decoded(data)
    root = parse(text)
    sections = dict(zip((node.name for node in node_list.listed(root)), root.below("nodelist.node"), strict=True))
    for old, new in moved.items():  # Search the original file, since two nodes may have swapped addresses.
        if (holder := node_list.holder_of(root, old)) is None:
            raise Failure(exit_codes.USAGE, f"the saved {CONF.name} has no node with the address {old}")
        text = with_entry(text, sections[holder[0].name], f"ring{holder[1]}_addr", new)
    return encoded(text)


def about_addresses(ring: Ring, here: Machine) -> Iterator[Finding]:
    """Report each address that corosync.conf gives for this node but that is not configured on this machine.

    Corosync needs those addresses to recognise which node it is running on.
    """
    own = {parsed(each.address) for each in here.interfaces}
    for address in ring.addresses.get(here.name, ()):
        if parsed(address) not in (None, *own):
            text = f"the backup gives {here.name} the address {address}, which this machine does not have"
            yield Finding(
                text,
                f"configure that address, or add {address}=NEW to the restore command on all machines, where "
                "NEW is the new address",
            )
