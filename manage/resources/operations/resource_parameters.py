"""Parameters, meta attributes and utilization of a resource: reading, setting, deleting one value."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from cib.tree.xml import Element, children, descendants
from ipc import exit_codes
from manage.common.action_error import ActionError
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.attribute_precedence import has_rule, in_order, override_notices
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.editing.temporary_marks import StopMark, is_inherited
from manage.configuration.editing.working_copy import WorkingCopy

SET_TAGS = ("instance_attributes", "meta_attributes", "utilization")


class Written(Struct, frozen=True):
    """A value that was set or deleted, with its nvpair and set IDs. `made` is true for a new nvpair."""

    resource: str
    name: str
    value: str
    pair_id: str
    set_id: str
    made: bool


def find_resource(copy: WorkingCopy, name: str) -> Element:
    """Return the resource with this ID, ignoring an instance suffix such as `:0`. Raises ActionError."""
    element = copy.find(name)
    if element is None:
        element = copy.find(name.partition(":")[0])
    if element is None or element.tag not in (*RESOURCES, "template"):
        known = copy.names(*RESOURCES)
        raise ActionError(exit_codes.NO_SUCH, f"resource '{name}' does not exist{did_you_mean(name, known)}")
    return element


def find_resource_for_tool(copy: WorkingCopy, name: str) -> Element:
    """Like `find_resource`, but with the error message of Pacemaker's tools. Raises ActionError."""
    try:
        return find_resource(copy, name)
    except ActionError as error:
        raise ActionError(exit_codes.NO_SUCH, f"Resource '{name}' not found ({error.text})") from None


def resources_named(copy: WorkingCopy, word: str) -> list[str]:
    """Return the members of the tag `word`, or the word itself if it is not a tag."""
    element = copy.find(word)
    if element is None or element.tag != "tag":
        return [word]
    return [each.get("id", "") for each in element.iterchildren("obj_ref")]


def _pairs(element: Element, tag: str, name: str, set_id: str, pair_id: str) -> list[tuple[Element, Element]]:
    """Return (attribute set, nvpair) for each definition of `name` on the resource itself, in order of precedence.

    `set_id` and `pair_id` restrict the search unless they are empty. Sets with a rule come last because they apply only
    conditionally.
    """
    found = [
        (content, pair)
        for content in in_order(element, tag)
        if set_id in ("", content.get("id"))
        for pair in children(content)
        if pair.tag == "nvpair" and pair.get("name") == name and pair_id in ("", pair.get("id"))
    ]
    return sorted(found, key=lambda each: has_rule(each[0]))


def _pairs_to_change(element: Element, tag: str, name: str, set_id: str, pair_id: str) -> list[tuple[Element, Element]]:
    """Return the nvpairs to change when the attribute `name` is updated.

    Normally these are all its nvpairs in attribute sets that have no rule. If it is defined only in sets with rules,
    return just the first of those nvpairs.
    """
    found = _pairs(element, tag, name, set_id, pair_id)
    return [each for each in found if not has_rule(each[0])] or found[:1]


def get_parameter(element: Element, tag: str, name: str, set_id: str = "", pair_id: str = "") -> str | None:
    """Return the effective value of a parameter, meta attribute or utilization value set on the resource itself.

    `set_id` and `pair_id` optionally restrict the search to one attribute set or nvpair.
    """
    found = _pairs(element, tag, name, set_id, pair_id)
    return found[0][1].get("value", "") if found else None


def set_parameter(
    copy: WorkingCopy,
    element: Element,
    tag: str,
    name: str,
    value: str,
    set_id: str = "",
    pair_id: str = "",
    *,
    join: bool = False,
) -> Written:
    """Set a resource's parameter, meta attribute or utilization value.

    A value that does not exist yet is added to the attribute set with the ID `<resource>-<tag>`. With `join`, any
    existing set without a rule is used instead. `set_id` and `pair_id` give explicit IDs for the set and the nvpair,
    whether existing or new.
    """
    resource = element.get("id", "")
    meant = _pairs_to_change(element, tag, name, set_id, pair_id)
    for content, pair in meant:
        if is_inherited(pair):  # The value is now the operator's own, and outlasts a regrouping.
            copy.document.set_attribute(pair, "id", copy.free_id(f"{content.get('id')}-{name}"))
        copy.document.set_attribute(pair, "value", value)
        if (mark := StopMark.of(pair)) is not None:  # The value is no longer a procedure's temporary stop.
            copy.document.set_attribute(pair, "id", mark.pair_id)
    if meant:
        content, pair = meant[0]
        return Written(resource, name, value, pair.get("id", ""), content.get("id", ""), made=False)
    standard = set_id or f"{resource}-{tag}"
    sets = [child for child in children(element) if child.tag == tag]
    wanted = next((content for content in sets if content.get("id") == standard or (join and _joinable(content))), None)
    if wanted is None:
        wanted = copy.document.add(element, tag, {"id": copy.free_id(standard)})
    made_in = wanted.get("id", "")
    identifier = copy.free_id(pair_id or f"{made_in}-{name}")
    copy.document.add(wanted, "nvpair", {"id": identifier, "name": name, "value": value})
    return Written(resource, name, value, identifier, made_in, made=True)


def _joinable(content: Element) -> bool:
    return "id-ref" not in content.attrib and not has_rule(content)


def delete_parameter(
    copy: WorkingCopy, element: Element, tag: str, name: str, set_id: str = "", pair_id: str = ""
) -> Written | None:
    """Delete a resource's parameter, meta attribute or utilization value. Return None if it was unset."""
    meant = _pairs_to_change(element, tag, name, set_id, pair_id)
    for _, pair in meant:
        copy.document.remove(pair)
    if not meant:
        return None
    content, pair = meant[0]
    return Written(
        element.get("id", ""), name, pair.get("value", ""), pair.get("id", ""), content.get("id", ""), made=False
    )


def set_meta_of(
    copy: WorkingCopy, name: str, attribute: str, value: str, may_remove: Callable[[str], bool] = lambda what: True
) -> list[str]:
    """Set a meta attribute on a resource, and remove conflicting values from its child resources.

    Before each removal, call `may_remove` with a description such as `target-role=Started of 'vip'`, and keep the value
    if it returns False. Return messages for the user about each conflicting child, and about any other attribute set
    that overrides the new value.
    """
    element = find_resource(copy, name)
    notices: list[str] = []
    for child in descendants(element):
        if child is not element and child.tag in RESOURCES:
            own = get_parameter(child, "meta_attributes", attribute)
            if own is None or own == value:
                continue
            what = f"{attribute}={own} of '{child.get('id')}'"
            if may_remove(what):
                delete_parameter(copy, child, "meta_attributes", attribute)
                notices.append(f"{what} was removed because it conflicts with the value for '{name}'")
            else:
                notices.append(f"{what} was kept and overrides the value for '{name}'")
    written = set_parameter(copy, element, "meta_attributes", attribute, value, join=True)
    assert written.value == value
    return notices + override_notices(element, "meta_attributes", attribute, value)
