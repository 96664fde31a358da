"""Checks that `tolerated-failures` has a valid value, and is set only where it has an effect."""

from __future__ import annotations

from collections.abc import Iterator

from cib.document import Document
from cib.tree.xml import Element, finder
from cib.values.scalars import interval_ms_or
from cib.values.validation_reports import Report
from ipc.tolerated_failures import LIMIT_MAX, TOLERATED_FAILURES, parse_limit

_SETTINGS = finder(f"configuration/*[self::resources or self::rsc_defaults]//nvpair[@name='{TOLERATED_FAILURES}']")
_OPERATION = finder("parent::instance_attributes/parent::op")
_CONNECTION = finder("ancestor::*[@provider='pacemaker' and @type='remote']")


def check_failure_tolerance(document: Document) -> Iterator[Report]:
    """Yield an error for each invalid or misplaced setting."""
    for pair in _SETTINGS(document.root):
        if problem := _problem(pair):
            text = f"{TOLERATED_FAILURES} {problem}"
            yield Report("op.tolerance", "error", text, "nvpair", pair.get("id", ""), pair.sourceline or 0)


def _problem(pair: Element) -> str:
    operation = next(iter(_OPERATION(pair)), None)
    if operation is None or operation.get("name") != "monitor" or not interval_ms_or(operation.get("interval")):
        return f"must be a parameter of a recurring monitor, as in 'op monitor interval=10s {TOLERATED_FAILURES}=2'"
    if operation.get("role") == "Stopped":
        return "cannot be used with role=Stopped, because an error may mean that the resource is active. Remove it"
    if _CONNECTION(pair):
        return "cannot be used on a remote node's connection, whose loss is detected without the monitor. Remove it"
    if parse_limit(value := pair.get("value", "")) is None:
        return f"has the value '{value}', expected a whole number from 0 to {LIMIT_MAX}"
    return ""
