"""The fallback parser for incidents that older releases stored, whose steps have only text.

The patterns match what those versions wrote. Do not change them when today's wording changes. Those versions guessed
the causes of planned incidents, so such steps keep their text and get no code.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

import msgspec

from crmd.incidents.incident_text import describe
from crmd.incidents.records import SILENT, Incident
from pengine.causes.incident_events import Code, Occurrence

_NODE, _RESOURCE, _DETAIL = r"(?P<node>\S+)", r"(?P<resource>\S+)", r"\((?P<detail>.*)\)"
_PATTERNS: dict[str, dict[str, str]] = {
    rf"{_NODE} lost \(no answer on any link\)": {"code": Code.NODE_LOST, "value": SILENT},
    rf"{_NODE} lost {_DETAIL}": {"code": Code.NODE_LOST},
    rf"{_NODE} fenced(?: for (?P<user>.+))?": {"code": Code.FENCED},
    rf"{_NODE} confirmed to be off by (?P<user>.+)": {"code": Code.CONFIRMED_OFF},
    rf"attempt to fence {_NODE} (?P<value>[^(]+) {_DETAIL}": {"code": Code.FENCING_FAILED},
    rf"attempt to migrate {_RESOURCE} on {_NODE} failed {_DETAIL}": {
        "code": Code.OPERATION_FAILED,
        "task": "migrate_to",
    },
    rf"attempt to (?P<task>\S+) {_RESOURCE} on {_NODE} failed {_DETAIL}": {"code": Code.OPERATION_FAILED},
    rf"(?P<task>\S+) of {_RESOURCE} failed on {_NODE} {_DETAIL}": {"code": Code.OPERATION_FAILED},
}


def bring_up_to_date(incidents: Iterable[Incident]) -> None:
    """Convert stored incidents to the current format.

    Timeline entries that have only text are parsed into an event code and fields. The text of every entry is then
    regenerated in the current wording.
    """
    for incident in incidents:
        for step in incident.steps:
            if not step.event.code:
                step.event = _parse(step.text) or step.event
            step.text = describe(step.event) or step.text


def _parse(text: str) -> Occurrence | None:
    for pattern, fields in _PATTERNS.items():
        if match := re.fullmatch(pattern, text, re.DOTALL):
            return msgspec.convert(match.groupdict("") | fields, Occurrence)
    return None
