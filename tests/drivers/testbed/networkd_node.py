"""A systemd node whose network is configured by systemd-networkd, with two interfaces on the same switch."""

from collections.abc import Collection, Mapping

from lab.namespaces.node import INTERFACE, PREFIX
from tests.drivers.testbed.systemd_node import SystemdNode

SECOND_INTERFACE = "eth1"
SECOND_NETWORK = "10.9.0."
_UNITS = {
    "multi-user.target.d/network.conf": "[Unit]\nWants=systemd-networkd.service\n",
    "network-online.target": None,
    "network-online.target.d/wait.conf": "[Unit]\nWants=systemd-networkd-wait-online.service\n",
}


class NetworkdNode(SystemdNode):
    """Like a virtual machine with two adapters on one bridge. Each interface is in its own subnet."""

    absent_interfaces: Collection[str] = ()
    """The interfaces that do not exist after a boot, until `add_interface` creates them."""

    @property
    def addresses(self) -> dict[str, str]:
        """The address of each interface."""
        return {INTERFACE: self.address, SECOND_INTERFACE: SECOND_NETWORK + self.address.rpartition(".")[2]}

    def install_units(self, units: Mapping[str, str | None]) -> None:
        """Also enable and configure systemd-networkd."""
        super().install_units({**_UNITS, **units})
        directory = self.file("/etc/systemd/network")
        directory.mkdir(parents=True, exist_ok=True)
        for interface, address in self.addresses.items():
            settings = f"[Match]\nName={interface}\n\n[Network]\nAddress={address}/{PREFIX}\n"
            (directory / f"10-{interface}.network").write_text(settings, encoding="utf-8")

    def has_booted(self) -> bool:
        """Return whether systemd has reached basic.target, and both interfaces are configured."""
        return all(map(self.has_address, self.addresses.values())) and super().has_booted()

    def add_interface(self, interface: str) -> None:
        """Create one of the `absent_interfaces`, and keep it at later boots."""
        with self.power_lock:
            self.absent_interfaces = set(self.absent_interfaces) - {interface}
            if self.is_on:
                self._add_port(interface)

    @property
    def _ports(self) -> dict[str, str]:
        return {INTERFACE: self._port, SECOND_INTERFACE: f"{self._port}-{SECOND_INTERFACE}"}

    def _connect(self) -> None:
        for interface in self.addresses:
            if interface not in self.absent_interfaces:
                self._add_port(interface)

    def _add_port(self, interface: str) -> None:
        self._switch.add_port(self._ports[interface], self._pid, interface, self.addresses[interface])
