"""Watch the power status of the members, to bar wrong devices and to recognise a node that is switched off.

Each node is watched by the next member in name order, which shares every result with all members. The load on a device
is therefore independent of the cluster's size. See "Watching the power" in docs/design/fencing.md.
"""

from collections.abc import Collection, Mapping

from ipc.log.record import Note
from ipc.time_units import Milliseconds
from stonith.agent_call_queue import DeviceRun, DeviceRuns
from stonith.bmc_ownership import is_bmc
from stonith.device import Device
from stonith.device_bars import DeviceBars, describe_bar, power_source
from stonith.device_registry import DeviceRegistry
from stonith.events import FencedAlive, FencerEffect, PowerTested, SendFencer, TargetDown
from stonith.fencing_plan import Alternative, configured_device_sets
from stonith.history import FencingHistory
from stonith.host_mapping import may_fence
from stonith.messages import PowerReading, PowerSource, PowerState, ShareRecords
from stonith.power_agents import OFF
from stonith.power_answers import PowerAnswers
from stonith.power_polls import INTERVAL_MS, PowerPolls

RECENT_MS = 3 * INTERVAL_MS + 20_000
"""How long an "on" makes a device's "off" count as evidence. This tolerates two failed polls."""
_FIRST_POLL_MS = 1000
_STAGGER_MS = 500
"""The time between the polls of two members, which may share a device that has one session."""
_STATES: dict[int | None, PowerState] = {0: PowerState.ON, OFF: PowerState.OFF}
_FEW_SILENT = 4
"""A minority that has lost more members than this queries none of them, because it could not fence them."""


class PowerWatch:
    """Decides which devices this node queries, and draws conclusions from the answers that any member receives."""

    def __init__(
        self, node: str, registry: DeviceRegistry, runs: DeviceRuns, history: FencingHistory, out: list[FencerEffect]
    ) -> None:
        self._history = history
        self.answers = PowerAnswers()
        self.bars = DeviceBars()
        self._node = node
        self._registry = registry
        self._out = out
        self._polls = PowerPolls(registry, runs, out)
        self._devices: dict[str, Device] = {}
        self._levels: dict[str, list[list[Device]]] = {}
        """The cached result of `_levels_of`."""
        self._members: tuple[str, ...] = (node,)
        self._lives: Mapping[str, int] = {}
        self._silent: tuple[str, ...] = ()
        self._on: dict[PowerSource, tuple[int, Milliseconds]] = {}
        """The generation and time of each device's last "on"."""
        self._cut: dict[PowerSource, int] = {}
        """The generation for which a fencing has switched off each power supply."""
        self._off: set[str] = set()
        """The nodes whose devices have proved during their current silence that they are off."""
        self._reported: set[str] = set()
        """The silent members that were reported as `TargetDown`."""
        self._own_states: dict[str, PowerState] = {}
        """The answers of this node's own BMC devices since all other members fell silent."""

    # Configuration and membership

    def devices_changed(self) -> None:
        """Discard the answers of changed devices, and query all devices again soon."""
        before, self._devices = self._devices, {device.id: device for device in self._registry.devices}
        for device in before.values():
            if self._devices.get(device.id) != device:
                self.answers.forget_device(device.id)
        self._on = {source: each for source, each in self._on.items() if source.device in self._devices}
        self._levels.clear()
        self.bars.configure(self._registry.devices)
        self._polls.restart()

    def members_changed(self, members: tuple[str, ...], lives: Mapping[str, int]) -> None:
        """Query the devices again soon after a node has joined, because it has none of the earlier answers.

        This kills the running queries, so no answer about an earlier incarnation counts for the new one.
        """
        stayed = [name for name in members if name in self._members and lives.get(name) == self._lives.get(name)]
        self._members = tuple(sorted(members))
        self._lives = lives
        self._silent = tuple(name for name in self._silent if name in stayed)
        for name in members:
            if name not in stayed:
                self._forget_silence(name)
                self._polls.restart()
        self.bars.keep_holders(stayed)
        self._share_bars()

    def silence_changed(self, silent: Collection[str]) -> None:
        """Record which members are silent."""
        before, self._silent = self._silent, tuple(name for name in self._members if name in silent)
        for name in set(before).symmetric_difference(self._silent):
            self._forget_silence(name)

    def _forget_silence(self, name: str) -> None:
        self.answers.forget_target(name)
        self._off.discard(name)
        self._reported.discard(name)
        self._own_states.clear()

    # Polls

    def advance(self, job_targets: set[str], now: Milliseconds) -> None:
        """Report the silent members that are down, and start or stop queries.

        A fenced member is reported only once it is silent, so that a survivor still receives the record and reboots.
        No query uses a device that may be needed for one of `job_targets`, or for another member's fencing.
        """
        for name in self._silent:
            is_down = name in self._off or self._history.is_fenced(name, self._lives.get(name, 0))
            if is_down and name not in self._reported:
                self._reported.add(name)
                self._out.append(TargetDown(name, self._lives.get(name, 0)))
        wanted = [*self._own_queries(), *self._wanted_queries()]
        self._check_own_state(now)
        targets = job_targets | self._history.pending_targets() if wanted else ()
        blocked = {device.id for device, _ in wanted if any(may_fence(device, target) for target in targets)}
        place = sum(name < self._node for name in self._members)
        first_at = Milliseconds(now + _FIRST_POLL_MS + place * _STAGGER_MS % INTERVAL_MS)
        urgent = (*self._silent, self._node) if self._silent else ()
        for device, target in self._polls.advance(wanted, urgent, blocked, first_at, now):
            self._publish(device, target, self._lives.get(target, 0), PowerState.ASKED, 0, now)

    def _own_queries(self) -> list[tuple[Device, str]]:
        """Return the BMC devices to ask about this node. Each is asked once, to leave it free for a real fencing."""
        if not self._registry.configuration.watches_power or not 0 < len(self._silent) == len(self._members) - 1:
            return []
        own = {device.id: device for level in self._levels_of(self._node) for device in level if is_bmc(device)}
        return [
            (device, self._node)
            for device in own.values()
            if device.id not in self._own_states and self._registry.reports_power(device)
            if not self.bars.is_barred(device, self._node)
        ]

    def _check_own_state(self, now: Milliseconds) -> None:
        """Give up if this node is isolated and its BMC says "off", because the others are about to trust that answer.

        The only peer takes nothing over if it is off itself.
        """
        device = next((name for name, state in self._own_states.items() if state is PowerState.OFF), None)
        if device is None or not self._silent:
            return
        peer = self._silent[0]
        bmcs = (each for each in self._devices.values() if is_bmc(each))
        if len(self._members) > 2 or any(self.answers.is_on(each, peer, now) for each in bmcs):
            self._own_states[device] = PowerState.DOWN
            reason = (
                f"its own fence device {device} reports it as off, so the other nodes may start its resources. "
                "The BMC is faulty, or the device has the address of another node's BMC"
            )
            self._out.append(FencedAlive(reason))

    def _wanted_queries(self) -> list[tuple[Device, str]]:
        if not self._registry.configuration.watches_power or not self._devices:
            return []
        heard = [name for name in self._members if name not in self._silent]
        if len(self._silent) > max(_FEW_SILENT, len(heard)):
            return []
        previous = max((name for name in heard if name < self._node), default=heard[-1])

        def is_watched(name: str) -> bool:
            return previous <= name < self._node if previous < self._node else not self._node <= name < previous

        wanted = {
            (device.id, name): device
            for name in filter(is_watched, self._members)
            if name != self._node
            for level in self._levels_of(name)
            for device in level
        }
        wanted |= {
            (bar.device, bar.target): self._devices[bar.device]
            for bar in self.bars.active
            if bar.target not in self._members and is_watched(bar.target)
        }
        return [(device, name) for (_, name), device in wanted.items() if self._registry.reports_power(device)]

    def _levels_of(self, target: str) -> list[list[Device]]:
        if target not in self._levels:
            self._levels[target] = configured_device_sets(self._registry.configuration, target)
        return self._levels[target]

    # Answers

    def run_ended(self, run: DeviceRun, exit_code: int | None, output: str, now: Milliseconds) -> None:
        """Learn from the result of any agent call of the fencer."""
        if run.purpose == "poll":
            self._polls.ended(run, exit_code, output, now)
        if self._devices.get(run.device.id) != run.device or not self._registry.reports_power(run.device):
            return
        life = self._lives.get(run.target, 0)
        if run.action == "off" and exit_code == 0 and self._is_one_of_several(run.device, run.target):
            self._publish(run.device, run.target, life, PowerState.CUT, 0, now)
        if run.action != "status":
            return
        state = _STATES.get(exit_code, PowerState.FAILED)
        if state.is_answer:
            self.answers.record_duration(run.device.id, run.took_ms(now))
        if run.purpose == "poll" and run.target == self._node:
            self._own_states[run.device.id] = state
        elif run.purpose == "poll" or run.target not in self._members:
            self._publish(run.device, run.target, life, state, run.took_ms(now), now)
            self._check_off(run.device, run.target, now)

    def _is_one_of_several(self, device: Device, target: str) -> bool:
        return all(len(level) > 1 for level in self._levels_of(target) if device in level)

    def tested(self, event: PowerTested, now: Milliseconds) -> None:
        """Learn from a `status` call of a fence device test, or from a check of the local sbd daemon."""
        device = event.device
        if device.is_sbd:
            is_own = event.target == self._node and self._devices.get(device.id) == device
            is_news = is_own and event.is_on == self.bars.is_barred(device, self._node)
        else:
            is_news = self._registry.reports_power(device)
        if is_news:
            state = PowerState.ON if event.is_on else PowerState.OFF
            self._publish(device, event.target, event.life, state, 0, now)

    def _check_off(self, device: Device, target: str, now: Milliseconds) -> None:
        if target in self._silent and target not in self._off:
            level = next((each for each in self._levels_of(target) if self._proves_off(each, target, now)), None)
            if level is not None:
                text = f"{target} is silent and switched off according to {', '.join(each.id for each in level)}"
                self._out.append(Note("warning", "fence.found_off", text, {"target": target}))
                self._publish(device, target, self._lives.get(target, 0), PowerState.DOWN, 0, now)

    def _proves_off(self, level: list[Device], target: str, now: Milliseconds) -> bool:
        return all(
            self.answers.is_repeatedly_off(device, target)
            and self._registry.is_authoritative(device)
            and self._was_on(device, target, now)
            and not self.bars.is_barred(device, target)
            for device in level
        )

    def _was_on(self, device: Device, target: str, now: Milliseconds) -> bool:
        """Return whether the device has recently reported the target's last known incarnation as on."""
        life, at = self._on.get(power_source(device, target), (None, now))
        return life == self._lives.get(target, 0) and now - at <= RECENT_MS

    def _publish(
        self, device: Device, target: str, life: int, state: PowerState, took_ms: int, now: Milliseconds
    ) -> None:
        reading = PowerReading(power_source(device, target), life, state, took_ms)
        self._send((), ShareRecords((), power=reading))
        self._learn(reading, now)

    def received(self, sender: str, message: ShareRecords, now: Milliseconds) -> None:
        """Learn from another member's readings and bars. A restarted controller gets this node's bars."""
        if message.power is not None:
            self._learn(message.power, now)
        if message.barred:
            self.add_bars(message.barred, sender)
        if message.asks:
            self._share_bars((sender,))

    def _learn(self, reading: PowerReading, now: Milliseconds) -> None:
        source, state = reading.source, reading.state
        target = source.target
        if state is PowerState.ON:
            self._on[source] = (reading.life, now)
            self._cut.pop(source, None)
            if self.bars.lift(source):
                text = f"{source.device} works for {target}, and is used to fence it again"
                self._out.append(Note("notice", "fence.unbarred", text, {"device": source.device, "target": target}))
        if reading.life != self._lives.get(target, 0):
            return
        if state is PowerState.CUT:
            self._cut[source] = reading.life
        elif target == self._node:
            # This incarnation ran before the query started, and is running after the answer.
            if state is PowerState.OFF and self._cut.get(source) != reading.life:
                self.add_bars((source,), self._node)
        elif target in self._silent or target not in self._members:
            device = self._devices.get(source.device)
            if state is PowerState.DOWN:
                self._off.add(target)
            elif device is not None and source == power_source(device, target):
                self.answers.record(source.device, target, state, reading.took_ms, now)

    # Bars

    def add_bars(self, bars: tuple[PowerSource, ...], holder: str) -> None:
        """Adopt the bars of the member `holder`, and confirm new ones to all members."""
        new = self.bars.add(bars, holder)
        for bar in new:
            text = self._describe_bar(bar.device, bar.target)
            self._out.append(Note("error", "fence.barred", text, {"device": bar.device, "target": bar.target}))
        if new:
            self._send((), ShareRecords((), barred=tuple(new)))

    def _describe_bar(self, device: str, target: str) -> str:
        return describe_bar(device, target, is_sbd=device in self._devices and self._devices[device].is_sbd)

    def _share_bars(self, to: tuple[str, ...] = ()) -> None:
        if self.bars.active:
            self._send(to, ShareRecords((), barred=self.bars.active))

    def _send(self, to: tuple[str, ...], message: ShareRecords) -> None:
        if len(self._members) > 1:
            self._out.append(SendFencer(to, message))

    # Fencing

    def unanswering_devices(self, target: str, now: Milliseconds) -> list[str]:
        """Return the devices that are known to reach `target`, but whose query would now delay the other devices."""
        silent = (device for device in self._devices.values() if self.answers.is_unanswered(device, target, now))
        return [device.id for device in silent if self._was_on(device, target, now)]

    def revise_plan(
        self, plan: list[Alternative], target: str, now: Milliseconds
    ) -> tuple[list[Alternative], list[str]]:
        """Return a plan to fence `target` without the barred devices, and the reasons for omitting them.

        A level that has proved the target to be off comes first, because that node writes no crash dump. A level with
        a device that does not answer comes last, unless the level also waits for a crash dump.
        """

        def rank(alternative: Alternative) -> int:
            devices = [step.device for step in alternative]
            if self._proves_off(devices, target, now) and all(self.answers.is_off(d, target, now) for d in devices):
                return 0
            is_unanswered = any(self.answers.is_unanswered(device, target, now) for device in devices)
            return 2 if is_unanswered and not any(device.only_listens for device in devices) else 1

        barred = {step.device.id: None for each in plan for step in each if self.bars.is_barred(step.device, target)}
        usable = [each for each in plan if not any(step.device.id in barred for step in each)]
        return sorted(usable, key=rank), [self._describe_bar(device, target) for device in barred]
