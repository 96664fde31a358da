"""The interface and disk faults that the chaos and soak tests share."""

import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

from ipc.system.programs import run_program
from ipc.system.waiting import wait_for
from lab.namespaces.lab import Lab
from lab.namespaces.node import INTERFACE, Node
from tests.drivers.testbed import disk_copies, link_faults
from tests.drivers.testbed.disk_faults import STATE, Condition, NodeDisk
from tests.drivers.testbed.fault_scheduling import GONE
from tests.drivers.testbed.recovery_checks import NotSettled

LINK_FAULTS = ("late_interface", "recreated_interface", "bridged_address")
DISK_FAULTS: dict[str, Condition] = {"full_disk": "full", "read_only_disk": "read-only", "stalled_disk": "stalled"}
COPY_FAULTS = ("restored_snapshot", "booted_clone")
"""Faults that need an otherwise healthy cluster.

A rollback must not erase the only copy of a change, and a clone is refused only while its original is alive.
"""
MACHINE_FAULTS = (*LINK_FAULTS, *DISK_FAULTS, *COPY_FAULTS)
CLONE_S = 20.0
"""How long a clone runs. This exceeds the labs' `initdead`, after which the clone could act alone."""


class MachineFaults:
    """Gives each member a disk for its state directory, and injects at most one fault per member at a time."""

    def __init__(self, lab: Lab, members: Iterable[str]) -> None:
        """The members must be powered on, and their cluster software must not have started yet."""
        self._lab = lab
        self._snapshots: dict[str, Path] = {}
        self._affected: set[str] = set()
        shared = len(lab.devices)
        self._disks = {name: NodeDisk(lab, lab[name], STATE, size_mb=64) for name in members}
        del lab.devices[shared:]  # Polling these disks for double mounts would only waste CPU time.
        for name, disk in self._disks.items():
            disk.mount()
            lab[name].after_boot.append(disk.mount)

    def take_snapshots(self) -> None:
        """Take the snapshots that `COPY_FAULTS` use. The cluster must be idle."""
        self.export_state()
        self._snapshots = {name: disk_copies.snapshot(self._lab, name) for name in self._disks}

    def export_state(self) -> None:
        """Copy the state directory of each running member to where `Node.file` finds it."""
        for name, disk in self._disks.items():
            with suppress(*GONE):
                _mirror(disk.path, self._lab[name].file(STATE))

    def inject(self, kind: str, node: Node) -> Callable[[], None] | None:
        """Inject one of `MACHINE_FAULTS` and return its repair, or None if the node already has a fault.

        A late interface and a restored snapshot reboot the node. The caller then starts its cluster software.
        """
        if node.name in self._affected:
            return None
        undo = ExitStack()
        if kind in DISK_FAULTS:
            undo.enter_context(self._disks[node.name].fault(DISK_FAULTS[kind]))
        elif lasting := getattr(self, f"_{kind}")(node):
            undo.enter_context(lasting)
        self._affected.add(node.name)

        def repair() -> None:
            self._affected.remove(node.name)
            with suppress(*GONE), node.power_lock:
                undo.close()

        return repair

    @contextmanager
    def _late_interface(self, node: Node) -> Iterator[None]:
        with ExitStack() as fault:
            with node.power_lock:
                self._lab.power_cut(node.name)
                node.boot()
                fault.enter_context(link_faults.missing_interface(node))
            yield

    def _recreated_interface(self, node: Node) -> None:
        with node.power_lock:
            link_faults.recreate_interface(node)

    def _bridged_address(self, node: Node) -> AbstractContextManager[None]:
        # A network manager moves only the addresses that it configured, and drops the virtual IPs.
        # A virtual IP can become the first address. With systemd's default, deleting it keeps the other addresses.
        node.run(["sysctl", "net.ipv4.conf.all.promote_secondaries=1"])
        for address in node.run(["ip", "-4", "-brief", "address", "show", "dev", INTERFACE]).stdout.split()[2:]:
            if address.partition("/")[0] != node.address:
                node.run(["ip", "address", "delete", address, "dev", INTERFACE], check=False)
        return link_faults.address_on_master(node)

    def _restored_snapshot(self, node: Node) -> None:
        with node.power_lock:
            self._lab.power_cut(node.name)
            disk_copies.restore(node, self._snapshots[node.name])
            node.boot()
            _mirror(node.file(STATE), self._disks[node.name].path)

    def _booted_clone(self, node: Node) -> None:
        """Run a clone for a while. Raises NotSettled if it starts a resource, which the journal could not show."""
        try:
            clone = disk_copies.boot_clone(self._lab, node.name, self._snapshots[node.name])
            run = Path(f"/proc/{clone.pid}/root/run")
            if active := wait_for(lambda: [path.name for path in run.glob("Logged-*")], CLONE_S, 0.2):
                raise NotSettled(f"the clone of {node.name} has started {', '.join(active)}")
        finally:
            self._lab.nodes.pop("clone").kill()


def _mirror(source: Path, target: Path) -> None:
    """Replace the content of `target`. The directory itself remains, because it is a mount point on the node."""
    for entry in target.iterdir():
        if entry.is_dir():
            shutil.rmtree(entry)
        else:
            entry.unlink()
    run_program(["cp", "-aT", source, target], check=False)  # A running daemon may rename a temporary file.
