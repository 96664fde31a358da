"""Update constraints, tags and ACLs when resources move into or out of groups and clones.

The updates are derived by comparing the resource hierarchy before and after a change, so typed, edited and loaded
configurations behave alike. Each constraint that is changed, or cannot be updated, produces a notice.
"""

from __future__ import annotations

from collections.abc import Iterable

from cib.tree.elements import Tree
from cib.tree.xml import REFERENCES, Element, children, clone, descendants, ids_in, parent_of, tag_of
from cib.values.scalars import is_false, score_or
from manage.configuration.editing.id_index import NameIndex, in_order
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.resource_references import (
    PERMISSIONS,
    Reference,
    constraints_of,
    drop_references,
    matches,
    permissions_of,
    references_of,
    simplify,
    tag_and_template_members,
    tags_of,
)
from manage.configuration.editing.sections import RESOURCES, configuration_in, kind_of, objects_in, outermost


class FullScope:
    """A scope that makes `ReferenceUpdater` examine every constraint and tag in the configuration."""

    def __init__(self, document: Tree) -> None:
        self._document = document

    def nesting(self) -> Nesting:
        """Return the current hierarchy of all resources."""
        return Nesting.of(configuration_in(self._document.root))

    def referring(self) -> list[Element]:
        """Return all constraints and tags."""
        root = configuration_in(self._document.root)
        return [*constraints_of(root), *tags_of(root)]


class ObjectScope:
    """A scope that makes `ReferenceUpdater` examine only the constraints and tags that one new object can affect.

    The time needed to add an object therefore does not grow with the size of the configuration.
    """

    def __init__(self, index: NameIndex, name: str, members: tuple[str, ...], named: Iterable[str]) -> None:
        """Create the scope for a new object with the ID `name`, which contains `members` and refers to `named`.

        The scope must cover the same existing objects before and after the object is added.
        """
        self._index, self._name, self._members, self._named = index, name, members, tuple(named)

    def nesting(self) -> Nesting:
        """Return the part of the resource hierarchy that is relevant to the new object.

        It covers the object, its members, and the resources that the object refers to directly or through tags.
        """
        tagged = [reference.name for each in self._named_tags() for reference in references_of(each)]
        names = (self._name, *self._members, *self._named, *tagged)
        found = (each for name in names for each in self._index.objects(name))
        return Nesting(dict.fromkeys(outermost(each) for each in found if each.tag in RESOURCES))

    def referring(self) -> list[Element]:
        """Return the constraints and tags that the new object can affect, directly or through a tag or pattern."""
        index, own = self._index, self._index.objects(self._name)
        found = [*(each for each in own if each.tag not in (*RESOURCES, "node")), *self._named_tags()]
        found += index.referring_to(self._name)
        if names := self._moved_names():
            found += (*index.with_patterns(), *(each for name in names for each in index.referring_to(name)))
        tags = [each.get("id", "") for each in found if each.tag == "tag"]
        found += (each for name in tags for each in index.referring_to(name))
        return sorted(in_order(list(dict.fromkeys(found))), key=lambda each: each.tag == "tag")

    def may_need_update(self) -> bool:
        """Return whether adding the new object could require any reference to be updated, which is rare."""
        index = self._index
        if index.is_referenced(self._name):
            return True
        named = [each for name in self._named for each in index.all_with_id(name)]
        if any(each.tag == "tag" or outermost(each).tag in ("clone", "master", "bundle") for each in named):
            return True
        moved = self._moved_names() if self._members else []
        return bool(moved) and (bool(index.with_patterns()) or any(index.is_referenced(name) for name in moved))

    def _moved_names(self) -> list[str]:
        """Return the IDs of the resources that become part of the new group or clone, and the IDs of their
        templates.
        """
        wholes = (whole for name in self._members for whole in self._index.all_with_id(name) if whole.tag in RESOURCES)
        moved = (each for whole in wholes for each in (whole, *objects_in(whole)))
        return [name for each in moved for name in (each.get("id"), each.get("template")) if name]

    def _named_tags(self) -> list[Element]:
        return [each for name in self._named for each in self._index.objects(name) if each.tag == "tag"]


class ReferenceUpdater:
    """Updates constraints, tags and ACLs when resources move into or out of a group or clone.

    Create the updater before the change, and call `update_references` afterwards.
    """

    def __init__(
        self, document: Tree, scope: ObjectScope | None, *, may_add: bool = True, equips: bool = False
    ) -> None:
        """Record the resource hierarchy and the references to resources before the configuration is changed.

        If `may_add` is false, the updater creates no constraints. This is used when the whole configuration is being
        replaced. If `equips` is true, a resource that leaves a group or clone gets copies of that parent's constraints.
        """
        self._document, self._may_add, self._equips = document, may_add, equips
        self._scope = scope or FullScope(document)
        self._before = self._after = self._scope.nesting()
        named = [(each, reference.name) for each in self._scope.referring() for reference in references_of(each)]
        self._named = {(each.get("id", ""), name) for each, name in named}
        self._notices: list[str] = []

    def update_references(self) -> list[str]:
        """Update constraints, tags and permissions so that they keep their meaning, and return notices for the user."""
        before, after = self._before, self._scope.nesting()
        self._after = after
        for name in before:
            if name not in after and before.members(name):
                self._redirect_to_members(name)
        for name in before:
            if name in after and before.containers(name) != after.containers(name):
                self._join(name)
        for name in before:
            if name in after and before.members(name):
                self._handle_departed_members(name)
        self._redirect_to_clones()
        self._report_templates_and_patterns()
        return list(dict.fromkeys(self._notices))

    @property
    def _root(self) -> Element:
        return configuration_in(self._document.root)

    def _constraints(self) -> list[Element]:
        return [each for each in self._scope.referring() if each.tag != "tag"]

    def _naming(self, name: str, among: list[Element]) -> list[Element]:
        return [each for each in among if any(reference.name == name for reference in references_of(each))]

    def _is_old(self, element: Element, name: str) -> bool:
        return (element.get("id", ""), name) in self._named

    def _successors(self, primitives: list[str]) -> list[str]:
        """Return the resource IDs by which constraints should now refer to the given primitives.

        A primitive is represented by the outermost group or clone that consists only of primitives from the list. If
        there is none, the primitive's own ID is used.
        """
        after, all_of_them = self._after, set(primitives)
        wholes = (
            next(each for each in (*after.containers(name), name) if all_of_them.issuperset(after.primitives(each)))
            for name in primitives
        )
        return list(dict.fromkeys(wholes))

    # --- a group or clone was removed

    def _redirect_to_members(self, container: str) -> None:
        """Redirect the references to a removed group or clone to its former members."""
        heirs = self._successors([name for name in self._before.primitives(container) if name in self._after])
        if not heirs:
            self._notices += drop_references(self._document, container)
            return
        for element in self._naming(container, [*self._scope.referring(), *permissions_of(self._root)]):
            references = [each for each in references_of(element) if each.name == container]
            named = _heirs_in(references[0], heirs)
            if references[0].is_listed and not _is_anti_colocation(element):
                for reference in references:
                    reference.replace_with(self._document, named)
                self._notices.append(f"{_title(element)} now refers to {', '.join(named)} instead of {container}")
                continue
            self._notices.append(f"{_title(element)} now refers to {named[0]}")
            copies = {heir: _copy_for(element, container, heir) for heir in named[1:]}
            for reference in references:
                reference.replace_with(self._document, named[:1])
            for heir, made in copies.items():
                self._add(made, element, heir)

    def _add(self, made: Element, model: Element, name: str) -> None:
        """Add `made`, a copy of the constraint or ACL permission `model` for the resource `name`, to the configuration.

        The copy is given unique IDs. It is not added if an equivalent element already exists.
        """
        section = parent_of(model)
        assert section is not None
        if any(_comparison_key(each) == _comparison_key(made) for each in self._naming(name, children(section))):
            return
        if not self._may_add:
            self._notices.append(f"{_title(model)} no longer applies to {name}")
            return
        used = ids_in(self._root)
        for part in descendants(made):
            if part.tag not in REFERENCES and (wanted := part.get("id")):
                free = next(each for n in range(len(used) + 1) if (each := f"{wanted}{f'-{n}' * (n > 0)}") not in used)
                part.set("id", free)
                used.add(free)
        self._document.insert(section, made)
        self._notices.append(f"{_title(made)} created, so that {model.get('id')} still applies to {name}")

    # --- a member leaves a container that stays, or joins a group

    def _handle_departed_members(self, container: str) -> None:
        """Handle the resources that have left a group or clone.

        Each constraint of the former parent is either copied to these resources, or the user is notified that it no
        longer applies to them.
        """
        before, after = self._before, self._after
        gone = [name for name in before.primitives(container) if name in after]
        gone = [name for name in gone if container not in after.containers(name)]
        if not gone:
            return
        tags = [name for name, members in tag_and_template_members(self._root).items() if container in members]
        for name in self._successors(gone):
            for element in self._naming(container, [*self._constraints(), *permissions_of(self._root)]):
                made = _inherited(element, container, name)
                if made is not None and self._equips:
                    self._add(made, element, name)
                elif not self._naming(name, [element]):
                    self._notices.append(
                        f"{_title(element)} still refers to {container} and no longer applies to {name}"
                    )
            for tag in tags:
                for element in self._naming(tag, self._constraints()):
                    self._notices.append(f"{_title(element)} still refers to tag {tag} and no longer applies to {name}")

    def _join(self, name: str) -> None:
        """Remove the constraints that became redundant when the resource `name` joined a group.

        A constraint is redundant if group membership implies it. If the resource left the same group earlier, the
        copies of the group's constraints that it received then are also redundant.
        """
        after = self._after
        group = next((each for each in after.containers(name) if after[each].tag == "group"), "")
        if not group or group in self._before.containers(name):
            return
        constraints = self._constraints()
        by_id = {each.get("id", ""): each for each in (*constraints, *permissions_of(self._root))}
        for element in self._naming(name, list(by_id.values())):
            model = by_id.get(element.get("id", "").removesuffix(f"-{name}"), element)
            if model is not element and group in self._before and self._is_inherited(element, model, name):
                self._document.remove(element)
                self._notices.append(f"{_title(element)} removed: {name} now follows the settings of {group}")
            elif element in constraints and self._naming(group, [element]):
                self._among_members(element, group)

    def _is_inherited(self, element: Element, model: Element, name: str) -> bool:
        containers = [each.name for each in references_of(model) if self._after.members(each.name)]
        copies = (_inherited(model, container, name) for container in containers)
        return any(made is not None and _comparison_key(made) == _comparison_key(element) for made in copies)

    def _among_members(self, constraint: Element, whole: str) -> None:
        """Handle a constraint between members of the same parent resource: remove it if it is redundant, or else warn
        about it.
        """
        if self._is_implied(constraint):
            self._document.remove(constraint)
            self._notices.append(f"{_title(constraint)} removed: {whole} already implies it")
        elif constraint.tag in ("rsc_order", "rsc_colocation"):
            self._notices.append(
                f"{_title(constraint)} cannot be updated automatically because it relates members of {whole} "
                f"to each other. Change or delete it: run 'crm configure edit {constraint.get('id')}'"
            )

    def _is_implied(self, constraint: Element) -> bool:
        """Return whether a constraint is already implied by the group that contains all its resources."""
        after, references = self._after, references_of(constraint)
        names = [each.name for each in references]
        if any(name not in after for name in names) or len({after.outermost(name) for name in names}) > 1:
            return False
        if constraint.tag == "rsc_colocation":
            return not _is_anti_colocation(constraint)
        if constraint.tag != "rsc_order" or any(each.mark not in ("", "start") for each in references):
            return False
        order = after.primitives(after.outermost(names[0]))
        # A group that is listed together with one of its members represents its other members.
        parts = [each for name in names for each in after.primitives(name) if each == name or each not in names]
        places = [order.index(each) for each in parts]
        return places == sorted(places)

    # --- a resource is in a clone

    def _redirect_to_clones(self) -> None:
        """Redirect references from newly cloned resources to their clones, as constraints cannot refer to instances."""
        after = self._after
        named = [(each, reference.name) for each in self._constraints() for reference in references_of(each)]
        used = {name for _, name in named}
        newly_used = {name for each, name in named if not self._is_old(each, name)}
        for element in self._scope.referring():
            # Constraints cannot refer to an instance through a tag either. An unused tag may list any resource.
            if element.tag == "tag" and element.get("id") not in used:
                continue
            is_new = element.tag == "tag" and element.get("id") in newly_used
            hidden = [each for each in references_of(element) if self._is_newly_hidden(element, each.name, is_new)]
            if not hidden:
                continue
            clone_id = after.constraint_target(hidden[0].name)
            was_meant = all(self._is_old(element, each.name) for each in hidden)
            changed = _with_clones(element, after, {each.name for each in hidden})
            if changed is None:
                if was_meant:
                    self._among_members(element, clone_id)
                continue
            for name in dict.fromkeys(each.name for each in hidden):
                self._notices.append(
                    f"{_title(element)} now refers to {after.constraint_target(name)} instead of {name}"
                )
            self._document.set_attributes(element, changed.items())
            for part in list(element):
                self._document.remove(part)
            for part in changed:
                self._document.insert(element, clone(part))

    def _is_newly_hidden(self, element: Element, name: str, is_new: bool) -> bool:
        """Return whether the configuration change made a constraint or tag refer to a resource inside a clone.

        `is_new` is true for a tag that a constraint has just begun to use.
        """
        if self._after.constraint_target(name) == name:
            return False
        return is_new or not self._is_old(element, name) or self._before.constraint_target(name) == name

    def _report_templates_and_patterns(self) -> None:
        before, after = self._before, self._after
        moved = [name for name in before if name in after and before.outermost(name) != after.outermost(name)]
        for constraint in self._constraints() if moved else ():
            templates = {reference.name for reference in references_of(constraint)}
            for name in moved:
                why = after.why_hidden(name)
                if why and before.constraint_target(name) == name and after[name].get("template") in templates:
                    self._notices.append(
                        f"{_title(constraint)} cannot be updated automatically: it refers to the template of "
                        f"{name}, and {why}"
                    )
                self._notices += pattern_changes(constraint, before.outermost(name), after.outermost(name))


def pattern_changes(constraint: Element, old: str, new: str) -> list[str]:
    """Return a notice if a constraint's `rsc-pattern` starts or stops matching a resource.

    `old` and `new` are the IDs of the top-level resource before and after the change.
    """
    held, holds = matches(constraint, old), matches(constraint, new)
    if held and not holds:
        return [f"{_title(constraint)} cannot be updated automatically: its pattern matches {old}, but not {new}"]
    return [f"{_title(constraint)} now also applies to {new}, which matches its pattern"] if holds and not held else []


def _title(element: Element) -> str:
    return f"{'permission' if element.tag in PERMISSIONS else kind_of(element)} {element.get('id')}"


def _is_anti_colocation(element: Element) -> bool:
    scores = (each.get("score") for each in (element, *element.iterchildren("resource_set")))
    return element.tag == "rsc_colocation" and any(score_or(score) < 0 for score in scores)


def _heirs_in(reference: Reference, heirs: list[str]) -> list[str]:
    """Return the former members of a removed group or clone that a reference to it should name instead."""
    if reference.attribute == "with-rsc" and not _is_anti_colocation(reference.element):
        return heirs[:1]  # The former members may now run on different nodes.
    holder = parent_of(reference.element)
    if reference.is_listed and holder is not None and is_false(holder.get("require-all")):
        return heirs[-1:]  # Any set member suffices, and the group ran only once its last member did.
    return heirs


def _copy_for(element: Element, container: str, name: str) -> Element:
    """Copy a constraint or permission for the resource `name`, appending that name to its IDs."""
    made = clone(element)
    for part in descendants(made):
        if part.tag not in REFERENCES and part.get("id"):
            part.set("id", f"{part.get('id')}-{name}")
    for reference in references_of(made):
        if reference.name == container:
            reference.replace_with(Tree(made), [name])
    return made


def _inherited(element: Element, container: str, name: str) -> Element | None:
    """Copy a group's or clone's constraint so that it applies to the former member `name`.

    Return None unless the group or clone is the dependent resource in the constraint.
    """
    own = next(each for each in references_of(element) if each.name == container)
    if own.mark not in ("", "start", "Started") or any(each.name == name for each in references_of(element)):
        return None
    made = _copy_for(element, container, name)
    references = references_of(made)
    place = [each.name for each in references].index(name)
    if made.tag == "rsc_colocation":
        return made if not own.is_listed and (own.attribute == "rsc" or _is_anti_colocation(made)) else None
    if not own.is_listed:
        return None if own.attribute == "first" else made
    content = parent_of(references[place].element)
    assert content is not None
    for index, other in enumerate(references):
        is_beside = parent_of(other.element) is content and is_false(content.get("sequential"))
        if index != place and (made.tag != "rsc_order" or index > place or is_beside):
            other.replace_with(Tree(made), [])
    return None if simplify(Tree(made), made) else made


def _with_clones(element: Element, nesting: Nesting, hidden: set[str]) -> Element | None:
    """Return a copy of a constraint or tag in which each resource in `hidden` is replaced by its enclosing clone.

    Return None if the result would relate a clone to itself.
    """
    made = clone(element)
    clones = {nesting.constraint_target(name) for name in hidden}
    seen: list[tuple[str, str]] = []
    is_relation, is_shorter = made.tag in ("rsc_order", "rsc_colocation"), False
    for reference in references_of(made):
        name = nesting.constraint_target(reference.name) if reference.name in hidden else reference.name
        key = (name, reference.mark)
        if name not in clones or key not in seen:
            reference.replace_with(Tree(made), [name])
            seen.append(key)
            continue
        if not reference.is_listed or (is_relation and (seen[-1] != key or _is_anti_colocation(made))):
            return None
        reference.replace_with(Tree(made), [])
        is_shorter = True
    return None if is_shorter and made.tag != "tag" and simplify(Tree(made), made) else made


def _comparison_key(element: Element) -> list[tuple[str, list[tuple[str, str]]]]:
    """Return a comparison key for an element that ignores its own IDs."""
    return [
        (tag_of(part), sorted((k, v) for k, v in part.items() if k != "id" or part.tag in REFERENCES))
        for part in descendants(element)
    ]
