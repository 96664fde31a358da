"""Recover event fields from log lines of earlier releases and of Pacemaker.

This is the only module that parses the sentence of a log line. The patterns describe logs that already exist, so they
must not follow a reworded message. A line that has the fields is never parsed.
"""

from __future__ import annotations

import re
from collections.abc import Callable

Fields = dict[str, str]

_OPERATION = re.compile(
    r"(?:no result of )?(?P<resource>\S+?)(?P<notify>_(?:pre|post)_notify)?"
    r"_(?P<operation>start|stop|promote|demote|migrate_to|migrate_from|monitor|notify|reload|reload-agent|delete|cancel)"
    r"_(?P<interval_ms>\d+) on (?P<node>[^\s:]+)[ :]*(?P<reason>.*)"
)
_ACTION_COUNT = re.compile(r"transition \d+: (?P<actions>\d+) action")
_ABORTED = re.compile(r"\(aborted(?:: (?P<reason>.*))?\), \d+ actions? not done", re.DOTALL)
_FENCING = re.compile(r"fencing \S+ \((?P<action>\w+)\)")
_REQUEST = re.compile(r"(?:done for )?\S+ \(.*?\)(?: may not|:)? (?P<request>.*)", re.DOTALL)
_CIB_CHANGE = re.compile(r"(\w+) ([\w-]+)(?:\[@id='([^']*)'\]| (\S+))?")
_CIB_CHANGES = re.compile(r"change the CIB: (?P<changes>.*?)(?:, and (?P<more>\d+) more)?")
_PACEMAKER_RESULT = re.compile(r"Result of \S+ operation for (?P<resource>\S+) on (?P<node>[^\s:]+): ")


def with_legacy_fields(event: str, text: str, fields: Fields) -> Fields:
    """Return a log entry's structured `fields`, adding values that earlier releases wrote only into the
    message text.
    """
    if not event:
        return _groups(_PACEMAKER_RESULT, text)
    rule = _RULES.get("result" if event.startswith("result.") else event)
    if rule is None:
        return fields
    current_fields, parse = rule
    return fields if any(name in fields for name in current_fields) else parse(text) | fields


def _groups(pattern: re.Pattern[str], text: str) -> Fields:
    found = pattern.match(text)
    return {name: value for name, value in found.groupdict().items() if value} if found else {}


def _operation(text: str) -> Fields:
    fields = _groups(_OPERATION, text)
    return fields | {"operation": "notify"} if fields.pop("notify", "") else fields


def _outcome(text: str) -> Fields:
    aborted = _ABORTED.search(text)
    if aborted is not None:
        return {"outcome": "aborted", "reason": aborted["reason"] or ""}
    return {"outcome": "complete" if text.endswith(", 0 actions not done") else "incomplete"}


def _change(text: str) -> Fields:
    fields = _groups(_REQUEST, text)
    found = _CIB_CHANGES.fullmatch(fields.get("request", ""))
    if found is None:
        return fields
    parts = _CIB_CHANGE.findall(found["changes"].replace(", ", "\n"))
    changes = ",".join(f"{operation}:{tag}:{in_path or name}" for operation, tag, in_path, name in parts)
    return {"changes": changes} | ({"more": found["more"]} if found["more"] else {})


_RULES: dict[str, tuple[tuple[str, ...], Callable[[str], Fields]]] = {
    "order": (("operation",), _operation),
    "result": (("operation",), _operation),
    "action.lost": (("operation",), _operation),
    "transition.begins": (("actions",), lambda text: _groups(_ACTION_COUNT, text)),
    "transition.over": (("outcome",), _outcome),
    "fence.ordered": (("action",), lambda text: _groups(_FENCING, text)),
    "quorum.changed": (("quorate",), lambda text: {"quorate": "false" if "not quorate" in text else "true"}),
    "tool.changed": (("request", "changes"), _change),
    "tool.refused": (("request",), lambda text: _groups(_REQUEST, text)),
}
"""For each event: the fields that identify a current line, and the parser for a line without them."""
