"""Creates or edits a configuration object through a form, crm syntax or XML."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

from msgspec import Struct
from msgspec.structs import replace

from cib.tree.xml import Element
from cib.values.scalars import is_name
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.comments import comment_lines
from manage.configuration.editing.load_objects import replace_objects
from manage.configuration.editing.sections import kind_of, object_id
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import (
    AttributeSet,
    Colocation,
    ConfigurationObject,
    Container,
    Location,
    Order,
    Primitive,
    Properties,
    RawXml,
)
from manage.configuration.language.xml_conversion import write
from manage.frontend.drafts.agent_metadata import agent_named
from manage.frontend.drafts.constraint_forms import constraint_parts
from manage.frontend.drafts.delete_and_revert import remove
from manage.frontend.drafts.form_fields import Field, FieldGroup
from manage.frontend.drafts.forms import MetadataLookup, filled, form_of, parse_element
from manage.frontend.drafts.resource_forms import free_name
from manage.frontend.drafts.text_editing import (
    add_lines,
    lines_of,
    object_of,
    replace_from_text,
    replace_from_xml,
    whole_text,
    xml_of_object,
)

SETS = ("property", "rsc_defaults", "op_defaults")
NEW_KINDS = ("primitive", "group", "clone", "location", "colocation", "order", *SETS, "text", "all")
VIEWS = ("form", "text", "xml")


class EditTarget(Struct, frozen=True):
    """Identifies the object to edit: an existing one by name, or a new one by type."""

    object: str = ""
    kind: str = ""
    agent: str = ""
    """The agent of a new primitive."""


class OpenedObject(Struct, frozen=True):
    """A configuration object opened in the console's editor.

    `element` is its XML, or None for a new object. `thing` is its parsed form, or None if crm syntax cannot express it.
    """

    element: Element | None
    thing: ConfigurationObject | None
    is_all: bool = False
    """Whether the whole configuration is being edited as text."""

    @property
    def name(self) -> str:
        """Return the object's ID, or "" for a new object."""
        return object_id(self.element) if self.element is not None else ""

    @property
    def kind(self) -> str:
        """Return the object's crm keyword, or "" for a new object."""
        return kind_of(self.element) if self.element is not None else ""


def open_object(copy: WorkingCopy, subject: EditTarget, known: MetadataLookup) -> OpenedObject:
    """Open an existing object or prepare a new one. Raise Failure for an unknown name or type."""
    if subject.object:
        element = object_of(copy, subject.object)
        return OpenedObject(element, parse_element(element))
    kind = subject.kind
    if kind not in NEW_KINDS:
        text = f"there is no form for '{kind}'{did_you_mean(kind, NEW_KINDS)}; expected {', '.join(NEW_KINDS)}"
        raise Failure(exit_codes.USAGE, text)
    if kind in SETS:
        there = next((each for each in copy.objects() if kind_of(each) == kind), None)
        return OpenedObject(there, Properties(kind, AttributeSet(kind)) if there is None else parse_element(there))
    if kind in ("text", "all"):
        return OpenedObject(None, None, kind == "all")
    if kind == "primitive":
        agent = agent_named(subject.agent)
        name = free_name(agent.type.lower().rpartition("/")[2].replace("@", "-"), copy.names())
        return OpenedObject(None, Primitive(name if is_name(name) else "service", agent))
    name = free_name(kind, copy.names())
    new: dict[str, ConfigurationObject] = {
        "group": Container("group", name, ()),
        "clone": Container("clone", name, ()),
        "location": Location(name, score="INFINITY"),
        "colocation": Colocation(name, "INFINITY"),
        "order": Order(name),
    }
    return OpenedObject(None, new[kind])


def form(copy: WorkingCopy, subject: OpenedObject, known: MetadataLookup) -> list[FieldGroup]:
    """Return the sections of the web form for editing a configuration object, or an empty list if no form supports it.

    For a new object, the first field asks for its name.
    """
    thing = subject.thing
    if subject.element is not None:
        return form_of(copy, thing, known)
    is_constraint = isinstance(thing, (Location, Colocation, Order))
    parts = constraint_parts(thing) if isinstance(thing, (Location, Colocation, Order)) else []
    parts = parts if is_constraint else form_of(copy, thing, known)
    if thing is None or isinstance(thing, Properties):
        return parts
    name = Field("id", "name", getattr(thing, "id", ""), "name", required=True)
    name.about = "Use letters, digits, '_', '-' and '.'. The name cannot start with a digit."
    return [FieldGroup("", [name]), *parts]


def lines(copy: WorkingCopy, subject: OpenedObject) -> str:
    """Return a configuration object in crm syntax. For a new object, return the initial text for the user to edit."""
    if subject.is_all:
        return whole_text(copy)
    if subject.element is not None:
        return lines_of(copy, [subject.element])
    return f"{write(subject.thing).strip()}\n" if subject.thing is not None else ""


def xml(subject: OpenedObject) -> str:
    """Return an object as XML, or "" for a new object."""
    return xml_of_object(subject.element) if subject.element is not None else ""


def content_digest(copy: WorkingCopy, subject: OpenedObject) -> str:
    """Return a hash of the existing objects that an editor shows, with secrets masked. Return "" for none."""
    text = _shown(copy, subject, "text")
    return hashlib.sha256(text.encode()).hexdigest()[:32] if text else ""


def _shown(copy: WorkingCopy, subject: OpenedObject, view: str) -> str:
    if subject.element is None and not subject.is_all:
        return ""
    return lines(copy, subject) if view == "text" else xml(subject)


def _plain(text: str) -> str:
    """Normalise the line endings and surrounding whitespace of submitted text."""
    return text.replace("\r\n", "\n").strip()


def save(copy: WorkingCopy, subject: OpenedObject, view: str, given: Mapping[str, str]) -> None:
    """Create, update or remove an object according to the submitted data. Raises LanguageError or Failure."""
    there = subject.element
    if view == "remove":
        remove(copy, subject.name)
        return
    if view in ("text", "xml") and _plain(given.get("text", "")) == _plain(_shown(copy, subject, view)):
        return  # Saving unchanged text would only reformat the object.
    if view == "text":
        if there is None and not subject.is_all:
            add_lines(copy, given.get("text", ""))
        else:
            replace_from_text(copy, given.get("text", ""), copy.objects() if there is None else [there])
        return
    if view == "xml":
        replace_from_xml(copy, given.get("text", ""), there)
        return
    if subject.thing is None or isinstance(subject.thing, RawXml):
        raise LanguageError("", f"{subject.name or 'this object'} has no editing form: edit it as text")
    thing = filled(subject.thing, given)
    if there is not None and thing != subject.thing:
        replace_objects(copy, [there], [thing], [comment_lines(there)])
    if there is not None:
        return
    if not isinstance(thing, Properties):
        name = given.get("id", getattr(thing, "id", "")).strip()
        if not is_name(name):
            raise LanguageError("", f"'{name}' is not a valid name: expected letters, digits, '_', '-' and '.'")
        thing = replace(thing, id=name)
    with copy.atomic():
        copy.put(thing)
