"""Builds CIB requests that update the status section, in Pacemaker's format.

The requests address elements by their full path of ids, so that no search is needed. `classify` (from
`cib.typed_views.change_events`) converts status patches back to typed values.

Source: Pacemaker's status section (node_state, lrm history, transient attributes).
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from copy import deepcopy

import msgspec

from cib.document import Document
from cib.requests import Request
from cib.tree.xml import serialise
from cib.typed_views.change_events import RELOAD_OF, Change, classify
from cib.values.attribute_names import attribute_id, transient_place
from cib.values.parameter_digests import FEATURE_SET
from cib.values.xpath_literal import literal
from ipc.immediate_monitor import IMMEDIATE_MONITOR, to_attribute
from ipc.operation_advice import ADVICE
from ipc.text.integer_parsing import is_signed_number
from ipc.tolerated_failures import TOLERATED_FAILURES, ToleratedFailures

__all__ = [
    "Change",
    "HistoryResource",
    "NodeStateUpdate",
    "OperationRecord",
    "classify",
    "copy_history_entry",
    "delete_foreign_attribute",
    "delete_history",
    "delete_history_entry",
    "delete_node_state",
    "delete_transient_attribute",
    "delete_transient_attributes",
    "failed",
    "history_ids",
    "is_recorded_failure",
    "move_node_state",
    "record_last_role",
    "record_operation",
    "record_shutdown_lock",
    "replace_history",
    "set_transient_attribute",
    "update_cib_attributes",
    "update_node_state",
    "update_remote_state",
]

RELOADS = ("reload", "reload-agent")
PENDING_RC = 193
"""`rc-code` of an operation without a result."""

_STATUS_PENDING = -1
_STATUS_DONE = 0
_STATUS_CANCELLED = 1
_ORIGIN = "pacekeeper"
_HEALTHY_PROBE_RESULTS = (0, 7, 8)
"""The OCF exit codes for running, not running and promoted."""


class NodeStateUpdate(msgspec.Struct, frozen=True):
    """New values for a node's `node_state` element. None leaves a value unchanged."""

    id: str
    """The node's id in the CIB (a number in clusters that we create)."""
    uname: str
    in_ccm: int | None = None
    """The Unix time when the node became a member, or 0 if it is not a member."""
    crmd: int | None = None
    """The Unix time when the node's controller came online, or 0 if it is offline."""
    join: str | None = None
    """member, down, pending or banned."""
    expected: str | None = None
    """The expected state, member or down. A node's absence is a failure only if it is expected to be a member."""


class HistoryResource(msgspec.Struct, frozen=True):
    """The id and agent of a resource, as recorded in the operation history."""

    id: str
    standard: str
    provider: str
    """Empty for resource classes that have no providers."""
    type: str
    container: str = ""
    advice: str | None = None
    """The agent's advised timeouts and intervals. None leaves the recorded advice unchanged."""


class OperationRecord(msgspec.Struct, frozen=True):
    """One entry in the operation history: the result of an operation, or a pending operation."""

    operation: str
    interval_ms: int
    transition_key: str
    """`action:transition:expected rc:uuid`."""
    rc: int
    status: int
    """`op-status`; -1 pending, 0 done, 1 cancelled, 2 timeout, …"""
    call_id: int
    node: str
    exit_reason: str = ""
    last_rc_change: int = 0
    """A Unix time. If 0, this attribute and the two durations are omitted."""
    exec_ms: int = 0
    queue_ms: int = 0
    digest: str = ""
    """`op-digest`."""
    restart_digest: str = ""
    """`op-restart-digest`, the digest of the `force_restart` parameters. Empty if the agent cannot reload."""
    force_restart: tuple[str, ...] = ()
    """`op-force-restart`: the parameters that are not reloadable."""
    secure_digest: str = ""
    """`op-secure-digest`, the digest of all parameters except `secure_params`. Empty if none is secret."""
    secure_params: tuple[str, ...] = ()
    """`op-secure-params`: the names of the secret parameters."""
    migrate_source: str = ""
    migrate_target: str = ""
    user_data: tuple[tuple[str, str], ...] = ()
    """Additional XML attributes, written unchanged."""
    error_lines: tuple[str, ...] = ()
    tolerated: ToleratedFailures | None = None
    immediate: bool | None = None
    is_reload: bool = False
    """Whether the operation was a reload, which `operation` does not show. See `recorded_task`."""

    @property
    def expected_rc(self) -> int:
        """The exit code that the transition expects, or 0 if the transition key has none."""
        parts = self.transition_key.split(":")
        return int(parts[2]) if len(parts) > 2 and is_signed_number(parts[2]) else 0


def failed(record: OperationRecord) -> bool:
    """Return whether an operation failed: it had an unexpected exit code or did not complete normally."""
    if record.status in (_STATUS_PENDING, _STATUS_CANCELLED):
        return False
    return record.status != _STATUS_DONE or record.rc != record.expected_rc


def is_recorded_failure(entry_id: str, operation: str, interval_ms: int, rc: int, status: int) -> bool:
    """Return whether an operation history entry is a failure that a resource cleanup removes.

    A `_last_failure_0` entry counts as a failure, unless it only records a probe that unexpectedly found a healthy
    resource. A `_last_0` entry with a failed result also counts, because it can still block the resource after the
    `_last_failure_0` entry has expired.
    """
    if entry_id.endswith("_last_failure_0"):
        is_probe = operation == "monitor" and not interval_ms
        return not (is_probe and status == _STATUS_DONE and rc in _HEALTHY_PROBE_RESULTS)
    return entry_id.endswith("_last_0") and operation != "monitor" and status != _STATUS_PENDING and rc != 0


def recorded_task(action: str, status: int) -> str:
    """Return the operation name under which an action's result is recorded in the history.

    A completed reload is recorded as a start, so that later parameter comparisons use its digest. An incomplete reload
    is recorded as a monitor.
    """
    if action not in RELOADS:
        return action
    return "start" if status == _STATUS_DONE else "monitor"


def history_ids(resource: str, record: OperationRecord) -> tuple[str, ...]:
    """Return the ids of the history entries that a result is written to."""
    key = f"{resource}_{record.operation}_{record.interval_ms}"
    if record.operation in ("migrate_to", "migrate_from"):
        return (key,)
    if failed(record):
        last_failure = f"{resource}_last_failure_0"
        return (last_failure,) if record.interval_ms else (last_failure, f"{resource}_last_0")
    return (key,) if record.interval_ms else (f"{resource}_last_0",)


def update_node_state(update: NodeStateUpdate, *, origin: str = _ORIGIN) -> Request:
    """Write a `node_state`, creating it where it is missing."""
    return _into_status(f"{_node_state_tag(update, origin)}/>")


def update_remote_state(name: str, **values: str) -> Request:
    """Return a request that updates or creates the `node_state` of a remote node."""
    names = [("id", name), ("uname", name), ("remote_node", "true")]
    return _into_status(f"{tag('node_state', [*names, *values.items()])}/>")


def _node_state_tag(update: NodeStateUpdate, origin: str) -> str:
    values = [("id", update.id), ("uname", update.uname)]
    for name, number in (("in_ccm", update.in_ccm), ("crmd", update.crmd)):
        if number is not None:
            values.append((name, str(number)))
    for name, text in (("join", update.join), ("expected", update.expected)):
        if text is not None:
            values.append((name, text))
    values.append(("crm-debug-origin", origin))
    return tag("node_state", values)


def record_operation(
    node_id: str, resource: HistoryResource, record: OperationRecord, *, origin: str = _ORIGIN
) -> Request:
    """Write a result into the history of a resource on a node."""
    return _into_history(node_id, _history_resource(resource, (record,), origin))


def replace_history(
    node_id: str, resources: Iterable[tuple[HistoryResource, tuple[OperationRecord, ...]]], *, origin: str = _ORIGIN
) -> tuple[Request, ...]:
    """Return requests that replace a node's whole operation history with the one from its executor."""
    inside = "".join(_history_resource(resource, records, origin) for resource, records in resources)
    return delete_history(node_id), _into_history(node_id, inside)


def record_shutdown_lock(node_id: str, resource: HistoryResource, since: int | None) -> Request:
    """Return a request that records when a resource's shutdown lock began, or clears the lock if `since` is None.

    A CIB modify request cannot remove an attribute, so the lock is cleared by writing an empty value.
    """
    return _set_on_history(node_id, resource, "shutdown-lock", "" if since is None else str(since))


def record_last_role(node_id: str, resource: HistoryResource, role: str) -> Request:
    """Return a request that records a resource's last known role on a node.

    The resource may still be active in that role after its operation history was erased.
    """
    return _set_on_history(node_id, resource, "last-role", role)


def _set_on_history(node_id: str, resource: HistoryResource, name: str, value: str) -> Request:
    return _into_history(node_id, f"{tag('lrm_resource', [*_names_of(resource), (name, value)])}/>")


def _into_history(node_id: str, inside: str) -> Request:
    return _into_status(
        f"{tag('node_state', [('id', node_id)])}>{tag('lrm', [('id', node_id)])}>"
        f"<lrm_resources>{inside}</lrm_resources></lrm></node_state>"
    )


def _names_of(resource: HistoryResource) -> list[tuple[str, str]]:
    values = [("id", resource.id), ("class", resource.standard)]
    if resource.provider:
        values.append(("provider", resource.provider))
    values.append(("type", resource.type))
    if resource.container:
        values.append(("container", resource.container))
    if resource.advice is not None:
        values.append((ADVICE, resource.advice))
    return values


def _history_resource(resource: HistoryResource, records: Iterable[OperationRecord], origin: str) -> str:
    # Two records can map to the same entry, as with repeated failures. The last one wins.
    entries = {entry: record for record in records for entry in history_ids(resource.id, record)}
    inside = "".join(_entry(entry, resource.id, record, origin) for entry, record in entries.items())
    return f"{tag('lrm_resource', _names_of(resource))}>{inside}</lrm_resource>"


def _entry(entry: str, resource: str, record: OperationRecord, origin: str) -> str:
    values = [
        ("id", entry),
        ("operation_key", f"{resource}_{record.operation}_{record.interval_ms}"),
        ("operation", record.operation),
        ("crm-debug-origin", origin),
        ("crm_feature_set", FEATURE_SET),
        ("transition-key", record.transition_key),
        ("transition-magic", f"{record.status}:{record.rc};{record.transition_key}"),
        ("exit-reason", record.exit_reason),
        ("on_node", record.node),
        ("call-id", str(record.call_id)),
        ("rc-code", str(record.rc)),
        ("op-status", str(record.status)),
        ("interval", str(record.interval_ms)),
    ]
    if record.last_rc_change:
        values += [
            ("last-rc-change", str(record.last_rc_change)),
            ("exec-time", str(record.exec_ms)),
            ("queue-time", str(record.queue_ms)),
        ]
    optional = [
        ("migrate_source", record.migrate_source),
        ("migrate_target", record.migrate_target),
        ("op-digest", record.digest),
    ]
    values += [(name, value) for name, value in optional if value]
    if record.restart_digest:
        # Write an empty list too. Without the attribute, every parameter change would force a restart.
        values += [
            ("op-force-restart", _padded_list(record.force_restart)),
            ("op-restart-digest", record.restart_digest),
        ]
    if record.secure_digest:
        values += [("op-secure-params", _padded_list(record.secure_params)), ("op-secure-digest", record.secure_digest)]
    if record.error_lines and failed(record) and entry == history_ids(resource, record)[0]:
        # An update cannot remove an attribute, so the lines name their result. Readers ignore outdated lines.
        values += [
            ("error-output", "\n".join(record.error_lines)),
            ("error-output-of", f"{record.call_id}:{record.last_rc_change}"),
        ]
    if record.tolerated:
        values.append((TOLERATED_FAILURES, record.tolerated.to_attribute(record.call_id, record.last_rc_change)))
    if record.immediate is not None and not failed(record):
        values.append((IMMEDIATE_MONITOR, to_attribute(record.call_id, is_enabled=record.immediate)))
    if record.is_reload:
        values.append((RELOAD_OF, f"{record.call_id}:{record.last_rc_change}"))
    values += record.user_data
    return f"{tag('lrm_rsc_op', values)}/>"


def _padded_list(names: tuple[str, ...]) -> str:
    """Join names with spaces and add two spaces at each end, to match Pacemaker's format in the operation history."""
    return f"  {' '.join(names)}  " if names else ""


def delete_history(node_id: str, resource: str = "") -> Request:
    """Return a request that deletes a resource's history on a node, or all histories if `resource` is empty."""
    path = f"{_node_path(node_id)}/lrm[@id='{node_id}']"
    return Request("delete", xpath=f"{path}/lrm_resources/lrm_resource[@id='{resource}']" if resource else path)


def delete_history_entry(node_id: str, resource: str, entry: str) -> Request:
    """Return a request that deletes one history entry, such as `vip_last_failure_0`."""
    path = f"{_node_path(node_id)}/lrm[@id='{node_id}']/lrm_resources/lrm_resource[@id='{resource}']"
    return Request("delete", xpath=f"{path}/lrm_rsc_op[@id='{entry}']")


def copy_history_entry(document: Document, node_id: str, resource: str, entry: str) -> list[Request]:
    """Return the requests that write a history entry back as it is now, or none if the entry does not exist."""
    element = document.find(delete_history_entry(node_id, resource, entry).xpath)
    if element is None:
        return []
    inside = f"{tag('lrm_resource', [('id', resource)])}>{serialise(element).decode()}</lrm_resource>"
    return [_into_history(node_id, inside)]


def delete_node_state(node_id: str) -> Request:
    """Return a request that deletes a node's whole `node_state`."""
    return Request("delete", xpath=_node_path(node_id))


def move_node_state(document: Document, old: str, new: str) -> tuple[Request, ...]:
    """Return requests that move a node's status from the node id `old` to `new`."""
    state = document.find(f"{_node_path(old)}")
    assert state is not None, "the node must have a node_state"
    moved = deepcopy(state)
    moved.set("id", new)
    for part in moved.iterchildren("lrm", "transient_attributes"):
        part.set("id", new)
        for attributes in part.iterchildren("instance_attributes"):
            for element in (attributes, *attributes):
                element.set("id", element.get("id", "").replace(f"status-{old}", f"status-{new}", 1))
    xml = b"<status>" + serialise(moved) + b"</status>"
    return delete_node_state(old), Request("modify", section="status", xml=xml, allow_create=True)


def set_transient_attribute(node_id: str, name: str, value: str) -> Request:
    """Set an attribute that is lost when the node restarts; `value++` and `value+=N` add to a present value."""
    kind, set_id, name = transient_place(node_id, name)
    pair = [("id", attribute_id(set_id, name)), ("name", name), ("value", value)]
    return _into_status(
        f"{tag('node_state', [('id', node_id)])}>{tag('transient_attributes', [('id', node_id)])}>"
        f"{tag(kind, [('id', set_id)])}>{tag('nvpair', pair)}/></{kind}>"
        "</transient_attributes></node_state>",
        score_update=True,
    )


def delete_transient_attribute(node_id: str, name: str) -> Request:
    """Return a request that deletes an attribute created by `set_transient_attribute`, if it exists."""
    kind, set_id, name = transient_place(node_id, name)
    path = f"{_node_path(node_id)}/transient_attributes[@id='{node_id}']/{kind}[@id='{set_id}']"
    return Request("delete", xpath=f"{path}/nvpair[@id='{attribute_id(set_id, name)}']")


def delete_foreign_attribute(node_id: str, name: str) -> Request:
    """Return a request that deletes every transient attribute with this name on a node, regardless of its id."""
    kind, _, name = transient_place(node_id, name)
    path = f"{_node_path(node_id)}/transient_attributes/{kind}/nvpair[@name={literal(name)}]"
    return Request("delete", xpath=path, multiple=True)


def delete_transient_attributes(node_id: str) -> Request:
    """Return a request that deletes all transient attributes of a node, as after a restart."""
    return Request("delete", xpath=f"{_node_path(node_id)}/transient_attributes", multiple=True)


def update_cib_attributes(**attributes: str) -> Request:
    """Set attributes of `cib` itself; underscores become hyphens (have_quorum="1", dc_uuid="n1")."""
    values = [(name.replace("_", "-"), value) for name, value in attributes.items()]
    return Request("modify", xml=f"{tag('cib', values)}/>".encode())


def _node_path(node_id: str) -> str:
    return f"/cib/status/node_state[@id='{node_id}']"


def _into_status(inside: str, *, score_update: bool = False) -> Request:
    xml = f"<status>{inside}</status>".encode()
    return Request("modify", section="status", xml=xml, allow_create=True, score_update=score_update)


def tag(name: str, values: Iterable[tuple[str, str]]) -> str:
    """Return a start tag with its attributes but without the closing bracket, such as `<nvpair id="x"`."""
    return f"<{name}" + "".join(f' {key}="{_escaped(value)}"' for key, value in values)


_MARKUP = re.compile('[&<>"\x00-\x1f\ud800-\udfff\ufffe\uffff]')
_ENTITIES = {"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "\t": "&#9;", "\n": "&#10;", "\r": "&#13;"}


def _escaped(value: str) -> str:
    # Agent output can contain control characters and code points that XML forbids.
    return _MARKUP.sub(lambda match: _ENTITIES.get(match.group(), "?"), value)
