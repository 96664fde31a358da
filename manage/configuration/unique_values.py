"""Whether two resources have a value that only one may have, as an address: the agents' meta-data says which ones.

Two such resources take each other's address away as soon as one of them stops, and none has failed.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from cib.tree.name_values import values_of
from cib.tree.xml import Element, descendants, find_by_id
from cib.values.reports import Report
from manage.agents.metadata import AgentMetadata

_MOUNT = ("Filesystem", "directory")
"""Its agent does not call it unique: each node may mount a disk of its own there, by a resource of its own."""
Known = Callable[[str, str, str], AgentMetadata | None]
"""The meta-data of an agent by class, provider and type."""


def check_unique(cib: Element, known: Known, changed: Collection[str] | None = None) -> list[Report]:
    """Report primitives that share such a value; with `changed` only where one of these is among them."""
    found = [_Agent(cib, element) for element in descendants(cib) if element.tag == "primitive"]
    kinds = {each.kind for each in found if changed is None or each.id in changed}
    holders: dict[tuple[str, str, str], list[str]] = {}
    for each in found:
        if each.standard != "ocf" or each.kind not in kinds:
            continue  # nothing is known of scripts, and fencing devices share what they switch with
        metadata = known(each.standard, each.provider, each.kind)
        for parameter in metadata.parameters if metadata is not None else ():
            is_meant = parameter.unique or (each.kind, parameter.name) == _MOUNT
            if is_meant and (value := each.values.get(parameter.name)):
                # An agent of another provider does the same thing to the same address.
                holders.setdefault((each.kind, parameter.name, value), []).append(each.id)
    return [
        _report((kind, name), value, names)
        for (kind, name, value), names in holders.items()
        if len(names) > 1 and (changed is None or not set(changed).isdisjoint(names))
    ]


class _Agent:
    """The agent of a primitive, and the parameters that it gets."""

    __slots__ = ("id", "kind", "provider", "standard", "values")

    def __init__(self, cib: Element, element: Element) -> None:
        template = find_by_id(cib, element.get("template", "")) if element.get("template") else None
        source = element if template is None else template
        self.id = element.get("id", "")
        self.standard, self.provider, self.kind = (source.get(name, "") for name in ("class", "provider", "type"))
        self.values = values_of([element] if template is None else [element, template], "instance_attributes")


def _report(parameter: tuple[str, str], value: str, names: list[str]) -> Report:
    text = f"{parameter[1]}={value} is that of {', '.join(names[:-1])} as well"
    if parameter == _MOUNT:
        return Report("agent.unique", "warning", f"{text}: no node may run both", "primitive", names[-1])
    return Report("agent.unique", "error", f"{text}: '{parameter[1]}' must be unique", "primitive", names[-1])
