"""Parsing, patching and validation of large documents outside the event loop.

The replica requests the work with an effect. The I/O shell runs it in the background and delivers the result as an
event. Small documents are processed inline, which is faster.
"""

from __future__ import annotations

from typing import assert_never

import msgspec

from cib.access.acls import Subject
from cib.document import Document
from cib.errors import CibError, ParseError
from cib.operations import Origin, Validator, perform, seal
from cib.patches.apply import apply_patch
from cib.patches.patch import Modify, Patch, touches_configuration
from cib.replication.configuration_cache import ConfigurationParts
from cib.requests import Request
from cib.tree.xml import new_element
from cib.values.validation_reports import Report


class Examine(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to validate a configuration in the background.

    The result arrives as an `Examined` event with the same `token`.
    """

    token: int
    document: bytes
    """The proposed document, without its status."""


class ReadDocument(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to parse another node's CIB in the background.

    The result arrives as a `DocumentRead` event with the same `token`.
    """

    token: int
    document: bytes


class TryOut(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to apply a large write to a copy of the CIB in the background.

    The result arrives as a `TriedOut` event with the same `token`.
    """

    token: int
    document: bytes
    """The document as it is on disk, without its status."""
    num_updates: int
    """The live document's `num_updates`."""
    requests: tuple[Request, ...]
    origin: Origin | None
    user: str
    """The user whose ACLs apply, in the string form of `cib.access.acls.Subject`."""


class PatchCopy(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to apply a large patch from the DC to a copy of the CIB in the background.

    The result arrives as a `DocumentRead` event with the same `token`.
    """

    token: int
    document: bytes
    """The document as it is on disk, without its status."""
    num_updates: int
    """The live document's `num_updates`."""
    patch: Patch
    """A patch that changes only the configuration and root attributes."""


class Tried(msgspec.Struct, frozen=True):
    """The result of applying a write to a copy of the CIB."""

    parts: ConfigurationParts
    """The modified copy. Ownership passes to the replica."""
    patch: Patch
    results: tuple[bytes, ...]


class TriedOut(msgspec.Struct, frozen=True, tag=True):
    """Event: a large write was applied to a copy of the CIB, or was rejected."""

    token: int
    tried: Tried | None = None
    """None if the write was rejected or was not purely a configuration change."""
    refusal: CibError | None = None


class Examined(msgspec.Struct, frozen=True, tag=True):
    """Event: the background validation of a configuration has finished. It carries the errors and warnings found."""

    token: int
    reports: tuple[Report, ...]


class DocumentRead(msgspec.Struct, frozen=True, tag=True):
    """Event: a document was parsed or patched in the background. On failure, `parts` is None and `problem` is set."""

    token: int
    parts: ConfigurationParts | None
    problem: str = ""


BackgroundWork = Examine | TryOut | ReadDocument | PatchCopy
BackgroundResult = Examined | TriedOut | DocumentRead


def read_document(data: bytes) -> ConfigurationParts:
    """Parse another node's document and precompute its digest, text and validity. Raise `ParseError` if malformed."""
    return _with_warm_cache(Document.from_bytes(data, "the CIB received from another node"))


def _with_warm_cache(document: Document, *, is_valid: bool = False) -> ConfigurationParts:
    """Return the document's `ConfigurationParts` with the digest, text and validity already cached."""
    parts = ConfigurationParts(document)
    parts.digest()
    parts.text()
    # With each part marked valid, the next change need not validate all of them.
    if is_valid:
        parts.mark_valid()
    else:
        parts.is_valid()
    return parts


def changes_only_configuration(patch: Patch) -> bool:
    """Return whether a patch changes the configuration and nothing else except root attributes."""
    return patch.changes_configuration and all(
        touches_configuration(change) or (isinstance(change, Modify) and change.path == "/cib")
        for change in patch.changes
    )


def run_background_work(work: BackgroundWork, validator: Validator | None) -> BackgroundResult:
    """Perform one item of background work. It uses only its arguments, so it can run in any thread."""
    match work:
        case Examine(token, data):
            return _examine(token, data, validator)
        case TryOut():
            return _try_out(work, validator)
        case ReadDocument(token, data):
            try:
                return DocumentRead(token, read_document(data))
            except ParseError as error:
                return DocumentRead(token, None, error.text)
        case PatchCopy():
            return _apply(work)
        case _:
            assert_never(work)


def _copy_of(work: TryOut | PatchCopy) -> Document:
    document = Document.from_bytes(work.document, "the document")
    document.root.set("num_updates", str(work.num_updates))
    document.root.append(new_element("status"))
    return document


def _apply(work: PatchCopy) -> DocumentRead:
    document = _copy_of(work)
    try:
        apply_patch(document, work.patch, with_digest=False)
    except CibError as error:
        return DocumentRead(work.token, None, error.text)
    document.clear_journal()
    if not document.is_regular:
        return DocumentRead(work.token, None, "the patch changes more than the configuration section of the CIB")
    return DocumentRead(work.token, _with_warm_cache(document))


def _try_out(work: TryOut, validator: Validator | None) -> TriedOut:
    document = _copy_of(work)
    before = document.version
    try:
        results = perform(
            document,
            work.requests,
            origin=work.origin,
            validator=validator,
            keep_status=True,
            subject=Subject.of(work.user),
        )
    except CibError as error:
        return TriedOut(work.token, refusal=CibError(error.text, error.details, error.rc))
    patch = seal(document, 0, before, with_digest=False)
    document.clear_journal()
    if patch is None or not changes_only_configuration(patch) or not document.is_regular:
        return TriedOut(work.token)
    return TriedOut(work.token, Tried(_with_warm_cache(document, is_valid=True), patch, results))


def _examine(token: int, data: bytes, validator: Validator | None) -> Examined:
    document = Document.from_bytes(data, "the changed document")
    found = validator(document) if validator is not None else ()
    # The document is a single line, so line numbers would be meaningless.
    return Examined(token, tuple(report.at(0, report.column) for report in found))
