"""Combines the attribute changes that the joining members have seen, so that a join reverts none of them.

The DC applies the result when it records the members. See `crmd.member.attribute_changes`.
"""

from __future__ import annotations

from msgspec.structs import replace

from crmd.dc.join import Join, JoinPhase
from crmd.member.attribute_changes import AttributeChanges
from crmd.peer_messages import AttributeChange, AttributeVersion, Term
from crmd.recorded.cib_view import CibView
from crmd.recorded.remote_node_states import state_of


def merge_attribute_changes(known: AttributeChanges, join: Join, cib: CibView) -> None:
    """Add the changes in the unacknowledged join requests to `known`, and discard the changes that no longer apply."""
    requests = [each.request for each in join.members if each.phase is JoinPhase.REQUESTED and each.request is not None]
    changes = [*known.latest, *(change for request in requests for change in request.attribute_changes or ())]
    if any(request.attribute_changes is None for request in requests):
        # A member of release 1.2 reports no changes, so it may have overwritten any value that it has seen.
        changes = [each for each in changes if each.was_missed or _is_from(each, join.term)]
    node_names = set(cib.node_names())
    known.reset(each for each in changes if _applies(each, join, cib, node_names))
    known.reset([_with_delivery(each, join) for each in known.latest])
    known.mark_unwritten()


def _is_from(change: AttributeChange, term: Term) -> bool:
    return (change.version.view, change.version.round) == (term.view, term.round)


def _applies(change: AttributeChange, join: Join, cib: CibView, node_names: set[str]) -> bool:
    """Return False if the attribute has ended since the change, because its node has restarted or was removed."""
    entry = join.find(change.node)
    if entry is None and change.node not in node_names:
        return bool(change.life) and change.life == state_of(cib, change.node).in_ccm
    if entry is None or entry.request is None:
        return True
    if not change.life:
        return entry.request.attributes is not None
    if change.is_private:
        return change.life == entry.member.generation
    # A long pause begins a new generation, but does not end the transient attributes.
    recorded = (each.generation for each in entry.request.recorded if each.name == change.node)
    return change.life >= (entry.request.first_generation or min(recorded, default=entry.member.generation))


def _with_delivery(change: AttributeChange, join: Join) -> AttributeChange:
    """Return a change as one of the current term if its node has missed it and is now joining."""
    entry = join.find(change.node)
    if not change.was_missed or entry is None or entry.request is None:
        return change
    version = max(change.version, AttributeVersion(change.version.overrides, join.term.view, join.term.round))
    return replace(change, version=version, was_missed=False)
