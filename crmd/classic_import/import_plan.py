"""The import plan: the resources, constraints and options derived from haresources, and their CIB XML."""

import msgspec

from ipc.text.xml_escaping import quote_xml_attribute as _quoted


class PlannedOperation(msgspec.Struct, frozen=True):
    """An operation of a planned primitive. Durations use the CIB's notation."""

    name: str
    timeout: str
    interval: str = "0s"
    is_enabled: bool = True


class PlannedPrimitive(msgspec.Struct, frozen=True):
    """A resource to be created."""

    id: str
    standard: str
    provider: str
    type: str
    parameters: tuple[tuple[str, str], ...]
    operations: tuple[PlannedOperation, ...]

    @property
    def agent(self) -> str:
        """The full agent name, such as ocf:heartbeat:IPaddr2."""
        return ":".join(part for part in (self.standard, self.provider, self.type) if part)


class PlannedGroup(msgspec.Struct, frozen=True):
    """A group with the resources of one haresources line, in start order."""

    id: str
    members: tuple[PlannedPrimitive, ...]


class PlannedPreference(msgspec.Struct, frozen=True):
    """A location constraint that makes `resource` prefer `node`."""

    id: str
    resource: str
    node: str
    score: str


class OnlyOn(msgspec.Struct, frozen=True):
    """A location constraint that bans `resource` from all nodes except `node`."""

    id: str
    resource: str
    node: str


class ImportPlan(msgspec.Struct, frozen=True):
    """The configuration derived from ha.cf and haresources, ready to be written to an empty CIB."""

    nodes: tuple[str, ...]
    groups: tuple[PlannedGroup, ...]
    devices: tuple[PlannedPrimitive, ...]
    constraints: tuple[PlannedPreference | OnlyOn, ...]
    properties: tuple[tuple[str, str], ...]
    stickiness: str
    warnings: tuple[str, ...]
    source: str = ""
    """The digest of the haresources lines."""


def configuration_xml(plan: ImportPlan, *, with_settings: bool = True) -> bytes:
    """Serialise the plan as a CIB `configuration` element. The settings are the properties, nodes and defaults."""
    nodes = "".join(f'<node id="{number}" uname={_quoted(name)}/>' for number, name in enumerate(plan.nodes, start=1))
    defaults = _pairs("rsc-options", (("resource-stickiness", plan.stickiness),))
    groups = "".join(
        f"<group id={_quoted(group.id)}>{''.join(_primitive(member) for member in group.members)}</group>"
        for group in plan.groups
    )
    devices = "".join(_primitive(device) for device in plan.devices)
    constraints = "".join(_constraint(item) for item in plan.constraints)
    services = f"<resources>{groups}{devices}</resources><constraints>{constraints}</constraints>"
    sections = (
        _properties(plan.properties),
        f"<nodes>{nodes}</nodes>",
        services,
        f'<rsc_defaults><meta_attributes id="rsc-options">{defaults}</meta_attributes></rsc_defaults>',
    )
    return f"<configuration>{''.join(sections) if with_settings else services}</configuration>".encode()


def property_xml(name: str, value: str) -> bytes:
    """Serialise one cluster property as a CIB `crm_config` element."""
    return _properties(((name, value),)).encode()


def _properties(pairs: tuple[tuple[str, str], ...]) -> str:
    options = _pairs("cib-bootstrap-options", pairs)
    return f'<crm_config><cluster_property_set id="cib-bootstrap-options">{options}</cluster_property_set></crm_config>'


def _primitive(primitive: PlannedPrimitive) -> str:
    provider = f" provider={_quoted(primitive.provider)}" if primitive.provider else ""
    head = (
        f"<primitive id={_quoted(primitive.id)} class={_quoted(primitive.standard)}{provider}"
        f" type={_quoted(primitive.type)}>"
    )
    parts = [head]
    if primitive.parameters:
        name = f"{primitive.id}-instance_attributes"
        pairs = _pairs(name, primitive.parameters)
        parts.append(f"<instance_attributes id={_quoted(name)}>{pairs}</instance_attributes>")
    if primitive.operations:
        parts.append(f"<operations>{''.join(_operation(primitive.id, op) for op in primitive.operations)}</operations>")
    return "".join(parts) + "</primitive>"


def _operation(resource: str, operation: PlannedOperation) -> str:
    name = f"{resource}-{operation.name}-{operation.interval}"
    disabled = "" if operation.is_enabled else ' enabled="false"'
    return (
        f"<op id={_quoted(name)} name={_quoted(operation.name)} interval={_quoted(operation.interval)}"
        f" timeout={_quoted(operation.timeout)}{disabled}/>"
    )


def _constraint(item: PlannedPreference | OnlyOn) -> str:
    name, resource, node = _quoted(item.id), _quoted(item.resource), _quoted(item.node)
    if isinstance(item, PlannedPreference):
        return f"<rsc_location id={name} rsc={resource} node={node} score={_quoted(item.score)}/>"
    rule, expression = _quoted(f"{item.id}-rule"), _quoted(f"{item.id}-rule-expression")
    return (
        f'<rsc_location id={name} rsc={resource}><rule id={rule} score="-INFINITY">'
        f'<expression id={expression} attribute="#uname" operation="ne" value={node}/></rule></rsc_location>'
    )


def _pairs(prefix: str, pairs: tuple[tuple[str, str], ...]) -> str:
    return "".join(
        f"<nvpair id={_quoted(f'{prefix}-{name}')} name={_quoted(name)} value={_quoted(value)}/>"
        for name, value in pairs
    )
