"""Sets values that a procedure needs only while it runs, and marks them as that procedure's own.

A later run can then undo the values of a killed run. The mark is the nvpair's ID together with an unusual spelling of
the value. An administrator who sets the same value uses the usual spelling, and thereby takes the value over.
"""

from __future__ import annotations

from cib.tree.xml import Element
from manage.actions.resource_parameters import delete_parameter, find_resource, set_parameter
from manage.configuration.working_copy import WorkingCopy

_META, _ROLE, _STOPPED = "meta_attributes", "target-role", "stopped"
_OPTIONS, _MAINTENANCE, _ON = "cib-bootstrap-options", "maintenance-mode", "yes"


def stop_resource(copy: WorkingCopy, name: str, procedure: str) -> None:
    """Disable a resource until `resume_resources`."""
    resource = find_resource(copy, name)
    delete_parameter(copy, resource, _META, _ROLE)
    set_parameter(copy, resource, _META, _ROLE, _STOPPED, pair_id=copy.free_id(_mark(procedure)), join=True)


def stopped_resources(root: Element, procedure: str) -> list[str]:
    """Return the primitives that the procedure has disabled and not yet resumed."""
    return [each.get("id", "") for each in root.iter("primitive") if _marked(each, procedure, _ROLE, _STOPPED)]


def resume_resources(copy: WorkingCopy, procedure: str) -> None:
    """Enable the resources that any run of the procedure has disabled."""
    for pair in _marked(copy.root, procedure, _ROLE, _STOPPED):
        copy.document.remove(pair)


def begin_maintenance(copy: WorkingCopy, procedure: str) -> None:
    """Enable maintenance mode until `end_maintenance`. The caller has checked that it is off."""
    copy.enter(f"property {_MAINTENANCE}={_ON}")
    for pair in copy.root.findall(f"crm_config/*[@id='{_OPTIONS}']/nvpair[@name='{_MAINTENANCE}']"):
        copy.document.set_attribute(pair, "id", copy.free_id(_mark(procedure)))


def owns_maintenance(root: Element, procedure: str) -> bool:
    """Return whether a run of the procedure has enabled maintenance mode."""
    return bool(_marked(root, procedure, _MAINTENANCE, _ON))


def end_maintenance(copy: WorkingCopy, procedure: str) -> None:
    """Disable maintenance mode if any run of the procedure has enabled it."""
    for pair in _marked(copy.root, procedure, _MAINTENANCE, _ON):
        copy.document.set_attribute(pair, "id", copy.free_id(f"{_OPTIONS}-{_MAINTENANCE}"))
        copy.document.set_attribute(pair, "value", "false")


def _mark(procedure: str) -> str:
    return f"temporary-for-{procedure}"


def _marked(root: Element, procedure: str, name: str, value: str) -> list[Element]:
    pairs = root.iterfind(f".//nvpair[@name='{name}'][@value='{value}']")
    return [pair for pair in pairs if pair.get("id", "").startswith(_mark(procedure))]
