"""Builds a simulated cluster in the state that a scheduler regression case recorded.

Resources and remote connections are active as the history shows, and the DC has the recorded status. The executors
have no history, so a node that rejoins is probed.
"""

from __future__ import annotations

from contextlib import AbstractContextManager
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

from lxml import etree

from cib.document import Document
from cib.requests import Request
from cib.upgrade.in_memory_upgrade import upgrade_with_status
from cib.values.attribute_names import base_name
from cib.values.parameter_digests import WITH_REMOTE_NODES
from crmd.events import ScheduleFailed
from crmd.messages import ApplyCib, CibApplied
from crmd.peer_messages import Order
from crmd.recorded.remote_connection_results import CONNECTION
from crmd.recorded.transition_actions import meta
from heartbeat.messages import Quorum
from ipc.timers import TimerFired
from lab.simulator.nodes.scheduler import SchedulerProcess
from lrmd.messages import Operation, OrderStamp, outer_name
from pengine.constants import PROMOTED
from pengine.document.cluster_state import ClusterState
from pengine.graph import BUNDLE_HOST, CRM_EVENT, RSC_OP, Graph
from pengine.scheduler import read_cluster, schedule
from pengine.simulation.graph_execution import simulate
from pengine.unpack import unpack
from pengine.working_set import bundles
from pengine.working_set.cluster_model import Node, Resource
from tests.conformance.staged_case import StagedCase, configure_what_agents_said, primitives, with_one_device
from tests.simulation.patching import replaced

NO_DATE = 1_800_000_000
CHANGES = ("start", "stop", "promote", "demote", "migrate_to", "migrate_from")
BOOT_MS = 1000
_DECISIONS = 3
_LATER_CALLS = 100_000_000

Deed = tuple[str, str, str]
"""An operation, its resource and its node; a fencing has no resource."""


def recorded(path: Path) -> etree._Element:
    """The case as it is."""
    return upgrade_with_status(etree.parse(path, etree.XMLParser(remove_comments=True)).getroot()).root


def _state(root: etree._Element) -> ClusterState:
    return unpack(Document.from_bytes(etree.tostring(root)))


def decided(root: etree._Element) -> set[Deed]:
    """What the case decides."""
    return _deeds(schedule(_state(root), int(root.get("execution-date", NO_DATE))).graph)


def _deeds(graph: Graph) -> set[Deed]:
    """What a graph changes, but for where devices are known."""
    actions = [action for synapse in graph.synapses for action in synapse.actions]
    devices = (each for each in actions if each.kind == CRM_EVENT and each.task == "stonith")
    fencings = {("stonith", "", each.node_name) for each in devices if meta(each, "stonith_action") != "on"}
    return fencings | {
        (each.task, base_name(each.resource.id), each.node_name)
        for each in actions
        if each.kind == RSC_OP and each.task in CHANGES and each.resource.standard != "stonith"
    }


def with_containers_as_recorded() -> AbstractContextManager[None]:
    """Ours have other mounts than Pacemaker's, so that each one of a record would be restarted."""
    ours = bundles._container_parameters  # noqa: SLF001
    return replaced((bundles, "_container_parameters", lambda *given, as_run: ours(*given, as_run=False)))


class ResumedCase(StagedCase):
    """After `resume` the DC is about to decide on the record."""

    def __init__(self, root: etree._Element) -> None:
        self._record, self._date = deepcopy(root), int(root.get("execution-date", NO_DATE))
        self._found = read_cluster(_state(root), self._date)
        with_one_device(self._record, self._found)
        configure_what_agents_said(self._record, self._found)
        self._record.set("have-quorum", root.get("have-quorum", "0"))
        root = deepcopy(self._record)
        root.find("status").clear()
        root.set("crm_feature_set", WITH_REMOTE_NODES)
        machines = (each for each in self._found.nodes if each.is_remote_kind and each.connection is not None)
        super().__init__(root, tuple(each.name for each in machines if each.connection.removed))
        self.invariants.orders.scenario = replace(self.scenario, no_quorum_policy="ignore")
        self._present = [name for name in self.names if _takes_part(self._found.node_by_name[name.lower()])]

    def resume(self) -> None:
        """Bring it all about, while nothing is decided."""
        has_quorum = self._record.get("have-quorum", "0") in ("1", "true")
        basis = "majority" if has_quorum else "none"
        self.quorum_of = lambda members: Quorum(has_quorum, basis, len(members), len(members), config_writes=True)
        with replaced((SchedulerProcess, "schedule", lambda _self, wanted: ScheduleFailed(wanted.request, "not yet"))):
            self._begin()
            self._connect()
            self.ask(self.acting_dc(), ApplyCib(1, (Request("replace", section="status", xml=self._status()),)))
            self.run(10)
            assert isinstance(self.answers[-1][2], CibApplied), self.answers[-1]
        self.trace.clear()
        self.notes.clear()
        self.violations.clear()

    def _begin(self) -> None:
        for machine in self.all_machines.values():
            machine.set_clock(1000 * (self._date - machine.wall_seconds(self.now)))
        self.boot(*self.all_machines)
        self.run(10)
        for resource in sorted(primitives(self._found, removed=True), key=lambda each: each.id not in self._guests):
            for node in () if resource.is_connection else resource.found.running_on:
                self._lay(resource, node)
        self.run(10)
        for machine in self.all_machines.values():
            if machine.executor is not None:
                machine.executor.core._registry._next_call_id = _LATER_CALLS  # noqa: SLF001
        for name in set(self.names) - set(self._present):
            if self._found.node_by_name[name.lower()].unclean and self._found.options.fencing_enabled:
                self.kill_controller(name, None)
            else:
                self.power_cut(name)
        self.install(*self._present)
        self.run(1000)

    def _lay(self, resource: Resource, node: Node) -> None:
        name, container = resource.history_id or resource.id, ""
        name = name if resource.settings.unique else base_name(name)
        if node.name not in self.all_machines:
            launcher = node.connection.launcher if node.connection is not None else None
            if launcher is None or not launcher.found.running_on:
                return
            name, container, node = outer_name(name, node.name), launcher.id, launcher.found.running_on[0]
        machine = self.all_machines[node.name]
        if machine.powered:
            machine.resources.mark_running(name, container, promoted=resource.found.orig_role == PROMOTED)
            if resource.found.failed:
                machine.resources.active[name] = "dirty"

    def _connect(self) -> None:
        for resource in primitives(self._found, removed=True):
            holders = [each.name for each in resource.found.running_on if each.name in self._present]
            if not resource.is_connection or not holders or resource.found.failed:
                continue
            launcher, told = resource.launcher, {}
            if launcher is not None and launcher.found.running_on:
                told["CRM_meta_container"] = launcher.id
                if resource.id not in self.remotes:
                    told[BUNDLE_HOST] = launcher.found.running_on[0].name
            elif launcher is not None:
                continue
            start = Operation(resource.id, CONNECTION, "start", 0, 500, {}, told, transition_key="0:0:0:resumed")
            member = self.controller(holders[0])._member  # noqa: SLF001
            member.connections.handle_request(Order(OrderStamp(0, 0, "", 0), start), self.now)
            self.give(holders[0], TimerFired("remote.search"))
        self.run(1000)

    def _status(self) -> bytes:
        """That of the record, but for what this cluster says itself of those that have joined it."""
        own = deepcopy(self.controller(self.acting_dc()).document.root.find("status"))
        states = {each.get("uname").lower(): each for each in own.iterfind("node_state")}
        status = deepcopy(self._record.find("status"))
        for state in status.iterfind("node_state"):
            node = self._found.node_by_name.get((state.get("uname") or state.get("id")).lower())
            if node is None:
                continue
            ours = states.pop(node.name.lower(), None)
            if node.name in self._present or (node.is_remote_kind and ours is not None and ours.get("in_ccm")):
                state.attrib.update(ours.attrib)
            elif node.is_remote_kind:
                state.attrib.update(self._of_unjoined(node))
        anonymous = {each.base_id for each in primitives(self._found) if not each.settings.unique}
        for history in status.iter("lrm_resource"):
            if (name := base_name(history.get("id"))) in anonymous:
                history.set("id", name)  # some records name the instance, as no executor does
        status.extend(each for each in states.values() if each.get("remote_node") and each.get("in_ccm"))
        return etree.tostring(status)

    def _of_unjoined(self, node: Node) -> dict[str, str]:
        launcher = node.connection.launcher if node.connection is not None else None
        is_used = any(node in each.found.running_on for each in primitives(self._found, removed=True))
        if not is_used and not (node.connection is not None and node.connection.found.running_on):
            return {"in_ccm": "0"}
        if node.name in self.remotes or launcher is None or not launcher.found.running_on:
            return {"in_ccm": str(self._date), "life": "1"}
        return {"in_ccm": str(self._date), "host": launcher.found.running_on[0].name, "container": launcher.id}

    def power_cut(self, name: str) -> None:
        super().power_cut(name)
        if name in self.remotes:
            self.at(BOOT_MS, self.remotes[name].power_on)

    def is_settled(self) -> bool:
        return not any(each.controller for each in self.live()) or super().is_settled()

    def pretended(self) -> set[Deed]:
        """All that the policy engine decides, one time after the other, where each operation is taken for done."""
        state, found = _state(self._record), set()
        for _ in range(_DECISIONS):
            outcome = schedule(state, self._date)
            found |= _deeds(outcome.graph)
            state = simulate(outcome.cluster, outcome.graph).state
        return found

    def done(self) -> set[Deed]:
        """What the DCs have ordered since."""
        found = {("stonith", "", target) for _, target in self.fence_log}
        for *_, note in self.notes:
            key, _, node = note.text.partition(" on ")
            for task in CHANGES if note.event == "order" and "_notify_" not in key else ():
                if key.endswith(f"_{task}_0"):
                    found.add((task, base_name(key.removesuffix(f"_{task}_0")), node))
        return {each for each in found if each[1] not in self._devices}

    def recorded_active(self) -> set[tuple[str, str]]:
        """What is active by the DC's document."""
        return {
            (base_name(each.id), node.name)
            for each in primitives(self.decision().cluster, removed=True)
            for node in each.found.running_on
            if not (each.is_connection or each.is_fence_device)
        }


def _takes_part(node: Node) -> bool:
    return node.online and not node.pending and node.status_attributes.get("crmd") not in ("offline", "0")
