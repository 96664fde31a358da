"""What a configuration line says, typed. Texts are kept as they stand in the line or in the CIB.

An empty `id` of a set, rule or operation means that the line did not name one; `build` then makes it.
"""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

SetKind = Literal["params", "meta", "utilization", "attributes"]


class Pair(Struct, frozen=True):
    """A name with a value, a name alone, or a reference (`@id[:name]`) to a pair elsewhere."""

    name: str
    value: str | None = None
    id: str = ""
    reference: str = ""


class AttributeExpression(Struct, frozen=True):
    """`site eq north`, `defined pingd`."""

    operation: str
    attribute: str
    value: str | None = None
    type: str = ""
    value_source: str = ""
    id: str = ""


class DateExpression(Struct, frozen=True):
    """`date lt …`, `date in …`, `date spec …`. `spans` are the duration's or the specification's fields."""

    operation: str
    start: str = ""
    end: str = ""
    spans: tuple[tuple[str, str], ...] = ()
    id: str = ""
    spans_id: str = ""


Expression = AttributeExpression | DateExpression


class Rule(Struct, frozen=True):
    """Conditions; `reference` alone when the rule is one of another object. `score` may name a node attribute."""

    id: str = ""
    reference: str = ""
    role: str = ""
    score: str = ""
    score_attribute: str = ""
    boolean_op: str = ""
    expressions: tuple[Expression, ...] = ()


class AttributeSet(Struct, frozen=True):
    """A set of name/value pairs. `keyword` is what introduces it in a line."""

    keyword: str
    id: str = ""
    reference: str = ""
    score: str = ""
    rules: tuple[Rule, ...] = ()
    pairs: tuple[Pair, ...] = ()


class Operation(Struct, frozen=True):
    """An `op`: its XML attributes in order (without name and id), and its sets."""

    name: str
    attributes: tuple[tuple[str, str], ...] = ()
    sets: tuple[AttributeSet, ...] = ()
    id: str = ""


class Operations(Struct, frozen=True):
    """The operations of a resource, with the id of their container where one is named."""

    operations: tuple[Operation, ...] = ()
    id: str = ""
    reference: str = ""


class AgentSpec(Struct, frozen=True):
    """class[:provider]:type. All empty where a template stands for it."""

    standard: str
    provider: str
    type: str


class Primitive(Struct, frozen=True):
    """A primitive, or with `is_template` a resource template."""

    id: str
    agent: AgentSpec | None
    template: str = ""
    description: str = ""
    parts: tuple[AttributeSet | Operations, ...] = ()
    is_template: bool = False


class Container(Struct, frozen=True):
    """A group, clone or (old) master."""

    keyword: str
    id: str
    members: tuple[str, ...]
    description: str = ""
    sets: tuple[AttributeSet, ...] = ()


class BundleSection(Struct, frozen=True):
    """A bundle's runtime, network or storage, or a mapping in these: all its attributes in order, a named id too."""

    tag: str
    options: tuple[tuple[str, str], ...]
    mappings: tuple[BundleSection, ...] = ()


class Bundle(Struct, frozen=True):
    """A container image with what runs in it."""

    id: str
    sections: tuple[BundleSection, ...]
    sets: tuple[AttributeSet, ...] = ()
    primitive: str = ""


class ConstraintMember(Struct, frozen=True):
    """A resource in a constraint; `mark` is its role or its action."""

    resource: str
    mark: str = ""


class ResourceSet(Struct, frozen=True):
    """A resource set. `mark` is the role or action of all members; empty texts are absent attributes."""

    members: tuple[str, ...]
    mark: str = ""
    sequential: str = ""
    require_all: str = ""
    id: str = ""


class Constraint(Struct, frozen=True):
    """What all kinds of constraints have."""

    id: str

    @property
    def named(self) -> list[str]:
        """The resources, tags and templates that it names. Abstract: each kind says it."""
        raise NotImplementedError


def _in_sets(sets: tuple[ResourceSet, ...]) -> list[str]:
    return [member for each in sets for member in each.members]


class Location(Constraint, frozen=True):
    """Exactly one of `resource`, `pattern`, `sets`; either `node` with `score`, or `rules`."""

    resource: str = ""
    pattern: str = ""
    sets: tuple[ResourceSet, ...] = ()
    role: str = ""
    discovery: str = ""
    score: str = ""
    node: str = ""
    rules: tuple[Rule, ...] = ()

    @property
    def named(self) -> list[str]:
        return [self.resource, *_in_sets(self.sets)]


class Colocation(Constraint, frozen=True):
    """Two members, or sets."""

    score: str
    members: tuple[ConstraintMember, ...] = ()
    sets: tuple[ResourceSet, ...] = ()
    node_attribute: str = ""

    @property
    def named(self) -> list[str]:
        return [*(member.resource for member in self.members), *_in_sets(self.sets)]


class Order(Constraint, frozen=True):
    """Two members, or sets. `kind` empty: not written."""

    kind: str = ""
    members: tuple[ConstraintMember, ...] = ()
    sets: tuple[ResourceSet, ...] = ()
    symmetrical: str = ""

    @property
    def named(self) -> list[str]:
        return [*(member.resource for member in self.members), *_in_sets(self.sets)]


class Ticket(Constraint, frozen=True):
    """A ticket constraint on one member or on sets."""

    ticket: str
    members: tuple[ConstraintMember, ...] = ()
    sets: tuple[ResourceSet, ...] = ()
    loss_policy: str = ""

    @property
    def named(self) -> list[str]:
        return [*(member.resource for member in self.members), *_in_sets(self.sets)]


class Properties(Struct, frozen=True):
    """A set of cluster properties or of resource or operation defaults."""

    keyword: str
    content: AttributeSet

    @property
    def id(self) -> str:
        """The set's id; empty where the line did not name one."""
        return self.content.id


class FencingLevel(Struct, frozen=True):
    """One level for one target. `target_kind`: node, pattern, attr, or empty for every node."""

    target_kind: str
    target: str
    devices: str
    number: int
    id: str = ""


def series_of(target_kind: str, target: str) -> str:
    """What levels are counted by: those of one attribute are numbered through, whatever its value."""
    return target.partition("=")[0] if target_kind == "attr" else target


class FencingTopology(Struct, frozen=True):
    """All fencing levels."""

    levels: tuple[FencingLevel, ...]
    id: str = "fencing_topology"


class Permission(Struct, frozen=True):
    """One permission of a role; `spec` is what the line says: ref:, type:, attr:, xpath: or a shortcut."""

    access: str
    xpath: str = ""
    reference: str = ""
    object_type: str = ""
    attribute: str = ""
    description: str = ""
    id: str = ""


class Role(Struct, frozen=True):
    """An access list's role."""

    id: str
    permissions: tuple[Permission, ...]
    description: str = ""


class AclTarget(Struct, frozen=True):
    """Who has which roles; `keyword` is acl_target or acl_group."""

    keyword: str
    id: str
    roles: tuple[str, ...]


class User(Struct, frozen=True):
    """Who may do what as clusters before pacemaker-2.0 say it: roles, or permissions of his own."""

    id: str
    roles: tuple[str, ...] = ()
    permissions: tuple[Permission, ...] = ()
    description: str = ""


class Tag(Struct, frozen=True):
    """A name for several objects."""

    id: str
    members: tuple[str, ...]


class Recipient(Struct, frozen=True):
    """One recipient of an alert."""

    value: str
    description: str = ""
    sets: tuple[AttributeSet, ...] = ()
    id: str = ""


class Select(Struct, frozen=True):
    """What an alert is called for; `names` belong to the kind `attributes`."""

    kinds: tuple[tuple[str, tuple[str, ...]], ...]


class Alert(Struct, frozen=True):
    """An alert agent."""

    id: str
    path: str
    description: str = ""
    parts: tuple[AttributeSet | Select | Recipient, ...] = ()


class Node(Struct, frozen=True):
    """A cluster node; `id` empty where the line did not name one."""

    id: str
    name: str
    type: str = ""
    description: str = ""
    sets: tuple[AttributeSet, ...] = ()


class RawXml(Struct, frozen=True):
    """An object that the line gives as XML."""

    text: str
    id: str = ""


class Monitor(Struct, frozen=True):
    """`monitor`: a recurring operation for a resource that is there already."""

    id: str
    role: str
    interval: str
    timeout: str = ""


ConfigurationObject = (
    Primitive
    | Container
    | Bundle
    | Location
    | Colocation
    | Order
    | Ticket
    | Properties
    | FencingTopology
    | Role
    | AclTarget
    | User
    | Tag
    | Alert
    | Node
    | RawXml
    | Monitor
)
