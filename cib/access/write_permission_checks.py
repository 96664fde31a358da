"""Checks a user's changes to the CIB against the ACLs, based on the resulting document rather than the request type.

A replaced element is compared with its replacement of the same tag and id. Replacing a section therefore requires only
the permissions for the actual differences. The user needs write access as follows:

- To change attributes: to the element, both before and after the change. Otherwise a user could edit a protected
  element by making it match a write permission.
- To remove an element and its descendants: to the element before the change.
- To reorder an element among its siblings: to the element or its parent, before and after.
- To create an element: to the new element. Outside the ACL section, a wrapper that has only an id needs no permission
  if its content is allowed.

A change that widens the user's own permissions requires write access to the ACL section. This covers changes to the
ACLs, to `enable-acl`, and to values that the permissions match on. It also covers creating or changing an alert,
because alert agents run as `hacluster`, to which no ACL applies.

Source: Pacemaker's ACLs. `docs/user/security.md` lists where Pacekeeper is stricter.
"""

from __future__ import annotations

from collections.abc import Iterable

from cib.access.acls import NOTHING, Access, Rights, access_for
from cib.access.element_permissions import Mark, Marks, rights_by, rights_in
from cib.document import Document
from cib.errors import AccessDeniedError
from cib.tree.elements import Attributes, AttributesChanged, JournalEntry, Removed, attributes_of
from cib.tree.xml import Element, described, elements, is_comment, name_of

_MORE_RIGHTS = "make a change that would widen their own permissions"


def check_changes(access: Access, document: Document, entries: list[JournalEntry]) -> Access | None:
    """Check a user's changes to the CIB against the ACLs, and return the user's permissions after the changes.

    `entries` lists the changes, from the end of the undo journal. `access` holds the permissions before the changes.
    Raise `AccessDeniedError` if a change is forbidden.
    """
    following = access_for(document, access.subject)
    judgement = _WriteCheck(access, document, entries, following)
    judgement.check()
    judgement.compare_rights(following)
    return following


class _WriteCheck:
    def __init__(
        self, access: Access, document: Document, entries: list[JournalEntry], following: Access | None
    ) -> None:
        self._access = access
        self._document = document
        if following is not None and following.permissions == access.permissions:
            self._listed, self._marks = following.listed, following.marks
        else:
            self._listed, self._marks = access.marked_in(document)
        self._homes: dict[Element, Element] = {}
        """The previous parent of each removed element."""
        self._following: dict[Element, Element | None] = {}
        """The previous next sibling of each removed element."""
        self._before: dict[Element, dict[str, str]] = {}
        """The previous attributes of each changed element."""
        self._new: dict[Element, None] = {}
        self._commented: dict[Element, None] = {}
        """Elements whose comments changed."""
        for entry in entries:
            self._read(entry)

    def _read(self, entry: JournalEntry) -> None:
        if isinstance(entry, AttributesChanged):
            self._before.setdefault(entry.element, _without_update_count(entry.before))
        elif is_comment(entry.node):
            parent = entry.parent if isinstance(entry, Removed) else entry.node.getparent()
            if parent is not None:
                self._commented[parent] = None
        elif isinstance(entry, Removed):
            if entry.node not in self._new:
                self._homes.setdefault(entry.node, entry.parent)
                self._following.setdefault(entry.node, entry.following)
        elif entry.node not in self._homes:
            self._new[entry.node] = None

    def check(self) -> None:
        """Raise `AccessDeniedError` for the first change that the ACLs forbid."""
        new = [node for node in self._new if self._document.contains(node)]
        successors = _ReplacementCandidates((node.getparent(), node) for node in new)
        for old, home in self._homes.items():
            if self._document.contains(old):
                self._moved(old, old, home)
                continue
            successor = successors.pop_match(home, old)
            if successor is not None and not self._has_same_position(old, successor):
                self._moved(old, successor, home)
            self._check_replacement(old, successor)
        for element in {**self._before, **self._commented}:
            if not self._stays(element):
                continue
            if element in self._commented or _without_update_count(attributes_of(element)) != self._before[element]:
                self._changed(element, element)
        for node in successors.unmatched():
            self._created(node)

    def _has_same_position(self, old: Element, successor: Element) -> bool:
        following = self._following[old]
        # If the next sibling was removed too, that removal is checked separately.
        gone = following is not None and not self._document.contains(following)
        return gone or successor.getnext() is following

    def _moved(self, old: Element, element: Element, home: Element) -> None:
        if element.getparent() is not home and old is element:
            # A move to another parent counts as a removal plus a creation.
            if not self._rights_before(old).write:
                raise self._refusal("remove", old)
            if not self._rights_after(element).write:
                raise self._access.refusal(f"create {described(element)}")
            self._check_alert(element)
            return
        was = self._rights_before(old).write or self._rights_before(home).write
        if not (was and (self._rights_after(element).write or self._rights_after(home).write)):
            raise self._refusal("move", old)

    def _rights_before(self, element: Element, marks: Marks | None = None) -> Rights:
        """Return the user's rights to an element before the change.

        If `marks` is given, use those per-element ACL permissions instead of the user's effective ones.
        """
        known = self._access.marks if marks is None else marks
        path: list[Element] = []
        current: Element | None = element
        while current is not None:
            path.append(current)
            current = self._homes.get(current, current.getparent())
        rights = NOTHING
        for step in reversed(path):
            rights = rights_by(known.get(step), rights)
        return rights

    def _rights_after(self, element: Element) -> Rights:
        """Return the user's rights to a changed element, according to the ACLs that were in force before the change."""
        return rights_in(self._marks, element)

    def _check_replacement(self, old: Element, successor: Element | None) -> None:
        """Check that the ACLs allow the user to remove the element `old`, or to replace it with `successor`."""
        if successor is None:
            if not self._rights_before(old).write:
                raise self._refusal("remove", old)
            return
        differs = self._before.get(old, _without_update_count(attributes_of(old))) != _without_update_count(
            attributes_of(successor)
        )
        if differs or _comments(old) != _comments(successor):
            self._changed(old, successor)
        elif rights_in(self._listed, successor).exceed(self._rights_before(old, self._access.listed)):
            self._check_escalation()
        successors = _ReplacementCandidates((old, child) for child in elements(successor))
        for child in elements(old):
            self._check_replacement(child, successors.pop_match(old, child))
        for child in successors.unmatched():
            self._created(child)

    def _changed(self, old: Element, element: Element) -> None:
        if not (self._rights_before(old).write and self._rights_after(element).write):
            raise self._refusal("change", old)
        self._check_alert(element)

    def _created(self, element: Element) -> None:
        parent = element.getparent()
        self._create(element, NOTHING if parent is None else self._rights_after(parent))

    def _create(self, element: Element, inherited: Rights) -> None:
        rights = rights_by(self._marks.get(element), inherited)
        inside = list(elements(element))
        # Wrappers that have only an id need no permission, so a denial names the innermost element.
        if not rights.write and not (inside and _is_bare(element)):
            raise self._access.refusal(f"create {described(element)}")
        self._check_alert(element)
        for child in inside:
            if child not in self._homes:
                self._create(child, rights)

    def _refusal(self, verb: str, element: Element) -> AccessDeniedError:
        # Do not reveal the name of a hidden element.
        what = described(element) if self._rights_before(element).read else "hidden parts of the CIB"
        return self._access.refusal(f"{verb} {what}")

    # Privilege escalation

    def compare_rights(self, following: Access | None) -> None:
        """Raise `AccessDeniedError` if a user who may not edit the ACLs would gain rights through the change."""
        if self._access.permissions and not _is_tighter(following, self._access):
            self._check_escalation()
        for element in {**self._access.listed, **self._listed}:
            if self._listed.get(element) == self._access.listed.get(element) or not self._stays(element):
                continue
            if rights_in(self._listed, element).exceed(self._rights_before(element, self._access.listed)):
                self._check_escalation()

    def _stays(self, element: Element) -> bool:
        """Return whether an element existed before the change and still exists."""
        around = (element, *element.iterancestors())
        # An existing element may have moved into a new one.
        nearest = next((each for each in around if each in self._new or each in self._homes), None)
        return nearest not in self._new and self._document.contains(element)

    def _check_alert(self, element: Element) -> None:
        """Reject a new or changed part of an alert, unless the user may write the ACL section anyway."""
        if not self._access.writes_lists and next(element.iterancestors("alerts"), None) is not None:
            raise self._access.refusal("create or change an alert without write access to the ACLs")

    def _check_escalation(self) -> None:
        """Reject a change that widens the user's own permissions, unless the user may write the ACL section anyway."""
        if not self._access.writes_lists:
            raise self._access.refusal(_MORE_RIGHTS)


def _is_tighter(following: Access | None, access: Access) -> bool:
    """Return whether `following` is at least as strict as `access`: it adds no grant and removes no denial."""
    if following is None:
        return False
    new, old = set(following.permissions), set(access.permissions)
    return all(mark is Mark.DENY for mark, _ in new - old) and all(mark is not Mark.DENY for mark, _ in old - new)


class _ReplacementCandidates:
    """New elements that may replace removed ones, indexed by parent, tag and id."""

    def __init__(self, placed: Iterable[tuple[Element | None, Element]]) -> None:
        self._by_key: dict[tuple[Element | None, str, str | None], list[Element]] = {}
        for parent, element in placed:
            self._by_key.setdefault((parent, name_of(element), element.get("id")), []).append(element)

    def pop_match(self, parent: Element, old: Element) -> Element | None:
        """Remove and return the new element that replaces `old`, if any."""
        alike = self._by_key.get((parent, name_of(old), old.get("id")))
        return alike.pop(0) if alike else None

    def unmatched(self) -> list[Element]:
        """Return the new elements that replace no old element."""
        return [element for alike in self._by_key.values() for element in alike]


def _without_update_count(attributes: Attributes) -> dict[str, str]:
    """Return the attributes without `num_updates`, which every request increments automatically."""
    return {name: value for name, value in attributes if name != "num_updates"}


def _comments(element: Element) -> list[str | None]:
    return [node.text for node in element if is_comment(node)]


def _is_bare(element: Element) -> bool:
    """Return whether an element is only a wrapper for its children.

    A wrapper has no comments, has no attributes except `id`, and is outside the ACL section.
    """
    bare = all(name == "id" for name in element.attrib) and not _comments(element)
    return bare and not any(above.tag == "acls" for above in (element, *element.iterancestors()))
