"""Protects the replication records of the `postgresql` agent from changes of the configuration.

A record is stored in a property set, because only the configuration is durable. It describes the databases on the
nodes' disks, so an earlier copy is never valid again. Only the next generation or an explicit discard replaces it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple
from zlib import crc32

from cib.document import Document
from cib.errors import AccessDeniedError
from cib.requests import Request
from cib.tree.elements import AttributesChanged, Inserted, JournalEntry
from cib.tree.xml import Element, parse_xml, serialise
from ocf.postgres.records import RECORD_SET_SUFFIX, parse_record, record_name, record_set_name

_SET = "cluster_property_set"


class StoredRecord(NamedTuple):
    """The text of a record, and the XML of its property set."""

    text: str
    xml: bytes

    @property
    def generation(self) -> int:
        """The record's generation, or 0 if the text is invalid."""
        record = parse_record(self.text)
        return record.generation if record else 0


Records = Mapping[str, StoredRecord]
"""The records by the ID of the primitive that last wrote them."""


def is_record_set(element: Element) -> bool:
    """Return whether an element is the property set of a record."""
    return _pair_in(element) is not None


def record_sets(configuration: Element) -> list[Element]:
    """Return the property sets of all records."""
    return [each for section in configuration.iterchildren("crm_config") for each in section if is_record_set(each)]


def stored_records(configuration: Element | None) -> Records:
    """Return the records in a `configuration` or `crm_config` element."""
    if configuration is None:
        return {}
    section = next(configuration.iterchildren("crm_config"), configuration)
    return {
        _resource_of(each): StoredRecord(pair.get("value", ""), serialise(each))
        for each in section
        if (pair := _pair_in(each)) is not None
    }


def restore_records(document: Document, records: Records) -> None:
    """Give a document exactly these records."""
    present = stored_records(section := document.section("crm_config"))
    if section is None:
        return
    for resource in dict.fromkeys((*present, *records)):
        old, record = document.child(section, _SET, record_set_name(resource)), records.get(resource)
        if record == present.get(resource):
            continue
        if record is not None and old is not None:
            document.replace(old, parse_xml(record.xml))
        elif record is not None:
            document.insert(section, parse_xml(record.xml))
        elif old is not None:
            document.remove(old)


def discard_record(document: Document, record_set: Element) -> None:
    """Mark a record so that the controller deletes it. A write that merely lacks the record has no such effect."""
    if (pair := _pair_in(record_set)) is not None:
        document.set_attribute(pair, "value", _discard_mark(pair.get("value", "")))


def _accepted(before: Records, offered: Records) -> Records:
    """Return the records `before`, with those `offered` ones that are their next generation or a discard mark."""
    accepted, missing = dict(before), before.keys() - offered.keys()
    for resource, record in offered.items():
        is_renamed = resource not in before and len(missing) == 1
        predecessor = min(missing) if is_renamed else resource
        old = before.get(predecessor)
        is_discarded = old is not None and _is_discard(old, record)
        if is_discarded or record.generation == (old.generation if old else 0) + 1:
            accepted.pop(predecessor, None)
            accepted[resource] = record
    return accepted


def protect_records(document: Document, before: Records, request: Request, entries: Sequence[JournalEntry]) -> None:
    """Revert the changes that a request, with these journal entries, may not make to the records.

    The agent addresses a record directly, and a forced promotion or a discard is part of a patch.
    Raise `AccessDeniedError` if the request was addressed only to records, and none of its changes remains.
    """
    offered = stored_records(document.section("crm_config"))
    if offered == before:
        return
    is_bulk = request.op in ("erase", "patch") or (request.op == "replace" and not request.xpath)
    is_direct = not is_bulk and all(map(_is_in_record_set, entries))
    accepted = _accepted(before, offered) if is_direct or request.op == "patch" else before
    if is_direct and accepted == before:
        resource = min(name for name in (*before, *offered) if before.get(name) != offered.get(name))
        raise AccessDeniedError(_rejection(resource))
    discarded = {name for name, old in before.items() if name in accepted and _is_discard(old, accepted[name])}
    restore_records(document, {name: record for name, record in accepted.items() if name not in discarded})


def keep_records(document: Document, current: Element) -> list[str]:
    """Revert the changes of records that the controller would revert if `document` were sent as a patch.

    `current` is the `cib` element that the patch applies to. Return a message for each record that was edited, as
    opposed to omitted with its property set.
    """
    before = stored_records(current.find("configuration"))
    offered = stored_records(document.section("crm_config"))
    accepted = _accepted(before, offered)
    named = [_resource_of(each) for each in document.root.iterfind(f"configuration/crm_config/{_SET}")]
    restore_records(document, accepted)
    return [_rejection(resource) for resource in named if accepted.get(resource) != offered.get(resource)]


def _rejection(resource: str) -> str:
    return (
        f"the replication record of '{resource}' was not changed, because the cluster maintains it. "
        "To choose the primary, see 'crm help resource force-promote'"
    )


def _is_discard(old: StoredRecord, new: StoredRecord) -> bool:
    return new.text == _discard_mark(old.text)


def _discard_mark(text: str) -> str:
    return f"discarded={crc32(text.encode()):08x}"


def _is_in_record_set(entry: JournalEntry) -> bool:
    if isinstance(entry, AttributesChanged):
        elements = (entry.element, entry.element.getparent())
    else:
        elements = (entry.node, entry.node.getparent() if isinstance(entry, Inserted) else entry.parent)
    return any(each is not None and _resource_of(each) for each in elements)


def _resource_of(element: Element) -> str:
    """Return the primitive that the ID of a record's property set names, or "" for any other element."""
    name = element.get("id", "") if element.tag == _SET else ""
    return name.removesuffix(RECORD_SET_SUFFIX) if name.endswith(RECORD_SET_SUFFIX) else ""


def _pair_in(element: Element) -> Element | None:
    if not (resource := _resource_of(element)):
        return None
    return next((each for each in element.iterchildren("nvpair") if each.get("name") == record_name(resource)), None)
