"""Injects rounds of random faults into a lab cluster and repairs them.

A seed determines the faults and their order, but not when the daemons detect them. After each round,
`tests.drivers.testbed.recovery_checks` checks that the cluster has recovered.
"""

import contextlib
import random
import subprocess
import time
from collections.abc import Callable

from lab.namespaces.lab import Lab, boottime
from lab.namespaces.node import LabError, Node
from tests.drivers.testbed.fault_scheduling import GONE, Agenda, weighted
from tests.drivers.testbed.machine_faults import DISK_FAULTS, LINK_FAULTS, MACHINE_FAULTS, MachineFaults

DAEMONS = ("crmd", "lrmd", "pengine")
STOP_S_MAX = 60.0
"""How long `heartbeat stop` may take after all faults are repaired."""

WRITE_S_MAX = 60.0
AGENT_S = 2.0
"""The duration of each start and stop."""

FAULTS: tuple[tuple[str, int], ...] = (
    ("cut_power", 3),
    ("start_node", 5),
    ("stop_node", 2),
    ("stop_all", 1),
    ("kill_daemon", 5),
    ("kill_two_daemons", 3),
    ("kill_controller_repeatedly", 2),
    ("kill_heartbeat", 2),
    ("pause_node", 3),
    ("pause_daemon", 3),
    ("cut_one_way", 3),
    ("cut_both_ways", 2),
    ("isolate", 2),
    ("lose_packets", 2),
    ("set_standby", 2),
    ("write_configuration", 6),
    ("kill_resource", 3),
    ("break_agent", 2),
    *((kind, 2) for kind in (*LINK_FAULTS, *DISK_FAULTS)),
)
"""The kinds of fault and their relative frequencies."""

UNSAFE_WITHOUT_FENCING = frozenset(
    {"pause_node", "pause_daemon", "cut_one_way", "cut_both_ways", "isolate", "lose_packets", "kill_heartbeat"}
).union(LINK_FAULTS)
"""The faults that are expected to cause split brain if fencing is disabled."""


class Chaos:
    """Injects random faults into a lab's nodes and keeps a history of them for debugging."""

    def __init__(self, lab: Lab, rng: random.Random, resources: tuple[str, ...], *, fencing: bool) -> None:
        """Prepare a lab whose nodes have booted but not started. `resources` lists the `Logged` resources."""
        lab.slow_down_agents(AGENT_S)
        self.machines = MachineFaults(lab, lab.nodes)
        self._lab = lab
        self._rng = rng
        self._resources = resources
        self._fencing = fencing
        self._later = Agenda()
        self._commands: list[tuple[str, subprocess.Popen[str]]] = []
        self._writes: list[tuple[str, subprocess.Popen[str]]] = []
        self._numbers = 0
        self.acknowledged: list[str] = []
        """The names of the cluster options whose change was reported as successful."""
        self.history: list[str] = []

    def inject_faults(self, faults: int) -> None:
        """Inject the given number of faults, up to two seconds apart and sometimes simultaneously."""
        done = 0
        while done < faults:
            kind = weighted(self._rng, FAULTS)
            if not self._fencing and kind in UNSAFE_WITHOUT_FENCING:
                continue
            with contextlib.suppress(*GONE):
                done += self.inject(kind)
            if self._rng.random() < 0.7:
                self._later.wait(self._rng.uniform(0.05, 2.0))

    def inject(self, kind: str) -> bool:
        """Inject one of `FAULTS` or `MACHINE_FAULTS`, and return whether it found a target."""
        if what := self._machine_fault(kind) if kind in MACHINE_FAULTS else getattr(self, f"_{kind}")():
            self._note(f"{kind} {what}")
        return bool(what)

    def wait_for_repairs(self) -> None:
        """Let each temporary fault last for its whole duration."""
        self._later.wait_for_all()

    def repair_all(self) -> None:
        """Repair all faults, wait for pending commands, and start every node that is down.

        Raises LabError if a command still hangs after the repair.
        """
        self._note("all faults are repaired")
        self._later.do_all()
        self._lab.heal()
        for fault in (self._lab.directory / "faults").iterdir():
            fault.unlink()
        for node in self._lab.nodes.values():
            if node.is_on:
                _resume(node)
        self._await_commands()
        self.start_missing()

    def start_missing(self) -> None:
        """Power on and start every node that is down, as an operator would after fencing."""
        for node in self._lab.nodes.values():
            if not node.is_on or not node.daemon_pids("heartbeat"):
                self._note(f"the operator starts {node.name}")
                self._bring_up(node)

    def put_online(self) -> None:
        """Take all nodes out of standby. Call this after the cluster has re-formed."""
        for name, node in self._lab.nodes.items():
            node.run(["crm_attribute", "-N", name, "-n", "standby", "-D"], check=False)

    def _bring_up(self, node: Node) -> None:
        """Boot and start a node, retrying because a pending fencing operation may power it off again."""
        for _ in range(5):
            try:
                node.ensure_on()
                node.start()
                return
            except LabError as error:
                self._note(f"{node.name} is not up yet: {error}")
                time.sleep(1)
        raise LabError(f"cannot start {node.name}: {self.history[-1]}")

    def _await_commands(self) -> None:
        deadline = time.monotonic() + STOP_S_MAX
        for what, process in self._commands:
            try:
                process.communicate(timeout=max(0.1, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                process.kill()
                process.communicate()
                raise LabError(f"{what} timed out") from None
        self._commands.clear()
        deadline = time.monotonic() + WRITE_S_MAX
        for name, process in self._writes:
            try:
                said, _ = process.communicate(timeout=max(0.1, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                process.kill()
                process.communicate()
                raise LabError(f"setting the option {name} timed out") from None
            self._note(f"setting the option {name} exited with status {process.returncode} {said.strip()}")
            if process.returncode == 0:
                self.acknowledged.append(name)
        self._writes.clear()

    # Scheduling and choice of targets

    def _note(self, what: str) -> None:
        self.history.append(f"{boottime():.2f} {what}")

    def _after(self, seconds: float, what: str, act: Callable[[], object]) -> None:
        def perform() -> None:
            self._note(what)
            act()

        self._later.after(seconds, perform)

    def _choose(self, *, running: bool = True) -> Node | None:
        """Return a random node. With `running`, consider only nodes whose heartbeat daemon is running."""
        nodes = list(self._lab.nodes.values())
        if running:
            nodes = [node for node in nodes if node.is_on and node.daemon_pids("heartbeat")]
        return self._rng.choice(nodes) if nodes else None

    # Faults. Each method describes its target, or returns an empty string if it found none.

    def _cut_power(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        self._lab.power_cut(node.name)
        return node.name

    def _start_node(self) -> str:
        nodes = [node for node in self._lab.nodes.values() if not node.is_on or not node.daemon_pids("heartbeat")]
        if not nodes:
            return ""
        node = self._rng.choice(nodes)
        self._start(node)
        return node.name

    def _start(self, node: Node) -> None:
        node.ensure_on()
        self._commands.append((f"heartbeat start on {node.name}", node.spawn(["heartbeat", "start"])))

    def _machine_fault(self, kind: str) -> str:
        node = self._choose()
        if node is None or not (repair := self.machines.inject(kind, node)):
            return ""
        self._after(self._rng.uniform(3.0, 12.0), f"{kind} of {node.name} has ended", repair)
        if not node.daemon_pids("heartbeat"):
            self._start(node)
        return node.name

    def _stop_node(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        self._stop(node)
        return node.name

    def _stop_all(self) -> str:
        running = [node for node in self._lab.nodes.values() if node.is_on and node.daemon_pids("heartbeat")]
        for node in running:
            self._stop(node)
        return " ".join(node.name for node in running)

    def _stop(self, node: Node) -> None:
        self._commands.append((f"heartbeat stop on {node.name}", node.spawn(["heartbeat", "stop"])))

    def _kill_daemon(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        daemon = self._rng.choice(DAEMONS)
        return f"{daemon} ({node.kill_daemon(daemon)}) of {node.name}"

    def _kill_two_daemons(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        first, second = self._rng.sample(DAEMONS, 2)
        return f"{first} ({node.kill_daemon(first)}) and {second} ({node.kill_daemon(second)}) of {node.name}"

    def _kill_controller_repeatedly(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        times = self._rng.randint(2, 4)
        for _ in range(times):
            with contextlib.suppress(LabError):
                node.kill_daemon("crmd")
            self._later.wait(self._rng.uniform(0.1, 1.5))
        return f"{times} times on {node.name}"

    def _kill_heartbeat(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        return f"({node.kill_daemon('heartbeat')}) of {node.name}"

    def _pause_node(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        seconds = self._rng.uniform(0.2, 4.0)
        node.pause()
        self._after(seconds, f"{node.name} resumes", lambda: _resume(node))
        return f"{node.name} for {seconds:.1f} s"

    def _pause_daemon(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        daemon = self._rng.choice((*DAEMONS, "heartbeat"))
        seconds = self._rng.choice((self._rng.uniform(0.2, 3.0), 13.0))
        node.pause(daemon)
        self._after(seconds, f"{daemon} on {node.name} resumes", lambda: _resume(node))
        return f"{daemon} of {node.name} for {seconds:.1f} s"

    def _cut_one_way(self) -> str:
        return self._cut(both=False)

    def _cut_both_ways(self) -> str:
        return self._cut(both=True)

    def _cut(self, *, both: bool) -> str:
        on = [name for name, node in self._lab.nodes.items() if node.is_on]
        if len(on) < 2:
            return ""
        first, second = self._rng.sample(on, 2)
        self._lab.cut(first, second, both=both)
        self._heal_later()
        return f"{first} {second}"

    def _isolate(self) -> str:
        on = [name for name, node in self._lab.nodes.items() if node.is_on]
        if len(on) < 2:
            return ""
        alone = self._rng.choice(on)
        for other in on:
            if other != alone:
                self._lab.cut(alone, other)
        self._heal_later()
        return alone

    def _lose_packets(self) -> str:
        on = [name for name, node in self._lab.nodes.items() if node.is_on]
        if len(on) < 2:
            return ""
        first, second = self._rng.sample(on, 2)
        percent = self._rng.choice((10, 30, 60))
        self._lab.lose(first, second, percent)
        self._heal_later()
        return f"{percent} % from {first} to {second}"

    def _heal_later(self) -> None:
        self._after(self._rng.uniform(0.3, 5.0), "all links are restored", self._lab.heal)

    def _set_standby(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        target = self._rng.choice(list(self._lab.nodes))
        value = self._rng.choice(("on", "off"))
        self._commands.append(
            (
                f"crm_attribute on {node.name}",
                node.spawn(["crm_attribute", "-N", target, "-n", "standby", "-v", value]),
            )
        )
        return f"{target} {value} (requested on {node.name})"

    def _write_configuration(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        self._numbers += 1
        name = f"chaos-{self._numbers}"
        self._writes.append((name, node.spawn(["crm_attribute", "-t", "crm_config", "-n", name, "-v", "1"])))
        return f"{name} on {node.name}"

    def _kill_resource(self) -> str:
        node = self._choose()
        if node is None:
            return ""
        resource = self._rng.choice(self._resources)
        gone = node.run(["rm", f"/run/Logged-{resource}"], check=False).returncode == 0
        if gone:
            # Record a stop. If a probe finds the resource inactive, the cluster never runs the agent's stop action.
            self._lab.note(f"{boottime():.2f} {node.name} {resource} stop-end")
        return f"{resource} on {node.name}" if gone else ""

    def _break_agent(self) -> str:
        """Make an agent action fail or hang for a while.

        Without fencing, stop is excluded, because a failed stop would correctly block the resource.
        """
        actions = ("start", "monitor", "stop") if self._fencing else ("start", "monitor")
        action, what = self._rng.choice(actions), self._rng.choice(("1", "hang"))
        name = f"{self._rng.choice(self._resources)}.{action}"
        fault = self._lab.directory / "faults" / name
        fault.write_text(f"{what}\n")
        self._after(self._rng.uniform(0.5, 6.0), f"{name} is repaired", lambda: fault.unlink(missing_ok=True))
        return f"{name}: {what}"


def _resume(node: Node) -> None:
    """Send SIGCONT to the node's remaining processes."""
    with contextlib.suppress(LabError, ProcessLookupError):
        node.resume()
