"""Caches the text, ids and validity of each configuration element, so that small changes stay cheap.

A part is a direct child of a section. The digest, text and validity of the configuration are assembled from its parts,
and only changed parts are processed again.
"""

from __future__ import annotations

from cib.document import Document, enclose
from cib.errors import ParseError
from cib.schema import conforms
from cib.tree.digest import canonical, configuration_digest
from cib.tree.schema_versions import NONE, schema_names, version_of
from cib.tree.xml import Element, is_comment, parse, serialise, shell_of, shell_text
from cib.validation.id_integrity import names_in, version_problems

_LISTS = frozenset({"resources", "constraints"})
"""Sections that every schema version defines as lists, so that each child can be validated alone.

The other sections are small, and are validated as a whole when they change.
"""


class _Part:
    """Cached data about one configuration element: its XML text, the ids that it defines and the ids that it refers to.

    The children of a CIB section are cached separately from the section.
    """

    __slots__ = ("canonical", "ids", "references", "text")

    def __init__(self, element: Element, ids: tuple[str, ...], references: tuple[str, ...]) -> None:
        self.text = serialise(element)
        self.canonical = canonical(element, self.text)
        self.ids = ids
        self.references = references


class _Section:
    """The cached XML text of one configuration section and of each of its children.

    The text of the whole section is rebuilt on demand after a change.
    """

    __slots__ = ("_canonical", "_text", "is_judged", "parts", "shell", "unjudged")

    def __init__(self, shell: _Part) -> None:
        self.shell = shell
        self.parts: dict[Element, _Part] = {}
        self.unjudged: dict[Element, _Part] = {}
        """The parts that have not been validated against the schema yet."""
        self.changed()

    def changed(self) -> None:
        """Invalidate the section's cached text and validity."""
        self.is_judged = False
        self._text = self._canonical = b""

    @property
    def text(self) -> bytes:
        """The whole section, serialised on one line."""
        if not self._text:
            self._text = enclose(self.shell.text, [part.text for part in self.parts.values()])
        return self._text

    @property
    def canonical(self) -> bytes:
        """The section's canonical text for digests, which is usually identical to `text`."""
        if not self._canonical:
            parts = self.parts.values()
            if self.shell.canonical is self.shell.text and all(part.canonical is part.text for part in parts):
                self._canonical = self.text
            else:
                self._canonical = enclose(self.shell.canonical, [part.canonical for part in parts])
        return self._canonical


class ConfigurationParts:
    """Caches a configuration's XML text, digest and validity, and recomputes only the parts that change.

    Edit the document only through `Tree` methods, or the cache will miss the change.
    """

    def __init__(self, document: Document) -> None:
        self.document = document
        self._reset()
        document.watcher = self._touched

    def _reset(self) -> None:
        self._configuration = self.document.section("configuration")
        self._sections: dict[Element, _Section] = {}
        self._frame_changed = True
        self._changed_sections: dict[Element, None] = {}
        self._changed_parts: dict[Element, Element] = {}
        """Maps each changed part to its section."""
        self._claim = self.document.root.get("validate-with", "")
        self._owners: dict[str, int] = {}
        self._wanted: dict[str, int] = {}
        self._taken_twice = 0
        """The number of duplicate ids."""
        self._missing = 0
        """The number of referenced ids that do not exist."""
        self._size = 0

    def move_to(self, document: Document) -> None:
        """Move this configuration into `document`, replacing the one there, and keep the cached results."""
        configuration, replaced = self._configuration, document.section("configuration")
        assert configuration is not None
        assert replaced is not None
        self.document.watcher = document.watcher = None
        document.exchange(replaced, configuration)
        document.watcher = self._touched
        self.document = document

    # Properties of the whole configuration

    def digest(self) -> str:
        """Return the same value as `Document.configuration_digest`, using the cache."""
        self._refresh()
        return configuration_digest(self.document.root, self._enclosed(canonical_text=True))

    def text(self) -> bytes:
        """Return the same text as `Document.to_compact_disk_bytes`, using the cache."""
        self._refresh()
        return self.document.to_compact_disk_bytes(self._enclosed(canonical_text=False))

    @property
    def size(self) -> int:
        """The approximate size of the configuration in bytes."""
        self._refresh()
        return self._size

    @property
    def unvalidated_bytes(self) -> int:
        """The size of the resources and constraints that `is_valid` still has to validate."""
        self._refresh()
        lists = [known for section, known in self._sections.items() if section.tag in _LISTS]
        return sum(len(part.text) for known in lists for part in known.unjudged.values())

    def is_valid(self) -> bool:
        """Return whether the configuration is valid. If not, call `cib.schema.validate` for the details."""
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
            # The nesting exceeds the parser's depth limit.
            return False
        if not conforms(frame, claim):
            return False
        self._mark_all_validated()
        return True

    def mark_valid(self) -> None:
        """Mark the current document as valid, because it was validated elsewhere."""
        self._refresh()
        self._mark_all_validated()

    def _mark_all_validated(self) -> None:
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
        """Return a reduced CIB for validation, without the status and the elements already known to be valid.

        Parsing the cached texts is faster than copying elements.
        """
        root = self.document.root
        inside: list[bytes] = []
        last = len(root) - 1
        for position, child in enumerate(root):
            if child is self._configuration:
                inside.append(enclose(shell_text(child), [_unvalidated_text(*each) for each in self._sections.items()]))
            elif not (position == last and child.tag == "status" and not child.attrib):
                inside.append(serialise(child))
        return parse(enclose(shell_text(root), inside), "the configuration")

    # Change tracking

    def _touched(self, element: Element) -> None:
        """Record that an element's attributes or children changed."""
        part = section = below = None
        current = element
        while (parent := current.getparent()) is not None:
            part, section, below = section, below, current
            current = parent
        if current is not self.document.root or below is None:
            # The `configuration` element itself may have been replaced.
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
        """Update the cache for the elements that changed since the last call."""
        document = self.document
        claim = document.root.get("validate-with", "")
        if claim != self._claim or document.section("configuration") is not self._configuration:
            # The schema version determines which attributes are ids.
            self._reset()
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
        """Add a cached element to the configuration's size, id and reference counts.

        With `by` -1, subtract it instead.
        """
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


def _unvalidated_text(section: Element, known: _Section) -> bytes:
    """Return the XML text of a section without the children that are already known to be valid."""
    if section.tag in _LISTS or known.is_judged:
        return enclose(known.shell.text, [part.text for part in known.unjudged.values()])
    return known.text


def _shell(section: Element) -> Element:
    return section if is_comment(section) else shell_of(section)
