"""Delete objects and any objects that become meaningless as a result, with a notice for each."""

from __future__ import annotations

from cib.catalogue.object_kinds import CONSTRAINTS
from cib.tree.xml import Element, children, parent_of, tag_of
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.comments import set_comments
from manage.configuration.editing.editable_configuration import EditableConfiguration
from manage.configuration.editing.resource_references import drop_references
from manage.configuration.editing.sections import CONTAINERS, RESOURCES, kind_of, object_id


def remove_object(copy: EditableConfiguration, element: Element, force: bool) -> None:
    """Remove an object from the configuration. Removing a group or clone keeps its members.

    A running resource is removed only if `force` is true. Raises LanguageError.
    """
    name = object_id(element)
    tag = tag_of(element)
    if tag == "primitive" and not force and copy.is_running(name):
        raise LanguageError("delete", f"resource '{name}' is running: stop it first, or use --force")
    if tag == "template":
        for user in [e for e in copy.objects() if e.get("template") == name]:
            remove_object(copy, user, force)
            copy.notices.append(f"primitive {object_id(user)} removed: it was based on template {name}")
    if tag == "bundle":
        # Delete the bundle's primitive too. On its own, it would start directly on the nodes.
        for member in [object_id(child) for child in children(element) if child.tag == "primitive"]:
            copy.notices.append(f"primitive {member} removed: it ran in the containers of {name}")
            copy.notices += drop_references(copy.document, member)
    elif tag in CONTAINERS:
        _dissolve(copy, element)
        return
    parent = parent_of(element)
    set_comments(copy.document, element, ())
    copy.document.remove(element)
    if tag == "fencing-topology":
        return
    if tag in (*RESOURCES, *CONSTRAINTS, "tag", "template"):
        copy.notices += drop_references(copy.document, name)
    if parent is not None and parent.tag in CONTAINERS:
        _drop_if_empty(copy, parent)


def _drop_if_empty(copy: EditableConfiguration, container: Element) -> None:
    if any(child.tag in RESOURCES for child in children(container)) or container.tag == "bundle":
        return
    name, parent = object_id(container), parent_of(container)
    copy.notices.append(f"{kind_of(container)} {name} removed: it has no member left")
    copy.document.remove(container)
    copy.notices += drop_references(copy.document, name)
    if parent is not None and parent.tag in CONTAINERS:
        _drop_if_empty(copy, parent)


def _dissolve(copy: EditableConfiguration, container: Element) -> None:
    """Remove a group or clone but keep its members.

    `WorkingCopy.updating_references` then changes references to the removed resource so that they name its members.
    """
    name, parent = object_id(container), parent_of(container)
    assert parent is not None
    members = [child for child in children(container) if child.tag in RESOURCES]
    for member in members:
        copy.document.remove(member)
        copy.document.insert_before(container, member)
    copy.document.remove(container)
    if not members:
        copy.notices += drop_references(copy.document, name)
    if parent.tag in CONTAINERS and len(members) > 1 and parent.tag != "group":
        # A clone cannot hold the several primitives of a removed group.
        _dissolve(copy, parent)
