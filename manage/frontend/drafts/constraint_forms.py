"""Forms for constraints. The resources field uses crm syntax, so that it can express resource sets."""

from __future__ import annotations

from collections.abc import Mapping

from cib.catalogue.option_definition import Setting
from manage.configuration.language.constraint_parsing import KINDS
from manage.configuration.language.parse import parse_line
from manage.configuration.language.parsed_objects import Colocation, ConfigurationObject, Location, Order
from manage.configuration.language.word_splitting import quote
from manage.configuration.language.xml_conversion import write
from manage.frontend.drafts.form_fields import Field, FieldGroup, field_of

Constraint = Location | Colocation | Order
_SCORE = Setting(
    "score",
    "score",
    "INFINITY",
    "the strength of the constraint",
    "A score of INFINITY means always, and -INFINITY means never.",
)
_KIND = Setting("kind", "select", "Mandatory", "how strictly the order is enforced", words=KINDS)
_SYMMETRICAL = Setting("symmetrical", "boolean", "true", "stop the resources in reverse order")

_ABOUT_ORDER = (
    "Resources start in the listed order. Those in parentheses can start in parallel. For an action "
    "other than start, write RESOURCE:ACTION, such as db:promote."
)
_ABOUT_COLOCATION = (
    "If you list two resources, the first is placed relative to the second. If you list more, each is "
    "placed relative to the one before it."
)


def is_simple(thing: ConfigurationObject) -> bool:
    """Return whether a constraint can be edited in a web form.

    Location constraints with a rule, pattern or resource set cannot.
    """
    if isinstance(thing, Location):
        return bool(thing.resource and thing.node)
    return isinstance(thing, (Colocation, Order))


def constraint_parts(thing: Constraint) -> list[FieldGroup]:
    """Return the form for a constraint."""
    if isinstance(thing, Location):
        fields = [
            Field("resource", "resource", thing.resource, "resource", required=True),
            Field("node", "node", thing.node, "node", required=True),
            field_of(_SCORE, "", thing.score),
        ]
        return [FieldGroup("", fields)]
    about = _ABOUT_ORDER if isinstance(thing, Order) else _ABOUT_COLOCATION
    members = Field("resources", "resources", _resources(thing), "resources", about=about, required=True)
    if isinstance(thing, Order):
        kind = field_of(_KIND, "order-", thing.kind)  # The field name "kind" is already taken by the object type.
        return [FieldGroup("", [members, kind, field_of(_SYMMETRICAL, "", thing.symmetrical)])]
    return [FieldGroup("", [members, field_of(_SCORE, "", thing.score)])]


def _resources(thing: Colocation | Order) -> str:
    """Return a constraint's resources in crm syntax."""
    if not (thing.members or thing.sets):
        return ""
    if isinstance(thing, Order):
        line = write(Order("x", members=thing.members, sets=thing.sets))
        return line.removeprefix("order x ")
    line = write(Colocation("x", "0", thing.members, thing.sets))
    return line.removeprefix("colocation x 0: ")


def filled_constraint(thing: Constraint, given: Mapping[str, str]) -> ConfigurationObject:
    """Return the constraint described by a submitted form. Raises LanguageError."""
    name = quote(thing.id)
    if isinstance(thing, Location):
        resource, node = given.get("resource", thing.resource).strip(), given.get("node", thing.node).strip()
        score = given.get("score", thing.score).strip() or "INFINITY"
        made = parse_line(f"location {name} {quote(resource)} {score}: {quote(node)}")
        assert isinstance(made, Location)
        return Location(
            thing.id, made.resource, role=thing.role, discovery=thing.discovery, score=made.score, node=made.node
        )
    before = _resources(thing)
    members = " ".join(given.get("resources", before).replace(",", " ").split())
    if isinstance(thing, Order):
        kind, symmetrical = given.get("order-kind", thing.kind), given.get("symmetrical", thing.symmetrical)
        if members == before:
            return Order(thing.id, kind, thing.members, thing.sets, symmetrical)
        told = f" symmetrical={quote(symmetrical)}" if symmetrical else ""
        return parse_line(f"order {name} {kind + ': ' if kind else ''}{members}{told}")
    score = given.get("score", thing.score).strip() or "INFINITY"
    if members == before and score == thing.score:
        return thing
    attribute = f" node-attribute={quote(thing.node_attribute)}" if thing.node_attribute else ""
    return parse_line(f"colocation {name} {score}: {members or before}{attribute}")
