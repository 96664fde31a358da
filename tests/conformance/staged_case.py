"""Builds a simulated cluster with the configuration of a scheduler regression case and no active resources."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from lxml import etree

from cib.configuration import remote_nodes
from cib.document import Document
from cib.upgrade.in_memory_upgrade import upgrade_with_status
from cib.values.attribute_names import base_name
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.machine import SimulatedMachine
from lrmd.messages import Operation, inner_name
from pengine.constants import PRIMITIVE, PROMOTED
from pengine.scheduler import Outcome, schedule
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Resource
from tests.drivers.simulator.scripted_cluster import Stage

POWER = "staged-power"
QUIET_MS = 3000
LIMIT_MS = 300_000
_OF_ITS_CLUSTER = ("stonith-watchdog-timeout", "have-watchdog", "cluster-infrastructure", "dc-version", "pcmk_host_map")
"""What the record says of software and devices that are not there."""

Place = tuple[str, str, bool]
"""A resource, the node, and whether it is promoted there."""


def configuration(path: Path) -> etree._Element:
    """The case without its past, with one device that fences all nodes; what agents had said of nodes is configured."""
    root = upgrade_with_status(etree.parse(path, etree.XMLParser(remove_comments=True)).getroot()).root
    cluster = schedule(unpack(Document.from_bytes(etree.tostring(root))), 0).cluster
    with_one_device(root, cluster)
    configure_what_agents_said(root, cluster)
    root.find("status").clear()
    return root


def configure_what_agents_said(root: etree._Element, cluster: Cluster) -> None:
    """Ours would not say it again after a boot."""
    nodes = root.find("configuration/nodes")
    for state in root.iterfind("status/node_state"):
        pairs = [each for each in state.iterfind("transient_attributes/*/nvpair") if _is_of_an_agent(each.get("name"))]
        name = state.get("uname") or ""
        if not pairs or name.lower() not in cluster.node_by_name:
            continue
        node = nodes.find(f"node[@uname='{name}']")
        if node is None:
            node = etree.SubElement(nodes, "node", id=name, uname=name, type="remote")
        _add_pairs(node, f"staged-{name}", {each.get("name"): each.get("value", "") for each in pairs})


def with_one_device(root: etree._Element, cluster: Cluster) -> None:
    """Without what it says of its own cluster. The device is placed last, and so changes no other place."""
    for name in ("dc-uuid", "have-quorum", "execution-date", "crm_feature_set"):
        root.attrib.pop(name, None)
    resources = root.find("configuration/resources")
    foreign = " or ".join(f"@name='{name}'" for name in _OF_ITS_CLUSTER)
    for element in root.xpath(f"//fencing-topology | //alerts | //nvpair[{foreign}]"):
        element.getparent().remove(element)
    device = etree.SubElement(resources, "primitive", {"id": POWER, "class": "stonith"})
    _add_pairs(device, f"{POWER}-hosts", {"pcmk_host_list": " ".join(node.name for node in cluster.nodes)})
    _add_pairs(device, f"{POWER}-meta", {"priority": "-INFINITY"}, "meta_attributes")
    for device in resources.iterfind(".//*[@class='stonith']"):
        device.set("type", "fence_sim")
        _add_pairs(device, f"staged-{device.get('id')}", {"outlet": "1"})


def _is_of_an_agent(name: str) -> bool:
    return not name.startswith(("fail-count-", "last-failure-", "#", "shutdown", "terminate", "probe_complete"))


def _add_pairs(
    parent: etree._Element, identifier: str, values: dict[str, str], kind: str = "instance_attributes"
) -> None:
    block = etree.SubElement(parent, kind, id=identifier)
    for number, (name, value) in enumerate(values.items()):
        etree.SubElement(block, "nvpair", id=f"{identifier}-{number}", name=name, value=value)


def primitives(cluster: Cluster, *, removed: bool = False) -> Iterator[Resource]:
    """All of them, with instances and what bundles are made of."""
    return (each for each in cluster.by_id.values() if each.kind == PRIMITIVE and (removed or not each.removed))


def placed(outcome: Outcome) -> set[Place]:
    """Where the policy engine wants what agents run."""
    return {
        (base_name(each.id), each.placement.assigned.name, each.placement.next_role == PROMOTED)
        for each in primitives(outcome.cluster)
        if _has_a_place(each) and not (each.is_connection or each.is_fence_device)
    }


def _has_a_place(resource: Resource) -> bool:
    """The instances in a bundle are given to its nodes even where these have no host."""
    node = resource.placement.assigned
    if node is None or node.connection is None:
        return node is not None
    return _has_a_place(node.connection.launcher or node.connection)


class StagedCase(Stage):
    """Counts for itself how often each resource is active."""

    def __init__(self, root: etree._Element, removed: tuple[str, ...] = ()) -> None:
        """`removed`: machines that the configuration has no more."""
        document = Document.from_bytes(etree.tostring(root))
        cluster = schedule(unpack(document, as_run=True), 0).cluster
        members = [node.name for node in cluster.nodes if not node.is_remote_kind and node.name not in removed]
        remotes = (*remote_nodes(document), *removed)
        super().__init__(*members, cib=etree.tostring(root, encoding="unicode"), remotes=remotes)
        # The simulator's own promise knows no clones.
        self.invariants.resources.scenario = replace(self.scenario, fencing=False, remotes=())
        self.at_most = Counter(base_name(each.id) for each in primitives(cluster))
        self._devices = {base_name(each.id) for each in primitives(cluster) if each.is_fence_device}
        self._containers = {
            node.name: node.connection.launcher.id
            for node in cluster.nodes
            if node.is_guest and node.name not in self.remotes
        }

    def fault_of(self, node: str, operation: Operation) -> AgentFault | None:
        container = self._containers.get(inner_name(operation.resource)[1])
        if container and operation.action == "start" and container not in self.all_machines[node].resources.active:
            self.violations.append(f"{operation.resource} is started on {node}, where {container} is not")
        return super().fault_of(node, operation)

    def resource_changed(self, machine: SimulatedMachine, resource: str) -> None:
        super().resource_changed(machine, resource)
        if resource in machine.resources.active:
            name = base_name(inner_name(resource)[0])
            nodes = [node for each, node, _ in self.active() if each == name]
            if len(nodes) > self.at_most[name]:
                self.violations.append(f"{name} is active on {', '.join(sorted(nodes))}")

    def _record_violations(self) -> None:
        """They are looked for where something starts."""

    def active(self) -> set[Place]:
        """What is active in truth."""
        found = set()
        for machine in self.all_machines.values():
            for resource in machine.resources.active:
                name, node = inner_name(resource)
                if base_name(name) not in self._devices:
                    found.add((base_name(name), node or machine.name, resource in machine.resources.promoted))
        return found

    def decision(self) -> Outcome:
        """What the policy engine makes of the DC's document."""
        name = self.acting_dc()
        document = Document.from_bytes(self.controller(name).document.to_bytes())
        return schedule(unpack(document, as_run=True), self.machines[name].wall_seconds(self.now))

    def come_to_rest(self) -> None:
        """Run until the DC has had nothing to decide for a while."""
        end, decisions = self.now + LIMIT_MS, -1
        while decisions != len(self.graphs):
            self.settle(end - self.now)
            decisions = len(self.graphs)
            self.run(QUIET_MS)
