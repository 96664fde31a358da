"""Read cluster.conf elements, tracking which elements and attributes have been converted."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from cib.tree.xml import Element, children, tag_of
from manage.configuration.language.quoting_and_highlighting import always_quoted
from manage.importers.proposal import NotImported, Place, PreviewNote, Verdict
from manage.importers.proposal_builder import ProposalBuilder, format_pairs

_YES, _NO = ("1", "yes", "on", "true"), ("0", "no", "off", "false")
_SECONDS = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86_400, "w": 604_800, "y": 31_536_000}
_SPAN = re.compile(r"([0-9]{1,9})([smhdwy]?)")
_CRM_KEYWORDS = ("meta", "params", "op", "rule", "utilization", "attributes", "operations", "fencing_topology")


class Tag:
    """A cluster.conf element that tracks which attributes the importer has read, so that the rest can be reported.

    Empty attributes are ignored. The luci web interface often writes them.
    """

    def __init__(self, element: Element, file: str) -> None:
        self.name = tag_of(element)
        self.place = Place(file, element.sourceline or 0)
        self.values = {str(name): str(value) for name, value in element.attrib.items() if value.strip()}
        self.children = [Tag(child, file) for child in children(element)]
        self.is_used = False
        self.is_named = False
        """Whether another element refers to this definition."""
        self._read: set[str] = set()

    def error(self, text: str) -> NotImported:
        """Return an import error that includes this element's name and line."""
        return NotImported((self.place, f"<{self.name}>: {text}"))

    def below(self, *path: str) -> list[Tag]:
        """Return the descendants at a path of tag names.

        The elements along the path are not reported as unconverted.
        """
        self.is_used = True
        found = [child for child in self.children if child.name == path[0]]
        return [tag for child in found for tag in child.below(*path[1:])] if path[1:] else found

    def text(self, name: str, default: str = "") -> str:
        """Return an attribute's value, and record that the importer has used it."""
        self.is_used = True
        self._read.add(name)
        value = self.values.get(name, default)
        if len(value.splitlines()) > 1 or value.rstrip(" ") != value.rstrip():
            raise self.error(f"{name} has a line break or another control character")
        return value

    def needed(self, name: str) -> str:
        """Return a required attribute. Raises NotImported if it is missing."""
        if name not in self.values:
            raise self.error(f"expected the attribute {name}")
        return self.text(name).strip()

    def choice(self, name: str, words: tuple[str, ...], default: str) -> str:
        """Return an attribute in lower case. Raises NotImported unless it is one of `words`."""
        value = self.text(name, default).strip().lower()
        if value not in words:
            raise self.error(f'{name}="{value}": expected one of {", ".join(words)}')
        return value

    def flag(self, name: str, default: bool = False) -> bool:
        """Return a boolean attribute."""
        return self.choice(name, (*_NO, *_YES), str(int(default))) in _YES

    def number(self, name: str) -> int:
        """Return an integer attribute, or 0 if it is missing."""
        value = self.text(name, "0").strip()
        if not re.fullmatch(r"-?[0-9]{1,9}", value):
            raise self.error(f'{name}="{value}": expected a whole number')
        return int(value)

    def seconds(self, name: str) -> int:
        """Return a duration attribute (90, 5m, 1h30m) in seconds, or 0 if it is missing."""
        value = self.text(name, "0").strip().lower()
        if _SPAN.sub("", value):
            raise self.error(f'{name}="{value}": expected seconds, or a time such as 5m or 1h30m')
        return sum(int(count) * _SECONDS[unit] for count, unit in _SPAN.findall(value))

    def mark_handled(self, *names: str) -> None:
        """Exclude the named attributes from the list of unconverted settings.

        Without names, exclude the whole element.
        """
        self.is_used = True
        self._read.update(names or self.values)
        for child in () if names else self.children:
            child.mark_handled()

    def unconverted(self) -> Iterator[PreviewNote]:
        """Yield a note for the import preview about each element or attribute that the importer did not use.

        The notes omit attribute values, which may be passwords.
        """
        if not self.is_used:
            if self.values or self.children:
                named = f' name="{self.values["name"]}"' if "name" in self.values else ""
                yield PreviewNote(Verdict.NO_COUNTERPART, self.place, f"<{self.name}{named}>")
            return
        if unread := [name for name in self.values if name not in self._read]:
            yield PreviewNote(Verdict.NO_COUNTERPART, self.place, f"{', '.join(unread)} of <{self.name}>")
        for child in self.children:
            yield from child.unconverted()


def new_builder(node_names: Iterable[str], local_nodes: Iterable[str]) -> ProposalBuilder:
    """Create the `ProposalBuilder` that collects the results of a cluster.conf import.

    Generated IDs never equal a node name or crm keyword, but they deliberately ignore the IDs in the CIB. The same file
    therefore always produces the same IDs, so importing it twice fails with an ID conflict.
    """
    return ProposalBuilder(_to_id, (*node_names, *_CRM_KEYWORDS), local_nodes)


def _to_id(name: str) -> str:
    stem = re.sub(r"[^A-Za-z0-9_.]+", "-", name).strip("-")
    # `crm resource clear` deletes constraints whose IDs start with cli-, and a service's ID starts those of its own.
    return stem if stem[:1].isalpha() and not re.match(r"cli-(ban|prefer|standby)", stem) else f"service-{stem}"


def by_name(tags: Iterable[Tag]) -> dict[str, Tag]:
    """Index elements by their lower-case `name`. Raises NotImported for a duplicate."""
    found: dict[str, Tag] = {}
    for tag in tags:
        name = tag.needed("name")
        if (first := found.setdefault(name.lower(), tag)) is not tag:
            raise tag.error(f"the name '{name}' is already used on line {first.place.line}")
    return found


def note_unused(definitions: Iterable[Tag], builder: ProposalBuilder) -> None:
    """Add a preview note for each definition that is never referenced."""
    for tag in definitions:
        if not tag.is_named:
            tag.mark_handled()
            builder.note(Verdict.NO_COUNTERPART, tag.place, f"an unused <{tag.name}>")


def pairs(keyword: str, values: Mapping[str, str]) -> str:
    """Format ` keyword name="value" ...` for a crm line, or return an empty string if all values are empty."""
    words = format_pairs({name: value for name, value in values.items() if value}, always_quoted)
    return f" {keyword} {words}" if words else ""
