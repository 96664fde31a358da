"""Applies a list of requests to a CIB atomically, following Pacemaker's versioning rules, and produces one patch.

The document is changed in place, and a rejected request is rolled back from the undo journal. The cost of a small
change therefore does not depend on the document's size.

Source: Pacemaker's CIB manager (version triple, validation, origin attributes).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import msgspec

from cib.access.acl_restricted_edits import edit_filtered_copy
from cib.access.acls import Access, Subject, access_for
from cib.access.new_masks import masks_added_since
from cib.access.validation_error_filter import filter_error
from cib.access.write_permission_checks import check_changes
from cib.document import Document
from cib.editing import write_operations
from cib.editing.query import query
from cib.editing.replication_records import protect_records, stored_records
from cib.errors import CibError, InvalidRequestError, OldDataError, SchemaError
from cib.patches.from_undo_journal import changes_of
from cib.patches.patch import Patch
from cib.requests import OperationName, Request
from cib.tree.digest import VOLATILE
from cib.tree.elements import Attributes, AttributesChanged, Inserted, JournalEntry, attributes_of
from cib.values.parameter_digests import WITH_REMOTE_NODES
from cib.values.scalars import compare_versions
from cib.values.validation_reports import Report
from cib.values.version import VERSION_ATTRIBUTES, CibVersion
from ipc import exit_codes

__all__ = ["Applied", "OperationName", "Origin", "Request", "Validator", "apply_requests", "query", "read", "seal"]

Validator = Callable[[Document], tuple[Report, ...]]
"""A function that validates the configuration. Any report with severity `error` rejects the change."""


class Origin(msgspec.Struct, frozen=True):
    """The author and time of a configuration change, stored as attributes of `cib`. Empty fields are omitted."""

    written: str = ""
    """Local time as ctime prints it."""
    node: str = ""
    client: str = ""
    user: str = ""


class Applied(msgspec.Struct, frozen=True):
    """The outcome of a write: the patch (None if nothing changed) and the result of each request."""

    patch: Patch | None
    results: tuple[bytes, ...]


def apply_requests(
    document: Document,
    requests: Sequence[Request],
    *,
    origin: Origin | None = None,
    validator: Validator | None = None,
    keep_status: bool = False,
    subject: Subject | None = None,
) -> Applied:
    """Apply all requests to the CIB and commit them. If any request raises `CibError`, nothing is changed.

    If `subject` is given, that user's ACLs are enforced. `validator` checks the result unless only the status section
    changed. With `keep_status`, a request that replaces the whole CIB leaves the status section unchanged, because the
    status in the request may be stale.
    """
    source = document.version
    mark = document.mark()
    results = perform(document, requests, origin=origin, validator=validator, keep_status=keep_status, subject=subject)
    patch = seal(document, mark, source)
    document.clear_journal()
    return Applied(patch, results)


def read(document: Document, request: Request, subject: Subject) -> bytes:
    """Run a query on the part of the document that the user may read. Raise `CibError` on failure."""
    access = access_for(document, subject)
    return query(document if access is None else access.readable(document), request)


def perform(
    document: Document,
    requests: Sequence[Request],
    *,
    origin: Origin | None = None,
    validator: Validator | None = None,
    keep_status: bool = False,
    subject: Subject | None = None,
) -> tuple[bytes, ...]:
    """Apply the requests and keep them in the undo journal. On `CibError`, roll them back.

    To combine several clients' writes into one patch, call `perform` for each and then `seal`.
    """
    mark = document.mark()
    source = document.version
    results: list[bytes] = []
    try:
        access = access_for(document, subject) if subject is not None else None
        for request in requests:
            done, access = _perform_one(document, request, origin, validator, keep_status, access)
            results.append(done)
        if document.version.configuration != source.configuration:
            # One request may remove an object with an old mask, and the next one may add it elsewhere.
            refuse_errors(masks_added_since(document, mark))
    except CibError as error:
        document.undo_to(mark)
        if isinstance(error, SchemaError) and subject is not None:
            error = filter_error(subject, document, requests, error)
        if sum(each.op != "query" for each in requests) > 1 and len(results) < len(requests):
            which = f"request {len(results) + 1} of {len(requests)} ({requests[len(results)].op})"
            error.details = (f"{which} was rejected, so none of the requests was applied", *error.details)
        raise error
    return tuple(results)


def seal(document: Document, mark: int, source: CibVersion, *, with_digest: bool = True) -> Patch | None:
    """Return one patch with all changes since the undo journal position `mark`, or None if nothing changed.

    `source` is the CIB version at that position. A configuration patch includes the digest of the whole document.
    Disable `with_digest` if that would be too slow.
    """
    changes = changes_of(document, document.entries_since(mark))
    if not changes:
        return None
    patch = Patch(changes=changes, source=source, target=document.version)
    changes_configuration = patch.changes_configuration or document.version.configuration != source.configuration
    if with_digest and changes_configuration:
        return msgspec.structs.replace(patch, digest=document.digest())
    return patch


def _perform_one(
    document: Document,
    request: Request,
    origin: Origin | None,
    validator: Validator | None,
    keep_status: bool,
    access: Access | None,
) -> tuple[bytes, Access | None]:
    """Apply one request. Return its result and the ACL permissions that the user has after the change."""
    if request.op == "query":
        return query(document if access is None else access.readable(document), request), access
    limited = access is not None and not access.sees_every_value(document)
    if access is not None and limited and access.writes_nothing:
        # Reject before any lookup, so that the error does not depend on whether the target is visible.
        raise access.refusal("change anything in the CIB")
    mark = document.mark()
    before = document.version
    records = stored_records(document.section("crm_config"))
    whole, told = False, b""
    if access is not None and limited:
        refuse_errors(edit_filtered_copy(access, document, request, lambda seen: _edit(seen, request, keep_status)))
    elif request.op == "upgrade":
        told = write_operations.upgrade(document)
    else:
        whole = _edit(document, request, keep_status)
    protect_records(document, records, request, document.entries_since(mark))
    entries = document.entries_since(mark)
    if not entries and (access is not None or not whole):
        return told, access
    if access is not None:
        access = check_changes(access, document, entries)
    _check_feature_set(document)
    after = document.version
    if after.configuration < before.configuration:
        raise OldDataError(f"the change would lower the CIB version from {before} to {after}")
    touched = {_section_of(document, entry) for entry in entries}
    configuration = "configuration" in touched or (
        "cib" in touched and _changes_persistent_attributes(document, entries)
    )
    _increment_version(document, configuration=configuration)
    if configuration and origin is not None and origin.written:
        _record_origin(document, origin)
    if validator is not None and touched - {"status"}:
        _validate(document, validator)
    return told, access


def _edit(document: Document, request: Request, keep_status: bool) -> bool:
    """Apply a write request to the document.

    Return True if the request counts as a change even when the content stays the same.
    """
    match request.op:
        case "modify":
            write_operations.modify(document, request)
        case "create":
            write_operations.create(document, request)
        case "delete":
            write_operations.delete(document, request)
        case "replace":
            return write_operations.replace(document, request, keep_status=keep_status)
        case "erase":
            write_operations.erase(document)
        case "bump":
            write_operations.bump(document)
        case "patch":
            write_operations.patch(document, request)
        case _:
            raise InvalidRequestError(f"unknown operation '{request.op}'")
    return False


def _check_feature_set(document: Document) -> None:
    wanted = document.root.get("crm_feature_set", "")
    if wanted and compare_versions(wanted, WITH_REMOTE_NODES) > 0:
        raise CibError(
            f"the document requires feature set {wanted}, but this version supports only {WITH_REMOTE_NODES}",
            rc=exit_codes.PROTOCOL,
        )


def _section_of(document: Document, entry: JournalEntry) -> str:
    """Return the top-level section that a journal entry affects, or `cib` for the root's own attributes."""
    if isinstance(entry, AttributesChanged):
        node = entry.element
    elif isinstance(entry, Inserted):
        node = entry.node
    else:
        node = entry.node if entry.parent is document.root else entry.parent
    below = node
    parent = node.getparent()
    while parent is not None and parent is not document.root:
        below, parent = parent, parent.getparent()
    return "cib" if below is document.root else str(below.tag)


def _changes_persistent_attributes(document: Document, entries: Sequence[JournalEntry]) -> bool:
    """Return whether a setting on the `cib` element, such as `validate-with` or `remote-tls-port`, has changed.

    Such a change must be written to disk. Pacemaker treats it as a status update instead, and can lose it on a restart.
    Changes to the version attributes do not count here.
    """
    root = document.root
    of_root = (entry.before for entry in entries if isinstance(entry, AttributesChanged) and entry.element is root)
    before = next(of_root, None)
    return before is not None and _persistent(before) != _persistent(attributes_of(root))


def _persistent(attributes: Attributes) -> dict[str, str]:
    return {name: value for name, value in attributes if name not in VOLATILE and name not in VERSION_ATTRIBUTES}


def _increment_version(document: Document, *, configuration: bool) -> None:
    version = document.version
    if configuration:
        numbers: dict[str, str | None] = {"epoch": str(version.epoch + 1), "num_updates": "0"}
        document.update_attributes(document.root, numbers)
    else:
        document.set_attribute(document.root, "num_updates", str(version.num_updates + 1))


def _record_origin(document: Document, origin: Origin) -> None:
    told: dict[str, str | None] = {
        "cib-last-written": origin.written,
        "update-origin": origin.node or None,
        "update-client": _in_xml(origin.client),
        "update-user": _in_xml(origin.user),
    }
    document.update_attributes(document.root, told)


def _in_xml(name: str) -> str | None:
    """Replace unprintable characters in a name from another node, because lxml rejects control characters."""
    return "".join(each if each.isprintable() else "_" for each in name) or None


def _validate(document: Document, validator: Validator) -> None:
    refuse_errors(validator(document))


def refuse_errors(found: Sequence[Report]) -> None:
    """Raise `SchemaError` if the validation results contain an error rather than only warnings."""
    reports = tuple(report for report in found if report.severity == "error")
    if reports:
        raise SchemaError("the change would make the configuration invalid", reports)
