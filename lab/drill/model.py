"""Builds the drill's model of a user's cluster: its configuration, operation durations and simplifications."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from lxml import etree

from cib import configuration
from cib.document import Document
from cib.tree.xml import Element
from cib.upgrade.in_memory_upgrade import upgrade_with_status
from cib.values.attribute_names import base_name, promotion_score_name
from cib.values.scalars import boolean_or, leading_integer, score_or
from crmd.incidents.operation_timings import newest
from crmd.recorded.fencer_adapter import devices_of
from lab.drill.dependencies import Dependency, infer_dependencies
from lab.drill.stack_settings import CannotSimulate, ignored_settings, scenario_of
from lrmd.messages import inner_name
from manage.drill.failover_forecast import abbreviated_list
from manage.drill.forecast_inputs import operations_in_status
from manage.drill.random_messages import Request
from pengine.constants import PRIMITIVE
from pengine.incremental.independent_resource_sets import Components
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Resource
from stonith.power_off_times import published_times

PROMOTION_SCORE = 100
"""The promotion score of every instance if the CIB status has none."""
SWITCH_NOTHING = ("null", "fence_dummy", "fence_heuristics_ping")
"""The fence agents that report success without powering off the node."""
_HANDS_OFF = {"maintenance-mode": False, "maintenance": False, "is-managed": True, "is-managed-default": True}
"""The options that can disable resource management, each with the value that enables it."""
_OF_ITS_PAST = ("dc-uuid", "have-quorum", "execution-date", "no-quorum-panic", "crm_feature_set")


def configured_name(resource: str) -> str:
    """Return the configured id of a resource, without its instance number or container."""
    return base_name(inner_name(resource)[0])


class ClusterModel:
    """The description of a user's cluster that all seeds share. Raises `CannotSimulate` or `CibError`."""

    def __init__(self, request: Request) -> None:
        self.now = request.now
        self.left_out: list[str] = []
        given = Document.from_bytes(request.cib)
        self._times = {
            key: each.took_ms for key, each in newest([*operations_in_status(given), *request.operations]).items()
        }
        self._longest: dict[tuple[str, str], int] = {}
        for (name, _, task), took_ms in self._times.items():
            self._longest[name, task] = max(took_ms, self._longest.get((name, task), 0))
        self.fencings_ms = request.fencings_ms
        self.power_off_times = published_times(given)

        root = upgrade_with_status(given.copy().root).root
        self._manage_everything(root)
        self._settle_tickets(root)
        document = Document.from_bytes(etree.tostring(root))
        self.options = configuration.cluster_options(document)
        members = [node.uname for node in configuration.nodes(document) if node.kind == "member"]
        scenario, source = scenario_of(request, members, counts_on_watchdogs=bool(self.options.watchdog_timeout_ms))
        self.remotes = configuration.remote_nodes(document)
        self.scenario = replace(
            scenario, fencing=self.options.stonith_enabled, remotes=tuple(self.remotes),
            no_quorum_policy=configuration.quorum_policy(document, self.options),
        )  # fmt: skip
        for name in scenario.nodes:
            _node(root, name, "member")

        cluster = self.read(Document.from_bytes(etree.tostring(root)))
        self._components = Components(cluster.state)
        every = (each for each in cluster.by_id.values() if each.kind == PRIMITIVE and not each.removed)
        self.primitives = {each.base_id: each for each in every if not (each.is_fence_device or each.is_connection)}
        """The primitives by id. One instance represents each cloned primitive."""
        if not self.primitives:
            raise CannotSimulate(
                "the configuration has no resources other than fence devices and remote node connections"
            )
        self.in_standby = {node.name for node in cluster.nodes if node.standby}
        self.devices = {each.id: each for each in devices_of(document, concurrent=True).devices}
        self.unjudged: set[str] = set()
        """The primitives whose placement depends on node attributes that are not simulated."""
        configured = [each for each in configuration.resources(document) if each.id in self.primitives]
        self._set_agent_attributes(root, cluster, configured)
        self.needs: dict[str, list[Dependency]] = {}
        """The inferred dependencies, each listed under both of its resources."""
        for need in infer_dependencies([each for each in configured if not _is_in_a_bundle(self.primitives[each.id])]):
            self.needs.setdefault(need.user, []).append(need)
            self.needs.setdefault(need.base, []).append(need)
        self._on_fail: dict[str, set[str]] = {}
        """The on-fail values in operation meta attributes, by resource. The defaults have the empty key."""
        for pair in root.iterfind("configuration//nvpair[@name='on-fail']"):
            self._on_fail.setdefault("".join(_concerned(pair)), set()).add(pair.get("value", ""))
        self.content = _without_status(root)
        self.played = [f"{len(scenario.nodes)} nodes; {source}", self._about_times()]
        self.left_out += [*self._simplifications(root), *ignored_settings(request, scenario)]

    def read(self, document: Document) -> Cluster:
        """Unpack a CIB into the scheduler's cluster model."""
        return read_cluster(unpack(document, process_zone(), as_run=True), self.now)

    def took_ms(self, name: str, node: str, task: str) -> int | None:
        """Return an operation's last duration on the node, otherwise on the slowest node, or None if it never ran."""
        return self._times.get((name, node, task), self._longest.get((name, task)))

    def on_fail(self, name: str) -> set[str]:
        """Return all on-fail values that the resource's operations and the operation defaults set."""
        operations = self.primitives[name].definition.operations
        own = {each.attributes.get("on-fail", "") for each in operations} | self._on_fail.get(name, set())
        return own | self._on_fail.get("", set())

    def tied_to(self, name: str) -> str:
        """Return a name that is shared by all resources that constraints connect to this one."""
        part = self.primitives.get(name)
        component = self._components.containing(part.outermost().id if part is not None else name)
        return component.name if component is not None else name

    def _manage_everything(self, root: Element) -> None:
        """Turn off maintenance mode and manage all resources. Otherwise the simulated nodes would never start them."""
        pairs = [each for each in root.iterfind("configuration//nvpair") if each.get("name") in _HANDS_OFF]
        pairs = [each for each in pairs if not _is_parameter(each)]
        usual = {each: _HANDS_OFF[each.get("name", "")] for each in pairs}
        if changed := [each for each in pairs if boolean_or(each.get("value"), default=usual[each]) != usual[each]]:
            self.left_out.append("maintenance mode and is-managed=false: all resources are treated as managed")
        for each in changed:
            each.set("value", str(usual[each]).lower())

    def _settle_tickets(self, root: Element) -> None:
        states = root.iterfind("status/tickets/ticket_state")
        granted = {each.get("id", "") for each in states if boolean_or(each.get("granted"), default=False)}
        constraints = root.findall("configuration/constraints/rsc_ticket")
        if tickets := sorted({each.get("ticket", "") for each in constraints}):
            self.left_out.append(f"other sites: the tickets {abbreviated_list(tickets)} keep their current state")
        for each in constraints:
            if each.get("ticket") in granted and (parent := each.getparent()) is not None:
                parent.remove(each)

    def _set_agent_attributes(
        self, root: Element, cluster: Cluster, all_: list[configuration.ConfiguredResource]
    ) -> None:
        """Configure the node attributes that agents would set if all replicas were in sync and all networks were up."""
        known = dict(_of_sound_networks(all_))
        for name, part in self.primitives.items():
            if part.top().settings.promotable:
                score = promotion_score_name(name)
                said = (each.get("value", "") for each in _in_status(root) if base_name(each.get("name", "")) == score)
                known[score] = str(max(0, *map(score_or, said), 0) or PROMOTION_SCORE)
        permanent = {each.get("name") for each in root.iterfind("configuration/nodes/node/instance_attributes/nvpair")}
        unknown: dict[str, None] = {}
        for name, reader in _attributes_read(root):
            if name not in known and not name.startswith("#") and (name not in permanent or _follows_a_role(name)):
                unknown[name] = None
                tied = {self.tied_to(each) for each in _concerned(reader)}
                self.unjudged.update(each for each in self.primitives if not tied or self.tied_to(each) in tied)
        if unknown:
            self.left_out.append(
                f"changes to the node attributes {abbreviated_list(unknown)}: they keep their current values, so "
                f"downtime of {abbreviated_list(sorted(self.unjudged))} is not reported"
            )
        for node in cluster.nodes:
            rows = (each for each in _in_status(root, node.name) if each.get("name") in unknown)
            values = {each.get("name", ""): each.get("value", "") for each in rows} | known
            if values:
                _configure(_node(root, node.name, "remote"), node.index, values)

    def _about_times(self) -> str:
        unseen = [name for name in self.primitives if (name, "start") not in self._longest]
        seen = (
            f"observed operation durations for {len(self.primitives) - len(unseen)} of {len(self.primitives)} resources"
        )
        return seen + (f"; about one second is assumed for {abbreviated_list(unseen)}" if unseen else "")

    def _simplifications(self, root: Element) -> Iterator[str]:
        if names := [name for name, each in self.primitives.items() if each.top().settings.promotable]:
            yield f"replication: every instance of {abbreviated_list(names)} is assumed to be in sync and promotable"
        if names := [name for name, each in self.primitives.items() if each.type in ("ping", "pingd", "ethmonitor")]:
            yield f"failures of the networks monitored by {abbreviated_list(names)}"
        if names := [name for name, each in self.devices.items() if each.provides == "unfencing"]:
            yield f"storage fencing: {abbreviated_list(names)} is treated as a device that resets the node"
        if root.find("configuration//date_expression") is not None:
            yield "date rules at other times: every seed starts at the current time"
        if self.scenario.corosync is not None:
            yield "the real Corosync: a simplified model with one vote per node is used"


def _is_in_a_bundle(primitive: Resource) -> bool:
    return primitive.top() is not primitive.outermost() or bool(primitive.outermost().replicas)


def _is_parameter(pair: Element) -> bool:
    return bool(pair.xpath("parent::instance_attributes[ancestor::resources]"))


def _follows_a_role(attribute: str) -> bool:
    """Return whether the attribute is a permanent one that the pgsql or SAP HANA agents update."""
    return attribute.endswith("-data-status") or attribute.startswith(("hana_", "lpa_"))


def _in_status(root: Element, node: str | None = None) -> Iterator[Element]:
    for state in root.iterfind("status/node_state"):
        if node in (None, state.get("uname")):
            yield from state.iterfind("transient_attributes/*/nvpair")


def _of_sound_networks(resources: list[configuration.ConfiguredResource]) -> Iterator[tuple[str, str]]:
    for each in resources:
        said = each.parameters
        multiplier = leading_integer(said.get("multiplier")) or 1
        if each.type in ("ping", "pingd"):
            yield said.get("name") or "pingd", str(multiplier * max(1, len(said.get("host_list", "").split())))
        elif each.type == "ethmonitor":
            yield said.get("name") or f"ethmonitor-{said.get('interface')}", str(multiplier)


def _attributes_read(root: Element) -> Iterator[tuple[str, Element]]:
    """Yield each node attribute that a rule or colocation uses, with the element that uses it."""
    for element in root.iterfind("configuration//*"):
        names = (element.get("attribute") if element.tag == "expression" else None, element.get("score-attribute"))
        yield from ((name, element) for name in (*names, element.get("node-attribute")) if name)


def _concerned(reader: Element) -> list[str]:
    """Return the resources to which an element applies, or an empty list if it may apply to any resource."""
    for each in (reader, *reader.iterancestors()):
        if each.tag in ("primitive", "group", "clone", "bundle"):
            return [each.get("id", "")]
        if str(each.tag).startswith("rsc_"):
            return list(filter(None, (each.get("rsc"), *(one.get("id") for one in each.iter("resource_ref")))))
    return []


def _node(root: Element, name: str, kind: str) -> Element:
    """Return a node's element in the configuration, creating it if necessary."""
    section = root.find("configuration/nodes")
    assert section is not None
    found = next((each for each in section.iterchildren("node") if each.get("uname") == name), None)
    return found if found is not None else etree.SubElement(section, "node", id=name, uname=name, type=kind)


def _configure(node: Element, number: int, values: dict[str, str]) -> None:
    for pair in node.findall("instance_attributes/nvpair"):
        if pair.get("name") in values:
            pair.set("value", values[pair.get("name", "")])
    block = etree.SubElement(node, "instance_attributes", id=f"drill-said-{number}")
    for place, (name, value) in enumerate(values.items()):
        etree.SubElement(block, "nvpair", id=f"drill-said-{number}-{place}", name=name, value=value)


def _without_status(root: Element) -> bytes:
    for name in _OF_ITS_PAST:
        root.attrib.pop(name, None)
    root.attrib.update({"admin_epoch": "0", "epoch": "1", "num_updates": "0"})
    for each in root.findall("status"):
        root.remove(each)
    etree.SubElement(root, "status")
    return etree.tostring(root)
