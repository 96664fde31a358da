"""Scheduling from live migration histories written by Pacemaker and released versions.

These versions neither announce migrations nor remove their records. A simulated guest moves among three hosts with
skewed clocks, while transitions abort, operations fail and the DC changes. The model tracks the guest's actual
location separately.
"""

from __future__ import annotations

from random import Random

import pytest
from lxml import etree

from cib.values.parameter_digests import operation_digest
from pengine.graph import RSC_OP, Action, Graph
from pengine.scheduler import schedule
from pengine.unpack import unpack_element
from tests.seeds import BULK
from tests.transcripts.pengine.clusters import NOW, read

HOSTS = ("n1", "n2", "n3")
SEEDS = range(3000 if BULK else 100)


class Hosts:
    def __init__(self, seed: int, *, numbered: bool) -> None:
        """Without `numbered` all decisions have one number, as in documents that were written by hand."""
        self.chance = Random(seed)
        self.numbered = numbered
        self.have: set[str] = set()
        self.histories: dict[str, dict[str, dict[str, str]]] = {host: {} for host in HOSTS}
        self.calls = {host: self.chance.randrange(100) for host in HOSTS}
        self.clocks = {host: NOW + self.chance.randint(-600, 600) for host in HOSTS}
        self.dc, self.number = 0, 0
        self.wanted, self.banned = HOSTS[0], ""
        self.done: list[str] = []

    def decide(self) -> Graph:
        self.number += 1
        if self.numbered and self.chance.random() < 0.3:
            self.dc, self.number = self.dc + 1, self.chance.randint(1, 5)
        lines = ["option stonith-enabled=false", *(f"node {host}" for host in HOSTS)]
        lines += [
            "primitive vm ocf:heartbeat:VirtualDomain meta allow-migrate=true",
            f"location l vm 100 {self.wanted}",
        ]
        lines += [f"location ban vm -INFINITY {self.banned}"] * bool(self.banned)
        lines += [f"history {host} vm monitor 7" for host in HOSTS if self.histories[host]]
        root = read("\n".join(lines)).root
        for host, entries in self.histories.items():
            for history in root.iterfind(f"status/node_state[@uname='{host}']//lrm_resource"):
                history[:] = [etree.Element("lrm_rsc_op", entry) for entry in entries.values()]
        return schedule(unpack_element(root), NOW).graph

    def carry_out(self, *, trouble: float) -> list[str]:
        """One decision, in any order that its graph allows; returns the operations."""
        waiting, confirmed, begin = list(self.decide().synapses), set[int](), len(self.done)
        while ready := [each for each in waiting if confirmed.issuperset(each.inputs)]:
            synapse = self.chance.choice(ready)
            waiting.remove(synapse)
            action = synapse.actions[0]
            if action.kind == RSC_OP and (not self.run(action, trouble) or self.chance.random() < trouble):
                break
            confirmed.add(action.id)
        return self.done[begin:]

    def run(self, action: Action, trouble: float) -> bool:
        host, meta = action.node_name or "", action.attributes or {}
        self.done.append(f"{action.task} {host}")
        fails, code = self.chance.random() < trouble, 0
        if action.task == "start":
            assert not self.have, f"started while {self.have} has it: {self.done}"
            self.have.add(host)
        elif action.task == "stop":
            self.have.discard(host)
        elif action.task == "migrate_to":
            target = meta["CRM_meta_migrate_target"]
            assert self.have <= {host}, f"migrated while {self.have} have it: {self.done}"
            code = int(fails or not self.have)
            if self.have:
                self.have = self.chance.choice([{host}, {target}, {host, target}]) if fails else {target}
        else:
            code = 7 if host not in self.have else int(fails and action.task == "migrate_from")
        expected = int(meta.get("CRM_meta_op_target_rc", "0"))
        self.record(action, code, expected)
        return code == expected

    def record(self, action: Action, code: int, expected: int) -> None:
        host, task, meta = action.node_name or "", action.task, action.attributes or {}
        self.calls[host] += 1
        self.clocks = {name: time + 1 for name, time in self.clocks.items()}
        key = f"{action.id}:{self.number if self.numbered else 1}:{expected}:dc-{self.dc}"
        name = f"vm_{task}_0" if task.startswith("migrate") else "vm_last_0"
        ends = {end: meta[f"CRM_meta_{end}"] for end in ("migrate_source", "migrate_target") if "migrate" in task}
        self.histories[host][name] = {
            "id": name, "operation": task, "operation_key": f"vm_{task}_0", "interval": "0",
            "call-id": str(self.calls[host]), "rc-code": str(code), "op-status": "0",
            "last-rc-change": str(self.clocks[host]), "transition-key": key, "transition-magic": f"0:{code};{key}",
            "op-digest": operation_digest({}, 0), **ends,
        }  # fmt: skip

    def change(self) -> None:
        self.wanted, self.banned = self.chance.sample([*HOSTS[: self.chance.choice((2, 3))]], 2)
        self.banned = self.chance.choice((self.banned, ""))


def changes(operations: list[str]) -> list[str]:
    return [each for each in operations if not each.startswith("monitor")]


@pytest.mark.parametrize("numbered", [True, False])
def test_a_guest_is_started_only_when_no_host_has_it_and_ends_in_one_place(numbered: bool) -> None:
    for seed in SEEDS:
        hosts = Hosts(seed, numbered=numbered)
        for _ in range(14):
            if hosts.chance.random() < 0.7:
                hosts.change()
            hosts.carry_out(trouble=hosts.chance.choice((0, 0.5, 0.5)))
        for _ in range(3):
            hosts.carry_out(trouble=0)
        assert hosts.have == {hosts.wanted}, (seed, hosts.done)
        assert not changes(hosts.carry_out(trouble=0)), (seed, hosts.done)


@pytest.mark.parametrize("numbered", [True, False])
def test_past_migrations_never_restart_an_undisturbed_guest(numbered: bool) -> None:
    for seed in SEEDS[::4]:
        hosts = Hosts(seed, numbered=numbered)
        hosts.carry_out(trouble=0)
        for _ in range(10):
            (source,) = hosts.have
            target = hosts.wanted = hosts.chance.choice([host for host in HOSTS if host != source])
            assert changes(hosts.carry_out(trouble=0)) == [
                f"migrate_to {source}",
                f"migrate_from {target}",
                f"stop {source}",
            ], (seed, hosts.done)
