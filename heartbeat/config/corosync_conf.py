"""A pure parser and editor for corosync.conf. Edits preserve all other lines.

A value is addressed by a dotted path, such as `quorum.device.model`. The grammar follows corosync.conf(5) and the
behaviour of `corosync -t`.
"""

import hashlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

BYTES_MAX = 1 << 20
LINE_BYTES_MAX = 510
"""The longest line that Corosync can read."""
DEPTH_MAX = 16
REPEATED = frozenset({"node", "interface", "member", "logger_subsys", "logging_daemon"})
"""Sections in which each occurrence is a separate object. Other sections with the same name are merged."""
_NAME = re.compile(r"[\w-]+", re.ASCII)
_BLANKS = " \t\r\n\xa0"
_BYTE_ORDER_MARK = "\ufeff"


class BadConf(ValueError):
    """A syntax error in corosync.conf, or an invalid edit. `line` starts at 1, and is 0 if no line applies."""

    def __init__(self, text: str, line: int = 0) -> None:
        super().__init__(text)
        self.text, self.line = text, line

    def at(self, source: object) -> str:
        """Return the message prefixed with the file name and line number."""
        return f"{source}{f':{self.line}' if self.line else ''}: {self.text}"


@dataclass(frozen=True, slots=True)
class Entry:
    """A `key: value` line of corosync.conf."""

    key: str
    value: str
    line: int


@dataclass(slots=True)
class Section:
    """A section of corosync.conf, such as `totem { ... }`.

    `line` and `end` are its first and last line numbers. The whole file is represented by a section without a name.
    """

    name: str
    line: int
    end: int = 0
    entries: list[Entry] = field(default_factory=list)
    sections: list[Section] = field(default_factory=list)

    def below(self, path: str) -> list[Section]:
        """Return all subsections that match a dotted path, such as `nodelist.node`, in file order."""
        found = [self]
        for name in filter(None, path.split(".")):
            found = [each for section in found for each in section.sections if each.name == name]
        return found

    def all(self, path: str) -> list[str]:
        """Return all values that match a dotted path, such as `nodelist.node.name`."""
        place, _, key = path.rpartition(".")
        return [entry.value for section in self.below(place) for entry in section.entries if entry.key == key]

    def get(self, path: str, default: str = "") -> str:
        """Return the effective value at a dotted path, which is the last one in the file."""
        return next(reversed(self.all(path)), default)

    def paths(self) -> Iterator[tuple[str, str]]:
        """Yield the dotted path and value of every entry."""
        yield from ((entry.key, entry.value) for entry in self.entries)
        for section in self.sections:
            yield from ((f"{section.name}.{path}", value) for path, value in section.paths())


def decoded(data: bytes) -> str:
    """Decode file content losslessly, so that `encoded` restores bytes that are not valid UTF-8."""
    return data.decode(errors="surrogateescape")


def encoded(text: str) -> bytes:
    """Convert text from `decoded` back to the original bytes."""
    return text.encode(errors="surrogateescape")


def readable(text: str) -> str:
    """Return the text for display, with a replacement character for each invalid byte."""
    return encoded(text).decode(errors="replace")


def parse(text: str) -> Section:
    """Parse corosync.conf and return the root section. Raises BadConf."""
    if len(text) > BYTES_MAX:
        raise BadConf(f"the file is larger than {BYTES_MAX >> 20} MiB")
    if "\0" in text:
        raise BadConf("the file contains a NUL byte; save it as UTF-8", text.count("\n", 0, text.index("\0")) + 1)
    within, lines = [Section("", 0)], _lines(text.removeprefix(_BYTE_ORDER_MARK))
    for number, line in enumerate(lines, 1):
        words = line.strip(_BLANKS)
        if "\r" in words and len(lines) == 1:
            raise BadConf("Corosync cannot read CR line endings; save the file with LF line endings", number)
        if not words or words.startswith("#"):
            continue
        if "{" in words:
            within.append(_opened(words, number, within))
        elif ":" in words:
            key, _, value = words.partition(":")
            within[-1].entries.append(Entry(key.strip(_BLANKS), value.strip(_BLANKS), number))
        elif words != "}":
            raise BadConf(f"'{words[:80]}': expected 'NAME: VALUE', 'SECTION {{' or '}}'", number)
        elif len(within) == 1:
            raise BadConf("unmatched '}'", number)
        else:
            within.pop().end = number
    if len(within) > 1:
        raise BadConf(f"the section '{within[-1].name}' is not closed: expected '}}'", within[-1].line)
    within[0].end = len(lines) + 1
    return within[0]


def _opened(words: str, number: int, within: list[Section]) -> Section:
    name, _, rest = words.partition("{")
    section = Section(name.rstrip(_BLANKS + ":"), number)
    if rest or not section.name:
        raise BadConf(f"'{words[:80]}': expected 'SECTION {{' on a line of its own", number)
    if len(within) > DEPTH_MAX:
        raise BadConf(f"the section '{section.name}' is nested more than {DEPTH_MAX} levels deep", number)
    within[-1].sections.append(section)
    return section


def config_digest(root: Section) -> bytes:
    """Return a digest of the configuration that ignores comments, layout and the order of values."""

    def content(section: Section) -> object:
        values = {entry.key: entry.value for entry in section.entries}
        inner = sorted(section.sections, key=lambda each: each.name)
        return section.name, sorted(values.items()), [content(each) for each in inner]

    return hashlib.sha256(ascii(content(root)).encode()).digest()


# Editing. Each function returns a new text. A `Section` argument must have been parsed from the same text.


def with_value(text: str, path: str, value: str, index: int | None = None) -> str:
    """Return the text with a value set, creating missing sections.

    `index` selects one of several repeated sections, such as nodes. Raises BadConf.
    """
    if not all(map(_NAME.fullmatch, path.split("."))) or "." not in path:
        raise BadConf(f"'{path}' is not a valid path: expected SECTION.NAME, such as totem.token")
    place, _, key = path.rpartition(".")
    root = parse(text)
    sections = root.below(place)
    if index is not None and not 0 <= index < len(sections):
        raise BadConf(f"there is no {place} section with index {index}: the file has {len(sections)}, numbered from 0")
    if index is not None:
        return with_entry(text, sections[index], key, value)
    if not sections:
        return with_value(_with_parent_sections(text, place), path, value)
    if len(sections) > 1 and REPEATED & set(place.split(".")):
        raise BadConf(
            f"there are {len(sections)} {place} sections: select one by adding its index after the value (0 "
            "is the first)"
        )
    return with_entry(text, next((each for each in reversed(sections) if each.all(key)), sections[-1]), key, value)


def _with_parent_sections(text: str, place: str) -> str:
    above, _, name = place.rpartition(".")
    outer = parse(text).below(above)
    return (
        with_section(text, outer[-1], name, {})
        if outer
        else _with_parent_sections(_with_parent_sections(text, above), place)
    )


def with_entry(text: str, section: Section, key: str, value: str) -> str:
    """Return the text of corosync.conf with `key` set to `value` in `section`.

    An existing entry is replaced, and a new one is appended. Raises BadConf.
    """
    lines, said = _lines(text), _format_entry(key, value)
    present = [entry for entry in section.entries if entry.key == key]
    for entry in present:
        old = lines[entry.line - 1]
        lines[entry.line - 1] = _indent(old) + said + old[len(old.rstrip("\r\n")) :]
    if present:
        return "".join(lines)
    behind = section.entries[-1].line if section.entries else section.line
    return _inserted(lines, behind, [_inner_indent(lines, section) + said])


def with_section(text: str, outer: Section, name: str, values: Mapping[str, str]) -> str:
    """Return the text of corosync.conf with a new section called `name` inside the section `outer`.

    It follows the last section of the same name or, if there is none, goes at the end of `outer`. Raises BadConf.
    """
    lines = _lines(text)
    indent = _inner_indent(lines, outer)
    inner = indent + _step(lines)
    new = [f"{indent}{name} {{", *(inner + _format_entry(*each) for each in values.items()), f"{indent}}}"]
    alike = outer.below(name)
    behind = alike[-1].end if alike else outer.end - 1
    is_apart = not outer.name and behind and lines[behind - 1].strip()
    return _inserted(lines, behind, ["", *new] if is_apart else new)


def without_value(text: str, path: str) -> str:
    """Return the text with all values at a dotted path removed. Raises BadConf."""
    place, _, key = path.rpartition(".")
    gone = {entry.line for each in parse(text).below(place) for entry in each.entries if entry.key == key}
    return "".join(line for number, line in enumerate(_lines(text), 1) if number not in gone)


def without_section(text: str, section: Section) -> str:
    """Return the text with a section and its content removed."""
    lines = _lines(text)
    return "".join((*lines[: section.line - 1], *lines[section.end :]))


def _format_entry(key: str, value: str) -> str:
    line = f"{key}: {value}"
    if not value.strip() or not value.isprintable() or "{" in value:
        raise BadConf(f"invalid value {value[:80]!r} for {key}: expected one line of text without '{{'")
    if len(encoded(line)) > LINE_BYTES_MAX - 4 * DEPTH_MAX:
        raise BadConf(f"the value of {key} exceeds Corosync's maximum line length")
    return line


def _lines(text: str) -> list[str]:
    """Split the text at newline characters only, keeping the line endings."""
    return re.findall(r"[^\n]*\n|[^\n]+", text)


def _inserted(lines: list[str], behind: int, new: list[str]) -> str:
    end = "\r\n" if lines and lines[0].endswith("\r\n") else "\n"
    before = "".join(lines[:behind])
    before += end if before and not before.endswith("\n") else ""
    return "".join((before, *(line + end for line in new), *lines[behind:]))


def _indent(line: str) -> str:
    return line[: len(line) - len(line.lstrip(" \t"))]


def _inner_indent(lines: list[str], section: Section) -> str:
    inner: list[Entry | Section] = [*section.entries, *section.sections]
    if inner:
        return _indent(lines[inner[0].line - 1])
    return _indent(lines[section.line - 1]) + _step(lines) if section.name else ""


def _step(lines: list[str]) -> str:
    """Return one level of indentation as used in the file."""
    return next((_indent(line) for line in lines if line.strip() and _indent(line)), "    ")
