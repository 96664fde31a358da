"""Find the values in a configuration that the cluster, its agents or an operator wrote, rather than a file."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from enum import Enum, auto
from zlib import crc32

from msgspec import Struct

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS
from cib.catalogue.legacy_option_names import CLUSTER_NAMES_OF_3
from cib.editing.replication_records import is_record_set
from cib.tree.xml import Element, parent_of, tag_of
from cib.typed_views.claims import SAVED_PREFIX
from cib.values.attribute_names import DRILL, DRILL_STANDBY, LEFT_RUNNING, ROLLING_RESTART
from cib.values.other_manager_attribute import OTHER_MANAGER
from cib.values.scalars import is_false, is_true
from ipc.access.secret_files import MARK
from ipc.access.secret_masking import MASK, is_masked
from manage.configuration.editing.agent_state import ConfiguredAgents, may_be_agent_state
from manage.configuration.editing.attribute_precedence import has_rule
from manage.configuration.editing.sections import RESOURCES, object_id


class Owner(Enum):
    """Who normally sets a configuration value, for example the cluster itself or an administrator.

    This determines whether applying a configuration file can change or remove the value.
    """

    CLUSTER = auto()
    """Live state of the cluster or an agent. A copy in a file is outdated."""
    AUTOMATIC = auto()
    """A value that is filled in automatically, but that a file may set."""
    INITIAL = auto()
    """A resource default that still has the value of a new cluster."""
    OPERATOR = auto()
    SECRET = auto()
    UNKNOWN = auto()
    """A node attribute or custom property, which may be the state of a third-party agent."""


Holder = tuple[str, str]
"""The place of a value: `resource` or `node` with its name, or `crm_config` or `rsc_defaults` with an empty name."""
PROPERTIES: Holder = ("crm_config", "")

_PROCEDURES = (DRILL, ROLLING_RESTART)
"""The marks of procedures that put a node in standby and end the standby themselves."""
PROCEDURE_SETS = ("drill-", "rolling-")
"""The ID prefixes of the attribute sets that these procedures create and delete."""
CERTIFICATE = "certificate"
_CLUSTER_ATTRIBUTES = (*_PROCEDURES, LEFT_RUNNING, OTHER_MANAGER, CERTIFICATE, "pacekeeper-adopts")
_MEASURING_AGENTS, _MEASURED = ("VirtualDomain", "Xen"), ("cpu", "hv_memory", "host_memory")
_OPERATOR_META = ("target-role", "is-managed", "maintenance")
_CLUSTER_CONSTRAINTS = ("cli-ban-rolling-", "drbd-fence-by-handler-")
"""The ID prefixes of the constraints with which rolling restarts and DRBD prevent the promotion of a replica."""
_APPLIED = re.compile(r"-applied-[0-9a-f]{8}$")


class OwnedValue(Struct, frozen=True):
    """An nvpair that the cluster, an agent or an administrator may set at run time, such as `standby`.

    Applying a configuration file does not necessarily overwrite it. Values that depend on a rule are not included.
    """

    holder: Holder
    attribute_set: Element
    pair: Element
    name: str
    value: str
    owner: Owner

    @property
    def key(self) -> tuple[Holder, str, str]:
        """The identity of the setting across versions of a configuration."""
        return self.holder, tag_of(self.attribute_set), self.name

    @property
    def applied_id(self) -> str:
        """The ID that `crm configure apply` gives this nvpair, so that it can later recognise the value as its own.

        The ID includes a checksum, which reveals whether another tool has changed the value since.
        """
        value = MASK if is_masked(self.name, self.value) else self.value
        return f"{self.plain_id}-applied-{crc32(value.encode()):08x}"

    @property
    def plain_id(self) -> str:
        """The nvpair ID without the `-applied-CHECKSUM` suffix that `crm configure apply` adds."""
        return _APPLIED.sub("", self.pair.get("id", ""))

    @property
    def is_applied(self) -> bool:
        """Whether `crm configure apply` wrote this value."""
        return self.pair.get("id") == self.applied_id

    @property
    def is_neutral(self) -> bool:
        """Whether the value only records that an operator resumed normal operation, such as `standby=off`."""
        if self.owner is not Owner.OPERATOR:
            return False
        if self.name == "target-role":
            return self.value.lower() in ("started", "promoted", "master")
        return is_true(self.value) if self.name == "is-managed" else is_false(self.value)


def holders_of(configuration: Element) -> dict[Holder, Element]:
    """Return the resources, nodes and option sections that can contain values set at run time (see `OwnedValue`)."""
    found = {(tag_of(each), ""): each for each in configuration.iterchildren("crm_config", "rsc_defaults")}
    for each in configuration.iter("node", "template", *RESOURCES):
        found["node" if each.tag == "node" else "resource", object_id(each)] = each
    return found


def owned_values(configuration: Element, other: Element | None = None) -> Iterator[OwnedValue]:
    """Yield the values that the cluster, an agent or an administrator may have set at run time.

    All other values, including any that depend on a rule, are controlled by the file given to `crm configure apply`.
    If one configuration replaces an `other`, the agents of both own their state.
    """
    agents = ConfiguredAgents([configuration] if other is None else [configuration, other])
    holders = {element: key for key, element in holders_of(configuration).items()}
    for attribute_set in configuration.iter(
        "cluster_property_set", "instance_attributes", "meta_attributes", "utilization"
    ):
        element = parent_of(attribute_set)
        if element is None or element not in holders:
            continue
        is_record = is_record_set(attribute_set)
        for pair in attribute_set.iterchildren("nvpair"):
            name, value = pair.get("name", ""), pair.get("value")
            if value is None:
                continue
            owner = Owner.CLUSTER if is_record else _owner(element, tag_of(attribute_set), name, value, agents)
            if owner is not None and not has_rule(attribute_set):
                yield OwnedValue(holders[element], attribute_set, pair, name, value, owner)


def is_cluster_attribute(name: str, is_agent_state: Callable[[str], bool] = may_be_agent_state) -> bool:
    """Return whether the cluster or an agent, by default any known one, stores its state in a permanent attribute."""
    return name in _CLUSTER_ATTRIBUTES or name.startswith(SAVED_PREFIX) or is_agent_state(name)


def _owner(holder: Element, set_tag: str, name: str, value: str, agents: ConfiguredAgents) -> Owner | None:
    if holder.tag in ("crm_config", "node"):
        if set_tag != "utilization" and is_cluster_attribute(name, agents.own):
            return Owner.CLUSTER
        return _node_attribute_owner(holder, name, value) if holder.tag == "node" else _property_owner(name)
    if holder.tag == "rsc_defaults" and INITIAL_RESOURCE_DEFAULTS.get(name) == value:
        return Owner.INITIAL
    if set_tag == "meta_attributes":
        return Owner.OPERATOR if name in _OPERATOR_META else None
    if set_tag == "utilization":
        return Owner.AUTOMATIC if holder.get("type") in _MEASURING_AGENTS and name in _MEASURED else None
    return Owner.SECRET if value == MARK else None


def _node_attribute_owner(node: Element, name: str, value: str) -> Owner:
    # The mark of a rolling restart is on its coordinator, which need not be the node in standby.
    if (name, value) == ("standby", DRILL_STANDBY) and any(
        pair.get("name") in _PROCEDURES for pair in node.iterfind("../node/*/nvpair")
    ):
        return Owner.CLUSTER
    return Owner.OPERATOR if name in ("standby", "maintenance") else Owner.UNKNOWN


def _property_owner(name: str) -> Owner | None:
    option = OPTION_BY_NAME.get(CLUSTER_NAMES_OF_3.get(name, name))
    if option is None:
        return Owner.UNKNOWN
    if option.generated or option.private:
        return Owner.CLUSTER
    if name == "cluster-name":
        return Owner.AUTOMATIC
    return Owner.OPERATOR if name in ("maintenance-mode", "stop-all-resources") else None


def owned_constraints(configuration: Element) -> dict[Element, Owner]:
    """Return the location constraints that a move, a ban, a rolling restart or DRBD's fence-peer handler created."""
    return {
        each: Owner.CLUSTER if each.get("id", "").startswith(_CLUSTER_CONSTRAINTS) else Owner.OPERATOR
        for each in configuration.iterfind("constraints/rsc_location")
        if each.get("id", "").startswith(("cli-prefer-", "cli-ban-", *_CLUSTER_CONSTRAINTS))
    }
