"""Finds resources without a recurring monitor. The cluster does not notice when such a resource fails."""

from __future__ import annotations

from collections.abc import Iterator

from cib.document import Document
from cib.tree.nvpairs import values_of
from cib.tree.xml import Element
from cib.values.scalars import interval_ms_or, is_false
from cib.values.validation_reports import Report


def unmonitored(document: Document) -> list[str]:
    """Return the ids of the primitives without an enabled recurring monitor, except for fencing devices."""
    return [name for name, monitors in _monitors(document) if not any(map(_is_enabled, monitors))]


def check_monitors(document: Document) -> Iterator[Report]:
    """Yield a warning for each primitive that defines no monitor.

    A disabled monitor causes no warning, because disabling it was deliberate.
    """
    for name, monitors in _monitors(document):
        if not monitors:
            text = (
                "the resource has no monitor, so a failure goes unnoticed. Add one with 'crm configure "
                f"monitor {name} 30s'"
            )
            yield Report("resource.unmonitored", "warning", text, "primitive", name)


def _monitors(document: Document) -> Iterator[tuple[str, list[Element]]]:
    """Yield each primitive's ID and recurring monitors.

    Monitors of the primitive's template are included, unless the primitive defines its own monitor for the same role.
    """
    section = document.section("resources")
    if section is None:
        return
    shared = {each.get("id"): each for each in section.iter("template", "operations") if each.get("id")}

    def defined_in(resource: Element) -> list[Element]:
        lists = (shared.get(each.get("id-ref"), each) for each in resource.iterchildren("operations"))
        return [op for each in lists for op in each.iterchildren("op") if op.get("name") == "monitor"]

    for primitive in section.iter("primitive"):
        template = shared.get(primitive.get("template"), primitive)
        if template.get("class") != "stonith":
            own = defined_in(primitive)
            roles = {op.get("role") for op in own}
            every = [*own, *(op for op in defined_in(template) if op.get("role") not in roles)]
            yield primitive.get("id", ""), [op for op in every if interval_ms_or(op.get("interval"), 0)]


def _is_enabled(operation: Element) -> bool:
    return not is_false(operation.get("enabled") or values_of([operation], "meta_attributes").get("enabled"))
