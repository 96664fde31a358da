"""A model of servers, disks and CIB replicas around the agent's core. An LSN is an index into a list of commits."""

import random
from collections import Counter
from dataclasses import dataclass, field, replace
from itertools import count

from ocf.lib.cluster_state import ClusterState, NodeState
from ocf.postgres import promotion_rules, repair_rules, sync_rules
from ocf.postgres.records import Position, Record, Report, State, slot_name
from ocf.postgres.repair_rules import Repair, Wal
from ocf.postgres.sync_rules import Mode, Situation, Slot


class LostCommit(AssertionError):
    pass


@dataclass(frozen=True)
class Data:
    commits: tuple[int, ...] = ()
    history: tuple[Position, ...] = ()

    @property
    def wal(self):
        return Wal(self.history, Position(len(self.history) + 1, len(self.commits)))


@dataclass(eq=False)
class Node:
    name: str
    token: str
    cib: tuple[int, Record]
    data: Data | None = field(default_factory=Data)
    """None while a rewind or clone is incomplete."""
    is_up: bool = True
    is_blocked: bool = False
    is_streaming: bool = False
    report: Report | None = None
    snapshot: tuple | None = None


class Model:
    def __init__(self, seed, mode):
        self.random, self.mode, self.numbers = random.Random(seed), mode, count(1)
        record = promotion_rules.after_promotion(None, "a", "a", "7")
        self.nodes = [Node(name, name, (0, record)) for name in "abc"[: 2 + seed % 2]]
        self.names = [node.name for node in self.nodes]
        self.view, self.isolated, self.started_alone, self.conflicting = 1, None, False, None
        self.primary, self.acknowledged, self.pending = None, set(), []
        self.standby_names, self.enforced_names, self.is_final, self.barrier = "", "", False, None
        self.seen = Counter()

    def run(self, steps):
        weights = {
            self.commit: 12, self.replicate: 25, self.monitor_primary: 30, self.monitor_standby: 20, self.promote: 10,
            self.reload: 8, self.boot: 8, self.unblock: 3, self.end_action: 2, self.fence: 3, self.take_snapshot: 1,
            self.block: 0.7, self.partition: 0.8, self.power_cut: 0.7, self.stop_all: 0.3, self.crash_server: 0.7,
            self.restore: 1.5,
        }  # fmt: skip
        for event in self.random.choices(list(weights), list(weights.values()), k=steps):
            event(self.random.choice(self.nodes))
            self.acknowledge()

    def recover(self):
        """End all faults, and return whether every node becomes a holder."""
        events = (self.fence, self.boot, self.unblock, self.monitor_standby, self.promote, self.replicate, self.reload)
        for _ in range(100):
            for node in self.nodes:
                for event in (*events, self.monitor_primary):
                    event(node)
            if self.primary and all(node.cib[1].vouches_for(node.name, node.token) for node in self.nodes):
                return True
        return False

    # The cluster

    def partition_of(self, node):
        return [each for each in self.nodes if each.is_up and (each is self.isolated) == (node is self.isolated)]

    def state(self, node):
        present = self.partition_of(node)
        is_quorate = 2 * len(present) >= len(self.nodes)
        nodes = {each.name: NodeState(each in present, each in present, not each.is_up) for each in self.nodes}
        return ClusterState(self.view, is_quorate, is_quorate and not self.started_alone, True, nodes)

    def reports(self, node):
        return {each.name: each.report for each in self.partition_of(node) if each.report}

    def write(self, node, record):
        """Write the record, possibly during a fault. Return whether the agent considers the write final."""
        before, chance = self.state(node), self.random.random()
        if chance < 0.08:
            self.partition(node)
        if not self.state(node).accepts_changes or chance > 0.95:  # The DC died before it sent the update.
            return False
        cib = next(self.numbers), record
        for each in self.partition_of(node):
            each.cib = cib
        return chance < 0.9 and promotion_rules.is_final(before, self.state(node))  # The reply can be lost too.

    def boot(self, node):
        if node.is_up or self.isolated:
            return
        node.is_up, node.token, self.view = True, self.new_token(node), self.view + 1
        members = self.partition_of(node)
        self.started_alone = len(members) == 1
        chosen = max((each.cib for each in members), key=lambda cib: cib[0])
        if self.conflicting and len(members) == 2:
            chosen, self.conflicting = (next(self.numbers), self.conflicting.cib[1]), None
            self.seen["the fenced half's CIB won"] += 1
        for each in members:
            each.cib = chosen
        self.end_action(node)

    def new_token(self, _node):
        return str(next(self.numbers))

    # Faults

    def partition(self, node):
        if not self.isolated and all(each.is_up for each in self.nodes):
            self.isolated, self.view = node, self.view + 1

    def fence(self, node):
        if self.isolated:
            self.power_cut(node if len(self.nodes) == 2 else self.isolated)

    def power_cut(self, node):
        if self.isolated and (len(self.nodes) == 2 or node is self.isolated):
            self.isolated, self.conflicting = None, node if len(self.nodes) == 2 and self.view % 3 else None
        self.seen["interrupted repair"] += node.is_up and node.data is None
        self.crash_server(node)
        node.is_up, node.report, self.view = False, None, self.view + 1

    def stop_all(self, _node):
        for node in self.nodes:
            self.power_cut(node)

    def crash_server(self, node):
        for each in self.nodes if node is self.primary else [node]:
            each.is_streaming = False
        if node is self.primary:
            self.primary, self.pending, node.report = None, [], Report(State.STOPPED, node.token)

    def block(self, node):
        node.is_blocked = True

    def unblock(self, node):
        node.is_blocked = False

    def take_snapshot(self, node):
        node.snapshot = node.data, node.cib

    def restore(self, node):
        """Restore a node within the documented limits: all other nodes have the current data and CIB."""
        others = [each for each in self.nodes if each is not node]
        newest = max(each.cib[0] for each in self.nodes)
        is_safe = all(
            self.is_intact(each) and each.cib[0] == newest and each.name in each.cib[1].holders for each in others
        )
        if node.snapshot and is_safe and not self.isolated and not self.conflicting:
            self.random.choice([self.power_cut, self.stop_all])(node)
            node.data, node.cib = node.snapshot
            self.seen["restore"] += 1

    def is_intact(self, node):
        return node.data is not None and self.acknowledged.issubset(node.data.commits)

    # PostgreSQL

    def reaches_primary(self, node):
        return self.primary not in (None, node) and not node.is_blocked and node in self.partition_of(self.primary)

    def is_connected(self, node):
        return node.is_streaming and self.reaches_primary(node)

    def commit(self, _node):
        if self.primary:
            data, number = self.primary.data, next(self.numbers)
            self.primary.data = replace(data, commits=(*data.commits, number))
            self.pending.append((len(data.commits) + 1, number))

    def replicate(self, node):
        if self.is_connected(node):
            source, start = self.primary.data, len(node.data.commits)
            commits = node.data.commits + source.commits[start : start + self.random.randint(1, 6)]
            node.data = Data(commits, tuple(each for each in source.history if each.lsn <= len(commits)))

    def reload(self, _node):
        self.enforced_names = self.standby_names

    def acknowledge(self):
        if not self.pending or self.enforced_names == sync_rules.BLOCK_COMMITS:
            return
        waited = [node for node in self.nodes if slot_name(node.name) in self.enforced_names]
        assert waited or self.mode is not Mode.STRICT
        while self.pending and all(self.is_connected(n) and len(n.data.commits) >= self.pending[0][0] for n in waited):
            self.acknowledged.add(self.pending.pop(0)[1])

    # The agent

    def end_action(self, _node):
        self.is_final, self.barrier = False, None

    def take_barrier(self):
        return len(self.primary.data.commits)

    def monitor_primary(self, _node):
        if not (node := self.primary):
            return
        priorities = {name: place for place, name in enumerate(sync_rules.wait_set(self.enforced_names, self.names), 1)}
        slots = {
            slot_name(each.name): Slot(self.is_connected(each), len(each.data.commits), priorities.get(each.name, 0))
            for each in self.nodes
            if each.data and each is not node
        }
        situation = Situation(
            node=node.name, token=node.token, mode=self.mode, max_lag=8, position=node.data.wal.end, slots=slots,
            standby_names=self.standby_names, nodes=self.names, available=[n.name for n in self.partition_of(node)],
            reports=self.reports(node), record=node.cib[1], is_final=self.is_final, barrier=self.barrier,
        )  # fmt: skip
        match sync_rules.next_step(situation):
            case sync_rules.WriteRecord(record):
                self.is_final = self.write(node, record)
            case sync_rules.SetStandbyNames(value):
                self.standby_names, self.barrier = value, None
            case sync_rules.TakeBarrier():
                self.barrier = self.take_barrier()
            case None:
                self.end_action(node)

    def monitor_standby(self, node):
        if not node.is_up or node is self.primary:
            return
        if self.reaches_primary(node) and not node.is_streaming:
            self.repair(node)
        if node.data is None:
            node.report = Report(State.EMPTY, node.token)
        elif self.is_connected(node):
            node.report = Report(State.STREAMING, node.token, node.data.wal.end.timeline)
        else:
            position = None if self.primary in self.partition_of(node) else node.data.wal.end
            node.report = Report(State.STANDBY, node.token, 0, position, node.cib[1].generation, "7", 0)

    def repair(self, node):
        if node.data is None:
            node.data = self.primary.data if self.random.random() < 0.15 else None
        elif repair_rules.choose_repair(node.data.wal, self.primary.data.wal, node.cib[1], lineage=0) is Repair.NONE:
            node.is_streaming = True
        else:
            node.data, node.token = None, self.new_token(node)

    def promote(self, node):
        """Act as a scheduler that ignores scores. Only fencing and the agent's own check restrain it."""
        if self.primary or self.isolated or not node.report or not node.data:
            return
        record, is_current = node.cib[1], self.state(node).accepts_changes
        score = promotion_rules.judge(node.name, record, self.reports(node), "", is_cib_current=is_current).score
        promoted = promotion_rules.after_promotion(record, node.name, node.token, "7")
        if score == promotion_rules.NEVER or not self.write(node, promoted):
            return
        if not self.is_intact(node):
            raise LostCommit(f"{node.name} was promoted with the record {record}")
        self.seen[f"promotion with score {score}"] += 1
        node.data = replace(node.data, history=(*node.data.history, node.data.wal.end))
        self.primary, node.report = node, Report(State.PRIMARY, node.token)
        self.standby_names = self.enforced_names = sync_rules.standby_names((), self.mode)
        self.end_action(node)
