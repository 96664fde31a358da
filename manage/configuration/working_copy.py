"""A configuration that is being edited: every change is made whole or not at all."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cached_property, partial

from msgspec import Struct, field

from cib.configuration import voteless_nodes, voters
from cib.document import Document
from cib.patches.diff import compare_by_journal
from cib.tree.elements import JournalEntry
from cib.tree.schema_versions import version_of
from cib.tree.xml import Element, children, clone, parent_of, parse_xml, shell_of, tag_of, to_line, without_status
from manage.configuration.constraints_follow import Around, Following, pattern_changes
from manage.configuration.former_options import bring_up_to_date
from manage.configuration.masked_values import unmask
from manage.configuration.members import set_members
from manage.configuration.merge_options import merge
from manage.configuration.name_index import NameIndex
from manage.configuration.precedence import has_rule
from manage.configuration.raw_xml import put_raw
from manage.configuration.references import constraints_of, rename_references
from manage.configuration.remarks import add_remarks, hand_over
from manage.configuration.removing import remove_object
from manage.configuration.sections import (
    RESOURCES,
    a_kind,
    configuration_in,
    kind_of,
    object_id,
    objects_of,
    outermost,
    primitives,
    section_for,
)
from manage.configuration.value_paths import find_value
from manage.ground.errors import LanguageError, did_you_mean
from manage.language.build import Context, OpenReference
from manage.language.doubts import doubts
from manage.language.kinds.access import in_former_access
from manage.language.kinds.cluster import DEFAULT_SET_IDS
from manage.language.kinds.resources import OPERATION
from manage.language.objects import (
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
from manage.language.parse import parse_line, parse_words
from manage.language.translation import build
from manage.language.words import Word

_NAMING_RESOURCES = (Container, Bundle, Constraint, Tag, RawXml)


class Loading(Struct):
    """What is known while a text is taken in."""

    former: dict[str, Element] = field(default_factory=dict)
    """Objects that were taken away and may come again, by name: their ids are kept."""
    exactly: bool = False
    """Whether objects become what the text says; else values are added to those that options and nodes have."""
    open_references: list[OpenReference] = field(default_factory=list)
    """To what may come later in the text."""


class WorkingCopy:
    """The `cib` element as it was read, and a copy of it that changes.

    Invariant: whoever changes the copy does it by the methods of `document`, whose journal so has all that was done.
    Every public method that changes something either does it all or raises LanguageError and changes nothing.
    """

    def __init__(
        self, cib: Element, is_running: Callable[[str], bool] | None = None, *, with_status: bool = True
    ) -> None:
        """`cib` stays as it is. `is_running` tells whether a resource is active, for refusing what would orphan it.

        The status is most of a large document: the copy has an empty one unless it is `with_status`.
        """
        self.base = cib
        copy = clone(cib) if with_status else without_status(cib)
        if not with_status:
            copy.extend(map(shell_of, cib.iterchildren("status")))
        self.document = Document(copy)
        self.is_running = is_running or (lambda resource: False)
        self.notices: list[str] = []
        """What was done besides what was asked; whoever shows them empties the list."""
        self.let_go: set[str] = set()
        """Primitives that were removed or renamed by force: whoever did that knows that they may run."""
        self._pending_comments: list[str] = []
        self.loading: Loading | None = None
        """While many objects are changed at once."""
        self._done: list[tuple[str, int]] = []
        """Command lines that have changed something, each with the mark of the journal before it."""
        self._undone: list[tuple[str, list[JournalEntry]]] = []
        """Those that were taken back, each with what that did."""
        self._noted = 0
        """The mark after the last of them."""
        self._compared: tuple[JournalEntry | None, bool] = None, False
        self._refused: JournalEntry | None = None

    @classmethod
    def from_bytes(cls, data: bytes, is_running: Callable[[str], bool] | None = None) -> WorkingCopy:
        """A copy of the document `data`. Raises MalformedXml."""
        return cls(parse_xml(data), is_running)

    @classmethod
    def between(cls, base: Element, cib: Element) -> WorkingCopy:
        """A copy of `base` that has got the configuration of another document."""
        copy = cls(base)
        copy.document.set_attributes(copy.cib, cib.items())
        copy.become(clone(configuration_in(cib)))
        return copy

    @property
    def cib(self) -> Element:
        """The `cib` element."""
        return self.document.root

    @property
    def root(self) -> Element:
        """The `configuration` element."""
        return configuration_in(self.cib)

    @cached_property
    def index(self) -> NameIndex:
        """What the configuration has now."""
        return NameIndex(self.document)

    @property
    def schema(self) -> str:
        """The name of the schema that the document claims."""
        return self.cib.get("validate-with", "")

    def objects(self) -> list[Element]:
        """All objects in document order."""
        return objects_of(self.root)

    def find(self, identifier: str) -> Element | None:
        """The object that people call by this name; resources before nodes of the same name."""
        found = self.find_all(identifier)
        return found[0] if found else None

    def find_all(self, identifier: str) -> list[Element]:
        """All objects of that name or id, nodes last."""
        return self.index.objects(identifier)

    def find_node(self, name: str) -> Element | None:
        """The node of that name or id; a name goes first."""
        nodes = [each for each in self.find_all(name) if each.tag == "node"]
        return min(nodes, key=lambda each: each.get("uname") != name, default=None)

    def names(self, *tags: str) -> list[str]:
        """The names of all objects of these elements, or of all."""
        return [object_id(element) for element in self.objects() if not tags or element.tag in tags]

    def node_names(self) -> list[str]:
        """The names of all nodes that have an entry."""
        return self.names("node")

    def member_names(self) -> list[str]:
        """Those of them that have a vote."""
        return list(voters(self.document))

    def all_node_names(self) -> list[str]:
        """The names of all nodes, also of those that resources bring: remote nodes, guests, and those of bundles."""
        return list(dict.fromkeys((*self.node_names(), *voteless_nodes(self.document))))

    @property
    def changed(self) -> bool:
        """True where something differs from what was read."""
        if self._compared[0] is not self.document.last_entry:
            self._compared = self.document.last_entry, bool(compare_by_journal(self.base, self.document))
        return self._compared[1]

    @property
    def is_untouched(self) -> bool:
        """Whether there is nothing in it that reading again would lose, not even something to undo."""
        return not self._done and not self._undone and not self._pending_comments and not self.changed

    @property
    def text(self) -> str:
        """The whole document in one line."""
        return to_line(self.cib)

    def note_refusal(self) -> None:
        """Remember that it could not be committed."""
        self._refused = self.document.last_entry

    @property
    def was_refused(self) -> bool:
        """Whether it is as it could not be committed."""
        return self._refused is not None and self._refused is self.document.last_entry

    # --- taking back

    def note_step(self, line: str) -> None:
        """Remember what a command line has done, so that it can be taken back."""
        if (mark := self.document.mark()) != self._noted:
            self._done.append((line.strip(), self._noted))
            self._undone.clear()
            self._noted = mark

    def undo(self) -> str:
        """Take the last step back that has made a difference; returns its line, empty where there is none."""
        changes, taken_back = compare_by_journal(self.base, self.document), list[JournalEntry]()
        while self._done:
            line, self._noted = self._done.pop()
            taken_back += self.document.take_back(self._noted)
            if compare_by_journal(self.base, self.document) != changes:
                self._undone.append((line, taken_back))
                return line
        return ""

    def redo(self) -> str:
        """Take a step again that was taken back; returns its line, empty where there is none."""
        if not self._undone:
            return ""
        line, taken_back = self._undone.pop()
        self.document.undo_to(self._noted)  # what a line has left that failed since
        self.document.reverse(taken_back)
        self._done.append((line, self._noted))
        self._noted = self.document.mark()
        return line

    @contextmanager
    def whole(self) -> Iterator[None]:
        """Undo everything when the change fails."""
        mark, said = self.document.mark(), list(self.notices)
        try:
            yield
        except Exception:
            self.document.undo_to(mark)
            self.notices = said
            raise

    @contextmanager
    def following(self, *, may_add: bool = True, equips: bool = False, scope: Around | None = None) -> Iterator[None]:
        """Around a change that may put resources into containers or take them out: what refers to them follows."""
        following = Following(self.document, scope, may_add=may_add, equips=equips)
        yield
        self.notices += following.catch_up()

    def become(self, configuration: Element) -> None:
        """Have this element, which stands in no document, in the place of its own."""
        if parent_of(self.root) is None:
            self.document.insert(self.cib, configuration)
        else:
            self.document.replace(self.root, configuration)

    # --- entering lines

    def enter(self, line: str, words: list[Word] | None = None) -> None:
        """Take in one configuration line; a comment waits for the next object. Raises LanguageError.

        `words`: those of the line, where it was split already.
        """
        text = line.strip()
        if text.startswith("#"):
            self._pending_comments.append(text)
            return
        thing = parse_line(line) if words is None else parse_words(words, line)
        with self.whole():
            try:
                element = self.put(thing)
            except LanguageError as error:
                if not error.line:
                    error.line, error.start, error.end = line, *_span_of(line, error.word)
                raise
            if self._pending_comments:
                add_remarks(self.document, element, self._pending_comments)
                self._pending_comments = []
            self.notices += bring_up_to_date(self.document, element)
            self.notices += doubts(thing)

    def forget_comments(self) -> None:
        """Comments belong to the object that follows at once; something else came."""
        self._pending_comments = []

    def put(self, thing: ConfigurationObject, update: bool = False) -> Element:
        """Add an object; with `update` it may take the place of one of the same name. Returns its element.

        Options and nodes are merged, value by value, into what is there.
        """
        if self.loading is not None or not isinstance(thing, _NAMING_RESOURCES):
            return self._put(thing, update)
        is_new = not isinstance(thing, RawXml) and not (
            self.index.all_with_id(thing.id) and self._previous(thing) is not None
        )
        around = Around(self.index, thing.id, _members_of(thing)) if is_new else None
        if around is not None and not around.may_follow(_named_by(thing)):
            return self._put(thing, update)
        with self.following(scope=around):
            return self._put(thing, update)

    def _put(self, thing: ConfigurationObject, update: bool) -> Element:
        if isinstance(thing, Monitor):
            return self._add_monitor(thing)
        if isinstance(thing, RawXml):
            return put_raw(self, thing, update)
        if isinstance(thing, User) and not self.has_former_access:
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
                f"the id '{object_id(previous)}' is in use by {a_kind(previous)}: choose another id, or change that",
                word=object_id(previous),
            )
        element = build(thing, self._context_without(previous), former)
        if element.tag == "acl_role" and self.has_former_access:
            in_former_access(element)
        self.notices += unmask(element, self.root, self.base)
        if previous is not None and not isinstance(thing, Properties) and not _is_alike(previous, element):
            raise LanguageError(
                kind_of(element), f"'{object_id(previous)}' is {a_kind(previous)} already", word=object_id(previous)
            )
        if isinstance(thing, Properties) and not (exactly or (update and thing.id)):
            _check_rules(previous, element)
        if previous is None:
            self._insert(thing, element)
        elif merging and not has_rule(element):
            merge(self.document, previous, element)
            element = previous
        else:
            _take_place(self.document, previous, element)
        if isinstance(thing, (Container, Bundle)):
            set_members(self, element, _members_of(thing))
        return element

    def _context_without(self, previous: Element | None) -> Context:
        """What building an object needs to know, where it takes the place of another one."""
        open_references = None if self.loading is None else self.loading.open_references
        return Context(self.root, partial(self.index.is_used, without=previous), open_references)

    def free_id(self, wanted: str) -> str:
        """That id, with a number behind it where it is in use."""
        return self._context_without(None).free_id(wanted)

    @property
    def has_former_access(self) -> bool:
        """Whether access lists have the form that they had before pacemaker-2.0."""
        return version_of(self.schema) < (2, 0)

    def _put_user(self, thing: User, update: bool) -> Element:
        """Permissions of a user go into a role of his own, as in an upgrade."""
        roles = thing.roles
        if thing.permissions:
            role = f"auto-{thing.id}"
            self.put(Role(role, thing.permissions), update)
            roles = (*roles, role)
        return self.put(AclTarget("acl_target", thing.id, roles), update)

    def _as_clone(self, thing: Container) -> Container:
        """The current form of `ms`: a promotable clone."""
        self.notices.append(f"ms {thing.id} is written in its current form, a clone with promotable=true")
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
                raise LanguageError(thing.keyword, f"the id '{wanted}' is in use by {a_kind(found)}", word=wanted)
            return found
        if isinstance(thing, Node):
            nodes = [e for name in (thing.name, thing.id) if name for e in self.find_all(name) if e.tag == "node"]
            alike = [e for e in nodes if thing.name == e.get("uname") or thing.id == e.get("id") != ""]
            # Of two entries for one name, which a renumbered node leaves behind, the line means the one with its id.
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
                    f"'{thing.id}' has a monitor with interval {thing.interval} already: use another interval",
                    word=thing.id,
                )
        made.set("id", context.free_id(f"{thing.id}-monitor-{thing.interval}"))
        self.document.insert(operations, made)
        return element

    # --- members of containers

    def modify_group(self, group: str, verb: str, member: str, where: str = "", neighbour: str = "") -> None:
        """`modgroup`: add a primitive to a group (after or before another member), or take one out."""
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
                raise LanguageError("modgroup", f"'{member}' is in group '{group}' already")
            place = len(members)
            if where:
                if neighbour not in members:
                    raise LanguageError("modgroup", f"'{neighbour}' is not in group '{group}' ({', '.join(members)})")
                place = members.index(neighbour) + (where == "after")
            members.insert(place, member)
        with self.whole(), self.following(equips=True):
            set_members(self, element, tuple(members))

    # --- removing, renaming, values

    def delete(self, identifiers: list[str], force: bool = False) -> None:
        """Remove objects; what refers to them is adjusted, with a notice each. A running resource needs `force`."""
        before = primitives(self.root) if force else []
        named = [(identifier, self.find(identifier)) for identifier in identifiers]
        with self.whole(), self.following():
            for identifier, element in named:
                if element is None:
                    raise LanguageError("delete", f"there is no object '{identifier}'{self.suggest(identifier)}")
                if self.root in element.iterancestors():  # it may have gone with another one
                    remove_object(self, element, force)
        if force:
            self.let_go.update(set(before).difference(primitives(self.root)))

    def rename(self, old: str, new: str, force: bool = False) -> None:
        """Change an object's id everywhere."""
        element = self.find(old)
        if element is None:
            raise LanguageError("rename", f"there is no object '{old}'{self.suggest(old)}")
        if element.tag in ("node", "cluster_property_set", "fencing-topology", "meta_attributes"):
            raise LanguageError("rename", f"{a_kind(element)} cannot be renamed")
        if self.index.with_id(new) is not None:
            raise LanguageError("rename", f"the id '{new}' is in use")
        if element.tag in ("primitive", "bundle") and not force and self.is_running(old):
            raise LanguageError("rename", f"resource '{old}' is running: stop it first, or use --force")
        with self.whole():
            self.document.set_attribute(element, "id", new)
            rename_references(self.document, old, new)
            if element.tag in RESOURCES and outermost(element) is element:
                self.notices += [said for each in constraints_of(self.root) for said in pattern_changes(each, old, new)]
        self.let_go.add(old)

    def set_value(self, path: str, value: str) -> None:
        """`set id.name value`, `set id.op[.interval].name value`: change one value that is there."""
        with self.whole():
            target, attribute = find_value(self, path)
            self.document.set_attribute(target, attribute, value)
            if target.tag == "op" and attribute == "interval":
                made = f"{target.get('id', '').rpartition('-')[0]}-{value}"
                if not self.index.is_used(made):
                    self.document.set_attribute(target, "id", made)

    def get_value(self, path: str) -> str:
        """The value that `set` would change."""
        target, attribute = find_value(self, path)
        return target.get(attribute, "")

    def erase(self, nodes: bool = False) -> None:
        """Remove everything but the nodes, or the nodes alone."""
        self.empty_sections(nodes)
        self.drop_empty_topology()

    def empty_sections(self, nodes: bool = False) -> None:
        """Take away all objects but the nodes, or the nodes alone; what then has no content may not stay."""
        for section in children(self.root):
            if (section.tag == "nodes") == nodes:
                for child in list(section):
                    self.document.remove(child)

    def drop_empty_topology(self) -> None:
        """Take away a fencing topology without levels, which no schema allows."""
        for section in children(self.root):
            if section.tag == "fencing-topology" and not children(section):
                self.document.remove(section)

    def suggest(self, name: str, *tags: str) -> str:
        """The end of a sentence that proposes the name which is nearest, where one is near."""
        return did_you_mean(name, self.names(*tags))


def name_of(thing: ConfigurationObject) -> str:
    """What people call the object by that a line describes, as `object_id` has it for an element."""
    if isinstance(thing, Properties):
        return thing.id or DEFAULT_SET_IDS[thing.keyword]
    return thing.name if isinstance(thing, Node) else thing.id


def _is(element: Element | None, tag: str) -> bool:
    return element is not None and element.tag == tag


def _is_alike(previous: Element, element: Element) -> bool:
    """Whether one can take the place of the other: of the same kind, or a clone in its old and in its present form."""
    return tag_of(previous) == tag_of(element) or {tag_of(previous), tag_of(element)} == {"master", "clone"}


def _members_of(thing: ConfigurationObject) -> tuple[str, ...]:
    if isinstance(thing, Bundle):
        return (thing.primitive,) if thing.primitive else ()
    return thing.members if isinstance(thing, Container) else ()


def _named_by(thing: ConfigurationObject) -> list[str]:
    """What a constraint or a tag names."""
    if isinstance(thing, Tag):
        return list(thing.members)
    return thing.named if isinstance(thing, Constraint) else []


def _take_place(document: Document, previous: Element, element: Element) -> None:
    """Put an object into the place of its earlier version, with its members and remarks."""
    hand_over(document, previous, element)
    for child in children(previous):
        if child.tag in RESOURCES:
            document.remove(child)
            document.insert(element, child)
    document.replace(previous, element)


def _check_rules(previous: Element | None, element: Element) -> None:
    """A rule would make values conditional that were given without one."""
    if previous is None or not has_rule(element):
        return
    raise LanguageError(
        kind_of(previous),
        f"the set '{previous.get('id')}' is there already and a rule would apply to all of it: "
        f"name another set, as in '{kind_of(previous)} ID: rule …'",
        word=previous.get("id", ""),
    )


def _span_of(line: str, word: str) -> tuple[int, int]:
    """Return the start and end of `word` among the arguments of `line`, or (-1, -1) if it is absent."""
    start = line.find(word, line.find(" ")) if word else -1
    return (start, start + len(word)) if start >= 0 else (-1, -1)
