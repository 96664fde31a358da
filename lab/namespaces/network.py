"""The lab's network: a bridge in its own namespace, and one veth pair for each node."""

import contextlib
import errno
import threading
from collections.abc import Collection
from ipaddress import ip_interface
from typing import Any

from pyroute2 import NetNS
from pyroute2.netlink.exceptions import NetlinkError

BRIDGE = "switch0"


def hardware_address(address: str) -> str:
    """Return a stable MAC address for the node with this IPv4 address.

    If the address changed at each boot, peers would use the old one for up to a minute, until their ARP entries
    expired.
    """
    return ":".join(f"{byte:02x}" for byte in (0x02, 0x00, *ip_interface(address).ip.packed))


class Bridge:
    """A bridge in the network namespace of the process `holder_pid`.

    Nothing is created in the host's namespace. The class is thread-safe, because the power switch and a test may change
    ports at the same time.
    """

    def __init__(self, holder_pid: int, *, create: bool = True, bridge: str = BRIDGE) -> None:
        """Create the named bridge, or attach to it if `create` is false. Each bridge is a separate network."""
        self._busy = threading.RLock()
        self._netlink: Any = NetNS(f"/proc/{holder_pid}/ns/net")
        if create:
            self._netlink.link("add", ifname=bridge, kind="bridge", br_mcast_snooping=0)
        self._holder_pid = holder_pid
        self._is_forwarding = True
        self._spared_ports: Collection[str] = ()
        self._bridge = self._netlink.link_lookup(ifname=bridge)[0]
        self._netlink.link("set", index=self._bridge, state="up")

    def second(self, *, create: bool) -> Bridge:
        """Return a second, independent network in the same namespace."""
        return Bridge(self._holder_pid, create=create, bridge="switch1")

    def add_port(self, port: str, node_pid: int, interface: str, address: str) -> None:
        """Create an unconfigured `interface` in the namespace of `node_pid`. `address` determines its MAC address."""
        peer = {"ifname": interface, "net_ns_fd": f"/proc/{node_pid}/ns/net", "address": hardware_address(address)}
        with self._busy:
            self._netlink.link("add", ifname=port, kind="veth", peer=peer)
            index = self._netlink.link_lookup(ifname=port)[0]
            self._netlink.link("set", index=index, master=self._bridge, state="up")
            if not self._is_forwarding:
                self._update_isolation(port, index)

    def set_forwarding(self, is_forwarding: bool, *, spared_ports: Collection[str] = ()) -> None:
        """Stop or resume forwarding, without a loss of carrier. Traffic to and from `spared_ports` always passes."""
        with self._busy:
            self._is_forwarding = is_forwarding
            self._spared_ports = spared_ports
            for link in list(self._netlink.get_links()):
                if link.get_attr("IFLA_MASTER") == self._bridge:
                    self._update_isolation(link.get_attr("IFLA_IFNAME"), link["index"])

    def _update_isolation(self, port: str, index: int) -> None:
        """Set a port's `isolated` flag. A bridge drops the frames between two isolated ports."""
        is_isolated = not self._is_forwarding and port not in self._spared_ports
        try:
            self._netlink.brport("set", index=index, isolated=int(is_isolated))
        except NetlinkError as error:
            if error.code != errno.ENODEV:  # The port disappears when its node powers itself off.
                raise

    def connect(self, port: str, node_pid: int, interface: str, address: str, prefix: int) -> None:
        """Connect a node by creating and configuring `interface` in the network namespace of `node_pid`."""
        node: Any = NetNS(f"/proc/{node_pid}/ns/net")
        self._busy.acquire()
        try:
            self.add_port(port, node_pid, interface, address)
            loopback = node.link_lookup(ifname="lo")[0]
            node.link("set", index=loopback, state="up")
            broadcast = str(ip_interface(f"{address}/{prefix}").network.broadcast_address)
            inside = node.link_lookup(ifname=interface)[0]
            node.addr("add", index=inside, address=address, prefixlen=prefix, broadcast=broadcast)
            node.link("set", index=inside, state="up")
        finally:
            self._busy.release()
            node.close()

    def set_port(self, port: str, up: bool) -> None:
        """Bring a port up or down. A port that is down passes no traffic in either direction."""
        with self._busy:
            found = self._netlink.link_lookup(ifname=port)
            if found:
                self._netlink.link("set", index=found[0], state="up" if up else "down")

    def remove_port(self, port: str) -> None:
        """Delete a node's veth pair."""
        with self._busy:
            for index in self._netlink.link_lookup(ifname=port):
                with contextlib.suppress(NetlinkError):
                    # The kernel may already be deleting the pair together with the node's namespace.
                    self._netlink.link("del", index=index)

    def close(self) -> None:
        """Close the netlink socket. The bridge disappears with its namespace."""
        self._netlink.close()
