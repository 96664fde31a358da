"""The crm syntax of location, colocation, order and ticket constraints."""

from __future__ import annotations

from itertools import pairwise

from msgspec import Struct

from cib.tree.xml import Element, add_element, children, tag_of
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.constraint_parsing import (
    LOSS_POLICIES,
    TransformError,
    check_agreement,
    kind_text,
    read_items,
    score_text,
)
from manage.configuration.language.object_types.rules import RULE
from manage.configuration.language.object_types.xml_field_mapping import (
    ID,
    Attribute,
    Fields,
    Parts,
    Row,
    Setting,
    Table,
)
from manage.configuration.language.parsed_objects import (
    Colocation,
    ConstraintMember,
    Location,
    Order,
    ResourceSet,
    Ticket,
)
from manage.configuration.language.quoting_and_highlighting import Writer, score_word
from manage.configuration.language.syntax_tree import SyntaxTree
from manage.configuration.language.syntax_tree_helpers import branches_of, role_of, text_of, tokens_of
from manage.configuration.language.xml_building import Context, nonempty_attributes
from manage.configuration.language.xml_reading import NotExpressible, require_only


def _add_resource_set(parent: Element, content: ResourceSet, mark: str) -> None:
    attributes = nonempty_attributes(
        id=content.id, require_all=content.require_all, sequential=content.sequential, **{mark: content.mark}
    )
    element = add_element(parent, "resource_set", attributes)
    for member in content.members:
        add_element(element, "resource_ref", {"id": member})


def _read_resource_sets(element: Element, mark: str) -> tuple[ResourceSet, ...]:
    sets = tuple(_read_resource_set(child, mark) for child in element if child.tag == "resource_set")
    for one, other in pairwise(sets):
        if one.mark == other.mark and _is_plain(one) and _is_plain(other):
            raise NotExpressible("crm syntax cannot express these adjacent resource sets, because it would merge them")
    return sets


def _is_plain(content: ResourceSet) -> bool:
    """Return whether a resource set needs no brackets in crm syntax, because `sequential` and `require-all` are both
    true.
    """
    return content.sequential in ("", "true") and content.require_all in ("", "true")


def _read_resource_set(element: Element, mark: str) -> ResourceSet:
    require_only(element, "id", "sequential", "require-all", mark, tags=("resource_ref",))
    members = tuple(child.get("id", "") for child in children(element))
    if not members or "id-ref" in element.attrib:
        raise NotExpressible("empty resource_set")
    if any(element.get(name, "") not in ("", "true", "false") for name in ("sequential", "require-all")):
        raise NotExpressible("crm syntax cannot express a boolean that is not spelled true or false")
    return ResourceSet(
        members,
        element.get(mark, ""),
        element.get("sequential", ""),
        element.get("require-all", ""),
        element.get("id", ""),
    )


def _write_member(writer: Writer, member: ConstraintMember) -> str:
    return writer.style.reference(member.resource) + (f":{member.mark}" if member.mark else "")


def _write_resource_sets(writer: Writer, sets: tuple[ResourceSet, ...], ambiguous: int) -> str:
    """Format a constraint's resource sets in crm syntax.

    `ambiguous` is the number of resources that this type of constraint has in its simple form, without sets. If the
    output would look like that form, it is prefixed with the keyword `_rsc_set_`.
    """
    words: list[str] = []
    if all(map(_is_plain, sets)) and sum(len(content.members) for content in sets) == ambiguous:
        words.append("_rsc_set_")
    for content in sets:
        members = [_write_member(writer, ConstraintMember(member, content.mark)) for member in content.members]
        words += _bracketed(content, members)
    return " ".join(words)


def _bracketed(content: ResourceSet, members: list[str]) -> list[str]:
    sequential, require_all = content.sequential == "false", content.require_all == "false"
    if require_all:
        return ["[", *members, *([] if sequential else ["sequential=true"]), "]"]
    if sequential:
        return ["(", *members, ")"]
    return members


class _Option(Struct, frozen=True):
    """Converts a `NAME=VALUE` option of a constraint.

    `name` is the XML attribute. The Python field has the same name, with underscores instead of hyphens.
    """

    name: str
    choices: tuple[str, ...] = ()
    with_sets: bool = True


class _Resources[Constraint: Colocation | Order | Ticket](Row[Constraint]):
    """The resources or resource sets of a constraint, and the options that can appear among them."""

    tags = ("resource_set",)

    def __init__(self, names: tuple[str, ...], mark: str, *options: _Option) -> None:
        """Create the converter for a constraint's resources.

        `names` lists the XML attributes that hold resource IDs. `mark` is `role` or `action`, and specifies the meaning
        of the suffix in `RESOURCE:SUFFIX`.
        """
        self.field, self._mark = "members", mark
        self._members = [(name, f"{name}-{mark}") for name in names]
        self._options = {option.name.replace("-", "_"): option for option in options}
        self._allowed = tuple(option.name for option in options)
        self.attributes = (*self._allowed, *(name for pair in self._members for name in pair))

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        items = read_items(tree, self._mark)
        plain = items.simple and len(items.members) == len(self._members)
        found.update(members=tuple(items.members) if plain else (), sets=() if plain else tuple(items.sets))
        given = {}
        for field, option in self._options.items():
            if option.name in items.options:
                value, given[option] = items.options.pop(option.name)
                if option.choices and value not in option.choices:
                    known = f"({', '.join(option.choices)}){did_you_mean(value, option.choices)}"
                    raise TransformError(f"'{value}' is not a {option.name} {known}", given[option])
                found[field] = value
        for name, (_, token) in items.options.items():
            expected = f"{' or '.join(self._allowed)}{did_you_mean(name, self._allowed)}"
            raise TransformError(f"'{name}=' is not an option here: expected {expected}", token)
        for option, token in given.items():
            if found["sets"] and not option.with_sets:
                raise TransformError(
                    f"{option.name}= applies only to a pair of resources and cannot be used with resource sets", token
                )

    def build(self, thing: Constraint, element: Element, context: Context) -> None:
        for field, option in self._options.items():
            if value := getattr(thing, field):
                element.set(option.name, value)
        for (name, mark), member in zip(self._members, thing.members, strict=False):
            element.set(name, member.resource)
            if member.mark:
                element.set(mark, member.mark)
        for content in thing.sets:
            _add_resource_set(element, content, self._mark)

    def read(self, element: Element, found: Fields) -> None:
        for field, option in self._options.items():
            found[field] = element.get(option.name, "")
        if sets := _read_resource_sets(element, self._mark):
            found["sets"] = sets
            count = sum(len(content.members) for content in sets)
        else:
            members = [(element.get(name), element.get(mark, "")) for name, mark in self._members]
            found["members"] = tuple([ConstraintMember(name, mark) for name, mark in members if name])
            count = len(found["members"])
        if count < len(self._members):
            raise NotExpressible(f"{tag_of(element)} with too few resources")

    def write(self, writer: Writer, thing: Constraint) -> list[str]:
        words = [_write_member(writer, member) for member in thing.members]
        words = words or [_write_resource_sets(writer, thing.sets, len(self._members))]
        for field, option in self._options.items():
            if value := getattr(thing, field):
                words.append(writer.option(option.name, value))
        return words


class _Score(Attribute[Colocation]):
    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        found["score"] = score_text(tokens_of(tree, "SCORE")[0], or_attribute=False)

    def write(self, writer: Writer, thing: Colocation) -> list[str]:
        return [writer.style.score(f"{score_word(thing.score)}:")]


class _OrderKind(Attribute[Order]):
    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        for token in tokens_of(tree, "KIND"):
            found["kind"] = kind_text(token)

    def write(self, writer: Writer, thing: Order) -> list[str]:
        return [writer.style.score(f"{thing.kind}:")] if thing.kind else []


class _TicketName(Attribute[Ticket]):
    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        found["ticket"] = text_of(tree, "TICKET").removesuffix(":")

    def write(self, writer: Writer, thing: Ticket) -> list[str]:
        return [writer.style.score(f"{thing.ticket}:")]


class _Target(Row[Location]):
    """The subject of a location constraint: a resource, a pattern or resource sets."""

    tags = ("resource_set",)

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        target = branches_of(tree)[0]
        found.update(resource=text_of(target, "RESOURCE"), pattern=text_of(target, "REGEX")[1:-1])
        if tokens_of(target, "LBRACE"):
            items = read_items(target, "role")
            for name, (_, token) in items.options.items():
                raise TransformError(f"'{name}=' is not allowed in a set: expected sequential= or require-all=", token)
            found["sets"] = tuple(items.sets)

    def build(self, thing: Location, element: Element, context: Context) -> None:
        for content in thing.sets:
            _add_resource_set(element, content, "role")

    def read(self, element: Element, found: Fields) -> None:
        found["sets"] = _read_resource_sets(element, "role")

    def write(self, writer: Writer, thing: Location) -> list[str]:
        if thing.sets:
            return [f"{{ {_write_resource_sets(writer, thing.sets, 0)} }}"]
        return [f"/{thing.pattern}/" if thing.pattern else writer.style.reference(thing.resource)]


class _Role(Setting[Location]):
    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        parts = (tree, *(child for child in branches_of(tree) if child.data == "location_node"))
        check_agreement([token for part in parts for token in tokens_of(part, "ROLE_SETTING")])
        found["role"] = role_of(tree)


class _Discovery(Setting[Location]):
    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        check_agreement(tokens_of(tree, "DISCOVERY_SETTING"))
        super().parse(tree, found)


class _OnNode(Attribute[Location]):
    """The `SCORE: NODE` part of a location constraint, optionally followed by a role."""

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        for child in branches_of(tree):
            if child.data == "location_node":
                found["score"] = score_text(tokens_of(child, "SCORE")[0], or_attribute=False)
                found.update(node=text_of(child, "NODE_NAME"), role=found["role"] or role_of(child))

    def write(self, writer: Writer, thing: Location) -> list[str]:
        if not thing.node:
            return []
        return [writer.style.score(f"{score_word(thing.score)}:"), writer.style.reference(thing.node)]


def _is_whole(location: Location) -> bool:
    targets = bool(location.resource) + bool(location.pattern) + bool(location.sets)
    return targets == 1 and bool(location.node) == bool(location.score) and bool(location.node) != bool(location.rules)


KINDS = (
    Table(
        Location, "location", "rsc_location",
        line=(
            ID,
            Attribute("resource", "rsc"), Attribute("pattern", "rsc-pattern"), _Target("sets"),
            _Role("role"),
            _Discovery("discovery", "resource-discovery", terminal="DISCOVERY_SETTING"),
            Attribute("score"), _OnNode("node"),
        ),
        below=(Parts("rules", RULE),),
        needs=_is_whole,
        first=("role", "node"),
    ),
    Table(
        Colocation, "colocation", "rsc_colocation",
        line=(ID, _Score("score"), _Resources(("rsc", "with-rsc"), "role", _Option("node-attribute", with_sets=False))),
        needs=lambda colocation: colocation.score,
        first=("id", "members"),
    ),
    Table(
        Order, "order", "rsc_order",
        line=(ID, _OrderKind("kind"), _Resources(("first", "then"), "action", _Option("symmetrical"))),
        first=("id", "members"),
    ),
    Table(
        Ticket, "rsc_ticket", "rsc_ticket",
        line=(ID, _TicketName("ticket"), _Resources(("rsc",), "role", _Option("loss-policy", LOSS_POLICIES))),
    ),
)  # fmt: skip
