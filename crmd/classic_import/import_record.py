"""Records what was imported from haresources, and compares the record with today's file and CIB.

An edited file may replace the imported groups only while nobody has changed the resources or constraints in the CIB.
"""

import hashlib
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from cib.configuration import cluster_options
from cib.document import Document
from cib.operations import apply_requests
from cib.patches.diff import compare
from cib.patches.patch import Patch
from cib.requests import Request
from cib.tree.digest import canonical
from cib.tree.xml import Element, children, without_status
from crmd.classic_import.haresources import ResourceLine
from crmd.classic_import.import_plan import ImportPlan, PlannedPreference, configuration_xml, property_xml

RECORD = "haresources-digest"
"""The cluster property with the digests of the imported file and of the result. Versions up to 1.1 did not write it."""
GROUP_PREFIX = "group_"
_DIGEST_LENGTH = 12


class ImportRecord(NamedTuple):
    """The digests of the last import. Both are empty if there is no record."""

    file: str
    services: str


def file_digest(lines: Sequence[ResourceLine]) -> str:
    """Return a digest of haresources that ignores comments and layout, or "" if the file has no lines."""
    words = (" ".join((line.node, *(each.text for each in line.resources))).encode() for line in lines)
    return _digest(words) if lines else ""


def import_record(document: Document) -> ImportRecord:
    file, _, services = cluster_options(document).values.get(RECORD, "").partition("-")
    return ImportRecord(file, services)


def is_as_imported(document: Document) -> bool:
    """Return whether the resources and constraints are still those that the last import left."""
    return import_record(document).services == _services_digest(document)


def record_after(document: Document, changes: Sequence[Request], source: str) -> str:
    """Return the value of `RECORD` for an import that makes `changes` to `document`. Raises CibError."""
    result = document.copy()
    apply_requests(result, changes)
    return f"{source}-{_services_digest(result)}"


def replacement(document: Document, plan: ImportPlan) -> tuple[Request, ...]:
    """Return the request that replaces the imported groups and their preferences. Raises CibError.

    Fence devices, properties and defaults come from ha.cf, and stay as they are. So do the moves of the remaining
    resources. The change is a single patch, because the CIB validates the result of each request, and constraints refer
    to the groups that are replaced.
    """
    kept = {group.id for group in plan.groups} | {each.id for group in plan.groups for each in group.members}
    obsolete = [each for each in _top_level(document, "resources") if each.tag == "group"]
    obsolete += (
        each
        for each in _top_level(document, "constraints")
        if (each.get("rsc") not in kept if _is_move(each) else "node" in each.attrib)
    )
    deleted = (Request("delete", xpath=f"/cib/configuration/*/*[@id='{each.get('id')}']") for each in obsolete)
    preferences = tuple(each for each in plan.constraints if isinstance(each, PlannedPreference))
    groups = configuration_xml(replace(plan, devices=(), constraints=preferences), with_settings=False)
    changes = (*deleted, Request("modify", section="configuration", xml=groups, allow_create=True))
    record = property_xml(RECORD, record_after(document, changes, plan.source))
    result = document.copy()
    apply_requests(result, (*changes, Request("modify", section="crm_config", xml=record, allow_create=True)))
    before, after = without_status(document.root), without_status(result.root)
    after.attrib.update(before.attrib)  # the CIB assigns the version
    return (Request("patch", xml=Patch(changes=compare(before, after)).to_xml()),)


def has_groups_of(document: Document, plan: ImportPlan) -> bool:
    """Return whether the imported groups in the CIB have the agents and parameters of a plan."""
    planned = {
        group.id: [(each.type, _without_label(each.parameters)) for each in group.members] for group in plan.groups
    }
    configured = {
        group.get("id"): [(each.get("type"), _without_label(_parameters(each))) for each in group.iter("primitive")]
        for group in _top_level(document, "resources")
        if group.get("id", "").startswith(GROUP_PREFIX)
    }
    return planned == configured


def address_labels(document: Document) -> dict[str, str]:
    """Return the interface label of each virtual IP that has one."""
    tops = _top_level(document, "resources")
    parameters = (dict(_parameters(each)) for top in tops for each in top.iter("primitive"))
    return {each["ip"]: each["iflabel"] for each in parameters if "ip" in each and "iflabel" in each}


def _parameters(primitive: Element) -> list[tuple[str, str]]:
    pairs = primitive.iterfind("instance_attributes/nvpair")
    return [(each.get("name", ""), each.get("value", "")) for each in pairs]


def _without_label(parameters: Iterable[tuple[str, str]]) -> dict[str, str]:
    return {name: value for name, value in parameters if name != "iflabel"}


def _top_level(document: Document, name: str) -> list[Element]:
    section = document.section(name)
    return [] if section is None else list(children(section))


def _is_move(constraint: Element) -> bool:
    """Return whether hb_standby, hb_takeover, a move or a ban has created a constraint."""
    return constraint.get("id", "").startswith(("cli-prefer-", "cli-ban-"))


def _services_digest(document: Document) -> str:
    constraints = (each for each in _top_level(document, "constraints") if not _is_move(each))
    elements = (*_top_level(document, "resources"), *constraints)
    return _digest(sorted(map(canonical, elements)))


def _digest(parts: Iterable[bytes]) -> str:
    return hashlib.sha256(b"\n".join(parts)).hexdigest()[:_DIGEST_LENGTH]
