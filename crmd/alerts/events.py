"""Alert events. They use Pacemaker's names and values, so that its alert agents work unchanged.

Source: Pacemaker Explained, "Alerts". Undocumented values follow the behaviour of Pacemaker 2.1.
"""

from __future__ import annotations

from typing import Literal, get_args

import msgspec

from ipc.text.integer_parsing import is_number
from lrmd.exit_code_names import CODE_WORDS, STATUS_WORDS
from lrmd.messages import Finished, OperationStatus, inner_name
from pengine.explain.availability_types import Service
from stonith.messages import FenceRecord

Kind = Literal["node", "fencing", "resource", "attribute", "service", "health"]
KINDS: tuple[Kind, ...] = get_args(Kind)
OWN_KINDS: dict[Kind, str] = {"service": "services", "health": "health"}
"""The alert kinds that Pacemaker lacks, each with the meta attribute that enables it ("true" or "only").

Pacemaker's schema has no `select` element for them. They are off by default because its agents do not expect them.
"""
FENCING_FAILED = -201
"""The `rc` value for a failed fencing operation, which is Pacemaker's generic error code."""


class AlertEvent(msgspec.Struct, frozen=True):
    """An event to report to alert agents. The keys of `values` are variable names without the `CRM_alert_` prefix."""

    kind: Kind
    values: dict[str, str]


def node_event(node: str, node_id: str, state: Literal["member", "lost"]) -> AlertEvent:
    """Return the alert event for a node that joined or left the cluster."""
    return AlertEvent("node", {"node": node, "nodeid": node_id, "desc": state})


def pause_event(node: str, node_id: str, text: str) -> AlertEvent:
    """Return the alert event for a node that stalled almost long enough to be declared lost."""
    return AlertEvent("node", {"node": node, "nodeid": node_id, "desc": f"nearly lost: {text}"})


def drill_event(node: str, node_id: str, text: str) -> AlertEvent:
    """Return the alert event for a new risk found by the nightly drill, which simulates cluster failures."""
    return AlertEvent("node", {"node": node, "nodeid": node_id, "task": "drill", "desc": f"a risk: {text}"})


def fencing_event(record: FenceRecord) -> AlertEvent:
    """Return the alert event for a finished fencing operation."""
    good = record.state.succeeded
    outcome = "OK" if good else f"Error ({record.reason})" if record.reason else "Error"
    text = (
        f"Operation {record.action} of {record.target} by {record.executed_by or 'the cluster'} "
        f"for {record.client}@{record.origin}: {outcome} (ref={record.key})"
    )
    rc = 0 if good else FENCING_FAILED
    return AlertEvent("fencing", {"node": record.target, "task": record.action, "desc": text, "rc": str(rc)})


def fencing_check_event(node: str, text: str) -> AlertEvent:
    """Return the alert event for a fence device that currently cannot fence `node`."""
    return AlertEvent("fencing", {"node": node, "task": "monitor", "desc": text, "rc": str(FENCING_FAILED)})


def resource_event(node: str, result: Finished) -> AlertEvent | None:
    """Return the alert event for a finished operation, or None.

    Meta-data calls, probes with the expected result and changes in tolerated failures cause no alert.
    """
    operation, code = result.operation, int(result.exit_code)
    expected = _expected(operation.transition_key)
    if operation.action == "meta-data" or result.tolerated:
        return None
    if operation.action == "monitor" and not operation.interval_ms and code == expected:
        return None
    timed_out = result.status is OperationStatus.TIMEOUT
    resource, inside = inner_name(operation.resource)
    values = {
        "node": inside or node,
        "rsc": resource,
        "task": operation.action,
        "interval": str(operation.interval_ms),
        "target_rc": str(expected),
        "status": str(int(result.status)),
        "rc": str(code),
        "exec_time": str(operation.timeout_ms if timed_out and not result.exec_ms else result.exec_ms),
        "desc": CODE_WORDS.get(code, "unknown")
        if result.status is OperationStatus.DONE
        else STATUS_WORDS.get(int(result.status), "unknown"),
    }
    return AlertEvent("resource", values)


def attribute_event(node: str, node_id: str, name: str, value: str) -> AlertEvent:
    """Return the alert event for a changed transient attribute. `value` is empty if the attribute was deleted."""
    values = {"node": node, "nodeid": node_id, "attribute_name": name, "attribute_value": value}
    return AlertEvent("attribute", values)


def service_event(service: Service, state: str) -> AlertEvent:
    """Return the alert event for a service whose state has changed.

    `service` holds the new state. Despite its name, the `state` argument is the version of the CIB in which the change
    was seen.
    """
    values = {
        "service": service.name,
        "service_state": service.state,
        "served": str(int(service.is_served)),
        "node": ",".join(service.nodes or service.targets),
        "desc": f"{service.name} {service.text}{f': {service.cause}' if service.cause else ''}",
        "state": state,
    }
    return AlertEvent("service", values)


def example_event(kind: Kind, node: str) -> AlertEvent:
    """Return a harmless event of the given kind, for testing an alert agent."""
    values: dict[Kind, dict[str, str]] = {
        "node": {"nodeid": node, "desc": "member"},
        "fencing": {"task": "on", "rc": "0", "desc": f"Operation on of {node}: test alert only, no node was fenced"},
        "resource": {
            "rsc": "test", "task": "start", "interval": "0", "target_rc": "0", "status": "0", "rc": "0",
            "exec_time": "1", "desc": "ok",
        },
        "attribute": {"nodeid": node, "attribute_name": "test", "attribute_value": "1"},
        "service": {
            "service": "test", "service_state": "runs", "served": "1", "desc": f"test runs on {node}", "state": "0.0.0",
        },
        "health": {
            "check": "test", "code": "test.ok", "result": "pass", "rsc": "", "advice": "",
            "desc": "This is a test of the health alert",
        },
    }  # fmt: skip
    return AlertEvent(kind, {"node": node, **values[kind]})


def _expected(transition_key: str) -> int:
    """Return the exit code that a transition key expects, or 0 if the operation was not part of a transition."""
    parts = transition_key.split(":")
    return int(parts[2]) if len(parts) == 4 and is_number(parts[2]) else 0
