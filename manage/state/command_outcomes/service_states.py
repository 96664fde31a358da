"""Where each resource runs in one version of the CIB, and which resources are down."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property

from msgspec import Struct

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.typed_views.claims import claims
from cib.values.attribute_names import base_name
from manage.state.command_outcomes.outage_causes import OutageCauses
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.simulation.inactive_resources import InactiveReason, explain_inactive
from manage.state.status.model import ClusterStatus, ResourceView
from manage.state.status.reader import StatusReader
from manage.state.status.service_status import read_status_with_services
from pengine.explain.explanation_types import FAILURE_KINDS
from pengine.explain.service_availability import services
from pengine.gc_pause import paused_gc
from pengine.local_timezone import process_zone
from pengine.scheduler import Outcome, schedule
from pengine.status.cluster import for_display, read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster


class DownResource(Struct, frozen=True):
    """A resource that should be running or promoted but is not, or a clone that lacks an instance."""

    resource: str
    reason: str
    pending: bool
    """Whether the resource may still come up without an administrator."""
    failed: bool = False
    """Whether a failed operation keeps the resource down."""
    nodes: list[str] = []
    """The nodes that lack their instance, if the resource still runs on others."""

    @property
    def text(self) -> str:
        return f"{self.resource} is down{' on ' * bool(self.nodes)}{', '.join(self.nodes)}: {self.reason}"


class ServiceStates:
    """The state of all resources at the time `at`. The CIB is parsed on first use, which may raise CibError.

    A resource in a bundle is located on its container's host. If ACLs hide part of the CIB, set `is_partial`: the
    scheduler's reasons would then be wrong, so none are given.
    """

    def __init__(self, data: Document | bytes, at: int, *, is_partial: bool = False) -> None:
        self._data, self.at, self.is_partial = data, at, is_partial
        self._explained: dict[str, InactiveReason | None] = {}

    @cached_property
    def _document(self) -> Document:
        return Document.of(self._data, "the CIB")

    @cached_property
    def status(self) -> ClusterStatus:
        return read_status_with_services(self._document, self.at)

    @cached_property
    def scheduled(self) -> Cluster:
        """The cluster after a scheduler run."""
        state = unpack(self._document, process_zone(), as_run=is_of_pacekeeper(self._document.root))
        return schedule(state, self.at, complete=True).cluster

    @cached_property
    def serving(self) -> dict[str, list[str]]:
        """Each primitive that is configured to run, with the nodes on which it is healthy in the required role."""
        status = self.status
        found = {part.name: self._hosts(part.nodes) for service in status.services for part in service.parts}
        # Fence devices and remote connections belong to no service.
        in_services = {name for service in status.services for name in service.resources}
        for top in status.resources:
            if top.id not in in_services and not (top.orphaned or top.internal or top.not_run):
                names = (base_name(each.id) for each in top.primitives() if not each.disabled)
                found |= {name: self.running_on(name) for name in names}
        return found

    def is_visible(self, name: str) -> bool:
        """Return whether the CIB shows a resource and its state."""
        return name in self._primitives and not (self.is_partial and not any(n.online for n in self.status.nodes))

    def names_in(self, name: str) -> list[str]:
        """Return the IDs of a resource and its primitives."""
        return list(dict.fromkeys((name, *(base_name(each.id) for each in self._primitives.get(name, ())))))

    def parts_of(self, name: str) -> list[str]:
        """Return the keys of `serving` that belong to a resource."""
        return [each for each in self.names_in(name) if each in self.serving]

    def service_parts(self, name: str) -> list[str]:
        """Like `parts_of`, but for the whole services to which a resource belongs."""
        own = self.parts_of(name)
        groups = ([part.name for part in each.parts] for each in self.status.services)
        return list(dict.fromkeys((*own, *(part for parts in groups if set(parts) & set(own) for part in parts))))

    def agents_of(self, part: str) -> set[str]:
        return {each.agent for each in self._primitives.get(part, ())}

    def ignores_failure(self, part: str) -> bool:
        return any(each.failure_ignored for each in self._primitives.get(part, ()))

    def host_of(self, node: str) -> str:
        """Return the host of a bundle's node, or else the node itself."""
        return self._container_hosts.get(node, node)

    def active_on(self, name: str) -> list[str]:
        """Return the nodes on which any part of a resource is active, even if it has failed."""
        return self._hosts(node.name for each in self._primitives.get(name, ()) for node in each.nodes)

    def running_on(self, name: str) -> list[str]:
        """Return the nodes on which any part of a resource is healthy, in any role."""
        return self._hosts(node.name for each in self._healthy(name) for node in each.nodes)

    def promoted_on(self, name: str) -> list[str]:
        promoted = (each for each in self._primitives.get(name, ()) if each.role == "Promoted")
        return self._hosts(node.name for each in promoted for node in each.nodes)

    def instances(self, part: str) -> int:
        return len(self._healthy(part))

    def needs_promotion(self, part: str) -> bool:
        return any(each.promotable and not each.may_not_be_promoted for each in self._primitives.get(part, ()))

    def is_unpromoted(self, part: str) -> bool:
        """Return whether a primitive runs, but no instance has the promoted role that it needs."""
        return self.needs_promotion(part) and bool(self._healthy(part)) and not self.serving.get(part)

    def reason(self, name: str) -> str:
        """Return why a resource is not running or not promoted, or "" if that is unknown."""
        if blocked := self.blocked_by_deleted_node(name):
            return blocked
        self._explain([name])
        found = self._explained[name]
        if self.is_unpromoted(name) and (found is None or found.kind not in FAILURE_KINDS):
            return "no instance is in the required role"
        return "" if found is None else found.text

    def _explain(self, names: list[str]) -> None:
        """Cache the reasons of resources. Each call reads all resources, so pass many names at once."""
        if missing := [name for name in names if name not in self._explained]:
            found = {} if self.is_partial else explain_inactive(self.scheduled, missing)
            self._explained |= {name: found.get(name) for name in missing}

    def blocked_by_deleted_node(self, name: str) -> str:
        """Return why a resource cannot start if it may still be active on a deleted node, otherwise "".

        The scheduler does not know that node and plans a start, which the DC rejects.
        """
        for part in self.parts_of(name) if self._claims_on_deleted_nodes else ():
            if not self.serving[part] and (node := self._claims_on_deleted_nodes.get(part)):
                return f"{part} may still be active on the deleted node {node}; see 'crm explain {part}'"
        return ""

    @cached_property
    def _claims_on_deleted_nodes(self) -> dict[str, str]:
        if self.is_partial:
            return {}
        known = {node.name.lower() for node in self.status.nodes}
        return {
            each.primitive: each.node
            for each in claims(self._document)
            if each.node.lower() not in known and (each.promoted or not self.needs_promotion(each.primitive))
        }

    def down(self, before: ServiceStates | None = None) -> list[DownResource]:
        """Return the resources that are down, except those that are stopped on purpose.

        `before` is the state before a change. Operator state does not excuse a resource that ran despite it.
        """
        missing = [name for name, nodes in self.serving.items() if not nodes]
        if self.is_partial or not (missing or self.status.failures):
            return []
        causes = OutageCauses(
            self.scheduled, lambda name: before.active_on(name) if before and before.is_visible(name) else None
        )
        recovering = {part.name for each in self.status.services if each.state != "down" for part in each.parts}
        unwanted = [name for name in missing if not causes.is_requested(name)]
        self._explain(unwanted)
        found = []
        for name in unwanted:
            failed = causes.is_failure(name)
            pending = self.is_unpromoted(name) or (name in recovering and not failed)
            found.append(DownResource(name, self.reason(name) or "it is not running", pending, failed))
        return [*found, *self._missing_instances(causes)]

    def lost_since(self, before: ServiceStates) -> list[DownResource]:
        """Return the resources that provided their service in `before`, are configured to run, and do not provide it.

        Unlike `down`, this includes outages that a standby, a ban or the stop of another resource explains.
        """
        lost = [name for name, nodes in self.serving.items() if not nodes and before.serving.get(name)]
        self._explain(lost)
        return [DownResource(name, self.reason(name) or "it is not running", self.is_unpromoted(name)) for name in lost]

    def _missing_instances(self, causes: OutageCauses) -> Iterator[DownResource]:
        failed = {base_name(each.resource) for each in self.status.failures}
        for top in self.status.resources:
            is_suspect = top.kind in ("clone", "bundle") and not failed.isdisjoint(self.names_in(top.id))
            if is_suspect and all(self.serving[part] for part in self.parts_of(top.id)):
                for name, nodes in causes.failed_instances(top.id).items():
                    yield DownResource(name, self.reason(name), pending=False, failed=True, nodes=self._hosts(nodes))

    def _healthy(self, name: str) -> list[ResourceView]:
        primitives = (each for each in self._primitives.get(name, ()) if not (each.failed or each.orphaned))
        return [each for each in primitives if any(node.online and not node.unclean for node in each.nodes)]

    @cached_property
    def _primitives(self) -> dict[str, list[ResourceView]]:
        """The primitive instances of each resource."""
        found: dict[str, list[ResourceView]] = {}
        views = list(self.status.resources)
        for view in views:  # The loop appends to this list.
            views += view.children
            if view.kind != "replica":
                found.setdefault(base_name(view.id), []).extend(view.primitives())
        return found

    @cached_property
    def _container_hosts(self) -> dict[str, str]:
        replicas = (each for top in self.status.resources for each in top.children)
        return {
            each.connection.id: each.container.nodes[0].name
            for each in replicas
            if each.connection and each.container and each.container.nodes
        }

    def _hosts(self, nodes: Iterable[str]) -> list[str]:
        return list(dict.fromkeys(map(self.host_of, nodes)))


class SimulatedStates(ServiceStates):
    """The states at the end of a plan. They are read from the simulation, which needs no copy of the CIB."""

    def __init__(self, plan: ClusterPlan) -> None:
        super().__init__(plan.document, plan.at)
        self._plan = plan

    @cached_property
    def status(self) -> ClusterStatus:
        """The status without operation histories and bans."""
        state = self._plan.final_state
        with paused_gc():
            cluster = read_cluster(state, self.at, sanitized=self._plan.sanitized)
            found = services(cluster, lambda: (self._outcome.cluster, self._outcome.graph), dated=False)
            status = StatusReader(self._document.root, for_display(cluster), self.at, ()).read()
        status.services = found
        return status

    @cached_property
    def scheduled(self) -> Cluster:
        return self._outcome.cluster

    @cached_property
    def _outcome(self) -> Outcome:
        with paused_gc():
            return schedule(self._plan.final_state, self.at, sanitized=self._plan.sanitized, complete=True)
