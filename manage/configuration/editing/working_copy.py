"""An editable copy of the configuration, with atomic changes, undo and redo."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import cached_property, partial

from msgspec import Struct, field

from cib.configuration import PROPERTY_RULES
from cib.document import Document
from cib.editing.replication_records import discard_record, is_record_set
from cib.patches.diff import compare_by_journal
from cib.tree.elements import JournalEntry
from cib.tree.xml import (
    Element,
    children,
    clone,
    parent_of,
    parse_xml,
    shell_of,
    strip_text,
    tag_of,
    to_line,
    without_status,
)
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.attribute_precedence import has_rule
from manage.configuration.editing.comments import add_comments, copy_inner_comments
from manage.configuration.editing.delete_objects import remove_object
from manage.configuration.editing.dotted_attribute_paths import find_value
from manage.configuration.editing.editable_configuration import EditableConfiguration
from manage.configuration.editing.group_members import set_members
from manage.configuration.editing.inherited_state import InheritedState
from manage.configuration.editing.legacy_options import upgrade_legacy_options
from manage.configuration.editing.masked_secrets import ObjectKey, object_key, unmask
from manage.configuration.editing.merge_options import merge
from manage.configuration.editing.property_synonyms import assigned_properties, update_synonyms
from manage.configuration.editing.raw_xml import check_object_tag, put_element
from manage.configuration.editing.reference_updates import FullScope, ObjectScope, ReferenceUpdater, pattern_changes
from manage.configuration.editing.resource_references import constraints_of, rename_references
from manage.configuration.editing.sections import (
    RESOURCES,
    configuration_in,
    kind_of,
    kind_with_article,
    object_id,
    objects_of,
    outermost,
    primitives,
    section_for,
)
from manage.configuration.language.object_types.acls import to_legacy_acl
from manage.configuration.language.object_types.cluster import DEFAULT_SET_IDS
from manage.configuration.language.object_types.resources import OPERATION
from manage.configuration.language.parse import parse_line, parse_words
from manage.configuration.language.parsed_objects import (
    AclTarget,
    AttributeSet,
    Bundle,
    ConfigurationObject,
    Constraint,
    Container,
    Monitor,
    Node,
    Operation,
    Pair,
    Properties,
    RawXml,
    Role,
    Tag,
    User,
)
from manage.configuration.language.typo_warnings import warnings_for_object
from manage.configuration.language.word_splitting import Word
from manage.configuration.language.xml_building import Context, OpenReference
from manage.configuration.language.xml_conversion import build, read
from manage.configuration.language.xml_reading import NotExpressible

_NAMING_RESOURCES = (Container, Bundle, Constraint, Tag, RawXml)


class Loading(Struct):
    """Temporary state that is kept while several configuration objects are loaded into a working copy together."""

    former: dict[str, Element] = field(default_factory=dict)
    """The previous versions of replaced objects, by name. Redefined objects reuse their internal IDs."""
    exactly: bool = False
    """Whether option sets and nodes are replaced by the loaded text instead of merged with it."""
    unmasks: bool = True
    """Whether masked secrets are restored. If not, the caller must restore them."""
    open_references: list[OpenReference] = field(default_factory=list)
    """References to objects that may be defined later in the text."""


class WorkingCopy(EditableConfiguration):
    """An editable copy of a CIB, together with the original that it was read from.

    Make all changes through the methods of `document`, which records them in a change journal. Each public method
    either succeeds entirely, or raises LanguageError and changes nothing.
    """

    def __init__(
        self, cib: Element, is_running: Callable[[str], bool] | None = None, *, with_status: bool = True
    ) -> None:
        """Copy `cib` for editing.

        The callback `is_running` reports whether a resource is active, so that changes that would orphan it can be
        rejected. If `with_status` is false, the status section is not copied, which is much faster for a large CIB.
        """
        self.base = cib
        copy = clone(cib) if with_status else without_status(cib)
        if not with_status:
            for status in cib.iterchildren("status"):
                copy.append(shell := shell_of(status))
                shell.extend(map(clone, status.iterchildren(PROPERTY_RULES)))
        super().__init__(Document(copy), is_running)
        self.confirmed_removals: set[str] = set()
        """Primitives that were deleted with force or renamed. A commit does not ask again if they are running."""
        self.intent = ""
        """How the history describes the commit, if its diff does not show the purpose."""
        self._pending_comments: list[str] = []
        self.loading: Loading | None = None
        """Set while a bulk load is in progress."""
        self._done: list[tuple[str, int]] = []
        """The undo stack: each command line with the journal position before it."""
        self._undone: list[tuple[str, list[JournalEntry]]] = []
        """The redo stack: each undone command line with the journal entries of its undo."""
        self._noted = 0
        """The journal position after the last recorded command."""
        self._compared: tuple[JournalEntry | None, bool] = None, False
        self._refused: JournalEntry | None = None
        self.earlier: WorkingCopy | None = None
        """The working copy on an older CIB that this one continues. It holds the earlier undo steps."""
        self.later: WorkingCopy | None = None
        """The working copy from which an undo returned to this one. It holds the later redo steps."""

    @classmethod
    def from_bytes(cls, data: bytes, is_running: Callable[[str], bool] | None = None) -> WorkingCopy:
        """Create a working copy from serialised XML. Raises MalformedXml."""
        return cls(parse_xml(data), is_running)

    @classmethod
    def between(cls, base: Element, cib: Element) -> WorkingCopy:
        """Create a working copy whose pending changes turn the configuration of `base` into the one in `cib`."""
        copy = cls(base)
        copy.document.set_attributes(copy.cib, cib.items())
        copy.replace_configuration(clone(configuration_in(cib)))
        return copy

    @property
    def changed(self) -> bool:
        """Whether the working copy differs from the original CIB."""
        if self._compared[0] is not self.document.last_entry:
            self._compared = self.document.last_entry, bool(compare_by_journal(self.base, self.document))
        return self._compared[1]

    @property
    def is_untouched(self) -> bool:
        """Whether the working copy can be reloaded without losing edits, undo history or comments that the user has
        entered.
        """
        return not (self._done or self._undone or self.earlier or self._pending_comments or self.changed)

    @property
    def text(self) -> str:
        """The whole CIB as a single line of XML."""
        return to_line(self.cib)

    def note_refusal(self) -> None:
        """Record that a commit of the current state was rejected."""
        self._refused = self.document.last_entry

    @property
    def was_refused(self) -> bool:
        """Whether the working copy is unchanged since its last rejected commit."""
        return self._refused is not None and self._refused is self.document.last_entry

    # --- undo and redo

    def note_step(self, line: str) -> None:
        """Record the changes of a command line as one undo step."""
        if (mark := self.document.mark()) != self._noted:
            self._done.append((line.strip(), self._noted))
            self._undone.clear()
            self._noted, self.later = mark, None

    def continue_from(self, earlier: WorkingCopy) -> None:
        """Take over the history of a working copy that has the same pending changes on an older CIB."""
        self.earlier, self._noted = earlier, self.document.mark()
        self._pending_comments, earlier._pending_comments = earlier._pending_comments, []
        earlier._undone.clear()

    def undo(self) -> str:
        """Undo the last step that changed something. Return its command line, or an empty string if there is none."""
        changes, taken_back = compare_by_journal(self.base, self.document), list[JournalEntry]()
        while self._done:
            line, self._noted = self._done.pop()
            taken_back += self.document.undo_for_redo(self._noted)
            if compare_by_journal(self.base, self.document) != changes:
                self._undone.append((line, taken_back))
                return line
        return ""

    def redo(self) -> str:
        """Redo the last undone step. Return its command line, or an empty string if there is none."""
        if not self._undone:
            return ""
        line, taken_back = self._undone.pop()
        self.document.undo_to(self._noted)  # Discard partial changes from commands that failed since.
        self.document.reverse(taken_back)
        self._done.append((line, self._noted))
        self._noted = self.document.mark()
        return line

    @contextmanager
    def atomic(self) -> Iterator[None]:
        """Roll back all changes and notices if the enclosed block raises an exception."""
        mark, said = self.document.mark(), list(self.notices)
        try:
            yield
        except Exception:
            self.document.undo_to(mark)
            self.notices = said
            raise

    @contextmanager
    def updating_references(
        self, *, may_add: bool = True, equips: bool = False, scope: ObjectScope | None = None
    ) -> Iterator[None]:
        """After the enclosed block, update references to resources that moved into or out of groups and clones.

        These resources also keep the stopped, unmanaged or maintenance state that they inherited.
        """
        following = ReferenceUpdater(self.document, scope, may_add=may_add, equips=equips)
        with self._preserving_state(scope or FullScope(self.document), may_add=may_add):
            yield
        self.notices += following.update_references()

    @contextmanager
    def _preserving_state(self, scope: FullScope | ObjectScope, *, may_add: bool = True) -> Iterator[None]:
        state = InheritedState(self, scope.nesting, may_add=may_add)
        yield
        self.notices += state.preserve()

    def replace_configuration(self, configuration: Element) -> None:
        """Replace the whole configuration with the given detached element."""
        if parent_of(self.root) is None:
            self.document.insert(self.cib, configuration)
        else:
            self.document.replace(self.root, configuration)

    # --- entering lines

    def enter(self, line: str, words: list[Word] | None = None) -> None:
        """Parse and apply one crm line. A comment line is attached to the next object. Raises LanguageError.

        Pass `words` if the line has already been split.
        """
        text = line.strip()
        if text.startswith("#"):
            self._pending_comments.append(text)
            return
        thing = parse_line(line) if words is None else parse_words(words, line)
        with self.atomic():
            try:
                element = self.put(thing)
            except LanguageError as error:
                if not error.line:
                    error.line, error.start, error.end = line, *_span_of(line, error.word)
                raise
            if self._pending_comments:
                add_comments(self.document, element, self._pending_comments)
                self._pending_comments = []
            self.notices += upgrade_legacy_options(self.document, element)
            self.notices += warnings_for_object(thing)

    def discard_pending_comments(self) -> None:
        """Discard the comment lines that the user entered but did not follow with an object definition."""
        self._pending_comments = []

    def put(self, thing: ConfigurationObject, update: bool = False) -> Element:
        """Add an object and return its element. With `update`, replace any object of the same name.

        Option sets and nodes are merged into the existing ones, value by value.
        """
        if self.loading is None and isinstance(thing, Properties):
            element = self._put(thing, update)
            self.notices += update_synonyms(self.document, assigned_properties([thing]))
            return element
        if self.loading is not None or not isinstance(thing, _NAMING_RESOURCES):
            return self._put(thing, update)
        is_new = not isinstance(thing, RawXml) and not (
            self.index.all_with_id(thing.id) and self._previous(thing) is not None
        )
        around = ObjectScope(self.index, thing.id, _members_of(thing), _named_by(thing)) if is_new else None
        if around is not None and not around.may_need_update():
            with self._preserving_state(around) if _members_of(thing) else nullcontext():
                return self._put(thing, update)
        with self.updating_references(scope=around):
            return self._put(thing, update)

    def _put(self, thing: ConfigurationObject, update: bool) -> Element:
        if isinstance(thing, Monitor):
            return self._add_monitor(thing)
        if isinstance(thing, RawXml):
            return self.put_raw(thing, update)
        if isinstance(thing, User) and not self.uses_legacy_acls:
            return self._put_user(thing, update)
        previous = self._previous(thing)
        former, exactly = previous, False
        if self.loading is not None:
            exactly = self.loading.exactly
            former = previous if previous is not None else self.loading.former.get(name_of(thing))
        if isinstance(thing, Container) and thing.keyword == "master" and not _is(former, "master"):
            thing = self._as_clone(thing)
        merging = isinstance(thing, (Properties, Node)) and not exactly
        if previous is not None and not (merging or update) and tag_of(previous) != "fencing-topology":
            raise LanguageError(
                kind_of(previous),
                f"the id '{object_id(previous)}' is in use by {kind_with_article(previous)}: choose another id, or "
                "edit the existing object",
                word=object_id(previous),
            )
        element = build(thing, self._context_without(previous), former)
        if element.tag == "acl_role" and self.uses_legacy_acls:
            to_legacy_acl(element)
        if self.loading is None or self.loading.unmasks:
            self.notices += unmask(element, self.previous_version)
        if previous is not None and not isinstance(thing, Properties) and not _is_alike(previous, element):
            raise LanguageError(
                kind_of(element),
                f"'{object_id(previous)}' already exists as {kind_with_article(previous)}",
                word=object_id(previous),
            )
        if isinstance(thing, Properties) and not (exactly or (update and thing.id)):
            _check_rules(previous, element)
        if previous is None:
            self._insert(thing, element)
        elif merging and not has_rule(element):
            merge(self.document, previous, element)
            element = previous
        else:
            _replace_object(self.document, previous, element)
        if isinstance(thing, (Container, Bundle)):
            set_members(self, element, _members_of(thing))
        return element

    def put_raw(self, thing: RawXml, update: bool) -> Element:
        """Add a raw XML element. With `update`, replace any object with the same ID. Raises LanguageError."""
        element = parse_xml(thing.text)
        strip_text(element)
        if tag_of(element) == "acl_user" and not self.uses_legacy_acls:
            with suppress(NotExpressible):
                return self.put(read(element), update)
        check_object_tag(element)
        if self.loading is None or self.loading.unmasks:
            self.notices += unmask(element, self.previous_version)
        return put_element(self, element, update)

    def previous_version(self, element: Element) -> Element | None:
        """Return the object that `element` redefines, even if this load or an earlier edit has removed it."""
        key = object_key(element)
        former = self.loading.former.get(key[1]) if self.loading is not None else None
        versions = (each for each in (*self.find_all(key[1]), former) if each is not None and each is not element)
        found = next((each for each in versions if object_key(each) == key), None)
        return self.base_objects.get(key) if found is None else found

    @cached_property
    def base_objects(self) -> dict[ObjectKey, Element]:
        """The objects of the original CIB, by `object_key`."""
        return {object_key(each): each for each in objects_of(configuration_in(self.base))}

    def _context_without(self, previous: Element | None) -> Context:
        """Return a context for building an object's XML that may reuse the IDs of `previous`, the object being
        replaced.
        """
        open_references = None if self.loading is None else self.loading.open_references
        return Context(self.root, partial(self.index.is_used, without=previous), open_references)

    def _put_user(self, thing: User, update: bool) -> Element:
        """Add a legacy ACL user, moving its permissions into a generated role as a schema upgrade would."""
        roles = thing.roles
        if thing.permissions:
            role = f"auto-{thing.id}"
            self.put(Role(role, thing.permissions), update)
            roles = (*roles, role)
        return self.put(AclTarget("acl_target", thing.id, roles), update)

    def _as_clone(self, thing: Container) -> Container:
        """Convert a legacy `ms` resource to a promotable clone."""
        self.notices.append(f"ms {thing.id} was converted to its current equivalent, a clone with promotable=true")
        sets = list(thing.sets)
        place = next((n for n, content in enumerate(sets) if content.keyword == "meta" and not content.rules), None)
        pair = Pair("promotable", "true")
        if place is None:
            sets.append(AttributeSet("meta", pairs=(pair,)))
        elif all(known.name != "promotable" for known in sets[place].pairs):
            content = sets[place]
            sets[place] = AttributeSet(
                "meta", content.id, content.reference, content.score, content.rules, (*content.pairs, pair)
            )
        return Container("clone", thing.id, thing.members, thing.description, tuple(sets))

    def _previous(self, thing: ConfigurationObject) -> Element | None:
        if isinstance(thing, Properties):
            wanted = thing.id or ("" if thing.content.reference else DEFAULT_SET_IDS[thing.keyword])
            found = self.index.with_id(wanted) if wanted else None
            if found is not None and kind_of(found) != thing.keyword:
                raise LanguageError(
                    thing.keyword, f"the id '{wanted}' is in use by {kind_with_article(found)}", word=wanted
                )
            return found
        if isinstance(thing, Node):
            nodes = [e for name in (thing.name, thing.id) if name for e in self.find_all(name) if e.tag == "node"]
            alike = [e for e in nodes if thing.name == e.get("uname") or thing.id == e.get("id") != ""]
            # A renumbered node can leave two entries with the same name. Prefer the one with the matching ID.
            return min(alike, key=lambda e: (thing.name != e.get("uname"), thing.id != e.get("id")), default=None)
        return next((e for e in self.find_all(thing.id) if e.tag != "node"), None)

    def _insert(self, thing: ConfigurationObject, element: Element) -> None:
        if element.tag == "fencing-topology":
            self.document.replace(section_for(self.document, "", "fencing-topology"), element)
            return
        keyword = thing.keyword if isinstance(thing, Properties) else ""
        name = "" if keyword in ("", "property") else keyword
        self.document.insert(section_for(self.document, "" if name else tag_of(element), name), element)

    def _add_monitor(self, thing: Monitor) -> Element:
        element = self.find(thing.id)
        if element is None or element.tag not in ("primitive", "template"):
            raise LanguageError(
                "monitor", f"there is no primitive '{thing.id}'{self.suggest(thing.id, 'primitive')}", word=thing.id
            )
        operations = next((child for child in children(element) if child.tag == "operations"), None)
        if operations is None:
            operations = self.document.add(element, "operations")
        given = [("role", thing.role), ("interval", thing.interval), ("timeout", thing.timeout)]
        operation = Operation("monitor", tuple((name, value) for name, value in given if value))
        context = self._context_without(None)
        made = OPERATION.build(operation, context)
        for other in children(operations):
            if other.get("name") == "monitor" and other.get("interval") == thing.interval:
                raise LanguageError(
                    "monitor",
                    f"'{thing.id}' already has a monitor with interval {thing.interval}: use another interval",
                    word=thing.id,
                )
        made.set("id", context.free_id(f"{thing.id}-monitor-{thing.interval}"))
        self.document.insert(operations, made)
        return element

    # --- members of containers

    def modify_group(self, group: str, verb: str, member: str, where: str = "", neighbour: str = "") -> None:
        """Add a primitive to a group, optionally before or after another member, or remove it."""
        element = self.find(group)
        if element is None or element.tag != "group":
            raise LanguageError("modgroup", f"there is no group '{group}'{self.suggest(group, 'group')}")
        members = [child.get("id", "") for child in children(element) if child.tag in RESOURCES]
        if verb == "remove":
            if member not in members:
                raise LanguageError("modgroup", f"'{member}' is not in group '{group}' ({', '.join(members)})")
            if len(members) == 1:
                raise LanguageError("modgroup", f"'{member}' is the last member: delete the group '{group}' instead")
            members.remove(member)
        else:
            if member in members:
                raise LanguageError("modgroup", f"'{member}' is already in group '{group}'")
            place = len(members)
            if where:
                if neighbour not in members:
                    raise LanguageError("modgroup", f"'{neighbour}' is not in group '{group}' ({', '.join(members)})")
                place = members.index(neighbour) + (where == "after")
            members.insert(place, member)
        with self.atomic(), self.updating_references(equips=True):
            set_members(self, element, tuple(members))

    # --- removing, renaming, values

    def delete(self, identifiers: list[str], force: bool = False) -> None:
        """Delete objects and update the references to them. Deleting a running resource requires `force`."""
        before = primitives(self.root) if force else []
        named = [(identifier, self.find(identifier)) for identifier in identifiers]
        with self.atomic(), self.updating_references():
            for identifier, element in named:
                if element is None:
                    raise LanguageError("delete", f"there is no object '{identifier}'{self.suggest(identifier)}")
                if is_record_set(element):
                    discard_record(self.document, element)
                elif self.root in element.iterancestors():  # It may have been removed with another object.
                    remove_object(self, element, force)
        if force:
            self.confirmed_removals.update(set(before).difference(primitives(self.root)))

    def rename(self, old: str, new: str, force: bool = False) -> None:
        """Change an object's id everywhere."""
        element = self.find(old)
        if element is None:
            raise LanguageError("rename", f"there is no object '{old}'{self.suggest(old)}")
        if element.tag in ("node", "cluster_property_set", "fencing-topology", "meta_attributes"):
            raise LanguageError("rename", f"{kind_with_article(element)} cannot be renamed")
        if self.index.with_id(new) is not None:
            raise LanguageError("rename", f"the id '{new}' is in use")
        if element.tag in ("primitive", "bundle") and not force and self.is_running(old):
            raise LanguageError("rename", f"resource '{old}' is running: stop it first, or use --force")
        with self.atomic():
            self.document.set_attribute(element, "id", new)
            rename_references(self.document, old, new)
            if element.tag in RESOURCES and outermost(element) is element:
                self.notices += [said for each in constraints_of(self.root) for said in pattern_changes(each, old, new)]
        self.confirmed_removals.add(old)

    def set_value(self, path: str, value: str) -> None:
        """Set the value at the path `ID.NAME` or `ID.OPERATION[.INTERVAL].NAME`."""
        with self.atomic():
            target, attribute = find_value(self, path)
            self.document.set_attribute(target, attribute, value)
            if target.tag == "op" and attribute == "interval":
                made = f"{target.get('id', '').rpartition('-')[0]}-{value}"
                if not self.index.is_used(made):
                    self.document.set_attribute(target, "id", made)

    def erase(self, nodes: bool = False) -> None:
        """Remove all objects except the nodes, or only the nodes if `nodes` is set."""
        self.empty_sections(nodes)
        self.drop_empty_topology()

    def empty_sections(self, nodes: bool = False) -> None:
        """Empty all configuration sections except the nodes section. If `nodes` is true, empty only the nodes section.

        This can leave an empty fencing topology, which the caller must remove with `drop_empty_topology`.
        """
        for section in children(self.root):
            if (section.tag == "nodes") == nodes:
                for child in list(section):
                    self.document.remove(child)

    def drop_empty_topology(self) -> None:
        """Remove the fencing topology section if it has no levels."""
        for section in children(self.root):
            if section.tag == "fencing-topology" and not children(section):
                self.document.remove(section)


def name_of(thing: ConfigurationObject) -> str:
    """Return the name by which users refer to a parsed object, like `object_id` for an element."""
    if isinstance(thing, Properties):
        return thing.id or DEFAULT_SET_IDS[thing.keyword]
    return thing.name if isinstance(thing, Node) else thing.id


def _is(element: Element | None, tag: str) -> bool:
    return element is not None and element.tag == tag


def _is_alike(previous: Element, element: Element) -> bool:
    """Return whether two objects have the same type, treating `master` and `clone` as one type."""
    return tag_of(previous) == tag_of(element) or {tag_of(previous), tag_of(element)} == {"master", "clone"}


def _members_of(thing: ConfigurationObject) -> tuple[str, ...]:
    if isinstance(thing, Bundle):
        return (thing.primitive,) if thing.primitive else ()
    return thing.members if isinstance(thing, Container) else ()


def _named_by(thing: ConfigurationObject) -> list[str]:
    """Return the IDs that a constraint or tag refers to."""
    if isinstance(thing, Tag):
        return list(thing.members)
    return thing.named if isinstance(thing, Constraint) else []


def _replace_object(document: Document, previous: Element, element: Element) -> None:
    """Replace an object with its new version, carrying over its members and comments."""
    copy_inner_comments(document, previous, element)
    for child in children(previous):
        if child.tag in RESOURCES:
            document.remove(child)
            document.insert(element, child)
    document.replace(previous, element)


def _check_rules(previous: Element | None, element: Element) -> None:
    """Reject adding a rule to an existing attribute set, because the values already in it would become conditional."""
    if previous is None or not has_rule(element):
        return
    raise LanguageError(
        kind_of(previous),
        f"the attribute set '{previous.get('id')}' already exists, and the new rule would also apply to "
        f"its existing values. Put the rule in a set with a new ID, as in '{kind_of(previous)} ID: rule "
        "…'",
        word=previous.get("id", ""),
    )


def _span_of(line: str, word: str) -> tuple[int, int]:
    """Return the start and end of `word` among the arguments of `line`, or (-1, -1) if it is absent."""
    start = line.find(word, line.find(" ")) if word else -1
    return (start, start + len(word)) if start >= 0 else (-1, -1)
