"""Concurrent CIB clients that record their requests and replies for the linearizability check."""

from __future__ import annotations

import itertools
import random
import re
from collections import Counter
from functools import partial

from cib.operations import query
from cib.requests import Request
from crmd.messages import ApplyCib, CibApplied, ClientReply, Failed
from crmd.states import RECORDED, State
from ipc import exit_codes
from lab.simulator.checks.invariant import Invariant
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.scenario import Storm
from tests.drivers.simulator.linearizability import Entries, Read, Write, wrong_reads, wrong_writes

BEGIN_MS = 4_000
PATIENCE_MS = 4_000
"""The time after which a client continues without a reply. The reply may still arrive."""

_SET = "/cib/configuration/crm_config/cluster_property_set[@id='list']"
_QUERY = Request(op="query", xpath=_SET)
_JOINED = {state.value for state in (State.NOT_DC, *RECORDED)}


def with_the_list(content: bytes) -> bytes:
    """Return the initial cib.xml with the list to which the clients append."""
    return content.replace(b"</crm_config>", _in_the_set("e0") + b"</crm_config>")


class ConcurrentClients:
    """A set of clients that append to and read a list in the CIB. Each client changes its node only occasionally."""

    def __init__(self, cluster: SimulatedCluster, storm: Storm) -> None:
        self._cluster, self._world, self._storm = cluster, cluster.world, storm
        self._rng = random.Random(f"clients of {cluster.scenario.seed}")
        self._clock = itertools.count(1)
        self._writes: list[Write] = []
        self._reads: list[Read] = []
        self._nodes = [self._rng.choice(cluster.scenario.nodes) for _ in range(storm.clients)]
        self._seen: list[Entries] = [("e0",)] * storm.clients
        self._turns = [0] * storm.clients
        self.kept_aside: Counter[str] = Counter()
        """The number of times that each node has saved its CIB as a conflicting copy."""

    def start(self) -> None:
        """Start the clients after the cluster has had time to form."""
        for client in range(self._storm.clients):
            self._world.after(BEGIN_MS, partial(self._schedule_write, client, 0))
            self._world.after(BEGIN_MS, partial(self._keep_reading, client))

    def check_history(self) -> None:
        """Check the recorded history against the final CIB. Raises `InvariantBroken`."""
        watch, reached = self._cluster.invariants.cib, self._world.reached
        dc = self._cluster.dc()
        assert dc is not None
        assert dc.controller is not None
        end = _list_of(dc.controller)
        for text in wrong_writes(self._writes, end, watch.is_kept_aside):
            watch.fail(Invariant.LINEARIZABILITY, text)
        for text in wrong_reads(self._writes, self._reads):
            watch.fail(Invariant.READ_YOUR_WRITES, text)
        scenario, answered = self._cluster.scenario, 0
        for write in self._writes:
            reached[f"writes {'without an answer' if write.outcome == 'unknown' else write.outcome}"] += 1
            reached["writes at the same time"] += write.asked < answered
            answered = max(answered, write.answered)
            if write.alone and write.entry not in end:
                how = f"without fencing, {scenario.third_party or 'nothing'} between"
                reached[f"writes that two nodes kept aside ({how})"] += 1
        reached["reads"] += len(self._reads)
        reached["reads of what did not last"] += sum(read.found != end[: len(read.found)] for read in self._reads)

    def _schedule_write(self, client: int, turn: int) -> None:
        """Schedule a client's next write after a reply or a timeout, whichever comes first."""
        if turn == self._turns[client] and self._world.now < self._cluster.scenario.faults_end_ms:
            self._turns[client] += 1
            self._world.after(int(self._storm.pause_ms * self._rng.random() ** 2), partial(self._write, client))

    def _write(self, client: int) -> None:
        rng, turn = self._rng, self._turns[client]
        self._world.after(PATIENCE_MS, partial(self._schedule_write, client, turn))
        if rng.random() < 0.1:
            self._nodes[client] = rng.choice(self._cluster.scenario.nodes)
        machine = self._cluster.machines[self._nodes[client]]
        if (controller := machine.controller) is None:
            return
        now, kind = next(self._clock), rng.choice(("append", "append", "compare", "repeat"))
        write = Write(client, machine.name, f"e{now}", now)
        if kind == "repeat" and self._writes:
            # Retry a write, as a client does if its outcome is unknown. The retry has no effect if the entry exists.
            write.entry, condition = rng.choice(self._writes[-3:]).entry, ""
        elif kind == "compare":
            write.after = self._seen[client][-1]
            condition = f"/nvpair[last()][@id='{write.after}']"
        else:
            # The condition fails on a second execution, which reveals a write that is applied twice.
            condition = f"[not(nvpair[@id='{write.entry}'])]"
        requests = (
            Request(op="query", xpath=_SET + condition, no_children=True),
            Request(op="modify", section="crm_config", xml=_in_the_set(write.entry)),
            _QUERY,
        )
        self._writes.append(write)
        self._world.trace(f"client {client}", f"{kind} {write.entry} {write.after} at {machine.name}")
        answered = partial(self._answered, write, controller, turn)
        self._cluster.clients.ask(lambda number: ApplyCib(number, requests), answered, machine)

    def _answered(self, write: Write, controller: ControllerProcess, turn: int, reply: ClientReply) -> None:
        write.answered = next(self._clock)
        if isinstance(reply, CibApplied):
            nodes = len(self._cluster.scenario.nodes)
            # A minority also accepts a write that changes nothing, but that reply gives no guarantee.
            if reply.kept_on or 2 * reply.members > nodes:
                write.outcome, write.found = "acknowledged", _entries(b"".join(reply.results[-1:]))
                write.alone = 2 * reply.members == nodes and not self._cluster.invariants.cib.is_fenced_pair
        elif isinstance(reply, Failed) and reply.rc != exit_codes.TIMEOUT:
            write.outcome = "refused"
        said = reply.text if isinstance(reply, Failed) else write.found[-2:]
        self._world.trace(f"client {write.client}", f"{write.entry} at {write.node}: {write.outcome} {said}")
        controller.later(0, partial(self._read, write.client, controller))
        self._schedule_write(write.client, turn)

    def _keep_reading(self, client: int) -> None:
        if (controller := self._cluster.machines[self._nodes[client]].controller) is not None:
            controller.later(0, partial(self._read, client, controller))
        self._world.after(self._rng.randint(1, self._storm.pause_ms // 4), partial(self._keep_reading, client))

    def _read(self, client: int, controller: ControllerProcess) -> None:
        """Read the list from the local replica between two events, as the daemon does for `QueryCib`."""
        node, state = controller.machine.name, controller.state
        joined = state is not None and state.fsa_state in _JOINED and state.config_writes
        found = self._seen[client] = _list_of(controller)
        at, version = next(self._clock), controller.version()
        self._reads.append(Read(client, node, at, found, version, controller.pid, joined, self.kept_aside[node]))


def _in_the_set(entry: str) -> bytes:
    pair = f'<nvpair id="{entry}" name="{entry}" value="1"/>'
    return f'<cluster_property_set id="list">{pair}</cluster_property_set>'.encode()


def _list_of(controller: ControllerProcess) -> Entries:
    return _entries(query(controller.core.document, _QUERY))


def _entries(xml: bytes) -> Entries:
    return tuple(re.findall(r'<nvpair id="(\w+)"', xml.decode()))
