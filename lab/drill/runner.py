"""Runs one seed of a random drill and reports the problems that remain once the cluster is stable.

A seed starts the cluster and runs several episodes. Each episode injects one fault into a stable cluster. In some
episodes the nodes are busy, a second fault occurs during the recovery, or the first fault ends early. All faults are
then repaired, and every service must recover without help. Failures are cleaned up before the next episode.
"""

from __future__ import annotations

import dataclasses
import random
from collections.abc import Iterator

from msgspec.structs import replace

from lab.drill.devices import Devices
from lab.drill.faults import OF_AGENTS, Fault, Faults, kinds_for
from lab.drill.model import ClusterModel, configured_name
from lab.drill.observer import ACTION_VERBS, AgentAction, DrillObserver
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.world import BOOT_OFFSET_MS, World
from manage.common.durations import human_duration
from manage.drill.failover_forecast import abbreviated_list
from manage.drill.random_messages import Played
from manage.state.simulation.placement_explanation import describe_causes, remedies_for
from pengine.constants import CLONE
from pengine.explain.availability_types import Service, ServicePart
from pengine.explain.explanation_types import PartView
from pengine.explain.resource_placement import NothingToExplain, explain
from pengine.explain.service_availability import services
from pengine.local_timezone import process_zone
from pengine.scheduler import Outcome, schedule
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack

EPISODES = 3
POLL_MS = 500
QUIET_MS = 5_000
"""How long a cluster must be inactive to be considered stable, in addition to the timeouts in ha.cf."""
PATIENCE_MS = 600_000
"""How long a service may be down without any recovery action, in addition to the configured timeouts."""
EXPIRY_AWAITED_MS = 3_600_000
LOCATIONS_SHOWN = 12
_OF_THE_FAULT = frozenset({"no-usable-node", "offline", "standby", "shutdown", "unclean", "unclean-fenced", "absent"})
_FAILURES = frozenset({"migration-threshold", "failed-there"})
_OF_SPARE_INSTANCES = ("clone-max", "clone-surplus", "clone-taken")
"""These three collections contain kinds of placement reasons from the scheduler."""


def simulate_seed(model: ClusterModel, seed: int, *, whole: bool = False) -> Played:
    """Simulate one seed. With `whole`, the result includes the complete timeline of every episode."""
    scenario = dataclasses.replace(model.scenario, seed=seed, is_known_safe=False)
    make_cluster = SimulatedCluster if scenario.corosync is None else CorosyncCluster
    cluster = make_cluster(World(seed, traced=False), scenario, model.content)
    for machine in cluster.all_machines.values():
        machine.clock_error_ms = model.now * 1000 - BOOT_OFFSET_MS
        machine.disk.power_off_times = model.power_off_times
    observer = DrillObserver(model, cluster)
    cluster.observers.append(observer)
    cluster.agent_behaviour = observer.begin_operation
    cluster.power = devices = Devices(observer)
    course = _SeedRun(observer, devices, seed)
    try:
        course.run()
    except Exception as error:
        # An exception in a core would crash its daemon. Here it ends the seed and is reported as a finding.
        text = (
            "internal error in Pacekeeper or its simulator (not a configuration problem): "
            f"{type(error).__name__}: {error}"
        )
        observer.has_root_cause = False
        cause = f"{type(error).__name__} {getattr(error, 'number', '')}"
        observer.add_finding(
            "defect", cause, "", text, "please report this bug, and include the seed and the output of 'crm report'"
        )
    # A timeout is reported in advance, so extend its timeline to show the consequences.
    findings = (
        replace(e, chain=observer.timeline_of(e.subject)) if e.kind == "timeout" else e for e in observer.findings
    )
    chains = tuple(map(tuple, observer.chains)) if whole else ()
    return Played(seed, observer.world.now, tuple(course.kinds), tuple(findings), course.absent, chains)


class _SeedRun:
    """The run of one drill seed.

    Faults and delays use separate random generators, so a seed keeps its faults when durations change.
    """

    def __init__(self, observer: DrillObserver, devices: Devices, seed: int) -> None:
        self._observer, self._devices, cluster = observer, devices, observer.cluster
        self._cluster, self._model, self._world, self._seed = cluster, self._observer.model, cluster.world, seed
        self.kinds: list[str] = []
        self.absent: dict[str, str] = {}
        self._services: list[Service] = []
        """The services that started before the first fault."""
        scenario, options = cluster.scenario, self._observer.model.options
        self._quiet_ms = QUIET_MS + scenario.deadtime_ms + scenario.stop_grace_ms + options.transition_delay_ms
        self._quiet_ms += scenario.corosync.device_ms if scenario.corosync is not None else 0
        expiry_ms = max(each.settings.failure_timeout_ms for each in self._model.primitives.values())
        self._patience_ms = PATIENCE_MS + self._quiet_ms + scenario.initdead_ms + options.stonith_timeout_ms
        self._patience_ms += min(expiry_ms, EXPIRY_AWAITED_MS)

    def run(self) -> None:
        """Run the episodes, stopping early if a finding leaves the cluster damaged."""
        self._start()
        kinds = kinds_for(self._model)
        for number in range(EPISODES):
            if self._observer.has_root_cause or not self._services:
                break
            rng = random.Random(f"episode {number} of {self._seed}")
            # The first episodes of consecutive seeds cycle through all fault kinds, so that each is tried alone.
            self._episode(
                rng, kinds, rng.choice(kinds) if number else kinds[self._seed % len(kinds)], is_plain=not number
            )
        if any(each.kind == "timeout" for each in self._observer.findings):
            self._run_until_stable(is_patient=False)

    def _start(self) -> None:
        cluster = self._cluster
        self._observer.add_event("all nodes are powered on")
        cluster.arbiter.start()
        for machine in cluster.all_machines.values():
            self._world.after(self._world.rng.randint(0, 2_000), machine.power_on)
        initdead_at = self._world.now + cluster.scenario.initdead_ms
        while self._world.now < initdead_at and not self._has_all_members():
            self._world.run(self._world.now + POLL_MS)
        self._run_until_stable(self._model.options.dc_deadtime_ms)
        outcome = self._decision()
        if outcome is None:
            self.absent = dict.fromkeys(self._model.primitives, "the nodes do not form a cluster")
            return
        found = read_cluster(outcome.cluster.state, outcome.cluster.now)
        for each in services(found, lambda: (outcome.cluster, outcome.graph), dated=False):
            if (part := self._missing(each)) is not None:
                self.absent[each.name] = self._why_down(part, outcome)[1]
            elif each.parts:
                self._services.append(each)

    def _episode(self, rng: random.Random, kinds: list[str], kind: str, *, is_plain: bool) -> None:
        faults = Faults(self._observer, self._devices, rng)
        self._observer.begin_episode()
        self._record_locations()
        is_busy, twist = rng.random() < 1 / 3, "" if is_plain else rng.choice(("", "second", "second", "short"))
        soon_ms = rng.randint(0, rng.choice((1, 3)) * self._quiet_ms)
        if is_busy:
            self._observer.is_busy = True
            self._observer.add_event("the nodes are under load: operations take up to twice as long")
        fault = faults.inject(kind)
        if fault is None:
            self._observer.chains.pop()
            return
        self.kinds.append(kind)
        if fault.unwatched:
            self._unwatched(fault)
            return
        if twist:
            self._run(soon_ms)
        if twist == "second":
            second = rng.choice([each for each in kinds if each not in OF_AGENTS])
            self.kinds += [second] * (faults.inject(second) is not None)
            self._run_until_stable(rng.randint(0, 60_000), is_patient=False)
        elif not twist:
            self._run_until_stable(max(fault.noticed_ms, rng.randint(0, 60_000)), is_patient=fault.is_survived)
            if fault.is_survived:
                self._check_services(f"when {fault.text}")
        if not self._observer.has_root_cause:
            self._recover(faults, fault, is_alone=not twist)

    def _recover(self, faults: Faults, fault: Fault, *, is_alone: bool) -> None:
        cluster = self._cluster
        if faults.any_lasts:
            self._observer.add_event(
                "all faults are repaired: every node is powered on and online, and the network works"
            )
        before = len(self._observer.actions)
        self._observer.without_quorum.clear()
        faults.end()
        if faults.in_standby:
            self._run_until_stable(is_patient=False)
            faults.end_standby()
        self._run_until_stable(max(0, self._observer.began + fault.noticed_ms - self._world.now))
        self._check_services("after all faults are repaired")
        # The simulated quorum device may withdraw its vote briefly. The configuration is not to blame for that.
        if is_alone and fault.node and self._observer.without_quorum <= {fault.node}:
            self._check_restarts(self._observer.actions[before:], fault.node)
        if not self._observer.has_root_cause and self._has_failures():
            self._observer.add_event("an administrator cleans up the failures")
            cluster.clients.cleanup()
            self._run_until_stable()
            self._check_services("after all faults are repaired and all failures are cleaned up")

    # Waiting

    def _run(self, duration_ms: int) -> None:
        end = self._world.now + duration_ms
        while self._world.now < end and not self._observer.is_looping:
            self._world.run(min(end, self._world.now + POLL_MS))

    def _run_until_stable(self, at_least_ms: int = 0, *, is_patient: bool = True) -> None:
        """Run until the cluster is stable. With `is_patient`, wait much longer while a service is still down."""
        world = self._world
        self._run(at_least_ms)
        self._observer.last_activity_at = max(self._observer.last_activity_at, world.now - self._quiet_ms // 2)
        while not self._observer.is_looping:
            self._run(POLL_MS)
            quiet_ms = world.now - self._observer.last_activity_at
            if self._is_at_work():
                self._observer.last_activity_at = world.now
            elif quiet_ms >= self._patience_ms or (quiet_ms >= self._quiet_ms and not (is_patient and self._waits())):
                return

    def _is_at_work(self) -> bool:
        awake = (each for each in self._cluster.all_machines.values() if not each.paused)
        runs = (run for each in awake for run in each.resources.executions.values())
        return self._devices.at_work or any(run.operation.action in ACTION_VERBS for run in runs)

    def _waits(self) -> bool:
        """Return whether a node is still booting, the DC is still busy, or a service is still down."""
        cluster = self._cluster
        if self._observer.has_root_cause:
            return False
        machines = [*cluster.machines.values(), *(each for each in cluster.remotes.values() if not each.launcher)]
        if any(not each.powered and cluster.power.has_power(each.name) for each in machines):
            return True
        state = dc.controller_state() if (dc := self._dc()) is not None else None
        if state is None or not state.idle or any(self._missing(each) for each in self._judged()):
            return True
        # A node that boots in isolation may still disturb its peers when initdead expires.
        since = self._world.now - cluster.scenario.initdead_ms - self._quiet_ms
        return any(
            self._observer.booted_at.get(name, since) > since for name in cluster.machines.keys() - state.members
        )

    # The actual state of the cluster

    def _judged(self) -> Iterator[Service]:
        unjudged = self._model.unjudged
        return (each for each in self._services if all(unjudged.isdisjoint(part.primitives) for part in each.parts))

    def _places(self, part: ServicePart) -> list[str]:
        return [
            machine.name
            for machine in self._cluster.all_machines.values()
            for resource, state in machine.resources.active.items()
            if resource.startswith(part.primitives) and configured_name(resource) in part.primitives
            if state == "started"
            and not machine.paused
            and (not part.promoted or resource in machine.resources.promoted)
        ]

    def _missing(self, service: Service) -> ServicePart | None:
        return next((part for part in service.parts if not self._places(part)), None)

    def _record_locations(self) -> None:
        for service in self._services[:LOCATIONS_SHOWN]:
            part = service.parts[0]
            role = "is promoted" if part.promoted else "runs"
            self._observer.add_event(
                f"{service.name} {role} on {abbreviated_list(self._places(part)) or 'no node'}", part.name
            )

    def _dc(self) -> SimulatedMachine | None:
        """Return the DC. If there are several, prefer the DC with quorum, then the DC with the most members."""
        states = ((each, each.controller_state()) for each in self._cluster.machines.values() if not each.paused)
        acting = [(s.quorate, len(s.members), each.name) for each, s in states if s is not None and s.dc == each.name]
        return self._cluster.machines[max(acting)[2]] if acting else None

    def _has_all_members(self) -> bool:
        state = dc.controller_state() if (dc := self._dc()) is not None else None
        return state is not None and state.quorate and len(state.members) == len(self._cluster.machines)

    def _decision(self) -> Outcome | None:
        dc = self._dc()
        if dc is None or dc.controller is None:
            return None
        state = unpack(dc.controller.core.document.copy(), process_zone(), as_run=True)
        return schedule(state, dc.wall_seconds(self._world.now))

    def _has_failures(self) -> bool:
        dc = self._dc()
        root = dc.controller.core.document.root if dc is not None and dc.controller is not None else None
        return root is not None and bool(root.xpath("status//nvpair[starts-with(@name, 'fail-count-')]"))

    # Findings

    def _check_services(self, when: str) -> None:
        down = [(each, part) for each in self._judged() if (part := self._missing(each)) is not None]
        if not down or self._observer.has_root_cause:
            return
        outcome = self._decision()
        minutes = (self._world.now - self._observer.last_activity_at) // 60_000
        self._observer.add_event(f"no resource has been started for {human_duration(minutes * 60)}")
        for service, part in down:
            cause, why, mends = self._why_down(part, outcome)
            self._observer.add_finding(
                "down", cause, service.name, f"{service.name} stays down {when}: {why}", *mends, about=part.name
            )
        self._observer.has_root_cause = True

    def _why_down(self, part: ServicePart, outcome: Outcome | None) -> tuple[str, str, list[str]]:
        """Return the cause code, the explanation and the advice for a resource that stays down."""
        if outcome is None:
            return "no DC", "the cluster has no DC", []
        decided = outcome.cluster
        if not decided.quorate and decided.quorum_policy != "ignore":
            ring = self._cluster.scenario.corosync
            is_bare = ring is not None and len(ring.node_ids) == 2 and not (ring.two_node or ring.device_votes)
            mends = ["set 'two_node: 1' in corosync.conf, or add a quorum device"] * is_bare
            return "quorum", "no partition has quorum", mends
        unclean = [node.name for node in decided.nodes if node.unclean and not node.is_guest]
        if unclean and decided.options.fencing_enabled:
            mend = f"add a fence device for {abbreviated_list(unclean)} with 'crm cluster fence-setup'"
            return "fencing", f"recovery is blocked because {abbreviated_list(unclean)} cannot be fenced", [mend]
        try:
            views = explain(decided, part.name).parts
        except NothingToExplain:
            views = []
        for view in sorted(views, key=lambda view: any(each.kind in _OF_SPARE_INSTANCES for each in view.causes)):
            impossible = [reason for action in view.actions for reason in action.impossible]
            if view.verdict == "starts":
                view = replace(view, causes=impossible)
            causes = [view.promotion] if part.promoted and view.promotion and view.target else view.causes
            if causes:
                lasting = [each for each in causes if each.kind not in _OF_THE_FAULT]
                cause = " ".join(sorted({each.kind for each in lasting}))
                return cause, describe_causes(replace(view, causes=causes)), self._advice(replace(view, causes=lasting))
        return "unknown", f"{part.name} is assigned to a node, but its start is waiting for another action", []

    def _advice(self, view: PartView) -> list[str]:
        """Return configuration changes that would prevent the outage.

        A cleanup is omitted because it helps only once.
        """
        kinds = {each.kind for each in view.causes}
        if "stop-failure" in kinds or "blocked" in kinds:
            return [] if self._cluster.scenario.fencing else ["set up fencing with 'crm cluster fence-setup'"]
        ways = [
            each.text
            for each in remedies_for(replace(view, causes=[c for c in view.causes if c.kind not in _FAILURES]))
        ]
        again = f"to retry automatically, run 'crm resource meta {configured_name(view.id)} set failure-timeout 5min'"
        return ways + [again] * bool(kinds & _FAILURES)

    def _unwatched(self, fault: Fault) -> None:
        name = fault.unwatched
        before = len(self._observer.actions)
        self._run_until_stable(60_000, is_patient=False)
        if all(deed.name != name for deed in self._observer.actions[before:]):
            mend = f"remove enabled=false from the monitors of {name}, and do not set default-monitor=false"
            self._observer.add_finding(
                "unnoticed", "", name, f"{fault.text}, and no monitor detects the failure", mend, about=name
            )
        self._observer.has_root_cause = True

    def _check_restarts(self, deeds: list[AgentAction], back: str) -> None:
        """Report resources that restarted in place when the node `back` rejoined, although no related
        resource moved.
        """
        undone = {"stop": "start", "demote": "promote", "migrate_to": ""}
        falls = [(place, deed) for place, deed in enumerate(deeds) if deed.task in undone and deed.node != back]
        moved = {
            self._model.tied_to(deed.name)
            for place, deed in falls
            if deed._replace(task=undone[deed.task]) not in deeds[place:]
        }
        for _, deed in falls:
            if deed.task == "stop" and (tied := self._model.tied_to(deed.name)) not in moved:
                text = f"{deed.name} is restarted unnecessarily on {deed.node} when {back} rejoins"
                top = self._model.primitives[deed.name].top()
                is_whole = top.kind == CLONE and not top.settings.interleave
                mends = [f"run 'crm resource meta {top.id} set interleave true'"] * is_whole
                self._observer.add_finding("restart", tied, deed.name, text, *mends, about=deed.name)
