"""Typed access to the parts of the configuration that the daemons need, with Pacemaker's defaults.

This module understands option names from old schemas itself, because upgrading a large document would block the event
loop. The scheduler and the tools use `cib.upgrade.in_memory_upgrade` instead.

Source: Pacemaker Explained, "Cluster options", "Nodes", "Fencing".
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from typing import Literal

import msgspec

from cib.catalogue.effective_options import EffectiveOptions
from cib.catalogue.legacy_option_names import CLUSTER_NAMES, CLUSTER_NAMES_OF_3, fencing_parameter
from cib.catalogue.quorum_default import effective_quorum_policy, halts_before_takeover
from cib.document import Document
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS, values_of
from cib.tree.xml import Element, elements, finder, name_of
from cib.values.scalars import interval_ms_or, leading_integer

NoQuorumPolicy = Literal["stop", "freeze", "ignore", "demote", "fence"]
_POLICIES: dict[str, NoQuorumPolicy] = {
    "stop": "stop",
    "freeze": "freeze",
    "ignore": "ignore",
    "demote": "demote",
    "fence": "fence",
    "suicide": "fence",
}
DEFAULT_CLUSTER_NAME = "hacluster"
"""The cluster name that is reported if the cluster-name option is not set."""
_FORMER_NAMES = CLUSTER_NAMES | CLUSTER_NAMES_OF_3
WATCHDOG_DECIDES = -1
PROPERTY_RULES = "property_rules"
"""The status element in which the DC lists the property sets whose rules are satisfied."""
_NOT_MEMBERS = frozenset({"remote", "ping"})


class ClusterOptions(msgspec.Struct, frozen=True):
    """The cluster options that the daemons use. `values` holds all configured options under their current names."""

    values: dict[str, str]
    stonith_enabled: bool
    fencing_reaction: str
    """How a node reacts to a notification of its own fencing: `stop`, or otherwise a reboot."""
    stonith_timeout_ms: int
    watchdog_timeout_ms: int
    """The time after which a lost node is assumed to have been reset by its watchdog.

    0 disables watchdog fencing. WATCHDOG_DECIDES derives the time from the node's watchdog timeout.
    """
    stonith_max_attempts: int
    configured_quorum_policy: NoQuorumPolicy
    """`no-quorum-policy`, or `stop` if it is not set. With fencing, only `quorum_policy` returns the right default."""
    cluster_recheck_interval_ms: int
    """0 means that only events trigger a scheduler run."""
    cluster_delay_ms: int
    dc_deadtime_ms: int
    """How long the DC waits for unseen nodes after its controller starts.

    The default is 0. Pacemaker defaults to 20 seconds because it needs that time to discover its peers.
    """
    shutdown_escalation_ms: int
    """0 means that a node waits indefinitely for permission to shut down."""
    batch_limit: int
    """0 means no limit."""
    node_action_limit: int
    """0 or less means that only the executor's own concurrency limit applies."""
    migration_limit: int
    """-1 means no limit."""
    transition_delay_ms: int
    start_failure_is_fatal: bool
    maintenance_mode: bool
    stop_all_resources: bool
    stop_removed_resources: bool
    enable_acl: bool
    concurrent_fencing: bool
    startup_fencing: bool
    shutdown_lock: bool
    inputs_max: int
    """The number of scheduler inputs to keep. A negative value keeps all."""

    @property
    def priority_fencing_delay_ms(self) -> int:
        """The property priority-fencing-delay."""
        return interval_ms_or(self.values.get("priority-fencing-delay"))


def active_property_sets(document: Document) -> tuple[str, ...] | None:
    """Return the ids of the property sets whose rules are satisfied, or None if the current DC has not recorded them.

    An earlier DC's record is ignored, because it may describe rules that have changed since.
    """
    record = document.root.find(f"status/{PROPERTY_RULES}")
    if record is None or record.get("dc-uuid") != document.root.get("dc-uuid"):
        return None
    return tuple(record.get("active", "").split())


def cluster_options(document: Document, active: Collection[str] | None = None) -> ClusterOptions:
    """Return the cluster options, using the default for any that is unset or invalid.

    `active` lists the property sets whose rules are satisfied. By default, the DC's record is used.
    """
    section = document.section("crm_config")
    if active is None:
        active = active_property_sets(document) or ()
    found = values_of([section], "cluster_property_set", BOOTSTRAP_OPTIONS, active) if section is not None else {}
    values: dict[str, str] = {}
    for name, value in found.items():
        values.setdefault(_FORMER_NAMES.get(name, name), value)
    options = EffectiveOptions(values)
    return ClusterOptions(
        values=values,
        fencing_reaction=options.word("fencing-reaction"),
        stonith_enabled=options.flag("fencing-enabled"),
        stonith_timeout_ms=options.milliseconds("fencing-timeout"),
        stonith_max_attempts=max(1, options.score("fencing-max-attempts")),
        watchdog_timeout_ms=_watchdog_timeout_ms(options),
        configured_quorum_policy=_POLICIES[options.word("no-quorum-policy")],
        cluster_recheck_interval_ms=options.milliseconds("cluster-recheck-interval"),
        cluster_delay_ms=options.milliseconds("cluster-delay"),
        dc_deadtime_ms=options.milliseconds("dc-deadtime"),
        shutdown_escalation_ms=options.milliseconds("shutdown-escalation"),
        batch_limit=options.integer("batch-limit"),
        node_action_limit=options.integer("node-action-limit"),
        migration_limit=options.integer("migration-limit"),
        transition_delay_ms=options.milliseconds("transition-delay"),
        start_failure_is_fatal=options.flag("start-failure-is-fatal"),
        maintenance_mode=options.flag("maintenance-mode"),
        stop_all_resources=options.flag("stop-all-resources"),
        stop_removed_resources=options.flag("stop-removed-resources"),
        enable_acl=options.flag("enable-acl"),
        concurrent_fencing=options.flag("concurrent-fencing"),
        startup_fencing=options.flag("startup-fencing"),
        shutdown_lock=options.flag("shutdown-lock"),
        inputs_max=options.integer("pe-input-series-max"),
    )


def quorum_policy(document: Document, options: ClusterOptions) -> NoQuorumPolicy:
    """Return the effective `no-quorum-policy`. This reads the whole configuration unless the option is set."""
    configuration, effective = document.root.find("configuration"), EffectiveOptions(options.values)
    if configuration is None or effective.is_set("no-quorum-policy"):
        return options.configured_quorum_policy
    return _POLICIES[effective_quorum_policy(effective, halts_first=halts_before_takeover(configuration))]


def _watchdog_timeout_ms(options: EffectiveOptions) -> int:
    number = leading_integer(options.text("fencing-watchdog-timeout"))
    return WATCHDOG_DECIDES if number is not None and number < 0 else options.milliseconds("fencing-watchdog-timeout")


LAST_NODE_ID = "last-node-id"
"""The cluster option that records the highest numeric node id assigned so far."""


class ConfiguredNode(msgspec.Struct, frozen=True):
    """An entry of the `nodes` section."""

    id: str
    uname: str
    kind: str
    """The node type: member, remote, or (in the oldest schemas) ping."""
    attributes: dict[str, str]
    """Permanent attributes (standby, maintenance and the user's own)."""


def nodes(document: Document) -> tuple[ConfiguredNode, ...]:
    """Return the configured nodes, in document order."""
    section = document.section("nodes")
    if section is None:
        return ()
    return tuple(
        ConfiguredNode(
            id=node.get("id", ""),
            uname=node.get("uname", ""),
            kind="member" if node.get("type", "member") in ("member", "normal") else node.get("type", ""),
            attributes=values_of([node], "instance_attributes"),
        )
        for node in section.iterchildren("node")
    )


def attribute_places(document: Document, node_id: str, name: str) -> tuple[tuple[str, str], ...]:
    """Return the (set id, nvpair id) of every occurrence of a permanent node attribute."""
    section = document.section("nodes")
    return tuple(
        (found.get("id", ""), pair.get("id", ""))
        for node in (() if section is None else section.iterchildren("node"))
        if node.get("id") == node_id
        for found in node.iterchildren("instance_attributes")
        for pair in found.iterchildren("nvpair")
        if pair.get("name") == name and pair.get("id")
    )


def voters(document: Document) -> tuple[str, ...]:
    """Return the names of the configured nodes that have a quorum vote, in document order."""
    section = document.section("nodes")
    if section is None:
        return ()
    members = (node for node in section.iterchildren("node") if node.get("type", "member") not in _NOT_MEMBERS)
    return tuple(node.get("uname", "") for node in members)


def node_id(document: Document, uname: str) -> str:
    """Return a node's id in the CIB, or its name if it has no entry yet."""
    return known_node_id(document, uname) or uname


def known_node_id(document: Document, uname: str) -> str | None:
    """Return a node's id from the configuration or else the status, or None if the node is unknown."""
    for section in ("nodes", "status"):
        element = document.section(section)
        for node in element if element is not None else ():
            if node.get("uname") == uname and node.get("id"):
                return node.get("id")
    return None


def node_name(document: Document, name: str) -> str:
    """Resolve a node id or case-insensitive name to the configured name. Return unknown input unchanged."""
    section = document.section("nodes")
    listed = [(node.get("uname", ""), node.get("id", "")) for node in (section if section is not None else ())]
    if any(uname == name for uname, _ in listed):
        return name
    by_id = [uname for uname, identity in listed if identity == name]
    if by_id or known_node_id(document, name) is not None:
        return next(iter(by_id), name)
    return next((uname for uname, _ in listed if uname.lower() == name.lower()), name)


def kept_node_number(document: Document) -> int:
    """Return the highest assigned node id as recorded in `last-node-id`, or 0."""
    return node_number(cluster_options(document).values.get(LAST_NODE_ID, ""))


def highest_node_number(document: Document) -> int:
    """Return the highest numeric id of any current or former node."""
    sections = [document.section(name) for name in ("nodes", "status")]
    present = [node_number(node.get("id", "")) for section in sections if section is not None for node in section]
    return max([kept_node_number(document), *present])


def node_number(text: str) -> int:
    """Return a node id as a number, or 0 if it is not numeric or is outside Pacemaker's range."""
    return int(text) if text.isascii() and text.isdigit() and len(text) <= 10 and int(text) < 2**32 - 1 else 0


_WITHOUT_SERVER = frozenset({
    "Delay", "Dummy", "IPaddr", "IPaddr2", "IPsrcaddr", "IPv6addr", "MailTo", "Route", "SendArp", "Stateful", "ipvs",
    "portblock", "routing", "track", "vmac",
})  # fmt: skip
"""The OCF agents that run no server. Neither does any agent of the provider `pacemaker`."""


class ConfiguredResource(msgspec.Struct, frozen=True):
    """A primitive resource, with the values from its template merged in."""

    id: str
    standard: str
    provider: str
    type: str
    parameters: dict[str, str]
    meta: dict[str, str]
    container: str
    """The id of the parent group, clone or bundle. Empty for a top-level primitive."""

    @property
    def runs_a_server(self) -> bool:
        """Whether the resource may depend on a node's files and data, unlike an address or a fence device."""
        if self.standard == "ocf":
            return self.provider != "pacemaker" and self.type not in _WITHOUT_SERVER
        return self.standard != "stonith"


def resources(document: Document) -> tuple[ConfiguredResource, ...]:
    """Return all primitives, in document order."""
    section = document.section("resources")
    if section is None:
        return ()
    return tuple(_resource(document, element) for element in section.iterdescendants("primitive"))


def primitives_within(document: Document, name: str) -> set[str]:
    """Return the ids of all primitives in the group, clone or bundle `name`.

    Return an empty set if there is no such group, clone or bundle.
    """
    section = document.section("resources")
    holders = section.iterdescendants("group", "clone", "master", "bundle") if section is not None else ()
    return {
        primitive.get("id", "")
        for holder in holders
        if holder.get("id") == name
        for primitive in holder.iterdescendants("primitive")
    }


def _resource(document: Document, element: Element) -> ConfiguredResource:
    sources = [element]
    template = element.get("template")
    section = document.section("resources")
    if template is not None and section is not None:
        found = document.child(section, "template", template)
        sources += [found] if found is not None else []
    kind = sources[-1]
    parent = element.getparent()
    inside = parent is not None and name_of(parent) != "resources"
    return ConfiguredResource(
        id=element.get("id", ""),
        standard=kind.get("class", ""),
        provider=kind.get("provider", ""),
        type=kind.get("type", ""),
        parameters=values_of(sources, "instance_attributes"),
        meta=values_of(sources, "meta_attributes"),
        container=parent.get("id", "") if inside and parent is not None else "",
    )


REMOTE_PORT = 3121


class MachineAddress(msgspec.Struct, frozen=True):
    """The host and port of a remote node."""

    host: str
    port: int


class ConfiguredRemote(msgspec.Struct, frozen=True):
    """A remote or guest node."""

    address: MachineAddress
    launcher: str = ""
    """The resource in which a guest runs."""
    has_reconnect_interval: bool = False


def machine_address(node: str, parameters: Mapping[str, str]) -> MachineAddress:
    """Return a remote node's address from the parameters of its connection resource."""
    host = parameters.get("addr") or parameters.get("server") or node
    return MachineAddress(host, leading_integer(parameters.get("port")) or REMOTE_PORT)


_MAY_BE_REMOTE = finder(
    "descendant::primitive[@type = 'remote' or @template or meta_attributes/nvpair/@name = 'remote-node']"
)


def remote_nodes(document: Document) -> dict[str, ConfiguredRemote]:
    """Return the remote and guest nodes by name. The guest nodes that bundles create are excluded."""
    section = document.section("resources")
    found = {}
    for element in _MAY_BE_REMOTE(section) if section is not None else ():
        resource = _resource(document, element)
        if (resource.provider, resource.type) == ("pacemaker", "remote"):
            waits = bool(leading_integer(resource.parameters.get("reconnect_interval")))
            found[resource.id] = ConfiguredRemote(machine_address(resource.id, resource.parameters), "", waits)
        elif name := resource.meta.get("remote-node"):
            said = {key: resource.meta.get(f"remote-{key}", "") for key in ("addr", "port")}
            found[name] = ConfiguredRemote(machine_address(name, said), resource.id)
    return found


_BUNDLES = finder("bundle")
_REPLICAS_NAMED_MAX = 1000


def has_bundles(document: Document) -> bool:
    """Return whether any bundle is configured, even one without a primitive."""
    section = document.section("resources")
    return section is not None and section.find("bundle") is not None


def uses_dlm(document: Document) -> bool:
    """Return whether a resource runs the distributed lock manager (DLM)."""
    section = document.section("resources")
    return section is not None and section.find(".//*[@type='controld']") is not None


def bundle_nodes(document: Document) -> list[str]:
    """Return the names of the bundle nodes: one per replica of each bundle that contains a primitive."""
    section = document.section("resources")
    names: list[str] = []
    for bundle in _BUNDLES(section) if section is not None else ():
        runtime = next(bundle.iterchildren("podman", "docker"), None)
        if runtime is not None and bundle.find("primitive") is not None:
            counts = (leading_integer(runtime.get(name)) for name in ("replicas", "promoted-max", "masters"))
            count = min(next(filter(None, counts), 1), _REPLICAS_NAMED_MAX)
            names += (f"{bundle.get('id')}-{number}" for number in range(count))
    return names


def voteless_nodes(document: Document) -> list[str]:
    """Return the names of the remote, guest and bundle nodes. The `nodes` section need not list them."""
    return [*remote_nodes(document), *bundle_nodes(document)]


def fenceable_nodes(document: Document) -> list[str]:
    """Return the cluster nodes and remote nodes, which fence devices can fence.

    Guest nodes are excluded, because they are fenced by stopping their resource.
    """
    members = (node.uname for node in nodes(document) if node.kind == "member")
    return list(dict.fromkeys((*members, *(name for name, one in remote_nodes(document).items() if not one.launcher))))


def bundle_parts(document: Document) -> dict[str, set[str]]:
    """Map each bundle to the ids of its implicit container, IP and connection resources in the status section."""
    section, status = document.section("resources"), document.section("status")
    bundles = _BUNDLES(section) if section is not None else []
    if not bundles or status is None:
        return {}
    known = {each.get("id", "") for each in status.iterdescendants("lrm_resource")}
    return {name: parts_among(name, known) for name in (each.get("id", "") for each in bundles)}


def parts_among(bundle: str, names: Iterable[str]) -> set[str]:
    """Return the names that identify an implicit container, IP or connection resource of a bundle."""
    return set(filter(re.compile(rf"{re.escape(bundle)}-((docker-|podman-)?\d+|ip-[0-9a-fA-F.]+)").fullmatch, names))


_MAY_FENCE = finder("descendant::primitive[@class = 'stonith' or @template]")
"""Selects possible fence devices. This runs at every change, so libxml2 filters out the other primitives."""


def fencing_devices(document: Document) -> tuple[ConfiguredResource, ...]:
    """Return the fencing devices: primitives of class stonith; `type` is the fence agent."""
    section = document.section("resources")
    if section is None:
        return ()
    found = [_resource(document, element) for element in _MAY_FENCE(section)]
    return tuple(_with_present_parameters(device) for device in found if device.standard == "stonith")


def _with_present_parameters(device: ConfiguredResource) -> ConfiguredResource:
    renamed = {name: fencing_parameter(name, value) for name, value in device.parameters.items()}
    if not any(renamed.values()):
        return device
    pairs = [renamed[name] or (name, value) for name, value in device.parameters.items()]
    return msgspec.structs.replace(device, parameters={name: value for name, value in pairs if name})


class FencingLevel(msgspec.Struct, frozen=True):
    """One level of the fencing topology: all `devices` must succeed."""

    id: str
    index: int
    devices: tuple[str, ...]
    target: str = ""
    """The target node. Exactly one of `target`, `target_pattern` and `target_attribute` is set."""
    target_pattern: str = ""
    target_attribute: str = ""
    target_value: str = ""


_LAST_LEVEL = 1_000_000


def fencing_topology(document: Document) -> tuple[FencingLevel, ...]:
    """Return the fencing levels in document order."""
    return tuple(
        msgspec.structs.replace(parts[0], devices=tuple(dict.fromkeys(name for part in parts for name in part.devices)))
        for parts in fencing_level_parts(document)
    )


def fencing_level_parts(document: Document) -> list[list[FencingLevel]]:
    """Return the configured elements of each fencing level.

    A level with an invalid index is kept and given the highest index. If the level were dropped, the success of just
    one of its devices would count as successful fencing. For the same reason, and as in Pacemaker, elements with the
    same target and index form one level.
    """
    section = document.section("fencing-topology")
    levels: list[FencingLevel] = []
    for element in elements(section) if section is not None else ():
        index = leading_integer(element.get("index"))
        if name_of(element) != "fencing-level":
            continue
        levels.append(
            FencingLevel(
                id=element.get("id", ""),
                index=_LAST_LEVEL if index is None or index < 1 else index,
                devices=tuple(name.strip() for name in element.get("devices", "").split(",") if name.strip()),
                target=element.get("target", ""),
                target_pattern=element.get("target-pattern", ""),
                target_attribute=element.get("target-attribute", ""),
                target_value=element.get("target-value", ""),
            )
        )
    merged: dict[FencingLevel, list[FencingLevel]] = {}
    for level in levels:
        key = msgspec.structs.replace(level, id="", devices=(), target=level.target.lower())
        merged.setdefault(key, []).append(level)
    return list(merged.values())
