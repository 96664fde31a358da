"""List the differences between two scheduler inputs that may have caused an interruption, each with a way to undo it.

Expected operation results and the states of guest and bundle nodes are omitted, because they follow from scheduling.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from cib.values.attribute_names import (
    DRILL,
    DRILL_STANDBY,
    FAIL_COUNT,
    NOT_READY,
    SHUTDOWN,
    FailureName,
    base_name,
    failures_of,
)
from cib.values.scalars import is_true, score_or
from ipc.access.secret_masking import masked_output
from pengine.causes.incident_events import Code, Occurrence
from pengine.causes.scheduler_input_history import FAILURE_SUFFIX
from pengine.document.cluster_state import (
    EMPTY_BLOCK,
    ClusterState,
    HistoryEntry,
    NameValueBlock,
    NameValueSet,
    NodeStatus,
)
from pengine.status.node_states import online_time
from pengine.status.operation_result import DONE, RC_OK, RC_PROMOTED

OBJECTS_MAX = 5
_STANDBY = "standby"
_NAMED_BY = {"nodes": "name", "resources": "id", "constraints": "id"}
_SECTIONS = ("options", "nodes", "resources", "constraints", "tags", "resource_defaults", "operation_defaults")


class Change(NamedTuple):
    """A difference between two scheduler inputs.

    The function `undo` takes a cluster state that includes the change, and returns that state without it.
    """

    event: Occurrence
    undo: Callable[[ClusterState], ClusterState]
    by_drill: bool = False


def changes(before: ClusterState, after: ClusterState, guests: Collection[str]) -> Iterator[Change]:
    """Yield the differences between two states. `guests` are the names of the guest and bundle nodes."""
    if is_true(before.attributes.get("have-quorum")) and not is_true(after.attributes.get("have-quorum")):
        yield Change(Occurrence(Code.QUORUM_LOST), lambda state: replace(state, attributes=before.attributes))
    if any(getattr(before, name) != getattr(after, name) for name in _SECTIONS):
        yield from _configuration(before, after)
    yield from _tickets(before, after)
    earlier = {each.name: each for each in before.node_status}
    for new in after.node_status:
        old = earlier.get(new.name) or NodeStatus(new.id, new.name, {}, EMPTY_BLOCK, EMPTY_BLOCK, ())
        if old is new:
            continue
        if _is_up(old) and _is_up(new):
            found = [*_attributes(old, new), *_failures(old, new)]
        else:
            found = [] if new.name in guests else list(_membership(old, new))
        for change in found:
            is_drill_step = change.event.code in (Code.SHUTDOWN, Code.NODE_JOINED)
            yield change._replace(by_drill=is_drill_step and DRILL in _permanent(after, change.event.node))


def _configuration(before: ClusterState, after: ClusterState) -> Iterator[Change]:
    def undo(state: ClusterState) -> ClusterState:
        return replace(state, **{name: getattr(before, name) for name in _SECTIONS})

    old, new = _objects(before), _objects(after)
    changed = [key for key in old | new if old.get(key) != new.get(key)]
    anonymous = Occurrence(Code.CONFIGURATION)
    if int(after.attributes.get("epoch", 0)) == int(before.attributes.get("epoch", 0)) + 1:
        user, program = (after.attributes.get(name, "") for name in ("update-user", "update-client"))
        event = replace(anonymous, user=user, program=program) if program != "crmd" else anonymous
        yield _with_object_details(before, after, changed, Change(event, undo))
        return
    # Several updates arrived together, and the CIB names only the author of the last one.
    for key in changed[:OBJECTS_MAX]:
        if key[0] in _NAMED_BY:
            yield _with_object_details(before, after, [key], Change(anonymous, partial(_restore, before, *key)))
    yield Change(anonymous, undo)


def _restore(before: ClusterState, section: str, name: str, state: ClusterState) -> ClusterState:
    """Return the cluster state with one node, resource or constraint reverted to its version in `before`."""
    field = _NAMED_BY[section]
    objects = [each for each in getattr(state, section) if getattr(each, field) != name]
    for position, each in enumerate(getattr(before, section)):
        if getattr(each, field) == name:
            objects.insert(position, each)
    return replace(state, **{section: tuple(objects)})


def _with_object_details(
    before: ClusterState, after: ClusterState, changed: list[tuple[str, str]], change: Change
) -> Change:
    """Return a configuration change with the names of the changed objects added.

    If only one node attribute changed, also identify the node and the attribute.
    """
    event, undo = replace(change.event, objects=tuple(name for _, name in changed[:OBJECTS_MAX])), change.undo
    if len(changed) != 1 or changed[0][0] != "nodes":
        return Change(event, undo)
    node = changed[0][1]
    was, now = _permanent(before, node), _permanent(after, node)
    names = [name for name in was | now if was.get(name) != now.get(name) and name != DRILL]
    if names == [_STANDBY]:
        code = Code.STANDBY if is_true(now.get(_STANDBY)) else Code.ONLINE
        held = now if code == Code.STANDBY else was
        by_drill = DRILL in held and held.get(_STANDBY) == DRILL_STANDBY
        return Change(replace(event, code=code, node=node, objects=()), undo, by_drill)
    return Change(replace(event, node=node, attribute=names[0]) if len(names) == 1 else event, undo)


def _objects(state: ClusterState) -> dict[tuple[str, str], object]:
    """Return the top-level objects of the configuration by kind and name."""
    return {
        **{("constraints", each.id): each for each in state.constraints},
        **{("resources", each.id): each for each in state.resources},
        **{("nodes", each.name): each for each in state.nodes},
        **{("option", name): value for name, value in _values(state.options).items()},
        **{("tag", name): members for name, members in state.tags.items()},
        ("defaults", "rsc_defaults"): state.resource_defaults,
        ("defaults", "op_defaults"): state.operation_defaults,
    }


def _tickets(before: ClusterState, after: ClusterState) -> Iterator[Change]:
    def undo(name: str, state: ClusterState) -> ClusterState:
        others = (each for each in state.tickets if each.id != name)
        return replace(state, tickets=(*others, *(each for each in before.tickets if each.id == name)))

    old, new = (
        {each.id: "standby" if each.standby else "granted" for each in state.tickets if each.granted}
        for state in (before, after)
    )
    for name in old | new:
        if old.get(name) != new.get(name):
            yield Change(Occurrence(Code.TICKET, objects=(name,), value=new.get(name, "revoked")), partial(undo, name))


def _is_up(status: NodeStatus) -> bool:
    values = status.attributes
    has_controller = is_true(values.get("remote_node")) or online_time(values) > 0
    return has_controller and values.get("in_ccm", "0") not in ("0", "false")


def _membership(old: NodeStatus, new: NodeStatus) -> Iterator[Change]:
    node, undo = new.name or "", partial(_edit_node, new.name, lambda _: old)
    answers_again = bool(old.attributes.get("absent")) and not new.attributes.get("absent")
    if _is_up(new) or answers_again:
        yield Change(Occurrence(Code.NODE_JOINED, node), undo)
    elif _is_up(old):
        if new.attributes.get("expected") == "member" or new.attributes.get("node_fenced", "0") != "0":
            yield Change(Occurrence(Code.NODE_LOST, node), undo)
        elif _values(old.transient).get(SHUTDOWN, "0") != "0":
            yield Change(Occurrence(Code.SHUTDOWN, node), undo)
        elif not is_true(new.attributes.get("remote_node")):
            # The CIB does not distinguish a fenced member from one whose shutdown request was not observed.
            yield Change(Occurrence(Code.UNKNOWN, node), undo)


def _attributes(old: NodeStatus, new: NodeStatus) -> Iterator[Change]:
    node, was, now = new.name or "", _values(old.transient), _values(new.transient)
    for name in was | now:
        value = now.get(name)
        # Readiness only selects the target of a move that has another cause.
        if was.get(name) == value or name.startswith("#") or name == NOT_READY:
            continue
        if (failure := FailureName.parse(name)) is not None:
            if not name.startswith(FAIL_COUNT):
                continue
            if score_or(value or "0") < score_or(was.get(name, "0")):
                event = Occurrence(Code.FAILURES_CLEARED, node, base_name(failure.resource))
            elif (entry := _last_failures(new).get(failure.resource)) is not None and not _found_active(entry):
                event = _failure(node, failure.resource, entry)
            else:
                event = Occurrence(Code.ATTRIBUTE, node, attribute=name, value=value)
        elif name == SHUTDOWN:
            event = Occurrence(Code.NODE_JOINED if value in (None, "0") else Code.SHUTDOWN, node)
        elif name == _STANDBY:
            event = Occurrence(Code.STANDBY if is_true(value) else Code.ONLINE, node)
        else:
            event = Occurrence(Code.ATTRIBUTE, node, attribute=name, value=value)
        names = failures_of(was | now, failure.resource) if failure is not None else (name,)
        yield Change(event, partial(_edit_node, node, partial(_with_attributes, names, was)))


def _with_attributes(names: Collection[str], values: dict[str, str], status: NodeStatus) -> NodeStatus:
    pairs = [pair for pair in _values(status.transient).items() if pair[0] not in names]
    pairs += [pair for pair in values.items() if pair[0] in names]
    return replace(status, transient=NameValueBlock((NameValueSet("", None, tuple(pairs)),)))


def _failures(old: NodeStatus, new: NodeStatus) -> Iterator[Change]:
    known = {(name, entry.call_id, entry.last_change) for name, entry in _last_failures(old).items()}
    for name, entry in _last_failures(new).items():
        if (name, entry.call_id, entry.last_change) not in known:
            undo = partial(_edit_node, new.name, partial(_without_call, name, entry.call_id))
            yield Change(_failure(new.name or "", name, entry), undo)


def _last_failures(status: NodeStatus) -> dict[str, HistoryEntry]:
    return {each.id: entry for each in status.resources for entry in each.entries if entry.id.endswith(FAILURE_SUFFIX)}


def _found_active(entry: HistoryEntry) -> bool:
    is_probe = entry.task == "monitor" and not entry.interval_ms
    return is_probe and entry.status == DONE and entry.rc in (RC_OK, RC_PROMOTED)


def _failure(node: str, resource: str, entry: HistoryEntry) -> Occurrence:
    if _found_active(entry):
        return Occurrence(Code.MULTIPLY_ACTIVE, node, base_name(resource))
    task = "probe" if entry.task == "monitor" and not entry.interval_ms else entry.task
    rc, status, detail = entry.rc or 0, entry.status or 0, masked_output(entry.exit_reason or "")
    return Occurrence(Code.OPERATION_FAILED, node, base_name(resource), task, rc, status, detail=detail)


def _without_call(resource: str, call_id: int, status: NodeStatus) -> NodeStatus:
    histories = (
        replace(each, entries=tuple(one for one in each.entries if one.call_id != call_id))
        if each.id == resource
        else each
        for each in status.resources
    )
    return replace(status, resources=tuple(each for each in histories if each.entries))


def _edit_node(node: str | None, edit: Callable[[NodeStatus], NodeStatus], state: ClusterState) -> ClusterState:
    return replace(state, node_status=tuple(edit(each) if each.name == node else each for each in state.node_status))


def _permanent(state: ClusterState, node: str) -> dict[str, str]:
    return next((_values(each.attributes) for each in state.nodes if each.name == node), {})


def _values(block: NameValueBlock) -> dict[str, str]:
    return {name: value for each in reversed(block.sets) for name, value in each.pairs}
