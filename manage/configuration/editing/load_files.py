"""Read configuration files in crm syntax or XML for loading into a working copy."""

from __future__ import annotations

import shlex

from msgspec import Struct

from cib.tree.xml import Element, MalformedXml, clone, parse_xml, strip_text, tag_of
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError
from manage.common.secrets_in_lines import masked_message
from manage.configuration.editing.load_objects import update_from_xml
from manage.configuration.editing.masked_secrets import unmask_all
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.keywords import is_object_word
from manage.configuration.language.line_continuation import line_at, logical_lines
from manage.configuration.language.parse import parse_line
from manage.configuration.language.parsed_objects import ConfigurationObject


def load_xml(copy: WorkingCopy, data: bytes, name: str, method: str = "replace") -> None:
    """Load a CIB into a working copy, updating objects or replacing the whole configuration. Raises Failure."""
    load_configuration(copy, configuration_of(data, name), method)


def load_configuration(copy: WorkingCopy, source: Element, method: str) -> None:
    """Load a standalone `configuration` element into a working copy, updating or replacing the existing objects."""
    if method == "update":
        update_from_xml(copy, source, [])
        return
    ours, theirs = copy.root.find("nodes"), source.find("nodes")
    if ours is not None and theirs is not None and not len(theirs):
        source.replace(theirs, clone(ours))  # `replace` keeps the nodes, which `save` may have left out
    replace_keeping_secrets(copy, source)


def replace_keeping_secrets(copy: WorkingCopy, source: Element) -> None:
    """Replace the whole configuration with `source`, whose masked secrets keep their current values."""
    previous = copy.root
    copy.replace_configuration(source)
    unmask_all(copy.document, previous)


def configuration_of(data: bytes, name: str) -> Element:
    """The `configuration` element of a document. Raises Failure."""
    try:
        element = parse_xml(data, name)
    except MalformedXml as error:
        text = data.decode(errors="replace")  # The parser quotes the word after an unescaped & or quotation mark.
        position, _, problem = str(error).rpartition(": ")
        problem = masked_message(problem, text, 0, len(text))
        raise Failure(exit_codes.ERROR, f"not well-formed XML: {position}: {problem}") from None
    source = element if element.tag == "configuration" else element.find("configuration")
    if source is None:
        wanted = "expected a <cib> or <configuration> element"
        raise Failure(exit_codes.ERROR, f"{name}: {wanted}, found <{tag_of(element)}>")
    strip_text(source)
    return clone(source)


_COMMANDS = ("commit", "verify", "configure", "exit", "quit", "bye", "end", "up", "cd", "modgroup", "delete", "erase",
             "rename", "show", "save", "load")  # fmt: skip
"""Shell commands that indicate that a file is a crm script, not a configuration."""


_PARTS = ("params", "meta", "op", "operations", "utilization", "attributes", "rule")
ERRORS_MAX = 10
"""Parsing stops after this many invalid lines, because the file is probably not a configuration."""


class LoadedObject(Struct, frozen=True):
    """A parsed object with its line number and the comments above it."""

    line: int
    thing: ConfigurationObject
    remarks: tuple[str, ...] = ()


def parse_text(text: str, source: str) -> list[LoadedObject]:
    """Parse a configuration in crm syntax. Raises a Failure that lists the first invalid lines."""
    entries: list[LoadedObject] = []
    remarks: list[str] = []
    problems: list[list[str]] = []
    for number, line in logical_lines(text):
        if len(problems) == ERRORS_MAX:
            problems.append([f"{source}:{number}: stopped after {ERRORS_MAX} errors: is this file in crm syntax?"])
            break
        if line.lstrip().startswith("#"):
            remarks.append(line.strip())
            continue
        if line.split()[0] in _COMMANDS:
            way = f"to execute a file of commands, run 'crm configure <{shlex.quote(source)}'"
            problems.append([f"{source}:{number}: '{line.split()[0]}' is a command, not an object definition: {way}"])
            continue
        try:
            entries.append(LoadedObject(number, parse_line(line), tuple(remarks)))
        except LanguageError as error:
            place = line_at(text, number, error.start)
            hint = _hint(line[max(error.start, 0) : error.end], is_first=place == number)
            problems.append([f"{source}:{place}: {error}{hint}", *error.details])
        remarks = []
    if problems:
        sentence = f"{source} has syntax errors; nothing was loaded"
        raise Failure(exit_codes.ERROR, sentence, tuple(line for problem in problems for line in problem))
    if remarks and entries:
        last = entries.pop()  # Attach trailing comments to the last object.
        entries.append(LoadedObject(last.line, last.thing, (*last.remarks, *remarks)))
    return entries


def _hint(word: str, is_first: bool) -> str:
    """Return a hint if a syntax error is probably caused by a missing or misplaced backslash."""
    if word.startswith("\\"):
        return " (a backslash continues a line only if it is the last character)"
    if not is_first and is_object_word(word):
        return " (the previous line ends in a backslash, so this line continues it)"
    if is_first and (word in _PARTS or "=" in word):
        return " (if this line continues the object above, end the previous line with a backslash)"
    return ""
