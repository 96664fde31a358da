"""Renders the headlines and steps of incidents as text.

No logic depends on these sentences.
"""

from __future__ import annotations

from crmd.incidents.records import SILENT, Step
from pengine.causes.incident_events import Code, Occurrence
from pengine.explain.availability_types import failure_description

_ATTEMPTS = {"start": "start", "stop": "stop", "promote": "promote", "demote": "demote", "migrate_to": "migrate"}
_TEMPLATES: dict[str, str] = {
    Code.NOT_RUNNING: "a probe found {0.resource} not running on {0.node}",
    Code.FENCING_REQUESTED: "fencing of {0.node} requested by {0.user}",
    Code.CONFIRMED_OFF: "{0.node} confirmed to be off by {0.user}",
    Code.QUORUM_LOST: "quorum lost",
    Code.SOFTWARE_STOPPED: "the cluster software was not running on {0.node}",
    Code.SHUTDOWN: "{0.node} was shut down",
    Code.NODE_JOINED: "{0.node} joined",
    Code.FAILURES_CLEARED: "the fail count of {0.resource} on {0.node} was cleared",
    Code.TIME: "a time-based rule or a timeout took effect",
    Code.RESTARTED: "{0.resource} was stopped and started on request",
    Code.DRILL: "drill --{0.task} {0.node} by {0.user}",
    Code.PENDING: "a service is being stopped; the cause is still being determined",
    Code.UNKNOWN: "cause unknown",
}


def step_of(at: int, event: Occurrence) -> Step:
    """Build an entry for an incident's timeline, with the event and its display text."""
    return Step(at, describe(event), event=event)


def describe(event: Occurrence) -> str:
    """Return the display text for an event in an incident's timeline, or an empty string if the event code is
    unknown.
    """
    node, detail, objects = event.node, _optional(" ({})", event.detail), ", ".join(event.objects)
    match event.code:
        case Code.OPERATION_FAILED:
            why = failure_description(event.detail, event.rc, event.status)
            if event.task in _ATTEMPTS:
                return f"attempt to {_ATTEMPTS[event.task]} {event.resource} on {node} failed ({why})"
            return f"{event.task} of {event.resource} failed on {node} ({why})"
        case Code.MULTIPLY_ACTIVE:
            return f"{event.resource} found running on {node}{detail} as well as on {objects or 'another node'}"
        case Code.NODE_LOST:
            return f"{node} lost{' (no heartbeat on any link)' if event.value == SILENT else detail}"
        case Code.FENCED:
            return f"{_optional('{} ', node)}fenced{_optional(' at the request of {}', event.user)}"
        case Code.FENCING_FAILED:
            return f"attempt to fence {node} {event.value} ({event.detail or 'no reason was given'})"
        case Code.ATTRIBUTE:
            change = "was deleted" if event.value is None else f"changed to {event.value}"
            return f"attribute {event.attribute} on {node} {change}"
        case Code.TICKET:
            return f"ticket {objects} was {'put in standby' if event.value == 'standby' else event.value}"
        case Code.STANDBY | Code.ONLINE | Code.CONFIGURATION if event.intent:
            return f"{event.user or 'an administrator'} {event.intent}{_optional(' ({})', node)}"
        case Code.STANDBY | Code.ONLINE:
            change = "put in standby" if event.code == Code.STANDBY else "taken out of standby"
            return f"{node} was {change}{_optional(' by {}', event.user)}"
        case Code.CONFIGURATION:
            change = f"{event.user} changed the configuration" if event.user else "the configuration was changed"
            subject = f"attribute {event.attribute} of {node}" if event.attribute else objects
            return change + _optional(" with {}", event.program) + _optional(" ({})", subject)
    return _TEMPLATES.get(event.code, "").format(event)


def _optional(template: str, value: str) -> str:
    return template.format(value) if value else ""
