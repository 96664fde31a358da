"""Build the resources of a scheduler run, with their meta attributes, clone instances and initial scores.

Source: Pacemaker Explained, "Resource meta-attributes", "Clones".
"""

from __future__ import annotations

from collections.abc import Callable

from cib.catalogue.initial_defaults import MIGRATION_THRESHOLD, START_RETRY_DELAY
from cib.catalogue.supported_resource_classes import not_run_message
from cib.values.rules import RuleContext
from cib.values.scalars import (
    INFINITY,
    bounded_integer,
    interval_ms_or,
    is_false,
    is_true,
    leading_integer,
    score_or,
)
from ipc.agent_classes import WITH_PARAMETERS
from pengine.constants import (
    ABSENT,
    BUNDLE,
    CLONE,
    GROUP,
    MULTIPLE_BLOCK,
    NEEDS_FENCING,
    NEEDS_NOTHING,
    NEEDS_QUORUM,
    NEEDS_UNFENCING,
    PRIMITIVE,
    PROBE_NEVER,
    PROMOTED,
    STARTED,
    STOP_ONLY,
    STOP_START,
    STOP_UNEXPECTED,
    STOPPED,
    UNKNOWN,
    UNPROMOTED,
)
from pengine.document.cluster_state import (
    EMPTY_BLOCK,
    NameValueBlock,
    NameValueSet,
    OperationDefinition,
    ResourceDefinition,
)
from pengine.document.nvset_evaluation import evaluate, merge_missing
from pengine.limits import check_instances
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.default_operations import with_default_monitors
from pengine.working_set.nodes import utilization_of
from pengine.working_set.partial_clone_scheduling import PartialClone
from pengine.working_set.score_change_log import ban_everywhere

_KINDS = {"primitive": PRIMITIVE, "group": GROUP, "clone": CLONE, "bundle": BUNDLE}
_MULTIPLE_ACTIVE = {
    "stop_start": STOP_START,
    "stop_only": STOP_ONLY,
    "block": MULTIPLE_BLOCK,
    "stop_unexpected": STOP_UNEXPECTED,
}
_ROLES = {
    "stopped": STOPPED,
    "started": STARTED,
    "unpromoted": UNPROMOTED,
    "slave": UNPROMOTED,
    "promoted": PROMOTED,
    "master": PROMOTED,
}
_IMPLICIT_STICKINESS = "1"


def parse_role(text: str | None) -> int | None:
    """Parse a role name. Return UNKNOWN if `text` is None, and None if it is invalid."""
    if text is None:
        return UNKNOWN
    return _ROLES.get(text.lower())


BundleBuilder = Callable[[Cluster, Resource], bool]


def build_resources(cluster: Cluster, build_bundle: BundleBuilder) -> None:
    """Create all configured resources and sort them by priority."""
    definitions = list(cluster.state.resources)
    known = {definition.id for definition in definitions}
    for definition in cluster.state.resources:
        definitions.extend(_implicit_connections(definition, known))
    for definition in definitions:
        resource = build_resource(cluster, definition, None, None, build_bundle)
        if resource is not None:
            cluster.resources.append(resource)
    _link_launchers(cluster)
    cluster.resources.sort(key=lambda resource: -resource.priority)


def build_resource(
    cluster: Cluster,
    definition: ResourceDefinition,
    parent: Resource | None,
    number: int | None,
    build_bundle: BundleBuilder | None = None,
    twin: Resource | None = None,
) -> Resource | None:
    """Build the scheduler's model of a resource and its descendants. Return None if the definition is unusable.

    Within a clone, `number` is the instance number, and `twin` may be the same resource in an instance that is already
    built. Its settings are then copied instead of being evaluated again.
    """
    kind = _KINDS.get(definition.tag)
    if kind is None:
        cluster.note(f"resource {definition.id} is ignored: element '{definition.tag}' is not supported", definition.id)
        return None
    identifier = definition.id if number is None else f"{definition.id}:{number}"
    if identifier in cluster.by_id:
        cluster.note(f"resource {identifier} is ignored: another resource has the same id", definition.id)
        return None
    resource = Resource(identifier, kind, definition, len(cluster.nodes_by_index))
    resource.parent = parent
    if parent is not None and parent.not_run:
        resource.not_run = True
    if twin is None:
        resource.meta = _meta_attributes(cluster, resource)
        _set_flags(cluster, resource)
        if kind == PRIMITIVE:
            resource.operations = with_default_monitors(cluster, resource)
    else:
        _copy_settings(resource, twin)
    cluster.by_id[identifier] = resource
    if kind == BUNDLE and build_bundle is not None:
        complete = build_bundle(cluster, resource)
    else:
        complete = _build_children(cluster, resource, number, twin)
    if not complete:
        del cluster.by_id[identifier]
        return None
    if resource.is_fence_device:
        cluster.fence_device_exists = True
    if twin is None:
        _add_default_entries(cluster, resource)
    else:
        resource.placement.allowed = twin.placement.allowed.copy()
    if resource.not_run:
        ban_everywhere(cluster, resource, "not-run", definition.id)
    if definition.not_run:
        cluster.note(not_run_message(definition.id, definition.not_run), definition.id)
    if definition.utilization.sets:
        resource.utilization = utilization_of(definition.utilization, cluster)
    return resource


def _copy_settings(resource: Resource, twin: Resource) -> None:
    """Copy the evaluated settings from the equivalent resource in another clone instance."""
    resource.meta = twin.meta.copy()
    resource.meta["id"] = resource.id
    resource.operations = twin.operations
    resource.parameter_cache = twin.parameter_cache
    resource.managed = twin.managed
    resource.maintenance = twin.maintenance
    resource.settings.internal = twin.settings.internal
    resource.settings.notify = twin.settings.notify
    resource.settings.interleave = twin.settings.interleave
    resource.priority = twin.priority
    resource.settings.critical = twin.settings.critical
    resource.settings.stickiness = twin.settings.stickiness
    resource.settings.threshold = twin.settings.threshold
    resource.settings.unique = twin.settings.unique
    resource.settings.promotable = twin.settings.promotable
    resource.settings.multiple_active = twin.settings.multiple_active
    resource.settings.requires = twin.settings.requires
    resource.settings.target_role = twin.settings.target_role
    resource.placement.next_role = twin.settings.target_role
    resource.settings.failure_timeout_ms = twin.settings.failure_timeout_ms
    resource.settings.allow_migrate = twin.settings.allow_migrate
    resource.settings.reconnect_interval_ms = twin.settings.reconnect_interval_ms


def rule_context(cluster: Cluster, resource: Resource, node: Node | None = None) -> RuleContext:
    """Return the context for evaluating a resource's rules, optionally on a node."""
    return RuleContext(
        now=cluster.now,
        zone=cluster.state.zone,
        node_attributes=node.attributes if node is not None else None,
        standard=resource.standard,
        provider=resource.provider,
        type=resource.type,
        recheck_at=cluster.context.recheck_at,
    )


def evaluate_for(
    cluster: Cluster, block: NameValueBlock, resource: Resource, node: Node | None = None
) -> dict[str, str]:
    """Evaluate a resource's name/value sets, optionally for a specific node."""
    if not block.sets:
        return {}
    if not block.has_rules:
        return evaluate(block, cluster.context)
    context = rule_context(cluster, resource, node)
    values = evaluate(block, context)
    cluster.context.recheck_at = context.recheck_at
    return values


def parameters_on(cluster: Cluster, resource: Resource, node: Node | None) -> dict[str, str]:
    """Return a resource's parameters on a node, including those inherited from its ancestors.

    The result is shared and must not be modified.
    """
    key = node.index if node is not None and parameters_differ(resource) else -1
    cached = resource.parameter_cache.get(key)
    if cached is None:
        cached = evaluate_for(cluster, resource.definition.parameters, resource, node)
        if resource.parent is not None:
            merge_missing(cached, parameters_on(cluster, resource.parent, node))
        resource.parameter_cache[key] = cached
    return cached


def parameters_differ(resource: Resource) -> bool:
    """Return whether a resource's parameters can differ between nodes."""
    current: Resource | None = resource
    while current is not None:
        if current.definition.parameters.per_node:
            return True
        current = current.parent
    return False


def _meta_attributes(cluster: Cluster, resource: Resource) -> dict[str, str]:
    values = dict(resource.definition.attributes)
    values["id"] = resource.id
    values.pop("template", None)
    merge_missing(values, evaluate_for(cluster, resource.definition.meta, resource))
    ancestor = resource.parent
    while ancestor is not None:
        if ancestor.definition.meta.sets:
            merge_missing(values, evaluate_for(cluster, ancestor.definition.meta, resource))
        ancestor = ancestor.parent
    defaults = evaluate_for(cluster, cluster.state.resource_defaults, resource)
    if resource.is_connection and "container" not in values and START_RETRY_DELAY in defaults:
        # The recovery policy never retries a remote connection, so its threshold would exclude members permanently.
        values.setdefault(MIGRATION_THRESHOLD, "INFINITY")
    merge_missing(values, defaults)
    if resource.parent is not None:
        merge_missing(values, resource.parent.meta)
    if resource.definition.promotable_element:
        values["promotable"] = "true"
    return values


def _set_flags(cluster: Cluster, resource: Resource) -> None:
    meta = resource.meta
    top = resource.top()
    in_clone = top.kind == CLONE
    managed = meta.get("is-managed")
    if managed is not None and managed.lower() != "default":
        resource.managed = is_true(managed)
    if is_true(meta.get("maintenance")) or cluster.options.maintenance_mode:
        resource.managed = False
        resource.maintenance = True
    resource.settings.internal = is_true(meta.get("internal"))
    resource.settings.notify = is_true(meta.get("notify"))
    resource.settings.interleave = is_true(meta.get("interleave"))
    resource.priority = score_or(meta.get("priority"))
    critical = meta.get("critical")
    resource.settings.critical = critical is None or is_true(critical)
    resource.settings.stickiness = score_or(meta.get("resource-stickiness"))
    threshold = meta.get("migration-threshold")
    resource.settings.threshold = INFINITY if threshold is None else score_or(threshold, INFINITY)
    if resource.settings.threshold < 0:
        resource.settings.threshold = INFINITY
    if in_clone:
        unique = meta.get("globally-unique")
        if unique is not None:
            resource.settings.unique = is_true(unique)
        else:
            resource.settings.unique = (leading_integer(meta.get("clone-node-max")) or 0) > 1
        resource.settings.promotable = is_true(meta.get("promotable"))
    resource.settings.multiple_active = _MULTIPLE_ACTIVE.get(meta.get("multiple-active", "").lower(), STOP_START)
    resource.settings.requires = _requires(cluster, resource)
    resource.settings.target_role = target_role(resource)
    resource.placement.next_role = resource.settings.target_role
    _set_timeouts(cluster, resource)


def _set_timeouts(cluster: Cluster, resource: Resource) -> None:
    meta = resource.meta
    resource.settings.failure_timeout_ms = interval_ms_or(meta.get("failure-timeout"))
    remote = resource.is_connection and "container" not in meta
    allow = meta.get("allow-migrate")
    resource.settings.allow_migrate = is_true(allow) if allow is not None else remote
    if remote:
        interval = parameters_on(cluster, resource, None).get("reconnect_interval")
        if interval is not None:
            resource.settings.reconnect_interval_ms = interval_ms_or(interval)
            resource.settings.failure_timeout_ms = resource.settings.reconnect_interval_ms


def target_role(resource: Resource) -> int:
    """Return the highest role that target-role allows, or UNKNOWN if it sets no limit."""
    role = parse_role(resource.meta.get("target-role"))
    if role is None or role in (UNKNOWN, STARTED):
        return UNKNOWN
    if role == STOPPED:
        return STOPPED
    if role == UNPROMOTED and resource.top().settings.promotable:
        return UNPROMOTED
    return UNKNOWN


def _requires(cluster: Cluster, resource: Resource) -> int:
    text = resource.meta.get("requires", "").lower()
    device = resource.is_fence_device
    if text == "nothing":
        return NEEDS_NOTHING
    if text == "quorum":
        return NEEDS_QUORUM
    if text == "fencing":
        return NEEDS_FENCING
    if text == "unfencing":
        if device or not cluster.options.fencing_enabled:
            return NEEDS_QUORUM
        return NEEDS_UNFENCING
    if device or resource.is_connection:
        return NEEDS_QUORUM
    if cluster.unfencing:
        return NEEDS_UNFENCING if cluster.options.fencing_enabled else NEEDS_QUORUM
    if cluster.options.fencing_enabled:
        return NEEDS_FENCING
    if cluster.options.no_quorum_policy == "ignore":
        return NEEDS_NOTHING
    return NEEDS_QUORUM


def _build_children(cluster: Cluster, resource: Resource, number: int | None, twin: Resource | None) -> bool:
    """Create a group's members or a clone's instances. Return False if the resource is unusable."""
    if resource.kind == PRIMITIVE:
        if resource.settings.promotable and resource.standard != "ocf":
            cluster.note(f"resource {resource.id} is ignored: only OCF agents can be promoted", resource.id)
            return False
        return True
    if resource.kind == GROUP:
        resource.settings.ordered = not is_false(resource.meta.get("ordered"))
        resource.settings.collocated = not is_false(resource.meta.get("collocated"))
        for position, definition in enumerate(resource.definition.children):
            if definition.tag != "primitive":
                continue
            # The positions match, because an instance is used as a twin only if all its members were created.
            inner = twin.children[position] if twin is not None else None
            child = build_resource(cluster, definition, resource, number, twin=inner)
            if child is not None:
                resource.children.append(child)
        return bool(resource.children)
    return _build_clone(cluster, resource)


def _build_clone(cluster: Cluster, clone: Resource) -> bool:
    meta = clone.meta
    template = next((item for item in clone.definition.children if item.tag in ("primitive", "group")), None)
    if template is None:
        return False
    if clone.settings.promotable:
        clone.settings.promoted_max = _instance_limit(meta, "promoted-max", "master-max", 1)
        clone.settings.promoted_node_max = _instance_limit(meta, "promoted-node-max", "master-node-max", 1)
    clone.settings.clone_node_max = bounded_integer(meta.get("clone-node-max", "1"), 0)
    clone.settings.clone_max = bounded_integer(meta.get("clone-max", str(max(1, len(cluster.nodes)))), 0)
    check_instances(f"clone '{clone.id}'", "clone-max", clone.settings.clone_max, len(cluster.nodes))
    clone.settings.ordered = is_true(meta.get("ordered"))
    if not clone.settings.unique and clone.settings.clone_node_max > 1:
        clone.settings.clone_node_max = 1
    meta.setdefault("resource-stickiness", _IMPLICIT_STICKINESS)
    meta["globally-unique"] = "true" if clone.settings.unique else "false"
    if clone.settings.unique and not _can_be_unique(template):
        _make_anonymous(cluster, clone)
    departure = cluster.departures.get(clone.id)
    if departure is not None:
        return _build_departing(cluster, clone, departure)
    first = add_instance(cluster, clone, 0)
    if first is None:
        return False
    twin = first if _is_complete(first) and not clone.settings.anonymous_class else None
    return all(add_instance(cluster, clone, number, twin) is not None for number in range(1, clone.settings.clone_max))


def _build_departing(cluster: Cluster, clone: Resource, departure: PartialClone) -> bool:
    for index, number in departure.numbers.items():
        instance = add_instance(cluster, clone, number)
        if instance is None:
            return False
        for member in instance.children or (instance,):
            cluster.departing[(member.base_id, index)] = member
    return True


def _is_complete(instance: Resource) -> bool:
    """Return whether all configured members of a clone instance were built successfully.

    Only a complete instance can serve as the model from which further instances copy their settings.
    """
    return len(instance.children) == len(instance.definition.children)


def _make_anonymous(cluster: Cluster, clone: Resource) -> None:
    """Treat a clone as `globally-unique=false`, because agents of its class cannot distinguish instances."""
    clone.settings.unique = False
    clone.settings.anonymous_class = True
    clone.meta["globally-unique"] = "true"
    clone.settings.clone_node_max = 1
    clone.settings.clone_max = min(clone.settings.clone_max, len(cluster.nodes))
    cluster.note(
        f"clone {clone.id} is not globally unique: its agent class does not support globally-unique=true", clone.id
    )


def add_instance(cluster: Cluster, clone: Resource, number: int, twin: Resource | None = None) -> Resource | None:
    """Add an instance to a clone. An instance beyond `clone-max` is marked as an orphan.

    `twin` is an existing instance whose settings are copied (see `build_resource`).
    """
    template = next(item for item in clone.definition.children if item.tag in ("primitive", "group"))
    instance = build_resource(cluster, template, clone, number, twin=twin)
    if instance is None:
        return None
    if clone.settings.anonymous_class:
        # The limitation is detected as each instance is created, and then makes all earlier instances anonymous.
        for earlier in clone.children:
            _mark_anonymous(earlier)
        _mark_incapable(instance)
    if number >= clone.settings.clone_max:
        mark_removed(instance)
    clone.children.append(instance)
    clone.placement.in_order = False
    return instance


def _mark_anonymous(resource: Resource) -> None:
    resource.settings.unique = False
    for child in resource.children:
        _mark_anonymous(child)


def _mark_incapable(resource: Resource) -> None:
    if resource.kind == PRIMITIVE and resource.standard not in WITH_PARAMETERS:
        resource.settings.unique = False
    for child in resource.children:
        _mark_incapable(child)


def mark_removed(resource: Resource) -> None:
    """Mark a resource and its descendants as no longer configured."""
    resource.removed = True
    for child in resource.children:
        mark_removed(child)


def _instance_limit(meta: dict[str, str], name: str, old_name: str, default: int) -> int:
    text = meta.get(name, meta.get(old_name))
    return default if text is None else bounded_integer(text, 0)


def _can_be_unique(definition: ResourceDefinition) -> bool:
    if definition.tag == "primitive":
        return definition.standard in WITH_PARAMETERS
    return all(_can_be_unique(child) for child in definition.children)


def _add_default_entries(cluster: Cluster, resource: Resource) -> None:
    guest_connection = resource.is_connection and "container" in resource.meta
    if not (cluster.options.symmetric or guest_connection):
        return
    _add_missing_entries(cluster, resource)
    if resource.kind == BUNDLE:
        # Each replica adds a node, which is missing from the tables of the bundle's earlier children.
        for child in resource.children:
            _add_below(cluster, child)


def _add_below(cluster: Cluster, resource: Resource) -> None:
    """Add the nodes that are missing from the score tables of a resource and its descendants.

    Resources with `resource-discovery=exclusive` are skipped.
    """
    if resource.placement.exclusive_discovery:
        return
    for child in resource.children:
        _add_below(cluster, child)
    _add_missing_entries(cluster, resource)


def _add_missing_entries(cluster: Cluster, resource: Resource) -> None:
    table = resource.placement.allowed
    if ABSENT not in table.scores or resource.placement.exclusive_discovery:
        return
    symmetric = cluster.options.symmetric
    for node in cluster.nodes:
        if (node.mode != PROBE_NEVER or not symmetric) and table.scores[node.index] == ABSENT:
            table.scores[node.index] = node.score
            table.modes[node.index] = node.mode


def _implicit_connections(definition: ResourceDefinition, known: set[str]) -> list[ResourceDefinition]:
    """Return the connection resources for the guest nodes that a primitive or a group's members define."""
    if definition.tag == "group":
        return [item for child in definition.children for item in _implicit_connections(child, known)]
    if definition.tag != "primitive":
        return []
    values = definition.guest
    if values is None or values["remote-node"] in known:
        return []
    known.add(values["remote-node"])
    return [_connection(definition.id, values)]


def _connection(launcher: str, values: dict[str, str]) -> ResourceDefinition:
    name = values["remote-node"]
    meta = [("internal", "true"), ("container", launcher)]
    if "remote-allow-migrate" in values:
        meta.append(("allow-migrate", values["remote-allow-migrate"]))
    if "is-managed" in values:
        meta.append(("is-managed", values["is-managed"]))
    parameters = [
        (key, values[source]) for key, source in (("addr", "remote-addr"), ("port", "remote-port")) if source in values
    ]
    return ResourceDefinition(
        tag="primitive",
        id=name,
        standard="ocf",
        provider="pacemaker",
        type="remote",
        attributes={"id": name, "class": "ocf", "provider": "pacemaker", "type": "remote"},
        meta=NameValueBlock((NameValueSet(f"{name}-meta_attributes", None, tuple(meta)),)),
        parameters=NameValueBlock((NameValueSet(f"{name}-instance_attributes", None, tuple(parameters)),)),
        utilization=EMPTY_BLOCK,
        operations=(
            connection_operation(name, "monitor", "30s", "30s"),
            connection_operation(name, "start", "0", values.get("remote-connect-timeout", "60s")),
        ),
    )


def connection_operation(name: str, task: str, interval: str, timeout: str) -> OperationDefinition:
    """Return an operation definition for a resource that the scheduler generates, such as a guest node's connection.

    An empty `timeout` selects the default timeout.
    """
    attributes = {"name": task, "interval": interval}
    if timeout:
        attributes["timeout"] = timeout
    return OperationDefinition(
        id=f"{name}-{task}-interval-{interval}",
        name=task,
        interval_ms=interval_ms_or(interval),
        enabled=True,
        attributes=attributes,
        meta=EMPTY_BLOCK,
        parameters=EMPTY_BLOCK,
    )


def _link_launchers(cluster: Cluster) -> None:
    """Link resources to their containers or virtual machines, and remote nodes to their connections."""
    for resource in list(cluster.by_id.values()):
        if resource.kind != PRIMITIVE:
            continue
        container = resource.meta.get("container")
        if container is not None:
            launcher = cluster.by_id.get(container)
            if launcher is not None and launcher is not resource:
                resource.launcher = launcher
                launcher.launched.append(resource)
        if resource.is_connection:
            link_connection(cluster, resource)


def link_connection(cluster: Cluster, connection: Resource) -> None:
    """Link a remote or guest node to its connection resource."""
    node = cluster.node_by_id.get(connection.id.lower())
    if node is None:
        return
    node.connection = connection
    if connection.launcher is None:
        node.unclean = cluster.options.startup_fencing
    else:
        node.kind = node.attributes["#kind"] = "container"
