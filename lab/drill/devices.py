"""Simulates the user's fence devices, which reach their configured targets over a separate network."""

from __future__ import annotations

from collections.abc import Callable, Generator

from cib.values.scalars import interval_ms_or, leading_integer
from lab.drill.model import SWITCH_NOTHING
from lab.drill.observer import DrillObserver
from lab.simulator.fence_devices import METADATA, Power
from lab.simulator.nodes.machine import SimulatedMachine
from lrmd.messages import Operation
from stonith.device import Device
from stonith.host_mapping import in_static_list, static_names
from stonith.power_off_times import PowerOffTimes

BOOT_MS = (20_000, 90_000)
FENCING_MS = 2_000
"""The assumed duration of a fencing operation if none has been observed."""
UNDER_WAY_MS = 500
"""How long before the power cut a device receives its command. It then proceeds even if the requester dies."""
DUMP_AWAITED_S = 60
_ASK_THE_NODE = ("ssh", "external/ssh", "suicide")
_OFF = ("off", "poweroff", "disable")
_ANSWER_MS = (5, 50)
_METADATA = METADATA["fence_sim"].replace(' authoritative="1"', "")
"""The fencer then decides by the agent's name whether its "off" proves that a node is down."""


class Devices(Power):
    """The simulated fence devices. A node stays off while at least one device has it powered off."""

    def __init__(self, observer: DrillObserver) -> None:
        super().__init__(observer.cluster)
        self._observer = observer
        self._commands = 0
        """The number of commands that a device has received and not yet executed."""

    @property
    def at_work(self) -> bool:
        """Whether a fencing operation is in progress."""
        runs = (run for each in self._cluster.all_machines.values() for run in each.resources.executions.values())
        return bool(self._commands) or any(run.program for run in runs)

    def has_power(self, node: str) -> bool:
        """Return whether no device or fault keeps the node powered off."""
        return not self._off[node]

    def keep_off(self, node: str) -> None:
        """Keep a node powered off until `restore` is called, even if a device powers it on."""
        self._off[node].add("")

    def ask(self, asking: SimulatedMachine, operation: Operation, done: Callable[[int, str], None]) -> None:
        """Simulate a fence agent on the node `asking`, and call `done(exit_code, output)` when it finishes."""
        cluster, world = self._cluster, self._cluster.world
        device = self._observer.model.devices.get(operation.secrets_of) or Device("", operation.agent.type, {})
        target = cluster.all_machines.get(operation.parameters.get("nodename", ""))
        action = operation.action

        def answer(code: int, output: str = "", after_ms: int = 0) -> None:
            world.after(after_ms or world.delay(*_ANSWER_MS), lambda: done(code, output))

        if action in ("metadata", "meta-data"):
            answer(0, _METADATA)
        elif action == device.command("list"):
            answer(0, "".join(f"{name},\n" for name in cluster.all_machines))
        elif target is None or action == device.command("monitor"):
            answer(0)
        elif action == device.command("status"):
            answer(*((0, "Status: ON") if target.powered else (2, "Status: OFF")))
        elif action == device.command("on"):
            self._switch_on(target, device)
            answer(0)
        elif device.only_listens:
            answer(
                1,
                "the node is not writing a crash dump",
                (leading_integer(device.parameters.get("timeout")) or DUMP_AWAITED_S) * 1000,
            )
        elif device.agent in SWITCH_NOTHING:
            answer(0)
        elif device.agent in _ASK_THE_NODE and not self._answers(asking, target):
            answer(1, f"{target.name} is not responding", FENCING_MS)
        elif self.failures_left > 0:
            self.failures_left -= 1
            answer(1, "the fence device is not responding", FENCING_MS)
        else:
            self._act(asking, target, device, operation, done)

    def _answers(self, asking: SimulatedMachine, target: SimulatedMachine) -> bool:
        return target.powered and not target.paused and self._cluster.network.passes(asking.name, target.name)

    def _act(
        self, asking: SimulatedMachine, target: SimulatedMachine, device: Device, operation: Operation,
        done: Callable[[int, str], None],
    ) -> None:  # fmt: skip
        world = self._cluster.world
        took_ms = self._took_ms(device, target.name)
        duration = int((took_ms or min(FENCING_MS, operation.timeout_ms // 4)) * self._observer.pace())
        if took_ms and duration > operation.timeout_ms:
            self._observer.report_timeout(
                device.id, f"the fencing of {target.name} by {device.id}", took_ms, operation.timeout_ms
            )
            return
        under_way_ms = min(UNDER_WAY_MS, duration)

        def agent() -> Generator[int]:
            yield duration - under_way_ms
            self._commands += 1
            world.after(under_way_ms, cut)

        def cut() -> None:
            self._commands -= 1
            self._observer.fenced(target, asking, device)
            self._off[target.name].add(device.id)
            target.power_off(f"fenced by {asking.name}")
            if operation.action not in _OFF:
                self._switch_on(target, device)
            done(0, "")

        asking.resources.run_program(operation, agent())

    def _took_ms(self, device: Device, target: str) -> int:
        """Return the measured time, or else the last fencing's duration without its delays, or 0 if it is unknown."""
        model = self._observer.model
        if measured_ms := model.power_off_times.get(target.lower(), PowerOffTimes()).longest_ms(device):
            return measured_ms
        delay_ms = device.delay_range_ms(target)[1]
        delay_ms += interval_ms_or(model.options.values.get("priority-fencing-delay"))
        # If several devices can fence the node, the duration cannot be attributed to one of them.
        is_its_own = sum(not static_names(each) or in_static_list(each, target) for each in model.devices.values()) == 1
        return max(0, model.fencings_ms.get(target, 0) - delay_ms) if is_its_own else 0

    def _switch_on(self, target: SimulatedMachine, device: Device) -> None:
        self._off[target.name].discard(device.id)
        self._cluster.boot_later(target, self._cluster.world.rng.randint(*BOOT_MS))
