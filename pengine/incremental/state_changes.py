"""Find the differences between two states of a CIB that can affect resources.

`ClusterState.apply` keeps unchanged values as the same objects, so most comparisons are by identity.
"""

from __future__ import annotations

from cib.values.attribute_names import FAIL_COUNT, LAST_FAILURE, NOT_READY
from pengine.document.cluster_state import ClusterState, NameValueBlock, NodeStatus, ResourceHistory

_ABOUT_RESOURCES = (FAIL_COUNT, LAST_FAILURE, "master-")
"""The name prefixes of node attributes that refer to a single resource."""


def same_configuration(last: ClusterState, state: ClusterState) -> bool:
    """Return whether the resources, constraints and tags are unchanged."""
    return last.resources is state.resources and last.constraints is state.constraints and last.tags is state.tags


def same_global_inputs(last: ClusterState, state: ClusterState) -> bool:
    """Return whether all cluster-wide inputs, such as options and quorum, are unchanged.

    Node states are not compared.
    """
    return (
        last.nodes is state.nodes
        and last.options is state.options
        and last.tags is state.tags
        and last.tickets is state.tickets
        and last.resource_defaults is state.resource_defaults
        and last.operation_defaults is state.operation_defaults
        and last.advice == state.advice
        and last.zone is state.zone
        and last.any_unfencing == state.any_unfencing
        and last.halts_before_takeover == state.halts_before_takeover
        and len(last.node_status) == len(state.node_status)
        and all(last.attributes.get(name) == state.attributes.get(name) for name in ("have-quorum", "no-quorum-panic"))
    )


def changed_resources(old: NodeStatus, new: NodeStatus) -> list[str] | None:
    """Compare two status records of a node, and return the resources whose history or related node attributes changed.

    Return None if the affected resources cannot be determined. Changes to the node's own state, such as going offline,
    are detected later in the scheduler run.
    """
    if old.id != new.id or old.name != new.name:
        return None
    attributes = _changed_attributes(old.transient, new.transient)
    histories = _changed_histories(old.resources, new.resources)
    if attributes is None or histories is None:
        return None
    for attribute, value in attributes:
        if attribute == NOT_READY:
            histories += value.split()
        for prefix in _ABOUT_RESOURCES:
            if attribute.startswith(prefix):
                histories.append(attribute[len(prefix) :].partition("#")[0])
    return histories


def _changed_attributes(old: NameValueBlock, new: NameValueBlock) -> set[tuple[str, str]] | None:
    """Return the old and the new name-value pairs of the attributes that differ."""
    if old is new:
        return set()
    if old.has_rules or new.has_rules or [one.id for one in old.sets] != [one.id for one in new.sets]:
        return None
    changed: set[tuple[str, str]] = set()
    for before, after in zip(old.sets, new.sets, strict=True):
        if before.pairs != after.pairs:
            changed.update(set(before.pairs) ^ set(after.pairs))
    return changed


def _changed_histories(old: tuple[ResourceHistory, ...], new: tuple[ResourceHistory, ...]) -> list[str] | None:
    if old is new:
        return []
    if len(old) == len(new):
        return [name for one, other in zip(old, new, strict=True) if one is not other for name in (one.id, other.id)]
    before, after = {id(one) for one in old}, {id(one) for one in new}
    kept = [one for one in old if id(one) in after]
    if any(one is not other for one, other in zip(kept, [one for one in new if id(one) in before], strict=True)):
        return None
    return [one.id for one in old if id(one) not in after] + [one.id for one in new if id(one) not in before]
