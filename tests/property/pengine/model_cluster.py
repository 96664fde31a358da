"""A model of a cluster that executes transition graphs and tracks where resources really run.

The real state is kept apart from the recorded history. The checks therefore do not depend on how the scheduler
interprets that history.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

from lxml import etree

from cib.values.parameter_digests import operation_digest
from pengine.graph import RSC_OP, Action, Graph
from pengine.scheduler import schedule
from pengine.transition.migration_announcements import with_announcements
from pengine.unpack import unpack_element
from tests.property.pengine.graph_invariants import Facts, actions_in_loops, meta, violations
from tests.transcripts.pengine.clusters import NOW, build

MEMBERS = ("n1", "n2", "n3")
_UUID = "00000000-0000-0000-0000-000000000000"
_TRANSITIONS_MAX = 10


@dataclass
class _History:
    attributes: dict[str, str]
    entries: dict[str, dict[str, str]] = field(default_factory=dict)


class ModelCluster:
    """Three members with fencing. `configuration` uses the syntax of `tests.transcripts.pengine.clusters`."""

    def __init__(self, configuration: str, seed: int = 0) -> None:
        self.configuration = configuration
        self.facts = Facts(unlimited={"power"})
        self.members = dict.fromkeys(MEMBERS, "online")
        self.standby: set[str] = set()
        self.scores: dict[str, int] = {}
        """The promotion score that an agent sets on a node. The default is 5."""
        self.log: list[str] = []
        self._random = Random(seed)
        self._remotes: dict[str, str] = {}
        self._histories: dict[tuple[str, str], _History] = {}
        self._transition = 0

    def where(self, resource: str) -> list[str]:
        return sorted(node for name, node in self.facts.active if name == resource)

    def refresh(self, matches: Callable[[str, str], bool]) -> None:
        """Erase the history of the matching resources and nodes. An active resource keeps its last role."""
        for key in [key for key in self._histories if matches(*key)]:
            attributes = self._histories.pop(key).attributes
            if key in self.facts.active:
                role = "Promoted" if key in self.facts.promoted else "Started"
                self._histories[key] = _History({**attributes, "last-role": role})

    def lose_remote(self, node: str) -> None:
        """Record that the connection to a remote or guest node has failed. Its resources run on until it is fenced."""
        for member in self.where(node):
            if (history := self._histories.get((node, member))) and history.entries:
                self.log.append(f"fail {node} {member}")
                key = f"1:{self._transition}:0:{_UUID}"
                result = {"call-id": str(len(self.log)), "rc-code": "1", "op-status": "0", "transition-key": key}
                history.entries[f"{node}_last_failure_0"] = {"operation": "monitor", "interval": "30000", **result}

    def settle(self) -> None:
        """Run transitions until nothing is left to do."""
        assert not all(self.run() for _ in range(_TRANSITIONS_MAX)), "the cluster does not become idle"

    def run(self, interrupt: Callable[[str], bool] = lambda _operation: False) -> bool:
        """Check one transition and execute it in a random order. Return whether any operation ran."""
        self._transition += 1
        self.log.append(f"-- transition {self._transition}")
        graph = self.decide()
        actions = {each.actions[0].id: each.actions[0] for each in graph.synapses}
        aborting = {key for key, each in actions.items() if self._is_surprising_probe(each)}
        assert not (found := violations(graph, self.facts, aborting)), "; ".join(found)
        assert not (found := actions_in_loops(graph)), f"ordering loop: {' '.join(found)}"
        waiting = {each.actions[0].id: set(each.inputs) for each in graph.synapses}
        done: set[int] = set()
        length = len(self.log)
        while ready := [key for key, inputs in waiting.items() if inputs <= done]:
            key = self._random.choice(ready)
            del waiting[key]
            if self._execute(actions[key]):
                done.add(key)
            if actions[key].kind == RSC_OP and interrupt(self.log[-1]):
                break
        return len(self.log) > length

    def decide(self) -> Graph:
        return with_announcements(schedule(unpack_element(self.document(), as_run=True), NOW).graph)

    def document(self) -> etree._Element:
        nodes = {*self.members, *self._remotes}
        scored = sorted(each for each in self.facts.active if each[0] in self.facts.promoted_max)
        lines = [
            "option stonith-enabled=true",
            "primitive power stonith:fence_dummy",
            *(f"node {name} {state}" for name, state in self.members.items()),
            self.configuration,
            *(f"state {name} {state}" for name, state in self._remotes.items()),
            *(f"attribute {node} standby=on" for node in sorted(self.standby & nodes)),
            *(f"attribute {node} master-{name}={self.scores.get(node, 5)}" for name, node in scored),
        ]
        root, _ = build("\n".join(lines))
        listings = {each.get("uname"): each.find("lrm/lrm_resources") for each in root.iter("node_state")}
        for (_, node), history in self._histories.items():
            element = etree.SubElement(listings[node], "lrm_resource", history.attributes)
            for name, entry in history.entries.items():
                etree.SubElement(element, "lrm_rsc_op", entry, id=name)
        return root

    def _is_surprising_probe(self, action: Action) -> bool:
        is_probe = action.kind == RSC_OP and action.task == "monitor" and not _is_recurring(action)
        return is_probe and self._exit_code(action) != _expected(action)

    def _exit_code(self, action: Action) -> int:
        key = (action.resource.id, action.node_name)
        if action.task not in ("monitor", "migrate_from"):
            return 0
        return 8 if key in self.facts.promoted else 0 if key in self.facts.active else 7

    def _execute(self, action: Action) -> bool:
        """Apply an action. Return whether it had the expected result."""
        node = action.node_name or ""
        if action.task == "stonith":
            self.log.append(f"fence {node}")
            self._power_off(node)
        if action.kind != RSC_OP or action.task == "notify" or _is_recurring(action):
            return True
        name, facts = action.resource.id, self.facts
        if node not in self.members and not self.where(node):
            return False  # the DC withholds operations on a node that has no connection
        self.log.append(f"{action.task} {name} {node}")
        if action.task == "start":
            facts.active.add((name, node))
        elif action.task == "promote":
            facts.promoted.add((name, node))
        elif action.task == "demote":
            facts.promoted.discard((name, node))
        elif action.task == "stop":
            self._deactivate(name, node)
        elif action.task == "migrate_to" and (name, node) in facts.active:
            facts.active.remove((name, node))
            facts.active.add((name, meta(action, "migrate_target")))
            facts.sent.add((name, meta(action, "migrate_target")))
        elif action.task == "migrate_from":
            facts.sent.discard((name, node))
        if action.resource.type == "remote":
            self._connection_changed(action)
        self._record(action)
        self._forget_finished(action)
        return self._exit_code(action) == _expected(action)

    def _connection_changed(self, action: Action) -> None:
        name = action.resource.id
        if action.task == "start":
            self._remotes[name] = "in_ccm=5"
            self.facts.unlimited.add(name)
            if launcher := meta(action, "container"):
                self.facts.launchers[name] = launcher
            if host := meta(action, "bundle_host"):
                self._remotes[name] += f" host={host} container={launcher}"
        elif action.task == "stop" and not any(name in each for each in self.facts.active):
            self._remotes[name] = "in_ccm=0"

    def _deactivate(self, name: str, node: str) -> None:
        was_active = (name, node) in self.facts.active
        for pairs in (self.facts.active, self.facts.promoted, self.facts.sent):
            pairs.discard((name, node))
        for guest, launcher in self.facts.launchers.items():
            if was_active and launcher == name:
                self._power_off(guest)

    def _power_off(self, node: str) -> None:
        for name in sorted(name for name, host in self.facts.active if host == node):
            self._deactivate(name, node)
        self.refresh(lambda _, host: host == node)
        if node in self.members:
            self.members[node] = "offline"
        else:
            self._remotes[node] = "in_ccm=0"

    def _forget_finished(self, action: Action) -> None:
        """Remove deleted resources and completed migrations from the history, as the DC does."""
        name, key = action.resource.id, (action.resource.id, action.node_name)
        if action.task == "delete":
            del self._histories[key]
        elif action.task == "stop":
            self._histories[key].entries.pop(f"{name}_migrate_from_0", None)
            for history in self._histories.values():
                departure, last = (history.entries.get(f"{name}_{each}_0") for each in ("migrate_to", "last"))
                is_stopped = departure and last and int(last["call-id"]) > int(departure["call-id"])
                if is_stopped and (name, departure["migrate_target"]) not in self.facts.sent:
                    del history.entries[f"{name}_migrate_to_0"]

    def _record(self, action: Action) -> None:
        resource, task, code = action.resource, action.task, self._exit_code(action)
        agent = {"id": resource.id, "class": resource.standard, "provider": resource.provider, "type": resource.type}
        attributes = _without_empty({**agent, "container": meta(action, "container")})
        entries = self._histories.setdefault((resource.id, action.node_name), _History(attributes)).entries
        key = f"{action.id}:{self._transition}:{_expected(action)}:{_UUID}"
        entries[f"{resource.id}_{task if task.startswith('migrate') else 'last'}_0"] = _without_empty(
            {
                "operation": task,
                "operation_key": f"{resource.id}_{task}_0",
                "interval": "0",
                "call-id": str(len(self.log)),
                "rc-code": str(code),
                "op-status": "0",
                "transition-key": key,
                "transition-magic": f"0:{code};{key}",
                "op-digest": operation_digest(action.attributes or {}, 0),
                "migrate_source": meta(action, "migrate_source"),
                "migrate_target": meta(action, "migrate_target"),
            }
        )


def _is_recurring(action: Action) -> bool:
    return not action.task_key.endswith("_0")


def _expected(action: Action) -> int:
    return int(meta(action, "op_target_rc") or 0)


def _without_empty(values: dict[str, str | None]) -> dict[str, str]:
    return {name: value for name, value in values.items() if value}
