"""Lists the running instances of promotable clones and bundles."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from cib.values.attribute_names import promotion_score_name
from cib.values.scalars import score_or
from pengine.constants import PRIMITIVE, PROMOTED
from pengine.status.digest_check import current_parameters
from pengine.working_set.cluster_model import Cluster, Node, Resource

REDIS, DRBD = "redis", "drbd"
POSTGRESQL, PGSQL, PAF = "postgresql", "pgsql", "pgsqlms"
POSTGRESQL_AGENTS = (POSTGRESQL, PGSQL, PAF)
"""Pacekeeper's agent, the agent of resource-agents, and PostgreSQL Automatic Failover."""


class Instance(Struct, frozen=True, kw_only=True):
    """One running instance of a promotable primitive."""

    resource: str
    agent: str
    """The agent's type, without class and provider."""
    node: str
    """For a bundle, the name of the replica."""
    host: str
    """The node that runs the bundle's container. Without a bundle, the same as `node`."""
    container: str = ""
    is_promoted: bool = False
    attributes: dict[str, str] = {}
    """The node attributes that the agent reads and writes."""
    parameters: dict[str, str] = {}
    """Only filled in for the agents whose check needs them."""

    @property
    def place(self) -> str:
        """The location for display: `n1`, or `caches-0 (host n1)`."""
        return f"{self.node} (host {self.host})" if self.container else self.node

    @property
    def promotion_score(self) -> int | None:
        """The promotion score that the resource agent has set for this instance, or None if it has set none."""
        wanted = promotion_score_name(self.resource)
        scores = (score_or(value) for name, value in self.attributes.items() if name.partition(":")[0] == wanted)
        return max(scores, default=None)


def running_instances(cluster: Cluster) -> Iterator[Instance]:
    """Yield the instances that run on an online node and have not failed."""
    containers = {one.node.name: one.container for each in cluster.resources for one in each.replicas if one.node}
    for each in cluster.by_id.values():
        is_promotable = each.kind == PRIMITIVE and each.top().settings.promotable
        if is_promotable and not (each.found.failed or each.found.start_pending):
            for node in each.found.running_on:
                container = containers.get(node.name)
                hosts = container.found.running_on if container is not None else [node]
                if len(hosts) == 1 and node.online and not node.unclean:
                    yield _instance(cluster, each, node, hosts[0], container.id if container is not None else "")


def _instance(cluster: Cluster, primitive: Resource, node: Node, host: Node, container: str) -> Instance:
    uses_host = primitive.meta.get("container-attribute-target", "").lower() == "host"
    needs_parameters = primitive.type in (REDIS, DRBD, *POSTGRESQL_AGENTS)
    return Instance(
        resource=primitive.base_id,
        agent=primitive.type,
        node=node.name,
        host=host.name,
        container=container,
        is_promoted=primitive.found.orig_role == PROMOTED,
        attributes=(host if uses_host else node).attributes,
        parameters=current_parameters(cluster, primitive, "monitor", 0, node)[0] if needs_parameters else {},
    )
