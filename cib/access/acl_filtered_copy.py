"""An ACL-filtered copy of a document that can map its elements back to the originals."""

from __future__ import annotations

import copy

from cib.access.element_permissions import NOTHING, Marks, Rights, rights_by
from cib.access.protected_secrets import protected_values
from cib.document import Document
from cib.tree.xml import Element, is_comment, name_of, new_element, shell_of


class ReadableCopy:
    """A copy of a document with only the elements that a user may read, and with the user's view of each secret.

    A hidden ancestor of a readable element keeps only its tag and id. The whole document is copied and then pruned,
    which is several times faster than copying selectively.
    """

    def __init__(self, document: Document, marks: Marks, *, without: str = "", remembering: bool = False) -> None:
        """Copy the parts of `document` that are readable according to `marks`, the ACL permissions per element.

        `without` names a top-level section to leave out. Set `remembering` if you need to call `originals` later.
        """
        self._marks = marks
        self._around: set[Element] = set()
        for element in marks:
            for above in element.iterancestors():
                if above in self._around:
                    break
                self._around.add(above)
        copied = [child for child in document.root if child.tag != without]
        root = shell_of(document.root)
        root.extend([copy.deepcopy(child) for child in copied])
        self._originals = {root: document.root}
        if remembering:
            for shown, child in zip(root, copied, strict=True):
                self._originals.update(zip(shown.iter(), child.iter(), strict=True))
        self._mask(document, root, copied)
        self.bare: set[Element] = set()
        """Original elements of which the copy shows only the tag and id."""
        self.is_empty = not self._prune(document.root, copied, root, NOTHING)
        """Whether nothing is readable. The copy is then an empty `cib` element."""
        self.document = Document(root)

    def _mask(self, document: Document, root: Element, copied: list[Element]) -> None:
        """Replace the protected values in `root`, which is still a complete copy of the sections `copied`."""
        protected = protected_values(document, self._marks)
        holders = {place.element for place in protected}
        sections = zip(copied, root, strict=True) if holders else ()
        pairs = (pair for child, shown in sections for pair in zip(child.iter(), shown.iter(), strict=True))
        copies = {original: shown for original, shown in pairs if original in holders}
        for place, text in protected.items():
            if place.element in copies:
                place._replace(element=copies[place.element]).write(text)

    def _prune(self, element: Element, children: list[Element], shown: Element, inherited: Rights) -> bool:
        """Remove hidden content from `shown`, the copy of `element`. Return whether anything readable remains."""
        rights = rights_by(self._marks.get(element), inherited)
        if not rights.read:
            self.bare.add(element)
            identity = shown.get("id")
            shown.attrib.clear()
            if identity is not None:
                shown.set("id", identity)
        for child, below in zip(children, list(shown), strict=True):
            kept = rights.read
            if child in self._around:
                kept = self._prune(child, list(child), below, rights)
            elif child in self._marks and not is_comment(child):
                kept = rights_by(self._marks[child], rights).read
            if not kept:
                shown.remove(below)
        return rights.read or len(shown) > 0

    def ensure_section(self, section: Element) -> None:
        """Add a hidden section and its ancestors to the copy as empty elements. Their existence is not a secret."""
        parent = self.document.root
        for original in reversed([section, *section.iterancestors()][:-1]):
            shown = parent.find(name_of(original))
            if shown is None:
                shown = new_element(name_of(original))
                self._originals[shown] = original
                self.bare.add(original)
                parent.append(shown)
            parent = shown

    def originals(self) -> dict[Element, Element]:
        """Map each element and comment of the copy to its original. Call this before editing the copy."""
        return {shown: self._originals[shown] for shown in self.document.root.iter()}
