"""The membership and selected attributes of a cluster, as `crm_node --state` reports them to agents."""

from msgspec import Struct


class NodeState(Struct, frozen=True):
    """One node and the requested attributes that it has."""

    is_present: bool
    """Whether the node is in the local partition."""
    has_joined: bool
    """Whether the DC has accepted the node. Until then, its attributes may stem from before a reboot."""
    is_down: bool
    """Whether the node was fenced or has left cleanly."""
    is_remote: bool = False
    attributes: dict[str, str] = {}


class ClusterState(Struct, frozen=True):
    """The cluster as one node sees it during one membership view."""

    view: int
    """The number of the view, or 0 if there is none or it changed during the query."""
    is_quorate: bool
    accepts_changes: bool
    """Whether the configuration can be changed without force."""
    has_fencing: bool
    nodes: dict[str, NodeState]
    properties: dict[str, str] = {}
    records: dict[str, str] = {}
    """The replication records of the `postgresql` agent, by resource."""
    orphans: dict[str, str] = {}
    """The entries of `records` whose resource was renamed or deleted. Empty if a requested property is a record."""

    @property
    def is_only_partition(self) -> bool:
        """Whether no other partition can act. Quorum does not prove this, because both of two nodes keep it."""
        members = [node for node in self.nodes.values() if not node.is_remote]
        has_majority = 2 * sum(node.is_present for node in members) > len(members)
        others_are_down = all(node.is_present or node.is_down for node in members)
        return bool(self.view) and self.is_quorate and (has_majority or others_are_down or not self.has_fencing)
