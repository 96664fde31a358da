"""Enables maintenance mode while a procedure runs, and marks it as that procedure's own.

A later run can then end the maintenance of a killed run. The mark is the nvpair's ID with an unusual spelling of
the value. An administrator who sets the same value uses the usual spelling, and thereby takes the value over.
"""

from __future__ import annotations

from cib.tree.xml import Element
from manage.configuration.editing.working_copy import WorkingCopy

_OPTIONS, _MAINTENANCE, _ON = "cib-bootstrap-options", "maintenance-mode", "yes"


def begin_maintenance(copy: WorkingCopy, procedure: str) -> None:
    """Enable maintenance mode until `end_maintenance`. The caller has checked that it is off."""
    copy.enter(f"property {_MAINTENANCE}={_ON}")
    for pair in copy.root.findall(f"crm_config/*[@id='{_OPTIONS}']/nvpair[@name='{_MAINTENANCE}']"):
        copy.document.set_attribute(pair, "id", copy.free_id(_mark(procedure)))


def owns_maintenance(root: Element, procedure: str) -> bool:
    """Return whether a run of the procedure has enabled maintenance mode."""
    return bool(_marked(root, procedure))


def end_maintenance(copy: WorkingCopy, procedure: str) -> None:
    """Disable maintenance mode if any run of the procedure has enabled it."""
    for pair in _marked(copy.root, procedure):
        copy.document.set_attribute(pair, "id", copy.free_id(f"{_OPTIONS}-{_MAINTENANCE}"))
        copy.document.set_attribute(pair, "value", "false")


def _mark(procedure: str) -> str:
    return f"temporary-for-{procedure}"


def _marked(root: Element, procedure: str) -> list[Element]:
    pairs = root.iterfind(f".//nvpair[@name='{_MAINTENANCE}'][@value='{_ON}']")
    return [pair for pair in pairs if pair.get("id", "").startswith(_mark(procedure))]
