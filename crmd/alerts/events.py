"""What alerts tell. Names and values are those of Pacemaker, so that its agents work unchanged.

Source: Pacemaker Explained, "Alerts"; what Pacemaker 2.1 puts there where the book leaves it open.
"""

from __future__ import annotations

from typing import Literal, get_args

import msgspec

from ipc.digits import is_number
from lrmd.exit_words import CODE_WORDS, STATUS_WORDS
from lrmd.messages import Finished, OperationStatus, inner_name
from pengine.explain.service_values import Service
from stonith.messages import FenceRecord

Kind = Literal["node", "fencing", "resource", "attribute", "service", "health"]
KINDS: tuple[Kind, ...] = get_args(Kind)
OWN_KINDS: dict[Kind, str] = {"service": "services", "health": "health"}
"""Kinds that Pacemaker lacks, each with the meta attribute that asks for it (true, only). They have no `select`: the
grammar is Pacemaker's, and its agents are not told what they do not know."""
FENCING_FAILED = -201
"""`rc` of a fencing that failed: Pacemaker's number for an error without one of its own."""


class AlertEvent(msgspec.Struct, frozen=True):
    """Something that happened. `values` by the names of the variables, without their prefix."""

    kind: Kind
    values: dict[str, str]


def node_event(node: str, node_id: str, state: Literal["member", "lost"]) -> AlertEvent:
    """A node came or is gone."""
    return AlertEvent("node", {"node": node, "nodeid": node_id, "desc": state})


def pause_event(node: str, node_id: str, text: str) -> AlertEvent:
    """A node stood still for nearly as long as it takes to be lost."""
    return AlertEvent("node", {"node": node, "nodeid": node_id, "desc": f"nearly lost: {text}"})


def drill_event(node: str, node_id: str, text: str) -> AlertEvent:
    """The nightly drill has found an answer worse than before."""
    return AlertEvent("node", {"node": node, "nodeid": node_id, "task": "drill", "desc": f"a risk: {text}"})


def fencing_event(record: FenceRecord) -> AlertEvent:
    """A fencing ended."""
    good = record.state.succeeded
    outcome = "OK" if good else f"Error ({record.reason})" if record.reason else "Error"
    text = (
        f"Operation {record.action} of {record.target} by {record.executed_by or 'the cluster'} "
        f"for {record.client}@{record.origin}: {outcome} (ref={record.key})"
    )
    rc = 0 if good else FENCING_FAILED
    return AlertEvent("fencing", {"node": record.target, "task": record.action, "desc": text, "rc": str(rc)})


def fencing_check_event(node: str, text: str) -> AlertEvent:
    """A fencing device would fail if `node` had to be fenced now."""
    return AlertEvent("fencing", {"node": node, "task": "monitor", "desc": text, "rc": str(FENCING_FAILED)})


def resource_event(node: str, result: Finished) -> AlertEvent | None:
    """An operation ended; None for what nobody is told: a probe that found what was expected, meta-data."""
    operation, code = result.operation, int(result.exit_code)
    expected = _expected(operation.transition_key)
    if operation.action == "meta-data":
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
    """A transient attribute of a node has another value; an empty one where it was deleted."""
    values = {"node": node, "nodeid": node_id, "attribute_name": name, "attribute_value": value}
    return AlertEvent("attribute", values)


def service_event(service: Service, state: str) -> AlertEvent:
    """A service is in another state, in the document of this version. Pacemaker has no such kind."""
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
    """Of each kind something that alarms nobody who reads it."""
    values: dict[Kind, dict[str, str]] = {
        "node": {"nodeid": node, "desc": "member"},
        "fencing": {"task": "on", "rc": "0", "desc": f"Operation on of {node}: a test of this alert, nothing was done"},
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
    """The exit code that the transition expects; 0 for an operation that none ordered."""
    parts = transition_key.split(":")
    return int(parts[2]) if len(parts) == 4 and is_number(parts[2]) else 0
