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
    lineage: int = 0
    system_id: str = "7"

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
    is_unsupervised: bool = False
    resumes_with: tuple[str, str] | None = None
    """The token and the wait set of a former primary that has followed no other."""


class Model:
    def __init__(self, seed, mode):
        self.random, self.mode, self.numbers = random.Random(seed), mode, count(1)
        record = promotion_rules.after_promotion(None, "a", "a", "7")
        self.nodes = [Node(name, name, (0, record)) for name in "abc"[: 2 + seed % 2]]
        self.names = [node.name for node in self.nodes]
        self.view, self.isolated, self.started_alone, self.conflicting = 1, None, False, None
        self.primary, self.acknowledged, self.pending = None, set(), []
        self.standby_names, self.enforced_names, self.is_final, self.barrier = "", "", False, None
        self.has_just_started = False
        self.seen = Counter()

    def weights(self):
        return {
            self.commit: 12, self.replicate: 25, self.monitor_primary: 30, self.monitor_standby: 20, self.promote: 10,
            self.reload: 8, self.boot: 8, self.unblock: 3, self.end_action: 2, self.fence: 3, self.take_snapshot: 1,
            self.block: 0.7, self.partition: 0.8, self.power_cut: 0.7, self.stop_all: 0.3, self.crash_server: 0.7,
            self.restore: 1.5, self.end_grace: 4,
        }  # fmt: skip

    def run(self, steps):
        weights = self.weights()
        for event in self.random.choices(list(weights), list(weights.values()), k=steps):
            event(self.random.choice(self.nodes))
            self.acknowledge()

    def recover(self):
        """End all faults, and return whether every node becomes a holder."""
        events = (self.fence, self.boot, self.unblock, self.monitor_standby, self.promote, self.replicate, self.reload)
        for _ in range(100):
            for node in self.nodes:
                for event in (*events, self.monitor_primary, self.end_grace):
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
            node.resumes_with = node.token, self.standby_names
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
            node.data = replace(
                source, commits=commits, history=tuple(e for e in source.history if e.lsn <= len(commits))
            )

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

    def end_grace(self, _node):
        self.has_just_started = False

    def take_barrier(self):
        return len(self.primary.data.commits)

    def situation(self, node):
        priorities = {name: place for place, name in enumerate(sync_rules.wait_set(self.enforced_names, self.names), 1)}
        slots = {
            slot_name(each.name): Slot(self.is_connected(each), end, priorities.get(each.name, 0), replayed=end)
            for each in self.nodes
            if each.data and each is not node
            for end in [len(each.data.commits)]
        }
        return Situation(
            node=node.name, token=node.token, mode=self.mode, max_lag=8, position=node.data.wal.end, slots=slots,
            standby_names=self.standby_names, nodes=self.names, available=[n.name for n in self.partition_of(node)],
            reports=self.reports(node), record=node.cib[1], is_final=self.is_final, barrier=self.barrier,
            has_just_started=self.has_just_started,
        )  # fmt: skip

    def monitor_primary(self, _node):
        if not (node := self.primary):
            return
        match sync_rules.next_step(self.situation(node)):
            case sync_rules.WriteRecord(record):
                self.is_final, self.barrier = self.write(node, record), None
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
        data, record = node.data, node.cib[1]
        if data is None:
            node.report = Report(State.EMPTY, node.token)
        elif data.system_id != record.system_id:
            is_replaced = record.primary == node.name
            node.report = Report(State.REFUSED, node.token, system_id=data.system_id, is_unsupervised=is_replaced)
        elif self.is_connected(node):
            node.report = Report(State.STREAMING, node.token, data.wal.end.timeline)
        else:
            position = None if self.primary in self.partition_of(node) else data.wal.end
            node.report = Report(
                State.STANDBY, node.token, 0, position, record.generation, data.system_id, data.lineage,
                digest=str(hash(data.commits)), is_unsupervised=node.is_unsupervised,
            )  # fmt: skip

    def repair(self, node):
        node.resumes_with = None
        own, source = node.data, self.primary.data
        if own is None:
            node.data = source if self.random.random() < 0.15 else None
            return
        end = shared.lsn if (shared := repair_rules.shared_end(own.wal, source.wal)) else 0
        repair = repair_rules.choose_repair(
            own.wal, source.wal, node.cib[1], lineage=own.lineage, is_unsupervised=node.is_unsupervised,
            has_same_wal=own.commits[:end] == source.commits[:end],
        )  # fmt: skip
        node.is_unsupervised = False
        if repair is Repair.NONE and own.system_id == source.system_id:
            node.data, node.is_streaming = replace(own, lineage=source.lineage), True
        else:
            self.discard(node, is_kept=repair is Repair.CLONE or own.system_id != source.system_id)

    def discard(self, node, is_kept):
        lost = self.acknowledged.intersection(node.data.commits).difference(self.primary.data.commits)
        if lost and not is_kept and self.mode is not Mode.ASYNC:
            raise LostCommit(f"{node.name} was rewound")
        node.data, node.token = None, self.new_token(node)

    def verdict(self, node):
        reports, data = self.reports(node), node.data
        includes = [
            name for name, each in reports.items()
            if each.position and each.digest == str(hash(data.commits[: each.position.lsn]))
        ]  # fmt: skip
        wal, is_current = promotion_rules.OwnWal(data.history, includes), self.state(node).accepts_changes
        return promotion_rules.judge(node.name, node.cib[1], reports, "", is_cib_current=is_current, wal=wal)

    def promote(self, node):
        """Act as a scheduler that ignores scores. Only fencing and the agent's own check restrain it."""
        if self.primary or not node.report or not node.data:
            return
        record, score = node.cib[1], self.verdict(node).score
        token, names = node.resumes_with or ("", "")
        resumes = score == promotion_rules.PRIMARY_SCORE and token == node.token and node.data.lineage == record.lineage
        is_unrecorded = resumes and promotion_rules.may_restart_unrecorded(self.state(node))
        if self.isolated and not is_unrecorded:
            return
        if resumes:
            promoted = promotion_rules.after_restart(record)
        else:
            promoted = promotion_rules.after_promotion(record, node.name, node.token, "7")
            node.resumes_with = None
        if score == promotion_rules.NEVER or not (is_unrecorded or self.write(node, promoted)):
            return
        if not self.is_intact(node):
            raise LostCommit(f"{node.name} was promoted with the record {record}")
        self.seen["restart in place" if resumes else f"promotion with score {score}"] += 1
        self.seen["restart beside an unfenced peer"] += is_unrecorded
        if not resumes:
            node.data = replace(node.data, history=(*node.data.history, node.data.wal.end), lineage=record.lineage)
            names = sync_rules.standby_names((), self.mode)
        node.is_unsupervised = False
        self.serve(node, names)

    def serve(self, node, standby_names):
        self.primary, node.report = node, Report(State.PRIMARY, node.token)
        self.standby_names = self.enforced_names = standby_names
        self.has_just_started = True
        self.end_action(node)
