"""Builds the CIB requests that store the ledger. `cib.typed_views.claims` reads it."""

from __future__ import annotations

from collections.abc import Iterable

from cib.document import Document
from cib.patches.patch import Create, Delete, Patch
from cib.requests import Request
from cib.status import HistoryResource, record_last_role, tag
from cib.typed_views.claims import (
    LEDGER_PATH,
    SAVED_PATH,
    SAVED_PREFIX,
    SAVED_SET,
    Claim,
    ClaimKey,
    ledger_element,
    saved_claims,
)
from crmd.claims.identity import digest
from crmd.claims.ledger import Ledger
from pengine.graph import Suspended


def rewrite(document: Document, dc_id: str, ledger: Ledger, suspended: Suspended) -> list[Request]:
    """Return the requests that replace the whole ledger in the status section."""
    content = "".join(map(_element, ledger)) + _suspended(suspended)
    return [*_delete(document, LEDGER_PATH), _merge(dc_id, content)]


def update(document: Document, dc_id: str, ledger: Ledger, keys: Iterable[ClaimKey]) -> list[Request]:
    """Return the requests that store the changes to the claims with these keys."""
    requests, content = [], []
    for key in keys:
        requests += _delete(document, f"{LEDGER_PATH}/claim[@id='{_id(key)}']")
        if claim := ledger.get(*key):
            content.append(_element(claim))
    return [*requests, _merge(dc_id, "".join(content))]


def update_suspended(document: Document, dc_id: str, suspended: Suspended) -> list[Request]:
    """Return the requests that store the unmanaged resources and the nodes in maintenance."""
    return [*_delete(document, f"{LEDGER_PATH}/suspended"), _merge(dc_id, _suspended(suspended))]


def read_suspended(document: Document) -> Suspended:
    """Return the unmanaged resources and the nodes in maintenance that the last DC stored."""
    ledger = ledger_element(document)
    if ledger is None:
        return Suspended()
    return Suspended(
        *(frozenset(each.get("name", "") for each in ledger.iterfind(f"suspended/{kind}")) for kind in _KINDS)
    )


def save(document: Document, wanted: list[Claim]) -> list[Request]:
    """Return the requests that make the configuration hold exactly the `wanted` claims."""
    if set(wanted) == set(saved_claims(document)):
        return []
    names = {SAVED_PREFIX + digest(*each.key): each for each in sorted(wanted, key=lambda each: each.key)}
    pairs = (tag("nvpair", [("id", name), ("name", name), ("value", each.to_text())]) for name, each in names.items())
    xml = f'<cluster_property_set id="{SAVED_SET}">{"/>".join(pairs)}/></cluster_property_set>'
    create = Request("modify", section="crm_config", xml=xml.encode(), allow_create=True)
    return [*_delete(document, SAVED_PATH), *([create] if wanted else [])]


def placeholder(node_id: str, claim: Claim | None) -> list[Request]:
    """Return the request that shows a claim to the scheduler, in place of an erased operation history."""
    if claim is None or claim.abandoned or claim.doubtful or not claim.type:
        return []
    resource = HistoryResource(claim.resource, claim.standard, claim.provider, claim.type)
    return [record_last_role(node_id, resource, claim.role)]


def may_change_ledger(patch: Patch) -> bool:
    """Return whether a patch creates, changes or deletes the ledger or an element that contains it."""
    return any(
        change.path.startswith(LEDGER_PATH)
        or (isinstance(change, Create | Delete) and LEDGER_PATH.startswith(change.path))
        for change in patch.changes
    )


_KINDS = ("unmanaged_resource", "maintenance_node")


def _suspended(suspended: Suspended) -> str:
    names = (tag(kind, [("name", name)]) for kind, each in zip(_KINDS, suspended, strict=True) for name in sorted(each))
    return f"<suspended>{'/>'.join(names)}/></suspended>" if any(suspended) else ""


def _id(key: ClaimKey) -> str:
    return f"claim-{digest(*key)}"


def _element(claim: Claim) -> str:
    return tag("claim", [("id", _id(claim.key)), *claim.attributes().items()]) + "/>"


def _delete(document: Document, path: str) -> list[Request]:
    return [] if document.find(path) is None else [Request("delete", xpath=path)]


def _merge(dc_id: str, content: str) -> Request:
    xml = f"<status>{tag('claims', [('dc-uuid', dc_id)])}>{content}</claims></status>"
    return Request("modify", section="status", xml=xml.encode(), allow_create=True)
