"""Read a file that declares a whole configuration, in crm syntax, XML or JSON."""

from __future__ import annotations

from collections import Counter

from cib.access.new_masks import new_masks
from cib.tree.xml import Element, add_element, children, clone, descendants, parse_xml, shell_of, tag_of
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError
from manage.common.text_files import is_xml, text_of
from manage.configuration.editing.from_json import configuration_from_json, is_json, lines_of_ids
from manage.configuration.editing.load_files import LoadedObject, configuration_of, parse_text
from manage.configuration.editing.load_objects import define_objects
from manage.configuration.editing.masked_secrets import unmask_all
from manage.configuration.editing.sections import (
    REQUIRED_SECTIONS,
    SECTION_ORDER,
    configuration_in,
    object_id,
    objects_of,
)
from manage.configuration.editing.value_owners import PROCEDURE_SETS
from manage.configuration.editing.working_copy import WorkingCopy, name_of
from manage.configuration.language.parsed_objects import Node, RawXml
from manage.configuration.language.typo_warnings import warnings_for_object


class DeclaredFile:
    """A parsed configuration file. Its methods raise Failure with the position of the error."""

    def __init__(self, data: bytes, name: str) -> None:
        self.name = name
        self._entries: list[LoadedObject] = []
        self._configuration: Element | None = None
        if is_xml(data):
            self._configuration = configuration_of(data, name)
            elements = reversed(list(descendants(self._configuration)))
            self._lines = {object_id(each) or tag_of(each): each.sourceline or 0 for each in elements}
        elif is_json(text := text_of(data, name)):
            self._configuration, self._lines = configuration_from_json(text, name), lines_of_ids(text)
        else:
            self._entries = parse_text(text, name)
            self._lines = {name_of(each.thing): each.line for each in reversed(self._entries)}
        if self._configuration is not None:
            self._check_structure(self._configuration)
        if not (self._entries if self._configuration is None else objects_of(self._configuration)):
            raise self.error("", "the file contains no objects. To empty the configuration, run 'crm configure erase'")
        self.warnings = [text for each in self._entries for text in warnings_for_object(each.thing)]

    def line_of(self, name: str) -> int:
        """Return the line that defines an object, or 0 if it is unknown."""
        return self._lines.get(name, 0) if name else 0

    def error(self, name: str, problem: str) -> Failure:
        """Return the error for a problem with the object `name`."""
        line = self.line_of(name)
        return Failure(exit_codes.ERROR, f"{self.name}{f':{line}' if line else ''}: {problem}")

    def build(self, cib: Element) -> WorkingCopy:
        """Return a working copy of the CIB whose configuration consists of the objects in this file.

        Node names, generated IDs and the real values of masked secrets are taken from the current CIB, `cib`.
        """
        current, empty = configuration_in(cib), shell_of(cib)
        if self._configuration is not None:
            empty.append(clone(self._configuration))
            declared = WorkingCopy(empty)
        else:
            declared = self._build_entries(empty, current)
        unmask_all(declared.document, current)
        for report in new_masks(current, declared.root):
            raise self.error(report.id, report.sentence())
        return declared

    def _build_entries(self, empty: Element, current: Element) -> WorkingCopy:
        things = [each.thing for each in self._entries]
        configuration = add_element(empty, "configuration")
        sections = {name: add_element(configuration, name) for name in REQUIRED_SECTIONS}
        former = {object_id(each): each for each in objects_of(current) if each.tag != "node"}
        raw = (parse_xml(each.text) for each in things if isinstance(each, RawXml))
        listed = {each.name for each in things if isinstance(each, Node)}
        listed |= {object_id(each) for each in raw if each.tag == "node"}
        for node in current.iterfind("nodes/node"):
            if (name := object_id(node)) not in listed:
                # A fencing topology without targets applies to every node.
                add_element(sections["nodes"], "node", id=name, uname=name)
            elif name not in former:
                # A drill deletes its attribute set, so the file's attributes must not inherit that set's ID.
                former[name] = shell_of(node)
                former[name].extend(
                    clone(each) for each in children(node) if not each.get("id", "").startswith(PROCEDURE_SETS)
                )
        declared = WorkingCopy(empty)
        try:
            define_objects(declared, things, [each.remarks for each in self._entries], former)
        except LanguageError as error:
            line = next((each.line for each in self._entries if each.thing is error.about), 0)
            raise Failure(exit_codes.ERROR, f"{self.name}:{line}: {error}", error.details) from None
        return declared

    def _check_structure(self, configuration: Element) -> None:
        """Reject an XML configuration that has an unknown, missing or repeated section, or defines an object twice.

        The later comparison with the CIB would not detect these errors.
        """
        sections = Counter(map(tag_of, children(configuration)))
        for name in (*sections, *REQUIRED_SECTIONS):
            if name not in SECTION_ORDER:
                raise self.error(name, f"unknown section <{name}>: expected one of {', '.join(SECTION_ORDER)}")
            if sections[name] != 1:
                raise self.error(name, f"expected one section <{name}>, found {sections[name]}")
        for (_, name), count in Counter((each.tag, each.get("id", "")) for each in objects_of(configuration)).items():
            if count > 1 and name:
                raise self.error(name, f"'{name}' is defined twice")
