"""Explain a resource's placement and its scheduled actions.

The explanation is derived from the score ledger and the actions of a completed scheduler run, without changing them.
See docs/design/scheduler.md.
"""

from __future__ import annotations

from cib.values.scalars import INFINITY, format_score
from cib.values.state_owners import maintenance_owner
from pengine.constants import (
    ABSENT,
    BUNDLE,
    GROUP,
    IN_GRAPH,
    KIND_NAMES,
    OPTIONAL,
    PRIMITIVE,
    ROLE_NAMES,
    RUNNABLE,
    STOPPED,
)
from pengine.explain.action_reasons import action_views, why_unrunnable
from pengine.explain.ban_reasons import (
    STRUCTURAL,
    awaited_target,
    effective_contributions,
    freezing_ticket_constraint,
    is_blocked_multiply_active,
    node_state,
    obstacles,
    ticket_reason,
    unmanaged_ancestor,
    why_not_run,
    withheld_promotion,
)
from pengine.explain.explanation_types import ActionView, Explanation, NodeScore, PartView, Reason
from pengine.explain.promotion_reasons import promotion_outcome, promotion_reason
from pengine.placement.readiness import unready_resources
from pengine.status.retryable_failures import recorded_name
from pengine.working_set.action_creation import first_action
from pengine.working_set.cluster_model import Cluster, Node, Resource


class NothingToExplain(Exception):
    """The requested resource or node does not exist. `known` lists the valid names."""

    def __init__(self, what: str, name: str, known: list[str]) -> None:
        super().__init__(f"there is no {what} '{name}'")
        self.what = what
        self.name = name
        self.known = known


def explain(cluster: Cluster, name: str, node_name: str | None = None) -> Explanation:
    """Explain the placement of a resource or clone instance, for one node or for all nodes.

    The scheduler must already have built the transition graph for `cluster`. The name of a cloned resource selects all
    its instances. Raise `NothingToExplain` for an unknown name.
    """
    node: Node | None = None
    if node_name is not None:
        node = cluster.node_by_name.get(node_name.lower())
        if node is None:
            raise NothingToExplain("node", node_name, [item.name for item in cluster.nodes])
    found = _find(cluster, name)
    if not found:
        raise NothingToExplain("resource", name, sorted(_all_names(cluster)))
    primitives = [part for item in found for part in _primitives(item)]
    explainer = _Explainer(cluster, node)
    parts = [explainer.part(part) for part in primitives]
    actions: list[ActionView] = []
    for item in found:
        for resource in _collectives(item):
            actions += action_views(cluster, resource)
    kind = KIND_NAMES[found[0].kind] if len(found) == 1 else "clone"
    return Explanation(name, kind, node.name if node is not None else None, parts, actions)


def _find(cluster: Cluster, name: str) -> list[Resource]:
    if not cluster.by_any_name:
        for item in (item for resource in cluster.resources for item in _all(resource)):
            for each in {item.id, item.base_id, item.history_id or item.id}:
                cluster.by_any_name.setdefault(each, []).append(item)
    named = cluster.by_any_name.get(name, [])
    return [item for item in named if item.id == name] or named


def _all(resource: Resource) -> list[Resource]:
    found = [resource]
    for child in resource.children:
        found += _all(child)
    if resource.kind == BUNDLE:
        for part in _bundle_parts(resource):
            found += [item for item in _all(part) if item not in found]
    return found


def _bundle_parts(bundle: Resource) -> list[Resource]:
    return [
        part
        for replica in bundle.replicas
        for part in (replica.ip, replica.container, replica.connection, replica.child)
        if part is not None
    ]


def _all_names(cluster: Cluster) -> set[str]:
    everything = [item for resource in cluster.resources for item in _all(resource)]
    return {item.id for item in everything} | {item.base_id for item in everything}


def _primitives(resource: Resource) -> list[Resource]:
    return [item for item in _all(resource) if item.kind == PRIMITIVE]


def _collectives(resource: Resource) -> list[Resource]:
    return [item for item in _all(resource) if item.kind != PRIMITIVE]


class _Explainer:
    def __init__(self, cluster: Cluster, node: Node | None) -> None:
        self._cluster = cluster
        self._node = node

    def part(self, resource: Resource) -> PartView:
        """Explain the placement and actions of one primitive."""
        views = self._node_views(resource)
        target = resource.placement.assigned
        verdict = self._verdict(resource)
        ignored = [constraint for identifier, constraint in self._cluster.ledger.ignored if identifier == resource.id]
        return PartView(
            resource.id,
            verdict,
            [node.name for node in resource.found.running_on],
            target.name if target is not None else None,
            ROLE_NAMES[resource.placement.next_role],
            self._causes(resource, verdict, views),
            [view for view in views if self._is_reported(view)],
            action_views(self._cluster, resource),
            promotion_reason(self._cluster, resource),
            list(dict.fromkeys(ignored)),
            self._cluster.start_retries.get(recorded_name(resource)) if target is None else None,
            promotion_outcome(self._cluster, resource),
        )

    def _is_reported(self, view: NodeScore) -> bool:
        if self._node is not None:
            return view.node == self._node.name
        return view.chosen or view.current or not any(reason.kind in STRUCTURAL for reason in view.obstacles)

    def _node_views(self, resource: Resource) -> list[NodeScore]:
        cluster = self._cluster
        withheld = withheld_promotion(cluster, resource)
        rows = effective_contributions(cluster.ledger.explain(resource.id))
        views = []
        for node in cluster.nodes:
            score = resource.placement.allowed.scores[node.index]
            mine = [row for row in rows if row.node == node.name]
            if withheld is not None and any(row.constraint == withheld.id for row in mine):
                # This ban was applied after assignment and affects only promotion.
                mine = [row for row in mine if row.constraint != withheld.id]
                score = mine[-1].result if mine else node.score
            view = NodeScore(
                node.name,
                None if score == ABSENT else score,
                node is resource.placement.assigned,
                node in resource.found.running_on,
                obstacles(cluster, resource, node, mine),
                mine,
            )
            views.append(view)
        chosen = next((view for view in views if view.chosen), None)
        if chosen is not None:
            for view in views:
                if not view.chosen and not view.obstacles:
                    view.against = self._why_not_chosen(resource, chosen, view)
        return views

    def _why_not_chosen(self, resource: Resource, chosen: NodeScore, other: NodeScore) -> Reason:
        """Return why the chosen node was preferred to another eligible node."""
        best, mine = chosen.score or 0, other.score or 0
        if awaited := awaited_target(self._cluster, resource):
            return awaited
        if not resource.managed and (cause := self._why_unmanaged(resource)[0]).kind in _MAINTENANCE:
            return cause
        if not resource.managed:
            return Reason("stays-unmanaged", chosen.node, "", unmanaged_ancestor(resource), other.node)
        if mine < best:
            return Reason("lower", chosen.node, "", f"{format_score(mine)} < {format_score(best)}", other.node)
        reason = self._tie(resource, chosen.node, other.node)
        reason.node = other.node
        return reason

    def _tie(self, resource: Resource, chosen: str, other: str) -> Reason:
        """Return the rule that broke the tie between two nodes with the same score."""
        choice = self._cluster.ledger.choice(resource.id)
        if choice is None:
            return Reason("tie-order", chosen)
        counts = dict(choice.tied)
        if choice.rule == "present" or (choice.rule == "preferred" and chosen in _names(resource.found.running_on)):
            return Reason("tie-present", chosen)
        if choice.rule == "preferred":
            target = resource.found.migration_target
            return Reason("tie-migration" if target is not None else "tie-capable", chosen)
        if set(counts).isdisjoint(_names(resource.found.running_on)):
            here, there = (
                unready_resources(self._cluster, resource, self._cluster.node_by_name[name.lower()])
                for name in (chosen, other)
            )
            if len(here) < len(there):
                return Reason("tie-ready", chosen, detail=", ".join(there))
        strategy = self._cluster.options.placement_strategy
        if strategy == "balanced" and _capacities_differ(self._cluster, chosen, other):
            return Reason("tie-capacity", chosen)
        mine, theirs = counts.get(chosen, 0), counts.get(other, 0)
        if strategy != "minimal":
            if mine < theirs:
                return Reason("tie-fewer", chosen, detail=f"{mine} < {theirs}")
            if chosen in _names(resource.found.running_on):
                return Reason("tie-present", chosen)
        return Reason("tie-order", chosen)

    # Verdict

    def _verdict(self, resource: Resource) -> str:
        target = resource.placement.assigned
        if not resource.managed:
            return "kept"
        start = first_action(resource, "start", target) if target is not None else None
        if target is None or resource.placement.next_role == STOPPED:
            return "stops" if resource.found.running_on else "stopped"
        if start is not None and not start.flags & (RUNNABLE | OPTIONAL) and not _graphed(resource, "start"):
            return "stops" if _graphed(resource, "stop") else "waits"
        if start is not None and not start.flags & RUNNABLE and target not in resource.found.running_on:
            return "waits"
        if _graphed(resource, "migrate_from"):
            return "migrates"
        if not resource.found.running_on:
            return "starts"
        if target not in resource.found.running_on:
            return "moves"
        if _graphed(resource, "stop") and _graphed(resource, "start"):
            return "recovers" if resource.found.failed else "restarts"
        if _graphed(resource, "reload-agent"):
            return "reloads"
        if _graphed(resource, "promote"):
            return "promotes"
        if _graphed(resource, "demote"):
            return "demotes"
        return "stays"

    # Causes

    def _causes(self, resource: Resource, verdict: str, views: list[NodeScore]) -> list[Reason]:
        if verdict == "kept":
            return self._why_unmanaged(resource)
        if verdict in ("stopped", "stops"):
            return self._why_stopped(resource, views)
        chosen = next(view for view in views if view.chosen)
        if verdict == "waits":
            start = first_action(resource, "start", resource.placement.assigned)
            return why_unrunnable(self._cluster, start) if start is not None else []
        if verdict in ("restarts", "recovers", "reloads"):
            return self._why_restarted(resource, verdict)
        here = self._why_here(resource, chosen, views)
        causes: list[Reason] = []
        if verdict in ("moves", "migrates"):
            for view in views:
                if view.current and not view.chosen:
                    causes += [reason for reason in view.obstacles if not reason.kind.startswith("with-")]
        return causes + here

    def _why_here(self, resource: Resource, chosen: NodeScore, views: list[NodeScore]) -> list[Reason]:
        rivals = [
            view
            for view in views
            if not view.chosen
            and view.score is not None
            and all(reason.kind == "negative" for reason in view.obstacles)
        ]
        place = self._forced_placement(resource, chosen)
        if place is not None:
            return [place]
        if not rivals:
            return [Reason("only-node", chosen.node)]
        best = max(rivals, key=lambda view: view.score or 0)
        if (chosen.score or 0) > (best.score or 0):
            gains = [row for row in chosen.contributions if row.amount > 0 and row.source != "node"]
            losses = [row for row in best.contributions if row.amount < 0]
            reasons = [
                Reason(f"by-{row.source}", row.node, row.constraint, format_score(row.amount))
                for row in sorted(gains, key=lambda row: -row.amount)
            ]
            reasons += [
                Reason(f"by-{row.source}", row.node, row.constraint, format_score(row.amount))
                for row in sorted(losses, key=lambda row: row.amount)
                if not reasons
            ]
            scores = f"{format_score(chosen.score or 0)}, {best.node}: {format_score(best.score or 0)}"
            return [Reason("highest", chosen.node, detail=scores), *reasons]
        reason = self._tie(resource, chosen.node, best.node)
        reason.detail = reason.detail or best.node
        reason.node = best.node
        return [reason]

    def _forced_placement(self, resource: Resource, chosen: NodeScore) -> Reason | None:
        """Return the group membership or mandatory colocation that dictates a resource's node, or None."""
        parent, colocations = resource.parent, list(resource.this_with)
        if parent is not None and parent.kind == GROUP and parent.settings.collocated:
            position = parent.children.index(resource)
            if position:
                return Reason("follows-group", parent.children[position - 1].id, parent.id, node=chosen.node)
            colocations += parent.this_with
        for colocation in colocations:
            if colocation.score >= INFINITY:
                constraint = colocation.id if colocation.explicit else ""
                return Reason("follows", colocation.primary.id, constraint, node=chosen.node)
        return None

    def _why_restarted(self, resource: Resource, verdict: str) -> list[Reason]:
        if verdict == "recovers":
            return self._failures(resource) or self._why_guest_failed(resource) or [Reason("recovery")]
        views = action_views(self._cluster, resource)
        told = [view.why for view in views if view.task in ("stop", "start", "reload-agent")]
        return [why for why in told if why.kind != "required-by-itself"][:1] or told[:1]

    def _why_guest_failed(self, resource: Resource) -> list[Reason]:
        """Explain the recovery of a resource that runs in a guest node or container.

        Return one reason per unclean host.
        """
        launchers = (node.connection.launcher for node in resource.found.running_on if node.connection is not None)
        hosts = (host for each in launchers if each is not None for host in each.found.running_on if host.unclean)
        return [state for host in hosts if (state := node_state(self._cluster, host)) is not None]

    def _failures(self, resource: Resource) -> list[Reason]:
        return [
            Reason(
                "failed",
                failed.entry.task,
                failed.entry.id,
                _outcome(failed.entry.rc, failed.entry.exit_reason),
                failed.node.name,
            )
            for failed in self._cluster.failed_operations
            if failed.resource_id in (resource.id, resource.history_id) and failed.node in resource.found.running_on
        ]

    def _why_unmanaged(self, resource: Resource) -> list[Reason]:
        cluster = self._cluster
        options = cluster.options
        if resource.found.blocked:
            ticket = freezing_ticket_constraint(cluster, resource)
            if ticket is not None:
                return [ticket_reason(cluster, ticket.ticket, ticket.id, "ticket-frozen")]
            if is_blocked_multiply_active(resource):
                return [
                    Reason("blocked-multiple", resource.base_id, detail=", ".join(_names(resource.found.running_on)))
                ]
            return [Reason("blocked", resource.base_id), *self._failures(resource)]
        if resource.removed:
            return [Reason("removed-kept", resource.id)]
        if options.maintenance_mode:
            procedure, subject = maintenance_owner({each.name: each.attributes for each in cluster.nodes}) or ("", "")
            return [Reason("maintenance-mode", subject, detail=procedure)]
        for node in resource.found.running_on:
            if node.maintenance:
                return [Reason("node-maintenance", node=node.name)]
        if resource.maintenance:
            while resource.parent is not None and resource.parent.maintenance:
                resource = resource.parent
            return [Reason("resource-maintenance", resource.base_id)]
        if options.fencing_enabled and not cluster.fence_device_exists:
            return [Reason("no-fence-device")]
        return [awaited_target(cluster, resource) or Reason("is-managed", unmanaged_ancestor(resource))]

    def _why_stopped(self, resource: Resource, views: list[NodeScore]) -> list[Reason]:
        cluster = self._cluster
        if resource.removed:
            return [Reason("removed", resource.id)]
        if resource.not_run:
            return [Reason("not-run", detail=why_not_run(resource))]
        if resource.settings.target_role == STOPPED:
            return [Reason("target-role", resource.top().base_id)]
        if cluster.options.stop_all_resources:
            return [Reason("stop-all")]
        if (later := resource.placement.postponed_to) is not None:
            return [Reason("awaits-promotion", resource.outermost().id, node=later.name)]
        reached = cluster.node_by_name.get(resource.id.lower()) if resource.is_connection else None
        if reached is not None and (why := reached.status_attributes.get("absent")):
            return [Reason("absent", detail=why, node=reached.name)]
        start = (
            first_action(resource, "start", resource.placement.assigned)
            if resource.placement.assigned is not None
            else None
        )
        if start is not None and not start.flags & RUNNABLE:
            return why_unrunnable(cluster, start)
        if not cluster.quorate and cluster.quorum_policy in ("stop", "demote"):
            return [Reason("no-quorum")]
        if resource.id in cluster.ledger.nowhere:
            clone, constraint = cluster.ledger.nowhere[resource.id]
            return [Reason("no-partner", clone, constraint)]
        top = resource.top()
        placed = sum(1 for item in top.instances() if _placed(item)) if top is not resource else 0
        if placed and placed >= top.settings.clone_max > 0:
            return [Reason("clone-max", top.id, detail=str(top.settings.clone_max))]
        if any(reason.kind == "on-fail" for view in views for reason in view.obstacles):
            failures = self._failures(resource)
            if failures:
                return [*failures, Reason("on-fail-stop", resource.base_id)]
        usable = [view for view in views if view.score is not None or not cluster.options.symmetric]
        told = [
            reason
            for view in usable
            if not any(item.kind in STRUCTURAL for item in view.obstacles)
            for reason in view.obstacles[:1]
        ]
        if fatal := [reason for view in views for reason in view.obstacles if reason.kind == "fatal-error"]:
            return fatal[:1]
        on_available = [reason for reason in told if reason.kind not in _STATES or reason.kind == "unclean"]
        if len(told) > 1 and on_available and {reason.kind for reason in on_available} <= _EVERYWHERE:
            first = on_available[0]
            return [Reason(first.kind, first.subject, first.constraint, first.detail)]
        instances = placed and all(item.kind == "clone-full" or item.kind in _STATES for item in told)
        if instances:
            return [Reason("clone-surplus", top.id, detail=str(placed))]
        return [Reason("no-usable-node"), *told]


_EVERYWHERE = frozenset(
    {
        "with-nowhere",
        "with-nowhere-role",
        "ticket",
        "ticket-standby",
        "ticket-expired",
        "ticket-booth-stopped",
        "multiple-active",
    }
)
"""Reasons that are the same on every node and are therefore reported only once."""
_MAINTENANCE = frozenset({"maintenance-mode", "node-maintenance", "resource-maintenance"})
_STATES = frozenset({"offline", "unclean", "standby", "standby-on-fail", "pending", "shutdown", "node-maintenance"})


def _names(nodes: list[Node]) -> list[str]:
    return [node.name for node in nodes]


def _placed(resource: Resource) -> bool:
    return resource.placement.assigned is not None or any(_placed(child) for child in resource.children)


def _graphed(resource: Resource, task: str) -> bool:
    return any(action.task == task and action.flags & IN_GRAPH for action in resource.work.actions)


def _outcome(rc: int | None, text: str | None) -> str:
    return f"exit code {rc}" + (f", {text}" if text else "")


def _capacities_differ(cluster: Cluster, left: str, right: str) -> bool:
    nodes = cluster.node_by_name
    return nodes[left.lower()].utilization != nodes[right.lower()].utilization
