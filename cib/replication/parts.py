"""The configuration of one document in parts, so that a small change of a large one costs little.

Its digest, its text and whether it is valid are put together from those of its parts: the elements in its sections.
What did not change is not looked at again.
"""

from __future__ import annotations

from cib.document import Document, enclose
from cib.errors import ParseError
from cib.grammar.integrity import names_in, version_problems
from cib.schema import conforms
from cib.tree.digest import canonical, configuration_digest
from cib.tree.schema_versions import NONE, schema_names, version_of
from cib.tree.xml import Element, is_comment, parse, serialise, shell_of, shell_text

_LISTS = frozenset({"resources", "constraints"})
"""Sections that are lists in the grammar of every version: each element in them can be judged without the others. All
other sections are small, and are judged as a whole when they changed."""


class _Part:
    """What is known of one element (a section's: without what is in it)."""

    __slots__ = ("canonical", "ids", "references", "text")

    def __init__(self, element: Element, ids: tuple[str, ...], references: tuple[str, ...]) -> None:
        self.text = serialise(element)
        self.canonical = canonical(element, self.text)
        self.ids = ids
        self.references = references


class _Section:
    """A section: its own attributes, what is in it, and both texts of all together (empty: to be made anew)."""

    __slots__ = ("_canonical", "_text", "is_judged", "parts", "shell", "unjudged")

    def __init__(self, shell: _Part) -> None:
        self.shell = shell
        self.parts: dict[Element, _Part] = {}
        self.unjudged: dict[Element, _Part] = {}
        """Those of them of which it is not known that they conform to the grammar."""
        self.changed()

    def changed(self) -> None:
        """Something in it is another one."""
        self.is_judged = False
        self._text = self._canonical = b""

    @property
    def text(self) -> bytes:
        """All of it in one line."""
        if not self._text:
            self._text = enclose(self.shell.text, [part.text for part in self.parts.values()])
        return self._text

    @property
    def canonical(self) -> bytes:
        """The same as digests are made of it: usually the very same."""
        if not self._canonical:
            parts = self.parts.values()
            if self.shell.canonical is self.shell.text and all(part.canonical is part.text for part in parts):
                self._canonical = self.text
            else:
                self._canonical = enclose(self.shell.canonical, [part.canonical for part in parts])
        return self._canonical


class ConfigurationParts:
    """Follows a document, whose changes all have to go through the methods of `Tree`."""

    def __init__(self, document: Document) -> None:
        self.document = document
        self._forget()
        document.watcher = self._touched

    def _forget(self) -> None:
        self._configuration = self.document.section("configuration")
        self._sections: dict[Element, _Section] = {}
        self._frame_changed = True
        self._changed_sections: dict[Element, None] = {}
        self._changed_parts: dict[Element, Element] = {}
        """With the section of each."""
        self._claim = self.document.root.get("validate-with", "")
        self._owners: dict[str, int] = {}
        self._wanted: dict[str, int] = {}
        self._taken_twice = 0
        """Ids that more than one element has."""
        self._missing = 0
        """Ids that are named and that no element has."""
        self._size = 0

    def move_to(self, document: Document) -> None:
        """Let this configuration take the place of the one in `document`, and follow that from now on: a configuration
        that was looked at elsewhere need not be looked at again."""
        configuration, replaced = self._configuration, document.section("configuration")
        assert configuration is not None
        assert replaced is not None
        self.document.watcher = document.watcher = None
        document.exchange(replaced, configuration)
        document.watcher = self._touched
        self.document = document

    # what belongs to the whole

    def digest(self) -> str:
        """Return `Document.configuration_digest`."""
        self._refresh()
        return configuration_digest(self.document.root, self._enclosed(canonical_text=True))

    def text(self) -> bytes:
        """Return `Document.to_compact_disk_bytes`."""
        self._refresh()
        return self.document.to_compact_disk_bytes(self._enclosed(canonical_text=False))

    @property
    def size(self) -> int:
        """Bytes of the configuration, about: what handling all of it costs."""
        self._refresh()
        return self._size

    @property
    def unjudged_bytes(self) -> int:
        """How much `is_valid` has to look at, without the small sections."""
        self._refresh()
        lists = [known for section, known in self._sections.items() if section.tag in _LISTS]
        return sum(len(part.text) for known in lists for part in known.unjudged.values())

    def is_valid(self) -> bool:
        """Say whether `cib.schema.validate` finds nothing wrong; where it does not, that has to be asked what it is."""
        root = self.document.root
        claim = root.get("validate-with", "")
        if claim == NONE or claim not in schema_names():
            return False
        self._refresh()
        if self._taken_twice or self._missing or version_problems(root):
            return False
        try:
            frame = self._frame()
        except ParseError:
            # It nests deeper than anything that is read.
            return False
        if not conforms(frame, claim):
            return False
        self._all_judged()
        return True

    def trust(self) -> None:
        """The document as it is now was found valid."""
        self._refresh()
        self._all_judged()

    def _all_judged(self) -> None:
        for known in self._sections.values():
            known.unjudged.clear()
            known.is_judged = True

    def _enclosed(self, *, canonical_text: bool) -> bytes:
        if self._configuration is None:
            return b""
        shell = shell_text(self._configuration)
        if canonical_text:
            return enclose(
                canonical(self._configuration, shell), [known.canonical for known in self._sections.values()]
            )
        return enclose(shell, [known.text for known in self._sections.values()])

    def _frame(self) -> Element:
        """Return the document without its status and without what is known to conform.

        To read it from the texts that are at hand takes less time than to make it of elements.
        """
        root = self.document.root
        inside: list[bytes] = []
        last = len(root) - 1
        for position, child in enumerate(root):
            if child is self._configuration:
                inside.append(enclose(shell_text(child), [_unjudged(*each) for each in self._sections.items()]))
            elif not (position == last and child.tag == "status" and not child.attrib):
                inside.append(serialise(child))
        return parse(enclose(shell_text(root), inside), "the configuration")

    # following the document

    def _touched(self, element: Element) -> None:
        """An element's attributes or the list of its children changed."""
        part = section = below = None
        current = element
        while (parent := current.getparent()) is not None:
            part, section, below = section, below, current
            current = parent
        if current is not self.document.root or below is None:
            # Which child is the configuration may be another one now.
            self._frame_changed = True
        elif below.tag != "configuration":
            return
        elif section is None:
            self._frame_changed = True
        elif part is None:
            self._changed_sections[section] = None
        else:
            self._changed_parts[part] = section

    def _refresh(self) -> None:
        """Look at what changed since the last time."""
        document = self.document
        claim = document.root.get("validate-with", "")
        if claim != self._claim or document.section("configuration") is not self._configuration:
            # What counts as an id depends on the version.
            self._forget()
        if self._frame_changed:
            self._frame_changed = False
            self._read_frame()
        for section in self._changed_sections:
            if section in self._sections:
                self._read_section(section)
        for part, section in self._changed_parts.items():
            known = self._sections.get(section)
            if known is not None and part in known.parts and section not in self._changed_sections:
                self._replace_part(known, part)
                known.changed()
        self._changed_sections.clear()
        self._changed_parts.clear()

    def _read_frame(self) -> None:
        before, self._sections = self._sections, {}
        for section in self._configuration if self._configuration is not None else ():
            if section in before:
                self._sections[section] = before.pop(section)
            else:
                self._changed_sections[section] = None
                self._sections[section] = _Section(self._read(_shell(section)))
        for gone in before.values():
            for part in (gone.shell, *gone.parts.values()):
                self._count(part, -1)

    def _read_section(self, section: Element) -> None:
        known = self._sections[section]
        self._count(known.shell, -1)
        known.shell = self._read(_shell(section))
        before, known.parts = known.parts, {}
        for element in section:
            part = before.pop(element, None)
            if part is None:
                known.parts[element] = part = self._read(element)
                known.unjudged[element] = part
            elif element in self._changed_parts:
                known.parts[element] = part
                self._replace_part(known, element)
            else:
                known.parts[element] = part
        for element, part in before.items():
            self._count(part, -1)
            known.unjudged.pop(element, None)
        known.changed()

    def _replace_part(self, known: _Section, element: Element) -> None:
        self._count(known.parts[element], -1)
        known.parts[element] = known.unjudged[element] = self._read(element)

    def _read(self, element: Element) -> _Part:
        part = _Part(element, *names_in(element, version_of(self._claim)))
        self._count(part, 1)
        return part

    def _count(self, part: _Part, by: int) -> None:
        """Take an element into account, or out of it."""
        self._size += by * len(part.text)
        for identity in part.ids:
            before = self._owners.get(identity, 0)
            now = self._owners[identity] = before + by
            self._taken_twice += (now > 1) - (before > 1)
            if self._wanted.get(identity):
                self._missing += (now == 0) - (before == 0)
            if not now:
                del self._owners[identity]
        for reference in part.references:
            before = self._wanted.get(reference, 0)
            now = self._wanted[reference] = before + by
            if reference not in self._owners:
                self._missing += (now > 0) - (before > 0)
            if not now:
                del self._wanted[reference]


def _unjudged(section: Element, known: _Section) -> bytes:
    """Return the text of a section without what is known to conform."""
    if section.tag in _LISTS or known.is_judged:
        return enclose(known.shell.text, [part.text for part in known.unjudged.values()])
    return known.text


def _shell(section: Element) -> Element:
    return section if is_comment(section) else shell_of(section)
