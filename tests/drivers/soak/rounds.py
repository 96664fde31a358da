"""Draws and injects the faults of a soak round. The seed and the round number determine them."""

import contextlib
import os
import random
import signal
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

from heartbeat.messages import Engine
from lab.namespaces.node import LabError, Node
from tests.drivers.soak.cluster import MARKERS, SERVICE, Site
from tests.drivers.testbed.fault_scheduling import GONE, Agenda, weighted
from tests.drivers.testbed.machine_faults import COPY_FAULTS, MACHINE_FAULTS

FAULTS = (
    ("power", 4),
    ("pause", 3),
    ("cut", 3),
    ("cut_one_way", 3),
    ("isolate", 2),
    ("daemon", 4),
    ("failing_stop", 3),
    ("database", 2),
    ("restart", 2),
    ("by_hand", 3),
    *((kind, 1) for kind in MACHINE_FAULTS),
)
DEVICES = (("quick", 5), ("slow", 3), ("late", 2))
DAEMONS = ("crmd", "lrmd", "pengine", "heartbeat")
ASKS_S = "60"
"""How long an administrator waits for a command."""
APART_S = 3.0
"""The longest interval between two faults of a round."""


@dataclass(frozen=True, slots=True)
class SoakFault:
    """One fault of a round. It targets the database's node if `on_active` is set, and otherwise another node."""

    kind: str
    on_active: bool
    after_s: float
    lasts_s: float
    daemons: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Round:
    """The faults of one round, with the fencing and boot delays that apply during it."""

    number: int
    device: str
    device_s: float
    """The delay before a slow fence device acts, or before a late one replies."""
    boot_s: float
    faults: tuple[SoakFault, ...]

    def __str__(self) -> str:
        device = f"{self.device} device" + (f" ({self.device_s:.0f} s)" if self.device_s else "")
        return f"{' and '.join(map(describe, self.faults))}; {device}, boot in {self.boot_s:.0f} s"


def describe(fault: SoakFault) -> str:
    """Return a readable description of a fault."""
    where = "the active node" if fault.on_active else "another node"
    seconds = f"{fault.lasts_s:.1f} s"
    return {
        "power": f"power cut of {where}",
        "pause": f"{where} is paused for {seconds}",
        "cut": f"link between the active and another node cut for {seconds}",
        "cut_one_way": f"packets from {where} to one peer are dropped for {seconds}",
        "isolate": f"{where} is isolated for {seconds}",
        "daemon": f"{' and '.join(fault.daemons)} of {where} killed",
        "failing_stop": "the service fails to stop during a move",
        "database": "the database is killed",
        "restart": f"heartbeat stop on {where}",
        "by_hand": f"heartbeat stop on {where}, and a service is started there by hand",
        "late_interface": f"{where} reboots, and its interface appears {seconds} late",
        "recreated_interface": f"the interface of {where} is recreated",
        "bridged_address": f"the address of {where} moves to a bridge for {seconds}",
        "full_disk": f"the state disk of {where} is full for {seconds}",
        "read_only_disk": f"the state disk of {where} is read-only for {seconds}",
        "stalled_disk": f"the state disk of {where} stalls for {seconds}",
        "restored_snapshot": f"{where} is rolled back to a snapshot",
        "booted_clone": f"a clone of {where} boots",
    }[fault.kind]


def draw(seed: int, number: int, engine: Engine = "heartbeat") -> Round:
    """Return the faults and delays of a round."""
    rng = random.Random(f"{seed}, round {number}")
    device = weighted(rng, DEVICES)
    # Corosync does not start on a clone, which has another address.
    kinds = tuple(each for each in FAULTS if each[0] != "booted_clone" or engine != "corosync")
    faults = tuple(
        SoakFault(
            kind=weighted(rng, kinds),
            on_active=rng.random() < 0.7,
            after_s=rng.uniform(0, APART_S),
            lasts_s=rng.uniform(0.3, 8.0) if rng.random() < 0.8 else rng.uniform(8.0, 15.0),
            daemons=(rng.choice(DAEMONS),),
        )
        for _ in range(rng.choice((1, 1, 2)))
    )
    faults = next(((fault,) for fault in faults if fault.kind in COPY_FAULTS), faults)
    device_s = 0.0 if device == "quick" else rng.uniform(3, 12)
    return Round(number, device, device_s, rng.choice((1.0, 2.0, 4.0, 10.0)), faults)


class RoundRunner:
    """Injects the faults of one round into the soak cluster."""

    def __init__(self, site: Site, planned: Round) -> None:
        self._site = site
        self._lab = site.lab
        self._round = planned
        self._undo = Agenda()
        self._commands: list[subprocess.Popen[str]] = []

    def __str__(self) -> str:
        return str(self._round)

    def inject_faults(self) -> None:
        """Inject all faults and wait until they have ended. The round's fencing and boot delays remain in effect."""
        self._site.boot_s = self._round.boot_s
        self._lab.fencing_delay_s = self._round.device_s if self._round.device == "slow" else 0.0
        self._lab.fencing_late_s = self._round.device_s if self._round.device == "late" else 0.0
        for fault in self._round.faults:
            self._undo.wait(fault.after_s)
            with contextlib.suppress(*GONE):
                act = self._machine_fault if fault.kind in MACHINE_FAULTS else getattr(self, f"_{fault.kind}")
                act(fault, *self._nodes(fault))
        self._undo.wait_for_all()
        for command in self._commands:
            command.communicate()  # The command's effects belong to this round.
        self._site.kept_down.clear()

    def _later(self, fault: SoakFault, undo: Callable[[], object]) -> None:
        self._undo.after(fault.lasts_s, undo)

    def end(self) -> None:
        """Remove the round's fencing delays and move constraints after the cluster has recovered."""
        self._lab.fencing_delay_s = self._lab.fencing_late_s = 0.0
        self._clear(SERVICE)

    def _clear(self, resource: str) -> None:
        with contextlib.suppress(LabError, subprocess.TimeoutExpired):  # The cluster may not have recovered.
            next(iter(self._lab.nodes.values())).run(["crm", "resource", "clear", resource], check=False)

    def _nodes(self, fault: SoakFault) -> tuple[Node, Node]:
        """Return the fault's target node and one other node."""
        active = self._site.active() or next(iter(self._lab.nodes))
        others = [node for name, node in self._lab.nodes.items() if name != active]
        if fault.on_active:
            return self._lab[active], others[0]
        return others[0], self._lab[active]

    # Fault kinds

    def _machine_fault(self, fault: SoakFault, node: Node, _other: Node) -> None:
        if repair := self._site.machines.inject(fault.kind, node):
            self._later(fault, repair)

    def _power(self, _fault: SoakFault, node: Node, _other: Node) -> None:
        self._lab.power_cut(node.name)

    def _pause(self, fault: SoakFault, node: Node, _other: Node) -> None:
        self._later(fault, node.resume)
        node.pause()

    def _cut(self, fault: SoakFault, node: Node, other: Node) -> None:
        self._later(fault, self._lab.heal)
        self._lab.cut(node.name, other.name)

    def _cut_one_way(self, fault: SoakFault, node: Node, other: Node) -> None:
        self._later(fault, self._lab.heal)
        self._lab.cut(node.name, other.name, both=False)

    def _isolate(self, fault: SoakFault, node: Node, _other: Node) -> None:
        self._later(fault, self._lab.heal)
        for name, other in self._lab.nodes.items():
            if name != node.name and other.is_on:
                self._lab.cut(node.name, name)

    def _daemon(self, fault: SoakFault, node: Node, _other: Node) -> None:
        for daemon in fault.daemons:
            node.kill_daemon(daemon)

    def _failing_stop(self, fault: SoakFault, _node: Node, _other: Node) -> None:
        active = self._site.active()
        if not active:  # An earlier fault of this round has already stopped the service.
            return
        to = next(name for name in self._lab.nodes if name != active)
        told = self._lab.directory / "faults" / f"{MARKERS[0]}.stop.{active}"
        told.write_text("1\n")
        self._later(fault, lambda: told.unlink(missing_ok=True))
        self._commands.append(self._lab[active].spawn(["timeout", ASKS_S, "crm", "resource", "move", "service", to]))

    def _database(self, _fault: SoakFault, _node: Node, _other: Node) -> None:
        active = self._site.active()
        for pid, command in self._lab[active].processes() if active else ():
            if command and command[0].endswith("/postgres"):
                os.kill(pid, signal.SIGKILL)
                return

    def _restart(self, _fault: SoakFault, node: Node, _other: Node) -> None:
        self._commands.append(node.spawn(["timeout", ASKS_S, "heartbeat", "stop"]))

    def _by_hand(self, _fault: SoakFault, node: Node, _other: Node) -> None:
        self._site.kept_down.add(node.name)
        script = f"timeout {ASKS_S} heartbeat stop && touch /run/Logged-{MARKERS[0]}"
        self._commands.append(node.spawn(["sh", "-c", script]))
