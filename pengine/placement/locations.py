"""Apply location constraints, stickiness, migration thresholds and resource discovery to node scores.

Source: Pacemaker Explained, "Location constraints".
"""

from __future__ import annotations

from cib.values.regex_matcher import posix_pattern
from cib.values.regex_parser import PatternError
from cib.values.rules import (
    Condition,
    NodeCondition,
    Rule,
    RuleContext,
    differs_between_resources,
    expand_submatches,
    passes,
)
from cib.values.scalars import INFINITY, MINUS_INFINITY, ValueFormatError, format_score, parse_score, score_or
from ipc.text.integer_parsing import is_number
from pengine.constants import (
    ABSENT,
    BUNDLE,
    CLONE,
    GROUP,
    PRIMITIVE,
    PROBE_ALWAYS,
    PROBE_EXCLUSIVE,
    PROBE_NEVER,
    PROMOTED,
    STOPPED,
    UNKNOWN,
)
from pengine.document.constraints import LocationDefinition, SetDefinition
from pengine.placement.readiness import FIRST_NODE_SCORE, first_node_counts, is_first_node_preference
from pengine.status.failcounts import is_being_cleared, reaches_threshold
from pengine.status.migration_history import unfinished_migration_target
from pengine.working_set.action_creation import request_task
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_targets import expand_tags, find_constrained, is_tag, set_of
from pengine.working_set.constraint_types import Location
from pengine.working_set.nodes import health_colours
from pengine.working_set.resources import parameters_on, parse_role
from pengine.working_set.score_change_log import add_on_node, ban, contribute, set_score

_DISCOVERY = {"always": PROBE_ALWAYS, "never": PROBE_NEVER, "exclusive": PROBE_EXCLUSIVE}
_HOST_IDENTITY = ("#uname", "#id", "#is_dc", "#site-name")
_NO_SUBMATCHES: tuple[str, ...] = ()


def unpack_location(cluster: Cluster, definition: LocationDefinition) -> None:
    """Attach a configured location constraint to the resources that it refers to."""
    if definition.pattern is not None:
        _unpack_pattern(cluster, definition)
        return
    sets = definition.sets
    if definition.resource is not None:
        if is_tag(cluster, definition.resource):
            sets = (set_of(cluster, definition.resource, role=definition.role),)
        else:
            resource = find_constrained(cluster, definition.id, definition.resource)
            if resource is not None:
                _add(cluster, definition, resource, definition.role, definition.score, _NO_SUBMATCHES)
            return
    for item in expand_tags(cluster, sets):
        if not _unpack_set(cluster, definition, item):
            return


def _unpack_set(cluster: Cluster, definition: LocationDefinition, item: SetDefinition) -> bool:
    for identifier in item.members:
        resource = find_constrained(cluster, definition.id, identifier)
        if resource is None:
            return False
        role = item.role if item.role is not None else definition.role
        score = item.score if item.score is not None else definition.score
        _add(cluster, definition, resource, role, score, _NO_SUBMATCHES)
    return True


def _unpack_pattern(cluster: Cluster, definition: LocationDefinition) -> None:
    pattern = definition.pattern or ""
    inverted = pattern.startswith("!")
    try:
        expression = posix_pattern(pattern[1:] if inverted else pattern)
    except PatternError as error:
        text = f"constraint {definition.id} is ignored: '{pattern}' is not a regular expression: {error}"
        cluster.note(text, definition.id)
        return
    for resource in list(cluster.resources):
        if expression.is_in(resource.id) == inverted:
            continue
        submatches = _NO_SUBMATCHES
        if definition.rule is not None and not inverted:
            submatches = expression.find(resource.id) or _NO_SUBMATCHES
        _add(cluster, definition, resource, definition.role, definition.score, submatches)


def _add(
    cluster: Cluster,
    definition: LocationDefinition,
    resource: Resource,
    role_text: str | None,
    score: str | None,
    submatches: tuple[str, ...],
) -> None:
    if definition.discovery is not None and definition.discovery.lower() not in _DISCOVERY:
        cluster.note(
            f"constraint {definition.id}: resource-discovery must be always, never or exclusive, not "
            f"'{definition.discovery}'",
            definition.id,
        )
    mode = _DISCOVERY.get((definition.discovery or "always").lower(), PROBE_ALWAYS)
    rule = definition.rule
    if rule is not None and rule.role is not None:
        role_text = rule.role
    role = parse_role(role_text)
    if role is None:
        cluster.note(f"constraint {definition.id} is ignored: '{role_text}' is not a role", definition.id)
        return
    if role not in (STOPPED, PROMOTED):
        role = UNKNOWN
    location = Location(definition.id, resource, role, mode)
    location.sets_mode = definition.discovery is not None
    if rule is not None:
        _add_rule_scores(cluster, location, rule, submatches)
    else:
        node = cluster.node_by_name.get((definition.node or "").lower())
        if node is None:
            return
        location.scores[node.index] = score_or(score)
    if mode == PROBE_EXCLUSIVE:
        resource.placement.exclusive_discovery = True
    cluster.locations.append(location)
    resource.locations.append(location)


def _add_rule_scores(cluster: Cluster, location: Location, rule: Rule, submatches: tuple[str, ...]) -> None:
    location.rule, location.submatches = rule, submatches
    if cluster.locations and cluster.locations[-1].rule is rule and not differs_between_resources(rule):
        location.scores.update(cluster.locations[-1].scores)  # the previous resource of a set, tag or pattern
        return
    for node in cluster.nodes:
        score = _rule_score(cluster, location, rule, node, node.attributes)
        if score is not None:
            location.scores[node.index] = score


def _rule_score(cluster: Cluster, location: Location, rule: Rule, node: Node, attributes: dict[str, str]) -> int | None:
    context = RuleContext(
        now=cluster.now,
        zone=cluster.state.zone,
        node_attributes=attributes,
        parameters=parameters_on(cluster, location.resource, node),
        meta=location.resource.meta,
        submatches=location.submatches,
        recheck_at=cluster.context.recheck_at,
    )
    holds = passes(rule, context)
    cluster.context.recheck_at = context.recheck_at
    if not holds:
        return None
    if rule.score_attribute is None:
        return rule.score or 0
    return _attribute_score(cluster, attributes.get(expand_submatches(rule.score_attribute, location.submatches)))


def replica_score(cluster: Cluster, location: Location, node: Node, host: Node) -> int:
    """Return a location constraint's score for the bundle node `node` when its container runs on `host`.

    The constraint may name either the bundle node or the host, and a rule can test the attributes of both. In a rule,
    `#uname` is the host's name, unless the rule contains the name of one of the bundle's nodes.
    """
    rule = location.rule
    if rule is None:
        return location.scores.get(node.index, location.scores.get(host.index, 0))
    attributes = host.attributes | node.attributes
    replicas = {each.node.name_lower for each in location.resource.outermost().replicas if each.node is not None}
    if not _mentions(rule, replicas):
        attributes |= {name: value for name, value in host.attributes.items() if name in _HOST_IDENTITY}
    return _rule_score(cluster, location, rule, node, attributes) or 0


def _mentions(condition: Condition, names: set[str]) -> bool:
    if isinstance(condition, Rule):
        return any(_mentions(each, names) for each in condition.conditions)
    return isinstance(condition, NodeCondition) and (condition.value or "").lower() in names


def _attribute_score(cluster: Cluster, value: str | None) -> int | None:
    if not value:
        return None
    colours = health_colours(cluster)
    try:
        return colours[value.lower()] if value.lower() in colours else parse_score(value)
    except ValueFormatError:
        return None


def apply_location(cluster: Cluster, resource: Resource, location: Location) -> None:
    """Apply a location constraint's scores to a resource and its descendants.

    A constraint for a role applies only to the resources whose next role matches.
    """
    if location.role in (UNKNOWN, resource.placement.next_role):
        _apply_to_table(cluster, resource, location)
    if resource.kind == GROUP:
        _apply_to_members(cluster, resource, location)
    elif resource.kind == CLONE:
        for instance in resource.children:
            apply_location(cluster, instance, location)
    elif resource.kind == BUNDLE:
        _apply_to_replicas(cluster, resource, location)


def _apply_to_replicas(cluster: Cluster, bundle: Resource, location: Location) -> None:
    """Apply a bundle's location constraint to its containers and IP addresses.

    A constraint for the Promoted role is also applied to the bundled primitive.
    """
    for replica in bundle.replicas:
        apply_location(cluster, replica.container, location)
        if replica.ip is not None:
            apply_location(cluster, replica.ip, location)
    if bundle.bundled is not None and location.role == PROMOTED:
        apply_location(cluster, bundle.bundled, location)
        bundle.bundled.locations.append(location)


def _apply_to_members(cluster: Cluster, group: Resource, location: Location) -> None:
    """Apply a location constraint to a group's members.

    Only the first member gets the constraint's score, and the others get 0. If the group has `collocated=false`, every
    member gets the score.
    """
    inner = location
    for position, member in enumerate(group.children):
        apply_location(cluster, member, inner)
        if position == 0 and group.settings.collocated:
            inner = Location(location.id, location.resource, location.role, location.mode)
            inner.scores = dict.fromkeys(location.scores, 0)


def _apply_to_table(cluster: Cluster, resource: Resource, location: Location) -> None:
    table = resource.placement.allowed
    for index, score in location.scores.items():
        if table.scores[index] == ABSENT:
            set_score(cluster, resource, index, score, "location", location.id)
            table.counts[index] = 0
            table.modes[index] = cluster.nodes_by_index[index].mode
        else:
            contribute(cluster, resource, index, score, "location", location.id)
        if location.mode > table.modes[index]:
            table.modes[index] = location.mode
            if location.mode == PROBE_EXCLUSIVE:
                resource.placement.exclusive_discovery = True


def apply_node_criteria(cluster: Cluster) -> None:
    """Apply shutdown locks, location constraints, stickiness, failures and exclusive discovery."""
    if cluster.options.shutdown_lock:
        for resource in cluster.resources:
            _apply_shutdown_lock(cluster, resource)
    # The wizard's preferences get their scores last, because they depend on the other scores.
    first_nodes = list(filter(is_first_node_preference, cluster.locations))
    for location in first_nodes:
        location.scores = dict.fromkeys(location.scores, 0)
    for location in reversed(cluster.locations):
        apply_location(cluster, location.resource, location)
    for resource in cluster.resources:
        _apply_stickiness(cluster, resource)
    if cluster.state.as_run and not cluster.quorate and cluster.quorum_policy == "freeze":
        _freeze_remote_nodes(cluster)
    exclusive = any(resource.placement.exclusive_discovery for resource in cluster.by_id.values())
    for node in cluster.nodes:
        failures = node.has_failures()
        if not (failures or exclusive):
            continue
        for resource in cluster.resources:
            if failures:
                _apply_failures(cluster, resource, node)
            if exclusive:
                _apply_exclusive_discovery(cluster, resource, node)
    for location in first_nodes:
        (index,) = location.scores
        if first_node_counts(cluster, location.resource, cluster.nodes_by_index[index]):
            location.scores[index] = FIRST_NODE_SCORE
            apply_location(cluster, location.resource, location)


def _freeze_remote_nodes(cluster: Cluster) -> None:
    """Prevent active resources from moving to a remote node while `no-quorum-policy=freeze` is in effect.

    The partition with quorum will fence this partition's cluster nodes, but not remote nodes. A resource that moved to
    a remote node would therefore keep running.
    """
    for node in cluster.nodes:
        for resource in cluster.resources if node.is_remote_kind and not node.is_guest else ():
            if resource.found.running_on and node not in resource.found.running_on:
                ban(cluster, resource, node, "quorum-freeze")


def _apply_stickiness(cluster: Cluster, resource: Resource) -> None:
    for child in resource.children:
        _apply_stickiness(cluster, child)
    if resource.kind != PRIMITIVE or not resource.managed:
        return
    if (node := unfinished_migration_target(cluster, resource)) is not None:
        stickiness = INFINITY
        cluster.finishing_migrations.add(resource.id)
    elif resource.settings.stickiness > 0 and len(resource.found.running_on) == 1:
        node, stickiness = resource.found.running_on[0], resource.settings.stickiness
    else:
        return
    if cluster.options.symmetric or resource.placement.allowed.scores[node.index] != ABSENT:
        add_on_node(cluster, resource, node, stickiness, "stickiness")


def _apply_failures(cluster: Cluster, resource: Resource, node: Node) -> None:
    for child in resource.children:
        _apply_failures(cluster, child, node)
    if resource.kind != PRIMITIVE or is_being_cleared(cluster, resource, node):
        return
    count = reaches_threshold(cluster, resource, node)
    if count:
        target = resource if resource.settings.unique else resource.top()
        ban(cluster, target, node, "migration-threshold", f"{resource.id} has a fail count of {format_score(count)}")


def _apply_exclusive_discovery(cluster: Cluster, resource: Resource, node: Node) -> None:
    if not (resource.placement.exclusive_discovery or resource.top().placement.exclusive_discovery):
        return
    for child in resource.children:
        _apply_exclusive_discovery(cluster, child, node)
    table = resource.placement.allowed
    if table.scores[node.index] != ABSENT and table.modes[node.index] != PROBE_EXCLUSIVE:
        set_score(cluster, resource, node.index, MINUS_INFINITY, "exclusive-discovery", "")


def _apply_shutdown_lock(cluster: Cluster, resource: Resource) -> None:
    if resource.kind == GROUP:
        for member in resource.children:
            _apply_shutdown_lock(cluster, member)
        return
    if resource.kind != PRIMITIVE or resource.is_fence_device:
        return
    if resource.is_connection and resource.launcher is None:
        return  # A remote node must stay reachable. A guest's connection is locked together with its machine.
    if resource.found.lock_node is not None:
        if resource.found.running_on:
            request_task(cluster, resource, "lrm_delete", resource.found.lock_node, False)
            resource.found.lock_node = None
    elif len(resource.found.running_on) == 1:
        node = resource.found.running_on[0]
        if node.shutdown and not node.unclean:
            resource.found.lock_node = node
            resource.found.lock_time = shutdown_time(node.attributes.get("shutdown"), cluster.now)
            limit = cluster.options.shutdown_lock_limit_s
            if limit:
                cluster.context.note_recheck(resource.found.lock_time + limit + 1)
    if resource.found.lock_node is None:
        return
    for node in cluster.nodes:
        if node is not resource.found.lock_node:
            ban(cluster, resource, node, "shutdown-lock", resource.found.lock_node.name)


def shutdown_time(text: str | None, now: int) -> int:
    """Return the time in a node's shutdown attribute, or `now` if the value is not a timestamp."""
    if text is None or not is_number(text):
        return now
    value = int(text)
    return value if value > 1 else now
