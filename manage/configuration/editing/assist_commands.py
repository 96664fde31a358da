"""The `assist` commands: extract a template from similar primitives, and create a weak colocation."""

from __future__ import annotations

from collections.abc import Callable

from cib.tree.elements import Tree
from cib.tree.xml import Element, add_element, children, clone, descendants, new_element, tag_of
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.sections import RESOURCES, kind_with_article, section_for
from manage.configuration.editing.show import referenced_ids
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.agent_names import agent_text

_AGENT = ("class", "provider", "type")
_SETS = ("instance_attributes", "meta_attributes", "utilization")


def _free_name(copy: WorkingCopy, beginning: str) -> str:
    used = {element.get("id") for element in descendants(copy.root)}
    return next(name for number in range(1, len(used) + 2) if (name := f"{beginning}-{number}") not in used)


def make_template(copy: WorkingCopy, names: list[str]) -> str:
    """Move the common settings of primitives that share an agent into a new template, and return its ID.

    The effective configuration does not change. Raises LanguageError.
    """
    primitives = [_primitive_without_template(copy, name) for name in names]
    agents = {tuple(element.get(part, "") for part in _AGENT) for element in primitives}
    if len(agents) != 1:
        listed = ", ".join(sorted(agent_text(*agent) for agent in agents))
        raise LanguageError("template", f"the primitives must all use the same agent, but they use {listed}")
    agent = next(iter(agents))
    name = _free_name(copy, f"template-{agent[2].lower()}")
    template = new_element(
        "template", {"id": name, **{part: value for part, value in zip(_AGENT, agent, strict=True) if value}}
    )
    referenced = referenced_ids(copy.root)
    if len(primitives) > 1:
        for tag in _SETS:
            _share_pairs(copy.document, primitives, template, tag, referenced)
        _share_operations(copy.document, primitives, template, referenced)
    for element in primitives:
        copy.document.update_attributes(element, {**dict.fromkeys(_AGENT), "template": name})
    copy.document.insert(section_for(copy.document, "template"), template, 0)
    return name


def _primitive_without_template(copy: WorkingCopy, name: str) -> Element:
    element = copy.find(name)
    if element is None:
        raise LanguageError("template", f"there is no primitive '{name}'{did_you_mean(name, copy.names('primitive'))}")
    if element.tag != "primitive":
        raise LanguageError("template", f"'{name}' is {kind_with_article(element)}: only primitives have a template")
    if element.get("template"):
        raise LanguageError("template", f"'{name}' already uses the template '{element.get('template')}'")
    return element


def _plain_set(element: Element, tag: str, referenced: frozenset[str]) -> Element | None:
    """Return the element's attribute set of this type, if it is the only one and has no rules or references."""
    sets = [child for child in children(element) if child.tag == tag]
    if len(sets) != 1 or sets[0].get("id-ref") or sets[0].get("id") in referenced:
        return None
    return sets[0] if all(pair.tag == "nvpair" and pair.get("name") for pair in children(sets[0])) else None


def _share_pairs(
    document: Tree, primitives: list[Element], template: Element, tag: str, referenced: frozenset[str]
) -> None:
    """Move the values that all the primitives share into the template."""
    sets = [content for element in primitives if (content := _plain_set(element, tag, referenced)) is not None]
    if len(sets) != len(primitives):
        return
    name = template.get("id", "")
    made: Element | None = None
    for pair in children(sets[0]):
        same = [_same(content, pair) for content in sets]
        if all(found is not None and found.get("id") not in referenced for found in same):
            if made is None:
                made = add_element(template, tag, {"id": f"{name}-{tag}"})
            identifier = f"{name}-{tag}-{pair.get('name')}"
            add_element(
                made, "nvpair", {"name": pair.get("name", ""), "value": pair.get("value", ""), "id": identifier}
            )
            _remove_all(document, same)
    for content in sets:
        if not len(content):
            document.remove(content)


def _share_operations(document: Tree, primitives: list[Element], template: Element, referenced: frozenset[str]) -> None:
    """Move the operations that all the primitives share into the template."""
    lists = [[e for e in children(element) if e.tag == "operations" and not e.get("id-ref")] for element in primitives]
    if any(len(found) != 1 for found in lists):
        return
    own = [found[0] for found in lists]
    name = template.get("id", "")
    made: Element | None = None
    for operation in children(own[0]):
        same = [_same(content, operation) for content in own]
        if len(operation) or any(e is None or len(e) or e.get("id") in referenced for e in same):
            continue
        if made is None:
            made = add_element(template, "operations")
        copied = clone(operation)
        copied.set("id", f"{name}-{operation.get('name')}-{operation.get('interval', '0')}")
        made.append(copied)
        _remove_all(document, same)
    for content in own:
        if not len(content):
            document.remove(content)


def _same(content: Element, wanted: Element) -> Element | None:
    """Return the child of `content` that equals `wanted` apart from its ID, or None."""
    return next(
        (
            e
            for e in children(content)
            if tag_of(e) == tag_of(wanted) and _attributes_without_id(e) == _attributes_without_id(wanted)
        ),
        None,
    )


def _attributes_without_id(element: Element) -> dict[str, str]:
    return {name: value for name, value in element.items() if name != "id"}


def _remove_all(document: Tree, elements: list[Element | None]) -> None:
    for element in elements:
        if element is not None:
            document.remove(element)


def make_weak_bond(copy: WorkingCopy, names: list[str], may: Callable[[str], bool]) -> tuple[str, str] | None:
    """Colocate resources with a dummy resource, so that they run together but fail independently.

    Return the IDs of the new constraint and the dummy resource. `may` is a callback that asks the user for
    confirmation. If the user declines, return None. Raises LanguageError.
    """
    for name in names:
        element = copy.find(name)
        if element is None or element.tag not in RESOURCES:
            raise LanguageError(
                "weak-bond", f"there is no resource '{name}'{did_you_mean(name, copy.names(*RESOURCES))}"
            )
    if len(set(names)) < 2:
        raise LanguageError("weak-bond", "specify at least two resources")
    constraint, dummy = _free_name(copy, "place-constraint"), _free_name(copy, "place-dummy")
    if not may(f"Create the colocation {constraint} and the dummy resource {dummy}?"):
        return None
    copy.enter(f"primitive {dummy} ocf:heartbeat:Dummy")
    copy.enter(f"colocation {constraint} inf: ( {' '.join(dict.fromkeys(names))} ) {dummy}")
    return constraint, dummy
