"""Compute the smallest change that makes a configuration equal to a file."""

from __future__ import annotations

from msgspec import Struct

from cib.configuration import voteless_nodes
from cib.tree.xml import Element, children, clone, ids_in, remove_element
from ipc.access.secret_masking import PATTERNS
from manage.configuration.apply.declared_file import DeclaredFile
from manage.configuration.editing.merge_documents import Key, Objects, put_object, top_objects
from manage.configuration.editing.object_comparison import are_equivalent, significant_ids
from manage.configuration.editing.object_sort_order import arrange
from manage.configuration.editing.sections import configuration_in, object_id, section_for
from manage.configuration.editing.undeclared_values import OperatorState, UndeclaredValues
from manage.configuration.editing.value_owners import Owner, owned_constraints, owned_values
from manage.configuration.editing.working_copy import WorkingCopy

_ORDERED_SECTIONS = ("crm_config", "rsc_defaults", "op_defaults")
"""The sections in which a later object overrides an earlier one."""


class ApplyPlan(Struct, frozen=True):
    """The changes that `crm configure apply` would make so that the CIB matches a configuration file."""

    change: WorkingCopy | None
    """The edited CIB, or None if the CIB already matches the file."""
    kept: list[OperatorState]
    lost: list[OperatorState]
    expired: list[OperatorState]
    """See `UndeclaredValues.expired`."""
    notices: list[str]


def plan_apply(
    file: DeclaredFile, cib: Element, *, discard: bool = False, obscure: tuple[str, ...] = PATTERNS
) -> ApplyPlan:
    """Return the changes that would make the CIB match a configuration file, without applying them.

    Operational settings that administrators made in the cluster are kept unless `discard` is true. Raises Failure.
    """
    current, wanted = configuration_in(cib), file.build(cib)
    _match_nodes(file, wanted, current)
    order = [key for key, each in top_objects(wanted.root).items() if key[0] in _ORDERED_SECTIONS and len(each)]
    values = UndeclaredValues(current, wanted, obscure)
    values.keep_for_apply(discard=discard)
    old, new = top_objects(current), top_objects(wanted.root)
    different = _different(old, new, significant_ids(wanted.root))
    change = None
    if different or not _has_order(old, order):
        change = WorkingCopy(cib)
        present = top_objects(change.root)
        for key in _with_id_clashes(different, old, new):
            put_object(change.document, key, present.get(key), new.get(key), new.get(key))
        if not _has_order(top_objects(change.root), order):
            arrange(change.document, order)
    ignored = [f"{text} in the file is ignored, because the cluster maintains this value" for text in values.ignored]
    return ApplyPlan(change, values.kept, values.lost, values.expired, [*wanted.notices, *ignored])


def declared_differences(one: Element, other: Element) -> list[str]:
    """Return the names of the configuration objects that differ between two CIBs.

    Nodes are ignored, and so are the run-time values that `crm configure apply` leaves unchanged.
    """
    old, new = (top_objects(_declared_part(each)) for each in (one, other))
    return [key[2] or key[1] for key in _different(old, new, frozenset()) if key[0] != "nodes"]


def _declared_part(cib: Element) -> Element:
    configuration = clone(configuration_in(cib))
    pairs = [
        each.pair for each in owned_values(configuration) if not each.is_applied and each.owner is not Owner.INITIAL
    ]
    for element in (*pairs, *owned_constraints(configuration)):
        remove_element(element)
    return configuration


def _different(old: Objects, new: Objects, significant: frozenset[str]) -> list[Key]:
    return [key for key in {**old, **new} if not are_equivalent(old.get(key), new.get(key), significant)]


def _has_order(objects: Objects, order: list[Key]) -> bool:
    """Return whether the objects within each CIB section follow the list `order`. Unlisted objects are ignored."""
    listed = set(order)
    return all(
        [key for key in objects if key[0] == section and key in listed]
        == [key for key in order if key[0] == section and key in objects]
        for section in _ORDERED_SECTIONS
    )


def _with_id_clashes(different: list[Key], old: Objects, new: Objects) -> list[Key]:
    """Return the keys of all configuration objects that must be rewritten.

    These are the changed objects in `different`, plus each unchanged object that contains a generated XML ID that
    another object now needs.
    """
    ids = {key: ids_in(each) for key, each in new.items()}
    needed = set[str]().union(*ids.values())
    clashing = (key for key, each in old.items() if not needed.isdisjoint(ids_in(each).difference(ids.get(key, ()))))
    return list(dict.fromkeys((*different, *clashing)))


def _match_nodes(file: DeclaredFile, wanted: WorkingCopy, current: Element) -> None:
    """Copy the cluster's current nodes, with their IDs and types, into the new configuration `wanted`.

    This ensures that applying a file does not change which nodes count towards quorum.
    """
    document, section = wanted.document, section_for(wanted.document, "node")
    unmatched = list(current.iterfind("nodes/node"))
    names = [object_id(each) for each in unmatched]
    for node in children(section):
        name = object_id(node)
        alike = (each for each in unmatched if object_id(each) == name)
        known = min(alike, key=lambda each: each.get("id") != node.get("id"), default=None)
        if known is not None:
            if node.get("type") and (node.get("type") == "remote") != (known.get("type") == "remote"):
                raise file.error(name, f"the type of node {name} cannot be changed to {node.get('type')}")
            unmatched.remove(known)
            document.update_attributes(node, {"id": known.get("id"), "type": known.get("type")})
        elif name in names:
            raise file.error(name, f"node {name} is defined twice")
        elif node.get("type") == "remote" or name in voteless_nodes(document):
            document.update_attributes(node, {"id": name, "type": "remote"})
        else:
            advice = "Add it with 'crm cluster add', or remove it from the file"
            raise file.error(name, f"node {name} is not in the cluster ({', '.join(names) or 'no nodes'}). {advice}")
    for node in unmatched:
        document.add(section, "node", {name: value for name, value in node.items() if name in ("id", "uname", "type")})
