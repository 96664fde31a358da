"""Faults of a node's interfaces and name resolution.

The context managers repair their fault on exit, unless the node has lost power. To make something late, start the
cluster software inside the `with` block.
"""

import json
from collections.abc import Iterator
from contextlib import contextmanager

from lab.namespaces.node import INTERFACE, PREFIX, Node


def _ip(node: Node, *commands: str) -> None:
    node.run(["ip", "-batch", "-"], stdin="".join(f"{command}\n" for command in commands))


def _copy_addresses(node: Node, source: str, target: str) -> list[str]:
    """Return the `ip` commands that give `target` the present global addresses of `source`."""
    (shown,) = json.loads(node.run(["ip", "-json", "address", "show", "dev", source]).stdout)
    options = {"inet": "broadcast +", "inet6": "nodad"}
    return [
        f"address replace {each['local']}/{each['prefixlen']} dev {target} {options[each['family']]}"
        for each in shown["addr_info"]
        if each["scope"] == "global"
    ]


@contextmanager
def _changed(node: Node, fault: list[str], repair: list[str]) -> Iterator[None]:
    pid = node.pid
    _ip(node, *fault)
    yield
    if node.is_on and node.pid == pid:
        _ip(node, *repair)


@contextmanager
def missing_address(node: Node, interface: str = INTERFACE) -> Iterator[None]:
    """Remove the addresses of an interface, as if DHCP had not answered yet."""
    with _changed(node, [f"address flush dev {interface} scope global"], _copy_addresses(node, interface, interface)):
        yield


@contextmanager
def missing_interface(node: Node, interface: str = INTERFACE) -> Iterator[None]:
    """Take an interface down and give it another name, as if udev had not renamed it yet."""
    hidden = f"x{interface}"
    fault = [f"link set {interface} down", f"link set {interface} name {hidden}"]
    repair = [f"link set {hidden} name {interface}", f"link set {interface} up"]
    with missing_address(node, interface), _changed(node, fault, repair):
        yield


def recreate_interface(node: Node) -> None:
    """Delete the node's first interface and create it again. It gets a new index and only the node's own address."""
    switch, port = node._switch, node._port  # noqa: SLF001 - only this fault rewires a running node
    switch.remove_port(port)
    switch.connect(port, node.pid, INTERFACE, node.address, PREFIX)


@contextmanager
def address_on_master(node: Node, kind: str = "bridge", interface: str = INTERFACE) -> Iterator[None]:
    """Make an interface the port of a new `bridge` or `bond`, and move its addresses there."""
    master = f"m{interface}"
    fault = [
        f"link add {master} type {kind}",
        f"address flush dev {interface} scope global",
        f"link set {interface} down",
        f"link set {interface} master {master}",
        f"link set {interface} up",
        f"link set {master} up",
        *_copy_addresses(node, interface, master),
    ]
    repair = [f"link delete {master}", f"link set {interface} up", *_copy_addresses(node, interface, interface)]
    with _changed(node, fault, repair):
        yield


_HIDE_NAMES = """
echo '127.0.0.1 localhost' >/run/lab-hosts; mount --bind /run/lab-hosts /etc/hosts
printf 'nameserver 127.0.0.77\\noptions timeout:%s attempts:1\\n' "$1" >/run/lab-resolver
[ -e /etc/resolv.conf ] || { rm -f /etc/resolv.conf; : >/etc/resolv.conf; }
mount --bind /run/lab-resolver /etc/resolv.conf
nft 'add table ip lab_dns; add chain ip lab_dns input { type filter hook input priority 0; }'
[ "$1" = 0 ] || nft add rule ip lab_dns input ip daddr 127.0.0.77 drop
"""
# A service with a private mount namespace keeps the bind mounts, so their content is restored too.
_RESTORE_NAMES = """
umount -l /etc/hosts /etc/resolv.conf
cat /etc/hosts >/run/lab-hosts; cat /etc/resolv.conf >/run/lab-resolver
nft delete table ip lab_dns
"""


@contextmanager
def missing_names(node: Node, *, hangs_s: int = 0) -> Iterator[None]:
    """Make every host name except localhost unresolvable. Each DNS query hangs for `hangs_s` seconds, at most 30."""
    pid = node.pid
    node.run(["sh", "-ec", _HIDE_NAMES, "sh", str(hangs_s)])
    yield
    if node.is_on and node.pid == pid:
        node.run(["sh", "-ec", _RESTORE_NAMES])
