"""Typed representations of parsed configuration lines. Values keep their original spelling.

An empty `id` on a set, rule or operation means that the line gave none. `xml_building` then generates one.
"""

from __future__ import annotations

from msgspec import Struct


class Pair(Struct, frozen=True):
    """An nvpair in crm syntax: `name=value`, a name without a value, or a reference (`@id[:name]`) to another
    nvpair.
    """

    name: str
    value: str | None = None
    id: str = ""
    reference: str = ""


class AttributeExpression(Struct, frozen=True):
    """A rule expression that tests a node attribute, such as `site eq north` or `defined pingd`."""

    operation: str
    attribute: str
    value: str | None = None
    type: str = ""
    value_source: str = ""
    id: str = ""


class DateExpression(Struct, frozen=True):
    """A date expression in a rule. `spans` holds the fields of its duration or date specification."""

    operation: str
    start: str = ""
    end: str = ""
    spans: tuple[tuple[str, str], ...] = ()
    id: str = ""
    spans_id: str = ""


Expression = AttributeExpression | DateExpression


class Rule(Struct, frozen=True):
    """A rule with its expressions and score, or only a `reference` to a rule defined elsewhere."""

    id: str = ""
    reference: str = ""
    role: str = ""
    score: str = ""
    score_attribute: str = ""
    boolean_op: str = ""
    expressions: tuple[Expression, ...] = ()


class AttributeSet(Struct, frozen=True):
    """A set of name/value pairs, introduced by a `keyword` such as `params` or `meta`."""

    keyword: str
    id: str = ""
    reference: str = ""
    score: str = ""
    rules: tuple[Rule, ...] = ()
    pairs: tuple[Pair, ...] = ()


class Operation(Struct, frozen=True):
    """A resource operation, with its XML attributes (except name and id) in order, and its attribute sets."""

    name: str
    attributes: tuple[tuple[str, str], ...] = ()
    sets: tuple[AttributeSet, ...] = ()
    id: str = ""


class Operations(Struct, frozen=True):
    """The operations of a resource, with the optional ID of the `operations` element."""

    operations: tuple[Operation, ...] = ()
    id: str = ""
    reference: str = ""


class AgentSpec(Struct, frozen=True):
    """An agent name, split into class, provider and type."""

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
    """A group, a clone or a legacy master/slave resource."""

    keyword: str
    id: str
    members: tuple[str, ...]
    description: str = ""
    sets: tuple[AttributeSet, ...] = ()


class BundleSection(Struct, frozen=True):
    """A bundle's container runtime, network or storage section, or a single port or storage mapping.

    The attributes keep their original order.
    """

    tag: str
    options: tuple[tuple[str, str], ...]
    mappings: tuple[BundleSection, ...] = ()


class Bundle(Struct, frozen=True):
    """A bundle: container settings and the optional primitive that runs inside the containers."""

    id: str
    sections: tuple[BundleSection, ...]
    sets: tuple[AttributeSet, ...] = ()
    primitive: str = ""


class ConstraintMember(Struct, frozen=True):
    """A resource named in a constraint. `mark` is the role or action that follows the colon, as in `db:promote`."""

    resource: str
    mark: str = ""


class ResourceSet(Struct, frozen=True):
    """A resource set in a constraint.

    `mark` is the role or action, such as `Promoted` or `start`, that applies to all members. Optional fields are empty
    strings if the constraint does not specify them.
    """

    members: tuple[str, ...]
    mark: str = ""
    sequential: str = ""
    require_all: str = ""
    id: str = ""


class Constraint(Struct, frozen=True):
    """The base class of all constraint types."""

    id: str

    @property
    def named(self) -> list[str]:
        """The IDs of the resources, tags and templates that the constraint refers to."""
        raise NotImplementedError


def _in_sets(sets: tuple[ResourceSet, ...]) -> list[str]:
    return [member for each in sets for member in each.members]


class Location(Constraint, frozen=True):
    """A location constraint.

    Exactly one of `resource`, `pattern` and `sets` selects the resources. The preference is given either by `node` and
    `score`, or by `rules`.
    """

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
    """A colocation constraint between two resources or between resource sets."""

    score: str
    members: tuple[ConstraintMember, ...] = ()
    sets: tuple[ResourceSet, ...] = ()
    node_attribute: str = ""

    @property
    def named(self) -> list[str]:
        return [*(member.resource for member in self.members), *_in_sets(self.sets)]


class Order(Constraint, frozen=True):
    """An order constraint between two resources or between resource sets. `kind` is empty if unspecified."""

    kind: str = ""
    members: tuple[ConstraintMember, ...] = ()
    sets: tuple[ResourceSet, ...] = ()
    symmetrical: str = ""

    @property
    def named(self) -> list[str]:
        return [*(member.resource for member in self.members), *_in_sets(self.sets)]


class Ticket(Constraint, frozen=True):
    """A ticket constraint on one resource or on resource sets."""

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
        """The set's ID, or an empty string if the line specifies none."""
        return self.content.id


class FencingLevel(Struct, frozen=True):
    """A fencing level for one target. `target_kind` is `node`, `pattern`, `attr`, or empty for all nodes."""

    target_kind: str
    target: str
    devices: str
    number: int
    id: str = ""


def series_of(target_kind: str, target: str) -> str:
    """Return the key by which fencing levels are grouped for numbering. Each group is numbered separately.

    The key is the level's target. For a target of the form `ATTRIBUTE=VALUE`, it is only the attribute name.
    """
    return target.partition("=")[0] if target_kind == "attr" else target


class FencingTopology(Struct, frozen=True):
    """All fencing levels."""

    levels: tuple[FencingLevel, ...]
    id: str = "fencing_topology"


class Permission(Struct, frozen=True):
    """An ACL permission: read, write or deny access to an XPath, an object ID or an object type."""

    access: str
    xpath: str = ""
    reference: str = ""
    object_type: str = ""
    attribute: str = ""
    description: str = ""
    id: str = ""


class Role(Struct, frozen=True):
    """An ACL role with its permissions."""

    id: str
    permissions: tuple[Permission, ...]
    description: str = ""


class AclTarget(Struct, frozen=True):
    """The assignment of ACL roles to a user (`acl_target`) or group (`acl_group`)."""

    keyword: str
    id: str
    roles: tuple[str, ...]


class User(Struct, frozen=True):
    """An ACL user in the syntax before schema pacemaker-2.0, with either roles or direct permissions."""

    id: str
    roles: tuple[str, ...] = ()
    permissions: tuple[Permission, ...] = ()
    description: str = ""


class Tag(Struct, frozen=True):
    """A tag: a named list of configuration objects."""

    id: str
    members: tuple[str, ...]


class Recipient(Struct, frozen=True):
    """One recipient of an alert."""

    value: str
    description: str = ""
    sets: tuple[AttributeSet, ...] = ()
    id: str = ""


class Select(Struct, frozen=True):
    """The event types that trigger an alert. The type `attributes` also lists attribute names."""

    kinds: tuple[tuple[str, tuple[str, ...]], ...]


class Alert(Struct, frozen=True):
    """An alert agent."""

    id: str
    path: str
    description: str = ""
    parts: tuple[AttributeSet | Select | Recipient, ...] = ()


class Node(Struct, frozen=True):
    """A node definition. `id` is empty if the line specifies none."""

    id: str
    name: str
    type: str = ""
    description: str = ""
    sets: tuple[AttributeSet, ...] = ()


class RawXml(Struct, frozen=True):
    """An object that is given as raw XML in an `xml` line."""

    text: str
    id: str = ""


class Monitor(Struct, frozen=True):
    """A `monitor` line, which adds a recurring monitor to an existing resource."""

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
