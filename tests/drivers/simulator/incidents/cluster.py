"""Runs the episodes of an incident test. Each has up to five unrelated actions and several harmless changes."""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import replace

from crmd.incidents.recorder import PAUSE_MS
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.scenario import Features, Scenario
from lab.simulator.world import BOOT_OFFSET_MS, World
from tests.drivers.simulator.combined import features, layout
from tests.drivers.simulator.combined.cluster import CombinedCluster, CombinedOnCorosync
from tests.drivers.simulator.incidents.actions import OF_NODES, OF_SERVICES, Action, Actions
from tests.drivers.simulator.incidents.observer import IncidentLog
from tests.drivers.simulator.incidents.oracle import Episode, Tally
from tests.drivers.simulator.incidents.services import CHECKED, RULE, service_of

SPREAD_MS = 1_500
"""The actions of an episode begin within this time."""
DETECTION_MS = 4_000
"""Every monitor runs within this time."""
SAMPLE_MS = 10
SLOW_AGENT_MS = (1_000, 3_000)
PEER_DELAYS_MS = (0, PAUSE_MS // 5, 300)
"""With the second delay, a member reads its CIB after it has joined the DC, but before a node's loss is recorded."""


def run_seed(seed: int, rounds: int, tally: Tally, *, verbose: bool = False) -> World:
    """Run a seed and add its verdicts to the tally. Raises InvariantBroken like any other simulation."""
    drawn = features.make(seed)
    assert drawn.features is not None
    has = Features(bundle=drawn.features.bundle, promotable=drawn.features.promotable, migration=False, join=False)
    services = (*drawn.services, CHECKED, "mail", "dns")
    scenario = replace(drawn, features=has, services=services, fencing=True, devices="switch", large=False)
    world = World(seed, verbose=verbose)
    (_OnCorosync if scenario.corosync else IncidentCluster)(world, scenario).play(rounds, tally)
    return world


class IncidentCluster(CombinedCluster):
    """A cluster whose controllers record incidents."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        content = layout.configuration(scenario).replace(b"</constraints>", f"{RULE}</constraints>".encode())
        super().__init__(world, scenario, content)
        self._log = IncidentLog(self)
        self._chance = random.Random(f"incidents of {scenario.seed}")
        self._actions = Actions(self, self._chance)
        self._episodes = [Episode(0, ())]
        self._active: set[tuple[str, str]] = set()

    def boot_later(self, machine: SimulatedMachine, delay_ms: int) -> None:
        """Leave a fenced node off, so that its return is an action of its own."""

    def resource_changed(self, machine: SimulatedMachine, resource: str) -> None:
        """Sample the resources at every change, so that even brief stops are recorded. Promotions are only polled."""
        super().resource_changed(machine, resource)
        self._sample()

    def play(self, rounds: int, tally: Tally) -> None:
        """Start the cluster, disturb and repair it repeatedly, and judge the incidents."""
        self.power_on()
        self._settle("the first start")
        self._keep_sampling()
        usual = self.tempo.agents
        slow = usual | dict.fromkeys(("start", "stop", "promote", "demote"), SLOW_AGENT_MS)
        for _ in range(rounds):
            self.tempo.agents = self._chance.choice((usual, slow))
            actions = self._draw()
            self._delay_peers(self._chance.choice(PEER_DELAYS_MS))
            self._run(actions)
            self._delay_peers(0)
            for action in actions:
                if action.repair is not None:
                    self._run([action.repair])
            if not all(each.is_planned for each in actions):
                self._run([self._actions.cleanup()])
            self._settle("the repairs")
        incidents, now = self._log.incidents(), BOOT_OFFSET_MS + self.world.now
        outages = [o for records in self._log.ended.values() for each in records if each.is_whole for o in each.outages]
        ends = [*(each.began for each in self._episodes[2:]), self.world.now]
        for episode, end in zip(self._episodes[1:], ends, strict=True):
            within = [each for each in incidents if episode.began <= each.began - BOOT_OFFSET_MS < end]
            label = f"seed {self.world.seed} at {episode.began / 1000:.1f} s"
            tally.judge(label, episode, within, now)
            tally.judge_recoveries(
                label, episode, [o for o in outages if episode.began <= o.back_at - BOOT_OFFSET_MS < end]
            )
        for incident in incidents:
            self.world.trace("incident", repr(incident))

    def _delay_peers(self, delay_ms: int) -> None:
        for name in self.machines:
            self.network.slow(name, delay_ms)

    def _draw(self) -> list[Action]:
        """Return up to five actions that concern different services."""
        rng, present = self._chance, Episode(0, (), self._active)
        actions: list[Action] = []
        for kind in (rng.choice(OF_NODES + OF_SERVICES), *rng.sample(OF_SERVICES, 4)):
            new: Action | None = getattr(self._actions, kind)()
            if new is not None and all(present.reach(new).isdisjoint(present.reach(each)) for each in actions):
                actions.append(new)
        return actions

    def _run(self, actions: Sequence[Action]) -> None:
        rng, episode = self._chance, Episode(self.world.now, actions, set(self._active))
        self._episodes.append(episode)
        affected = {name for each in actions for name in episode.reach(each)}
        unaffected = sorted({service_of(name) for _, name in self._active} - affected)
        # A refresh during a membership change can interrupt a service, so it is not a harmless decoy.
        may_refresh = all(not each.node and each.kind not in ("join", "online") for each in actions)
        for action in actions:
            delay_ms = rng.randint(200, SPREAD_MS)
            self.world.trace("action", f"{action.kind} in {delay_ms} ms: {action.causes}")
            self.world.after(delay_ms, action.perform)
            for offset_ms in (rng.randint(-20, 20), rng.randint(-200, 2_000)):
                self.world.after(delay_ms + offset_ms, self._actions.decoy(unaffected if may_refresh else ()))
        is_slow = any((each.node and not each.is_planned) or each.kind == "join" for each in actions)
        self.world.run(self.world.now + SPREAD_MS + DETECTION_MS + is_slow * 6 * self.scenario.deadtime_ms)
        if any(each.kind == "join" for each in actions):
            self._wait_for(self._is_idle, 90_000)
        self._wait_for(self._is_quiet, 40_000)
        states = (each.controller_state() for each in self.machines.values())
        episode.has_quorum = any(state is not None and state.quorate for state in states)

    def _is_quiet(self) -> bool:
        states = (each.controller_state() for each in self.machines.values() if each.controller is not None)
        guest_is_missing = any(each.launcher and not each.owner for each in self.remotes.values())
        return all(state is not None and state.idle for state in states) and not guest_is_missing

    def _sample(self) -> None:
        active = {each for each in self.instances() if each[1] not in self.scenario.fence_devices}
        self._episodes[-1].active |= active
        self._episodes[-1].ended |= self._active - active
        self._episodes[-1].started |= active - self._active
        self._active = active

    def _keep_sampling(self) -> None:
        self._sample()
        self.world.after(SAMPLE_MS, self._keep_sampling)


class _OnCorosync(IncidentCluster, CombinedOnCorosync):
    pass
