"""Applies a restricted user's edits to an ACL-filtered copy of the CIB, then transfers them to the real document.

XPath expressions, ids, patch positions and digests are resolved in the filtered copy. They therefore match only
readable elements, and no error can reveal a hidden one. Hidden elements keep their content and position unless the user
removes an ancestor. Write permissions are checked afterwards.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy

from cib.access.acl_filtered_copy import ReadableCopy
from cib.access.acls import Access
from cib.document import Document
from cib.requests import Request
from cib.tree.elements import AttributesChanged, Removed, attributes_of
from cib.tree.schema_versions import version_of
from cib.tree.xml import Element, described, is_comment, name_of, shell_of
from cib.validation.id_integrity import REFERRING, Reference, missing_references, references_in
from cib.values.section_names import CONFIGURATION_SECTIONS
from cib.values.validation_reports import Report


def edit_filtered_copy(
    access: Access, document: Document, request: Request, edit: Callable[[Document], object]
) -> tuple[Report, ...]:
    """Run `edit` on the part of the document that the user may read, and apply the same changes to the document.

    Return a validation error for each new id reference whose target is missing or hidden. Raise `AccessDeniedError` if
    the change requires read access that the user lacks.
    """
    if request.op in ("erase", "upgrade"):
        # These operations affect the whole document.
        raise access.refusal(f"{'remove' if request.op == 'erase' else 'change'} hidden parts of the CIB")
    by_section = not request.xpath and request.op != "patch"
    within = request.section if by_section else ""
    without = "status" if within in CONFIGURATION_SECTIONS else "configuration" if within == "status" else ""
    copy = ReadableCopy(document, access.marks, without=without, remembering=True)
    if by_section:
        _ensure_section(copy, document, request)
    carrying = _EditTransfer(access, copy, document)
    edit(copy.document)
    carrying.apply()
    return missing_references(copy.document.root, carrying.references, document.root.get("validate-with", ""))


def _ensure_section(copy: ReadableCopy, document: Document, request: Request) -> None:
    """Add the request's section to the filtered copy. A user may be allowed to write into a hidden section."""
    whole = request.section in ("", "cib", "all")
    name = "status" if whole and request.op == "replace" else request.section
    section = document.section(name)
    if section is None and name in CONFIGURATION_SECTIONS:
        section = document.section("configuration")
    if section is not None:
        copy.ensure_section(section)


class _EditTransfer:
    def __init__(self, access: Access, copy: ReadableCopy, document: Document) -> None:
        self._access = access
        self._copy = copy.document
        self._bare = copy.bare
        self._document = document
        self._originals = copy.originals()
        self._shown = {original: shown for shown, original in self._originals.items()}
        self._before: dict[Element, dict[str, str]] = {}
        """The attributes of the copy's changed elements before the edit."""
        self._parents: dict[Element, None] = {}
        """Elements of the copy whose children changed."""
        self._lifted: dict[Element, None] = {}
        """Elements removed from the copy. Some may have been inserted again."""
        self._taken: dict[Element, Element] = {}
        """Maps a new element of the copy to the original element that moves to its position."""
        self._version = version_of(document.root.get("validate-with", ""))
        self.references: list[Reference] = []
        """The references that new elements and attributes make to other elements."""

    def apply(self) -> None:
        """Apply the user's edits of the ACL-filtered copy to the real document."""
        for entry in self._copy.entries_since(0):
            if isinstance(entry, AttributesChanged):
                self._before.setdefault(entry.element, dict(entry.before))
            elif isinstance(entry, Removed):
                self._parents[entry.parent] = None
                self._lifted[entry.node] = None
            elif (parent := entry.node.getparent()) is not None:
                self._parents[parent] = None
        self._find_moved_elements()
        for element in self._before:
            if element in self._originals and self._copy.contains(element):
                self._set_attributes(self._originals[element], self._attributes_before(element), element)
        for parent in self._parents:
            if parent in self._originals and self._copy.contains(parent):
                self._arrange(self._originals[parent], parent)

    def _find_moved_elements(self) -> None:
        """Find elements with hidden content that the user moved, such as a resource moved into a group.

        Treating such a move as a deletion and a creation would lose the hidden content.
        """
        left: dict[tuple[str, str | None], Element] = {}
        for node in self._lifted:
            if node not in self._originals or is_comment(node) or self._copy.contains(node):
                continue
            for shown in node.iter("*"):
                original = self._originals.get(shown)
                if original is not None and any(inside not in self._shown for inside in original.iter()):
                    left[self._key(shown)] = original
        waiting = [child for parent in self._parents if self._copy.contains(parent) for child in parent] if left else []
        while waiting:
            new = waiting.pop(0)
            if new in self._originals or is_comment(new):
                continue
            original = left.get(self._key(new)) if new.get("id") is not None else None
            if original is None or self._document.path(original) == self._copy.path(new):
                waiting += new
            elif self._document.contains(original):
                self._taken[new] = original
                self._document.remove(original)

    def _attributes_before(self, element: Element) -> dict[str, str]:
        before = self._before.get(element)
        return dict(attributes_of(element)) if before is None else before

    def _set_attributes(self, original: Element, before: dict[str, str], wanted: Element) -> None:
        after = dict(attributes_of(wanted))
        changed: dict[str, str | None] = {name: after.get(name) for name in (*before, *after)}
        changed = {name: value for name, value in changed.items() if before.get(name) != value}
        if original in self._bare:
            # The user sees only the tag and id of this element, and so may not change its attributes.
            if changed.keys() - {"num_updates"}:
                raise self._access.refusal(f"change {described(wanted)}")
            return
        if changed.keys() & REFERRING:
            named = references_in(wanted, self._version)
            self.references += [each for each in named if each[0] is wanted and each[1] in changed]
        if (identity := changed.pop("id", None)) is not None:
            self._document.set_attribute(original, "id", identity)
        self._document.update_attributes(original, changed)

    def _arrange(self, parent: Element, wanted: Element) -> None:
        """Make the children of `parent` in the real CIB match the children of `wanted`, the user's edited copy of
        `parent`.

        Children that ACLs hide from the user are kept.
        """
        gone: dict[tuple[str, str | None], list[Element]] = {}
        for child in list(parent):
            shown = self._shown.get(child)
            if shown is not None and shown.getparent() is not wanted:
                gone.setdefault(self._key(shown), []).append(child)
        order: list[Element] = []
        unsettled: set[Element] = set()
        """Elements that are already in the document but may need to move."""
        unfilled: list[tuple[Element, Element]] = []
        for child in wanted:
            original = self._originals.get(child)
            if child in self._taken:
                original = self._taken[child]
                unfilled.append((original, child))
            elif original is None:
                if successors := gone.get(self._key(child)):
                    original = successors.pop(0)
                    self._update_to_match(original, child)
                    unsettled.add(original)
                elif (hidden := self._hidden(parent, child)) is not None:
                    self._insert_into_hidden(hidden, child)
                    continue
                elif any(inside in self._taken for inside in child.iterdescendants("*")):
                    original = shell_of(child)
                    unfilled.append((original, child))
                    self.references += [each for each in references_in(child, self._version) if each[0] is child]
                else:
                    original = deepcopy(child)
                    if not is_comment(child):
                        self.references += references_in(child, self._version)
            elif child in self._lifted:
                unsettled.add(original)
            order.append(original)
        for children in gone.values():
            for child in children:
                self._document.remove(child)
        self._place(parent, order, unsettled)
        for original, child in unfilled:
            if child in self._taken:
                self._update_to_match(original, child)
            else:
                self._arrange(original, child)

    def _key(self, shown: Element) -> tuple[str, str | None]:
        """Return an element's tag and id, by which a removed element is paired with the element that replaces it."""
        if is_comment(shown):
            return "", shown.text
        return name_of(shown), self._attributes_before(shown).get("id")

    def _update_to_match(self, original: Element, wanted: Element) -> None:
        """Make an element of the real document match `wanted`, its replacement in the user's filtered copy."""
        if not is_comment(wanted):
            self._set_attributes(original, self._attributes_before(self._shown[original]), wanted)
            self._arrange(original, wanted)

    def _hidden(self, parent: Element, wanted: Element) -> Element | None:
        """Return the child of `parent` that ACLs hide from the user and that has the same tag and id as `wanted`.

        Return None if there is no such child.
        """
        if is_comment(wanted):
            return None
        alike = (child for child in parent.iterchildren(name_of(wanted)) if child.get("id") == wanted.get("id"))
        return next((child for child in alike if child not in self._shown), None)

    def _insert_into_hidden(self, hidden: Element, wanted: Element) -> None:
        """Insert the children of `wanted` into an element that ACLs hide from the user.

        A user can have write access to the children of a hidden element.
        """
        if len(wanted) == 0 or any(name != "id" for name in wanted.attrib):
            raise self._access.refusal(f"create {described(wanted)}")
        self._arrange(hidden, wanted)

    def _place(self, parent: Element, order: list[Element], unsettled: set[Element]) -> None:
        """Insert and move children to match `order`. Work backwards, so that each child's successor is in place."""
        seen = set(order)
        following: Element | None = None
        for child in reversed(order):
            if child.getparent() is None:
                self._insert(parent, child, following)
            elif child in unsettled:
                unsettled.remove(child)
                beside = child.getnext()
                while beside is not None and (beside not in seen or beside in unsettled):
                    beside = beside.getnext()
                if beside is not following:
                    self._document.remove(child)
                    self._insert(parent, child, following)
            following = child

    def _insert(self, parent: Element, child: Element, following: Element | None) -> None:
        self._document.insert(parent, child, -1 if following is None else parent.index(following))
