"""Predicts the effect of losing each node, pair of nodes, link, fencing device or arbiter.

Resource placement comes from the scheduler. All other values are estimates from past observations.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from itertools import combinations
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.configuration import cluster_options
from cib.document import Document
from cib.values.scalars import node_name_key
from manage.common.suggested_fix import Remedy, advise
from manage.configuration.checks.fencing_check import devices_for, unreached_nodes
from manage.drill import remediation_advice
from manage.drill.failover_simulation import (
    ACTIVATING,
    FailoverSimulation,
    SimulatedOperation,
    SimulationResult,
    merge_partitions,
)
from manage.drill.forecast_inputs import Evidence, operations_in_status
from manage.drill.quorum import TWO_NODES
from manage.drill.recovery_time_estimates import Durations, observed_timeline
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.resources.replication.promotable_instances import running_instances
from manage.resources.replication.replica_sync_state import Sync, judge_replicas
from manage.state.simulation.placement_explanation import describe_causes, remedies_for
from manage.state.status.failover_readiness import start_risks
from pengine.document.cluster_state import ClusterState
from pengine.explain.availability_types import ServicePart
from pengine.explain.explanation_types import PartView, Reason
from pengine.explain.resource_placement import NothingToExplain, explain
from pengine.gc_pause import paused_gc
from pengine.isolated_stops import stop_times
from pengine.local_timezone import process_zone
from pengine.unpack import unpack_once
from stonith.timeline import NodeFailure
from stonith.unfenceable_nodes import nodes_without_fencing

PAIRS_UP_TO = 8
"""The largest cluster for which pairs of nodes are simulated by default. 32 nodes have 496 pairs."""
LEVELS = (WRONG, RISK, WELL)

Trouble = tuple[str, Remedy]
"""A description of a problem and the advice that resolves it."""
Kind = Literal["node", "pair", "link", "device", "arbiter"]


class Arrival(Struct, frozen=True):
    """A predicted start or promotion of a primitive on a node."""

    resource: str
    node: str
    task: str
    last_at: int
    """When this operation last succeeded on the node, in seconds since the epoch. 0 if it was never observed."""
    took_ms: int
    replica: str = ""
    """For a promotion: the evidence about the instance's data, or the reason why there is none."""
    is_in_step: bool = True
    """False unless a promoted instance is known to have the current data."""
    sync: Sync | None = None
    """For a promotion: the instance's replication state."""


class Fate(Struct, frozen=True):
    """The predicted outcome for a service that a failure affects."""

    service: str
    before: tuple[str, ...]
    after: tuple[str, ...]
    """The nodes that run the service after recovery. Empty if it stays down."""
    away_ms: int
    """The estimated downtime. Operations that were never observed count as 0."""
    arrivals: tuple[Arrival, ...] = ()
    why: str = ""
    """The reason why the service stays down."""
    hosts: dict[str, str] = {}
    """The predicted host of each bundle node in `after`."""
    kept: tuple[str, ...] = ()
    """The nodes in `after` on which the service runs without interruption."""


class Loss(Struct, frozen=True):
    """The prediction for one failure scenario, which is one row of the drill's table."""

    kind: Kind
    names: tuple[str, ...]
    level: str
    """`wrong` if a service stays down, `risk` if recovery is uncertain or no redundancy remains, otherwise `well`."""
    fates: tuple[Fate, ...] = ()
    fenced: tuple[str, ...] = ()
    device: str = ""
    """The last test result of the required fencing devices: `answered`, `failed`, `not asked`, `watchdog` or `none`.

    Empty if no fencing is needed.
    """
    device_at: int = 0
    """The time of the last fencing device test, in seconds since the epoch."""
    remarks: tuple[str, ...] = ()
    mends: tuple[str, ...] = ()
    """The advice as text. It is never empty unless the level is `well`."""
    going_on: tuple[Fate, ...] = ()
    """The clones that remain available while their instances start or stop on the surviving nodes."""
    remedies: tuple[Remedy, ...] = ()
    """The advice of `mends`, with its commands as separate fields."""

    @property
    def title(self) -> str:
        """The name of the scenario, such as `n1`, `n1 + n2` or `link eth0`."""
        if self.kind == "device" and self.names[1:]:  # A row of `forecast_output.table_rows`
            return f"any of {len(self.names)} devices"
        return " + ".join(self.names) if self.kind in ("node", "pair") else f"{self.kind} {self.names[0]}"

    @property
    def down(self) -> list[str]:
        """The services that stay down."""
        return [each.service for each in self.fates if not each.after]


class Forecast(Struct, frozen=True):
    """The predictions for all failure scenarios, the most useful first.

    Single failures that leave a service down come first. Then come the node failures that cause a failover, the other
    single failures, and the failures of two nodes together. Within each group, the worst case comes first.
    """

    state: str
    """The version of the CIB on which the predictions are based."""
    at: int
    losses: tuple[Loss, ...]
    starts_since: int
    """The time since which resource starts have been recorded, or 0 if only the CIB status was available."""
    left_out: tuple[str, ...]
    """Notes on the aspects that the predictions do not cover."""
    omitted: tuple[str, ...] = ()
    """The services that the predictions omit because they are down or not monitored."""


class Forecaster:
    """Predicts the effects of failures for one CIB."""

    def __init__(self, document: Document, evidence: Evidence, now: int, state: ClusterState | None = None) -> None:
        """Prepare the simulation. Raises Failure if the scheduler cannot process the CIB.

        If `state` is given, it is the scheduler's input, and the document is not unpacked.
        """
        self._document, self._evidence, self._now = document, evidence, now
        options = cluster_options(document)
        with paused_gc():
            state = state or unpack_once(document.root, process_zone(), as_run=is_of_pacekeeper(document.root))
            self.rehearsal = FailoverSimulation(state, now, options.node_action_limit)
        self._cluster = cluster = self.rehearsal.cluster
        self._stop_times: dict[str, dict[str, int]] = {}
        self._primitives = {each.base_id: each for each in cluster.by_id.values() if not each.children}
        self._voters = [node.name for node in cluster.nodes if not node.is_remote_kind]
        self._votes = evidence.quorum_rules(self._voters)
        self._arbiter = "" if evidence.is_arbiter_silent else evidence.arbiter
        """The name of the arbiter, or an empty string if there is none or it is not responding."""
        self.nodes = [node.name for node in cluster.nodes if node.online and not node.is_guest]
        """The online cluster and remote nodes, whose failure is simulated."""
        self.guests = [node.name for node in cluster.nodes if node.online and node.is_guest]
        """Guest and bundle nodes. They have no row, but `predict_node_loss` accepts them."""
        self.replicas = judge_replicas(list(running_instances(cluster)), evidence.readings)
        self._replica_on = {(each.instance.resource, each.instance.node): each for each in self.replicas}
        self._members = [name for name in self.nodes if name in self._voters]
        self._containers = self.rehearsal.containers
        self._served = [each for each in self.rehearsal.services if each.is_served]
        self._part_of = {name: part.name for each in self._served for part in each.parts for name in part.containers}
        self._fences = cluster.options.fencing_enabled
        has_race = len(self._voters) == TWO_NODES and self._votes.two_node and not self._arbiter
        timeline = observed_timeline(document, evidence, has_fence_race=has_race)
        self._fencing = timeline.fencing
        self._durations = Durations(operations_in_status(document), evidence, timeline, cluster)
        self._unreached = self._unreached_without(()) if self._fences else []

    def forecast(self, *, pairs: bool | None = None) -> Forecast:
        """Predict the outcome of all failure scenarios.

        `pairs` selects whether to include the simultaneous failure of two nodes. If `pairs` is None, these scenarios
        are included only for a small cluster.
        """
        left_out = list(self._limitations())
        losses = [self.predict_node_loss(name) for name in self.nodes]
        if pairs or (pairs is None and len(self.nodes) <= PAIRS_UP_TO):
            both = combinations(self.nodes, 2)
            losses += [self.predict_node_loss(*each) for each in both if not set(each).issuperset(self._members)]
        elif len(self.nodes) > TWO_NODES:
            left_out.append(
                "simultaneous failures of two nodes were not simulated. To include them, run 'crm cluster "
                "drill --pairs'"
            )
        losses += [*self._link_failures(), *self._device_failures(), *self._arbiter_failure()]
        since = min((each.since for each in self._evidence.starts if each.since), default=0)
        ranked = tuple(sorted(losses, key=_rank))
        return Forecast(str(self._document.version), self._now, ranked, since, (*left_out,), self._unserved())

    def _unserved(self) -> tuple[str, ...]:
        return tuple(each.name for each in self.rehearsal.services if not each.is_served and each.state != "off")

    def _limitations(self) -> Iterator[str]:
        if not self.nodes:
            yield "no node failures were simulated, because no node is online in this CIB"
        if unserved := self._unserved():
            yield f"services that were omitted because they are down or not monitored: {abbreviated_list(unserved)}"
        if self._evidence.messaging is None:
            yield "link status, arbiter status and fencing test results are available only from a running cluster"
        elif self._evidence.messaging.engine == "corosync" and self._evidence.votes is None:
            yield (
                "corosync.conf was not read. The prediction assumes one vote per node, and that a two-node "
                "cluster keeps quorum with one node"
            )
        if not self._evidence.deadtime_ms:
            yield "the downtime estimates exclude the time needed to detect the failure"
        if not self._evidence.msgwait_s and any(each.is_sbd for each in self._fencing.devices):
            yield "the downtime estimates exclude SBD's msgwait, because no SBD disk was read"
        if self._fences and self._evidence.deadtime_ms and (delays := self._hang_delays()):
            yield f"the downtime estimates assume that a node is switched off. If it hangs instead, add {delays}"

    def _hang_delays(self) -> str:
        """Describe how much longer a failover takes if a member hangs. The result is empty if it takes no longer."""
        fenceable = (name for name in self._members if name not in self._unreached)
        seconds = {name: round(self._durations.hang_delay_ms(name) / 1000) for name in fenceable}
        if not any(each > 0 for each in seconds.values()):
            return ""
        if len(seconds) > TWO_NODES:
            return f"up to {max(seconds.values())} s"
        return " and ".join(f"{each} s for {name}" for name, each in seconds.items() if each > 0)

    # nodes

    def predict_node_loss(self, *lost: str, failure: NodeFailure = "off") -> Loss:
        """Predict the outcome if the given nodes fail at the same time and stay down."""
        left = [name for name in self._members if name not in lost]
        if not left:
            fates = tuple(Fate(each.name, each.nodes, (), 0, why="no cluster node remains") for each in self._served)
            loss = Loss("pair" if lost[1:] else "node", lost, WRONG if fates else WELL, fates)
            return _advised(loss, [self._quorum_advice(len(self._members))] if fates else [])
        with paused_gc():
            durations = self._durations.after(failure, lost)
            unnoticed_ms = max((self._delay_ms(name, lost, durations) for name in lost), default=0)
            return self._assess(lost, self._rehearse(lost, durations, quorate=self._has_quorum(left)), unnoticed_ms)

    def _rehearse(self, lost: Collection[str], durations: Durations, *, quorate: bool) -> SimulationResult:
        return self.rehearsal.simulate_loss(
            lost, durations.estimate, quorate=quorate, unfenceable=self._unfenceable(lost)
        )

    def keeps_quorum(self, *lost: str) -> bool:
        """Return whether the remaining members have quorum without the given nodes."""
        return self._evidence.keeps_quorum(self._cluster, lost)

    def _has_quorum(self, left: Collection[str]) -> bool:
        return self.keeps_quorum(*(name for name in self._members if name not in left))

    def _quorum_advice(self, lost: int) -> Remedy:
        """Return advice that would let the cluster keep quorum after `lost` members fail."""
        if away := [name for name in self._voters if name not in self._members]:
            return advise(f"Bring {', '.join(away)} back into the cluster", "crm cluster start", on=", ".join(away))
        if self._evidence.is_arbiter_silent and self._evidence.votes is not None:
            return self._arbiter_advice()
        if len(self._voters) == 1:
            return remediation_advice.add_nodes(TWO_NODES)
        if len(self._voters) == 2 * lost and self._evidence.votes is not None:
            return remediation_advice.QUORUM_DEVICE
        if len(self._voters) > 2 * lost:
            return remediation_advice.EQUAL_VOTES
        return remediation_advice.add_nodes(2 * lost + 1)

    def _arbiter_advice(self) -> Remedy:
        return advise(f"Check that the arbiter {self._evidence.arbiter} is running and reachable")

    def _assess(self, lost: tuple[str, ...], ending: SimulationResult, unnoticed_ms: int) -> Loss:
        fates, going_on = self._service_outcomes(ending, unnoticed_ms)
        unfenced = [name for name in lost if name in self._unfenceable(lost)]
        device, device_at = ("none", 0) if unfenced else self._fence_test_result(ending.fenced, lost)
        troubles = list(self._recovery_blockers(lost, unfenced, ending))
        ways: list[Remedy] = []
        if not troubles:
            fates = list(self._explained(fates, ending, ways))
        arrivals = [each for fate in fates for each in fate.arrivals]
        troubles += self._dangers(lost, ending, fates, device)
        # The advice about risks comes first, because the text output shows only the first few lines of advice.
        ways[:0] = (advice for _, advice in troubles)
        is_untried = any(not each.last_at for each in arrivals)
        if is_untried and not ways:
            ways.append(remediation_advice.try_failover(lost))
        level = WRONG if any(not each.after for each in fates) else RISK if troubles or is_untried else WELL
        fates.sort(key=lambda each: (bool(each.after), -each.away_ms))
        loss = Loss(
            "pair" if lost[1:] else "node", lost, level, tuple(fates), tuple(ending.fenced), device, device_at,
            tuple(dict.fromkeys(remark for remark, _ in troubles)), going_on=tuple(going_on),
        )  # fmt: skip
        return _advised(loss, ways)

    def _recovery_blockers(
        self, lost: Collection[str], unfenced: list[str], ending: SimulationResult
    ) -> Iterator[Trouble]:
        """Yield the problems that block all recovery: nodes that cannot be fenced, and loss of quorum."""
        if unfenced:
            yield (
                f"no device can fence {', '.join(unfenced)}, so failover waits until an administrator "
                "confirms the fencing manually",
                remediation_advice.add_device(", ".join(unfenced)),
            )
        if not ending.quorate and self._cluster.quorum_policy != "ignore":
            yield "the remaining nodes would have no quorum", self._quorum_advice(len(set(lost) & set(self._members)))

    def _dangers(
        self, lost: Collection[str], ending: SimulationResult, fates: list[Fate], device: str
    ) -> Iterator[Trouble]:
        """Yield the risks of the scheduler's recovery plan, such as overload or promotion of an outdated replica."""
        if others := [name for name in ending.fenced if name not in lost]:
            mend = advise(f"Allow the resources that {', '.join(others)} depends on to run on another node")
            if not ending.quorate:
                mend = remediation_advice.STOP_WITHOUT_QUORUM
            yield f"{', '.join(others)} would also be fenced", mend
        yield from self._overloaded(ending)
        if device == "failed":
            yield (
                f"no fencing device for {', '.join(ending.fenced)} passed its last test, and failover cannot "
                "proceed without fencing",
                remediation_advice.REPAIR_DEVICE,
            )
        yield from (promotion_risk(fate, each) for fate in fates for each in fate.arrivals if not each.is_in_step)
        starts = ((each.resource, each.node) for fate in fates for each in fate.arrivals if each.task == "start")
        yield from start_risks(self._evidence.failover, starts)
        status = self._evidence.messaging
        if status is not None and len(self._voters) == len(self._members) == TWO_NODES and not self._arbiter:
            pings = [link for link in status.links if link.name.startswith("ping ")]
            is_alone = all(name in lost for name in self._members if name != status.node)
            if is_alone and pings and not any(link.peers_heard for link in pings):
                yield (
                    f"{status.node} cannot reach any ping node. If its peer can reach a ping node, "
                    f"{status.node} would consider itself isolated",
                    advise(
                        f"Check why {status.node} gets no reply from the address in the ha.cf line '{pings[0].name}'"
                    ),
                )

    def _service_outcomes(self, ending: SimulationResult, unnoticed_ms: int) -> tuple[list[Fate], list[Fate]]:
        """Return the predicted outcome for each interrupted service. Recovery begins after `unnoticed_ms`.

        Clones that stay available are included if their instances change.
        """
        operations: dict[str, list[SimulatedOperation]] = {}
        for operation in ending.operations:
            operations.setdefault(self._part_of.get(operation.resource, operation.resource), []).append(operation)
        away = ending.gone.union(ending.fenced)
        fates: list[Fate] = []
        going_on: list[Fate] = []
        for service in self._served:
            if not any(part.name in operations or not away.isdisjoint(part.nodes) for part in service.parts):
                continue
            places = [ending.places.nodes_of_part(part) for part in service.parts]
            if not all(places):
                fates.append(Fate(service.name, service.nodes, (), 0))
                continue
            nodes = frozenset().union(*places)
            untouched = [_untouched(part, ending, operations.get(part.name, ())) for part in service.parts]
            hit = [part for part, kept in zip(service.parts, untouched, strict=True) if not kept]
            if not hit and nodes == set(service.nodes) - ending.gone == set().union(*untouched):
                continue
            after = tuple(sorted(nodes, key=node_name_key))
            containers = {name: self._containers[name] for name in after if name in self._containers}
            hosts = {
                name: min(ending.places.nodes_of(each, promoted=False), default="") for name, each in containers.items()
            }
            # A bundle node keeps its name on any host, but its container may never have run on the new host.
            risen = (*(containers.values() if hit else ()), *(part.name for part in hit))
            rising = (
                operation for name in risen for operation in operations.get(name, ()) if operation.task in ACTIVATING
            )
            arrivals = tuple(dict.fromkeys(self._arrival(operation, ending) for operation in rising))
            away_ms = _downtime_ms(hit, ending, operations, unnoticed_ms + self._stop_delay_ms(hit, ending.gone))
            stays = tuple(name for name in after if all(name in each for each in untouched))
            fate = Fate(service.name, service.nodes, after, away_ms, arrivals, hosts=hosts, kept=stays)
            (fates if hit else going_on).append(fate)
        return fates, going_on

    def _stop_delay_ms(self, parts: list[ServicePart], lost: Collection[str]) -> int:
        """Return how long the recovery of a service waits for the stop timeouts on lost nodes that are not fenced."""
        if self._fences or not self._evidence.waits_for_stops:
            return 0
        status = self._evidence.messaging
        has_ping = status is not None and any(link.name.startswith("ping ") for link in status.links)
        both_halves_run = len(self._members) == TWO_NODES and not (self._arbiter or has_ping)
        delays = [0]
        for name in {name for part in parts for name in part.nodes if name in lost}:
            node = self._cluster.node_by_name[name.lower()]
            if node.is_guest or (both_halves_run and not node.is_remote_kind):
                continue
            if name not in self._stop_times:
                active = [each.name for service in self._served for each in service.parts if name in each.nodes]
                self._stop_times[name] = stop_times(self._cluster.state, self._now, name, active)
            stop_ms = max(self._stop_times[name].get(part.name, 0) for part in parts)
            delays.append(self._durations.stop_delay(stop_ms, remote=node.is_remote_kind))
        return max(delays)

    def _delay_ms(self, name: str, lost: Collection[str], durations: Durations) -> int:
        """Return how long the loss of one node delays recovery."""
        node = self._cluster.node_by_name[name.lower()]
        if name in self._containers:
            return 0  # the host's executor sees a container exit
        delay_ms = durations.recovery_delay(name, remote=node.is_remote_kind, fences=self._fences or node.is_guest)
        if node.connection is None or name not in self._unreached:
            return delay_ms
        # Recovery waits while each member tries to connect to a remote node that cannot be fenced.
        if owner := next((each.name for each in node.connection.found.running_on if each.name in lost), None):
            delay_ms = durations.recovery_delay(owner, remote=False, fences=True)
        return delay_ms + durations.connection_attempts(sum(each not in lost for each in self._members))

    def _arrival(self, operation: SimulatedOperation, ending: SimulationResult) -> Arrival:
        task = "promote" if operation.task == "promote" else "start"
        last = self._durations.last(operation.resource, operation.node, task)
        found = Arrival(
            operation.resource, operation.node, task, *((last.at, last.took_ms) if last is not None else (0, 0))
        )
        if task != "promote":
            return found
        sync, detail = self._sync_of(operation.resource, operation.node, ending)
        return replace(found, replica=detail, is_in_step=sync.has_all_data, sync=sync)

    def _sync_of(self, resource: str, node: str, ending: SimulationResult) -> tuple[Sync, str]:
        """Return whether a promotable instance has current data after a simulated failover, as a state and an
        explanation.

        The state of a newly started instance is unknown. For example, a bundle replica does not take its data along
        when it moves.
        """
        replica = self._replica_on.get((resource, node))
        is_new = any((each.task, each.resource, each.node) == ("start", resource, node) for each in ending.operations)
        if replica is None or is_new:
            return Sync.UNKNOWN, "the instance would be newly started, and its storage may be empty or outdated"
        return replica.sync_at_promotion, replica.detail

    def _explained(self, fates: list[Fate], ending: SimulationResult, mends: list[Remedy]) -> Iterator[Fate]:
        wanted = {each.service for each in fates if not each.after}
        parts = {each.name: each.parts for each in self._served if each.name in wanted}
        for fate in fates:
            missing = (p for p in parts.get(fate.service, ()) if not ending.places.nodes_of_part(p))
            part = next(missing, None)
            why, ways = (self._why_unpromoted(part, ending) or _why_down(part, ending)) if part else ("", [])
            if part is not None and not ways:
                ways = [advise(f"Find out what keeps {part.name} off the other nodes", "crm explain", part.name)]
            mends += ways
            yield replace(fate, why=why)

    def _why_unpromoted(self, part: ServicePart, ending: SimulationResult) -> tuple[str, list[Remedy]] | None:
        """Explain why no surviving instance of a resource can be promoted, and suggest a fix.

        The scheduler's output does not explain this case, because it contains no actions for these instances.
        """
        left = sorted(ending.places.nodes_of(part.name, promoted=False))
        if not (part.promoted and left):
            return None
        running = [self._replica_on[part.name, name] for name in left if (part.name, name) in self._replica_on]
        if any((each.instance.promotion_score or 0) > 0 for each in running if each.instance.node not in ending.gone):
            return None
        said = ", ".join(f"{name}: {self._sync_of(part.name, name, ending)[1]}" for name in left)
        return f"no remaining instance has a positive promotion score ({said})", [
            remediation_advice.catch_up(part.name, ", ".join(left))
        ]

    def _overloaded(self, ending: SimulationResult) -> Iterator[Trouble]:
        """Yield the nodes whose capacity would be exceeded because the placement strategy ignores utilization."""
        if self._cluster.options.placement_strategy != "default":
            return
        targets = {operation.node for operation in ending.operations if operation.task in ACTIVATING}
        used: dict[str, Counter[str]] = {}
        for name, primitive in self._primitives.items():
            for node in ending.places.nodes_of(name, promoted=False) & targets if primitive.utilization else ():
                used.setdefault(node, Counter()).update(primitive.utilization)
        for node, needs in sorted(used.items()):
            has = self._cluster.node_by_name[node.lower()].utilization
            for kind in (kind for kind in sorted(needs) if needs[kind] > has.get(kind, needs[kind])):
                yield (
                    f"{node} would have too little {kind}: {needs[kind]} required, {has[kind]} available",
                    remediation_advice.add_capacity(node, kind),
                )

    def _fence_test_result(self, fenced: Collection[str], lost: Collection[str]) -> tuple[str, int]:
        """Return the result and time of the last test of the fence devices for the node `fenced`.

        Only tests by surviving nodes, those not in `lost`, are considered.
        """
        targets = [name for name in fenced if devices_for(self._fencing, name)]
        if not targets:
            return ("watchdog" if fenced else ""), 0
        checks = [each for each in self._evidence.checks if each.checked_at and each.node not in lost]
        if not checks:
            return "not asked", 0
        answers = {each.node: each.answers for each in checks}
        failed = nodes_without_fencing(targets, self._fencing.levels, answers)
        if failed and not nodes_without_fencing(targets, self._fencing.levels, answers, self._fencing.devices):
            return "not asked", 0  # a device was added or changed after the last test
        return "failed" if failed else "answered", max(each.checked_at for each in checks)

    # fencing devices, links and the arbiter

    def _unfenceable(self, lost: Collection[str]) -> list[str]:
        """Return the nodes that could not be fenced after the `lost` nodes fail.

        A partition that has quorum can still be too small to rely on watchdog fencing.
        """
        left = [name for name in self._members if name not in lost]
        needed = len(self._voters) + (not self._votes.device_arbitrates)
        if not self._fences or 2 * len(left) >= needed or not self._has_quorum(left):
            return self._unreached
        return sorted({*self._unreached, *unreached_nodes(self._fencing, [], self._voters)})

    def _unreached_without(self, devices: Collection[str]) -> list[str]:
        left = tuple(each for each in self._fencing.devices if each.id not in devices)
        return unreached_nodes(replace(self._fencing, devices=left), self._voters, self.nodes)

    def _device_failures(self) -> Iterator[Loss]:
        failed = {one.device for each in self._evidence.checks for one in each.answers if not one.ok}
        for device in self._fencing.devices if self._fences else ():
            before = self._unreached_without(failed - {device.id}) if failed else self._unreached
            bare = [name for name in self._unreached_without({*failed, device.id}) if name not in before]
            checks = [each for each in self._evidence.checks if any(one.device == device.id for one in each.answers)]
            is_good = device.id not in failed
            said = "not asked" if not checks else "answered" if is_good else "failed"
            troubles = [] if is_good else [("the device failed its last test", remediation_advice.REPAIR_DEVICE)]
            if bare:
                remark = f"no other device can fence {', '.join(bare)}, so services could not fail over from there"
                troubles.append((remark, remediation_advice.SECOND_DEVICE))
            at = max((each.checked_at for each in checks), default=0)
            yield _with_problems(Loss("device", (device.id,), WELL, device=said, device_at=at), RISK, troubles)

    def _link_failures(self) -> Iterator[Loss]:
        """Predict the outcome if each of this node's cluster links fails. Links on the same interface fail together."""
        status = self._evidence.messaging
        heard: dict[str, set[str]] = {}
        for link in status.links if status is not None else ():
            kind, *rest = link.name.split()
            if kind != "ping":
                name = rest[0] if rest and kind.rstrip("6") in ("ucast", "mcast", "bcast") else kind
                heard.setdefault(name, set()).update(link.peers_heard)
        peers = [name for name in self._members if status is not None and name != status.node]
        for name in heard if peers else ():
            others = [other for other in heard if other != name]
            cut = [peer for peer in peers if peer in heard[name] and not any(peer in heard[each] for each in others)]
            mend = remediation_advice.SECOND_LINK
            if others:
                mend = advise(
                    f"Find out why {', '.join(cut)} cannot be reached on {', '.join(others)}",
                    "crm cluster check",
                )
            found = self._split(cut, mend) if cut else Loss("link", (), WELL)
            yield replace(found, kind="link", names=(name,))

    def _split(self, cut: list[str], mend: Remedy) -> Loss:
        """Predict the outcome of a network partition that isolates each node in `cut` from all others while it keeps
        running.
        """
        near = [name for name in self._members if name not in cut]
        policy = self._cluster.quorum_policy
        if sum(self._has_quorum(side) for side in (near, *([name] for name in cut))) > 1:
            return self._race(mend)
        if self._has_quorum(near):
            found = self.predict_node_loss(*cut, failure="hang")
            remark = f"{', '.join(cut)} cannot be reached on any other link"
        elif winner := next((name for name in cut if self._has_quorum([name])), None):
            found = self.predict_node_loss(*(name for name in self._members if name != winner), failure="hang")
            remark = f"the cluster would be partitioned, and {winner} would keep quorum"
        else:
            found = self._without_quorum([near, *([name] for name in cut)])
            remark = f"no partition would have quorum (no-quorum-policy={policy})"
            if policy == "ignore" and self._fences:
                return _with_problems(found, WRONG, [(f"{remark}, and the nodes would fence each other", mend)])
            if policy != "ignore":
                return _with_problems(found, RISK, [(remark, mend)])
        if not self._fences and policy in ("ignore", "freeze"):
            twice = (
                f"without fencing, and with no-quorum-policy={policy}, services would run in both partitions "
                "(split brain)"
            )
            return _with_problems(found, WRONG, [(remark, mend), (twice, remediation_advice.SET_UP_FENCING)])
        return _with_problems(found, RISK, [(remark, mend)])

    def _without_quorum(self, sides: list[list[str]]) -> Loss:
        """Predict the outcome of a network partition in which no side has quorum, by simulating each side separately.

        A resource keeps running if it can stop only after a resource on another side has stopped. The other side cannot
        be fenced, so that stop is never confirmed.
        """
        policy = self._cluster.quorum_policy
        # Each side needs a full scheduler run, which is too slow in a large cluster.
        if policy == "ignore" or (sides[1:] and len(self._members) > PAIRS_UP_TO):
            return Loss("link", (), WELL if policy in ("ignore", "freeze") else WRONG)
        with paused_gc():
            lost = ([name for name in self._members if name not in side] for side in sides)
            endings = [self._rehearse(each, self._durations, quorate=False) for each in lost]
            fates, _ = self._service_outcomes(merge_partitions(endings), 0)
        return Loss("link", (), WRONG if any(not each.after for each in fates) else WELL, tuple(fates))

    def _race(self, mend: Remedy) -> Loss:
        """Predict the outcome of a network partition that either side could survive, as with two nodes or a quorum
        device.

        Resource placement is not predicted.
        """
        loss, lose = Loss("link", (), WELL), "the cluster would be partitioned, and"
        if self._fences and all(name in self._unreached for name in self._members):
            remark = f"{lose} neither node could fence the other, so recovery would need an administrator"
            return _with_problems(loss, RISK, [(remark, mend), (remark, remediation_advice.SET_UP_FENCING)])
        if self._arbiter and (self._fences or self._cluster.quorum_policy not in ("ignore", "freeze")):
            remark = (
                f"{lose} the arbiter would choose one node to run the services. If the arbiter is also "
                "reached over this link, neither node would run them"
            )
            return _with_problems(loss, RISK, [(remark, mend)])
        if self._fences:
            return _with_problems(loss, RISK, [(f"{lose} one node would fence the other", mend)])
        remark = f"{lose} without fencing both nodes could start all resources (split brain)"
        way = remediation_advice.STOP_WITHOUT_QUORUM if self._arbiter else remediation_advice.WORKING_ARBITER
        return _with_problems(loss, WRONG, [(remark, mend), (remark, remediation_advice.SET_UP_FENCING), (remark, way)])

    def _arbiter_failure(self) -> Iterator[Loss]:
        if not self._evidence.arbiter or (self._evidence.votes is None and len(self._voters) != TWO_NODES):
            return
        loss = Loss("arbiter", (self._evidence.arbiter,), WELL)
        if self._evidence.is_arbiter_silent:
            yield _with_problems(
                loss,
                RISK,
                [("the arbiter is not responding, so all predictions assume that it is down", self._arbiter_advice())],
            )
        elif self._votes.device:
            yield self._without_device(loss)
        elif self._fences:
            yield loss
        else:
            remark = "while the arbiter is down, a network partition makes both nodes start all resources (split brain)"
            yield _with_problems(loss, RISK, [(remark, remediation_advice.SET_UP_FENCING)])

    def _without_device(self, loss: Loss) -> Loss:
        votes = self._votes.without_device(self._voters)
        if not votes.has_quorum(self._members, self._members, self._voters):
            loss = replace(self._without_quorum([self._members]), kind=loss.kind, names=loss.names)
            return _with_problems(
                loss, RISK, [("the cluster would lose quorum without the quorum device", self._quorum_advice(0))]
            )
        rests = ([name for name in self._members if name != lost] for lost in self._members)
        if all(votes.has_quorum(left, self._members, self._voters) for left in rests):
            return loss
        mend = remediation_advice.WATCH_QUORUM_DEVICE
        return _with_problems(
            loss, RISK, [("while the quorum device is down, a node failure causes loss of quorum", mend)]
        )


def promotion_risk(fate: Fate, promotion: Arrival) -> Trouble:
    """Describe the promotion of an instance that is not known to have the current data."""
    name, host = promotion.resource, fate.hosts.get(promotion.node)
    place = f"{promotion.node} (host {host})" if host else promotion.node
    if promotion.sync is Sync.UNKNOWN:
        text = f"{name} would be promoted on {place} without evidence that it is in sync ({promotion.replica})"
        return text, remediation_advice.verify_data(name, host or place)
    text = f"{name} would be promoted on {place}, where it is not in sync ({promotion.replica})"
    return text, remediation_advice.catch_up(name, place)


def _advised(loss: Loss, remedies: Iterable[Remedy]) -> Loss:
    """Return a copy of a failure prediction with `remedies` added at the start of its suggested fixes."""
    every = tuple(dict.fromkeys((*remedies, *loss.remedies)))
    return replace(loss, remedies=every, mends=tuple(each.text for each in every))


def _with_problems(loss: Loss, level: str, troubles: list[Trouble]) -> Loss:
    """Return a copy of a failure prediction with `troubles` added at the start of its problems.

    Unless `troubles` is empty, the severity is raised to at least `level`.
    """
    if not troubles:
        return loss
    remarks, mends = zip(*troubles, strict=True)
    return replace(
        _advised(loss, mends),
        level=min(level, loss.level, key=LEVELS.index),
        remarks=tuple(dict.fromkeys((*remarks, *loss.remarks))),
    )


def _downtime_ms(
    hit: list[ServicePart], ending: SimulationResult, operations: dict[str, list[SimulatedOperation]], unnoticed_ms: int
) -> int:
    """Return the downtime, from when the first affected part of a service stops until the last one has recovered."""
    went, back = [], 0
    for part in hit:
        done = operations.get(part.name, [])
        if ending.gone.issuperset(part.nodes):
            went.append(-unnoticed_ms)
        elif any(operation.task == "migrate_from" for operation in done):
            continue  # A live migration causes no downtime.
        else:
            went.append(min((operation.began for operation in done if operation.task in ("stop", "demote")), default=0))
        tasks = ("promote",) if part.promoted else ("start", "migrate_from")
        ups = {operation.node: operation.ended for operation in done if operation.task in tasks}
        there = ending.places.nodes_of_part(part)
        back = max(back, min((at for node, at in ups.items() if node in there), default=0))
    return max(0, back - min(went, default=back))


def _untouched(part: ServicePart, ending: SimulationResult, operations: Iterable[SimulatedOperation]) -> set[str]:
    """Return the nodes on which one primitive of a service stays in its required role throughout a simulated
    failover.
    """
    ends = ("stop", "migrate_to", "demote") if part.promoted else ("stop", "migrate_to")
    left = {operation.node for operation in operations if operation.task in ends}
    return set(part.nodes).difference(left, ending.gone, ending.fenced)


def _why_down(part: ServicePart, ending: SimulationResult) -> tuple[str, list[Remedy]]:
    """Return why a primitive of a service stays down after a simulated failure, and advice on how to fix that.

    Reasons that only concern the failed nodes are omitted.
    """
    for cluster in reversed(ending.decisions):
        try:
            views = explain(cluster, part.name).parts
        except NothingToExplain:
            continue
        for view in sorted(views, key=lambda each: not each.target):  # Unplaced instances are the least informative.
            if causes := [each for each in _causes(view, promoted=part.promoted) if each.node not in ending.gone]:
                view = replace(view, causes=causes)
                return describe_causes(view), remedies_for(view)
    return "", []


def _causes(view: PartView, *, promoted: bool) -> list[Reason]:
    """Return the reasons why a resource instance cannot be assigned to a node, or cannot be started or
    promoted there.
    """
    if impossible := next((each.impossible for each in view.actions if each.impossible and view.target), None):
        return impossible
    return [view.promotion] if promoted and view.promotion and view.target else view.causes


def _rank(loss: Loss) -> tuple[bool, bool, bool, int, int, bool, int]:
    """Return a scenario's position in the order that `Forecast` describes."""
    longest = max((each.away_ms for each in loss.fates), default=0)
    is_failover = loss.kind == "node" and bool(loss.fates)
    group = (loss.kind == "pair", loss.level != WRONG, not is_failover)
    return *group, LEVELS.index(loss.level), -len(loss.down), loss.kind != "node", -longest


def abbreviated_list(names: Iterable[str], most: int = 3) -> str:
    """Join up to `most` names and count the rest, as in `a, b, c and 7 more`."""
    every = list(names)
    return ", ".join(every[:most]) + (f" and {len(every) - most} more" if len(every) > most else "")
