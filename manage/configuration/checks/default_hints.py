"""Hints about new objects that crmsh 5 would complete or warn about. Pacekeeper stores them as entered."""

from __future__ import annotations

from collections.abc import Iterator

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.tree.nvpairs import values_of
from cib.tree.xml import Element
from manage.configuration.checks.agents_check import short_timeouts
from manage.configuration.editing.properties import configured_properties
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.agents.metadata import AgentMetadata, read_metadata

_CURRENT_ROLES = {"Master": "Promoted", "Slave": "Unpromoted"}


def default_hints(copy: WorkingCopy, *, verbose: bool) -> Iterator[str]:
    """Yield the hints for a working copy's new objects. `verbose` adds those that would be noise in scripts."""
    old = {each.get("id") for each in configuration_in(copy.base).iter("clone", "primitive", "op")}
    for clone in (each for each in copy.root.iter("clone") if each.get("id") not in old):
        name, meta = clone.get("id"), values_of([clone, *copy.root.iterchildren("rsc_defaults")], "meta_attributes")
        if "promotable" not in meta and any(_can_promote(copy, each) for each in clone.iter("primitive")):
            yield (
                f"the agent of clone '{name}' supports promotion, but no instance will be promoted. If the service "
                f"needs a primary, run 'crm resource meta {name} set promotable true'"
            )
        if verbose and "interleave" not in meta:
            yield (
                f"if clone '{name}' is ordered after another clone, it depends on all instances of that clone. To "
                f"depend only on the local instance, run 'crm resource meta {name} set interleave true'"
            )
    for primitive in copy.root.iter("primitive") if verbose else ():
        if primitive.get("id") not in old and (metadata := _metadata(copy, primitive)):
            yield from (report.sentence() for report in short_timeouts(primitive, metadata))
    roles = {each.get("role") for each in copy.root.iter("op") if each.get("id") not in old}
    for role, current in _CURRENT_ROLES.items():
        if role in roles:
            yield f"role={role} is deprecated and is treated as role={current}"
    for added in sorted(configured_properties(copy.root).keys() - configured_properties(configuration_in(copy.base))):
        if added in OPTION_BY_NAME and OPTION_BY_NAME[added].deprecated:
            yield f"the property {added} is deprecated in Pacemaker"


def _can_promote(copy: WorkingCopy, primitive: Element) -> bool:
    metadata = _metadata(copy, primitive)
    return metadata is not None and metadata.promotable


def _metadata(copy: WorkingCopy, primitive: Element) -> AgentMetadata | None:
    template = copy.find(primitive.get("template", ""))
    source = primitive if template is None else template
    if source.get("class") != "ocf":
        return None
    return read_metadata("ocf", source.get("provider", ""), source.get("type", ""))
