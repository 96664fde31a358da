"""What takes long with a large document, to be done outside of the event that asks for it: examining and reading it.

The replica asks by an effect and goes on; its shell carries the work out wherever it blocks nobody, and brings the
result as an event. Small documents are examined and read on the spot, which is quicker than any detour.
"""

from __future__ import annotations

from typing import assert_never

import msgspec

from cib.access.lists import Subject
from cib.document import Document
from cib.errors import CibError, ParseError, RefusedError
from cib.operations import Origin, Validator, perform, seal
from cib.patches.apply import apply_patch
from cib.patches.patch import Modify, Patch, touches_configuration
from cib.replication.parts import ConfigurationParts
from cib.requests import Request
from cib.tree.xml import new_element
from cib.values.reports import Report


class Examine(msgspec.Struct, frozen=True, tag=True):
    """Say whether this configuration may be in force; answered with Examined of the same `token`."""

    token: int
    document: bytes
    """The document as it would be, its status left empty."""


class ReadDocument(msgspec.Struct, frozen=True, tag=True):
    """Read another node's document; answered with DocumentRead of the same `token`."""

    token: int
    document: bytes


class TryOut(msgspec.Struct, frozen=True, tag=True):
    """Carry large requests out on a copy, and say what they change; answered with TriedOut of the same `token`."""

    token: int
    document: bytes
    """The document as it is on disk, without its status."""
    num_updates: int
    """That of the document as it is."""
    requests: tuple[Request, ...]
    origin: Origin | None
    user: str
    """Whose access lists hold, as `cib.access.lists.Subject` writes it."""


class PatchCopy(msgspec.Struct, frozen=True, tag=True):
    """Apply a large patch of the DC's to a copy; answered with DocumentRead of the same `token`."""

    token: int
    document: bytes
    """The document as it is on disk, without its status."""
    num_updates: int
    """That of the document as it is."""
    patch: Patch
    """It changes the configuration, and attributes of the document's root at the most."""


class Tried(msgspec.Struct, frozen=True):
    """What requests made of the copy."""

    parts: ConfigurationParts
    """The copy, which is the replica's alone from now on."""
    patch: Patch
    results: tuple[bytes, ...]


class TriedOut(msgspec.Struct, frozen=True, tag=True):
    """What requests change, or why they are refused."""

    token: int
    tried: Tried | None = None
    """None: they are refused, or did something else than to change the configuration."""
    refusal: RefusedError | None = None


class Examined(msgspec.Struct, frozen=True, tag=True):
    """What is wrong with a configuration."""

    token: int
    reports: tuple[Report, ...]


class DocumentRead(msgspec.Struct, frozen=True, tag=True):
    """A document that is the replica's alone from now on; None: `problem` says why there is none."""

    token: int
    parts: ConfigurationParts | None
    problem: str = ""


ApartWork = Examine | TryOut | ReadDocument | PatchCopy
ApartResult = Examined | TriedOut | DocumentRead


def read_document(data: bytes) -> ConfigurationParts:
    """Read what another node sent, and all that will be asked of it. Raises `ParseError`."""
    return _looked_at(Document.from_bytes(data, "the document of another node"))


def _looked_at(document: Document, *, is_valid: bool = False) -> ConfigurationParts:
    """Return the parts of what the DC has, with everything at hand that is asked for when it comes into force."""
    parts = ConfigurationParts(document)
    parts.digest()
    parts.text()
    # To know of each part that it is valid saves the next change a look at all of them.
    if is_valid:
        parts.trust()
    else:
        parts.is_valid()
    return parts


def is_about_configuration(patch: Patch) -> bool:
    """Whether a patch changes the configuration, and attributes of the document's root at the most."""
    return patch.changes_configuration and all(
        touches_configuration(change) or (isinstance(change, Modify) and change.path == "/cib")
        for change in patch.changes
    )


def work_apart(work: ApartWork, validator: Validator | None) -> ApartResult:
    """Carry the work out. It touches nothing but what it is given, so any thread may do it."""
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
    document.forget_journal()
    if not document.is_regular:
        return DocumentRead(work.token, None, "the patch changes more than the configuration")
    return DocumentRead(work.token, _looked_at(document))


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
        return TriedOut(work.token, refusal=RefusedError(error.rc, error.text, error.details))
    patch = seal(document, 0, before, with_digest=False)
    document.forget_journal()
    if patch is None or not is_about_configuration(patch) or not document.is_regular:
        return TriedOut(work.token)
    return TriedOut(work.token, Tried(_looked_at(document, is_valid=True), patch, results))


def _examine(token: int, data: bytes, validator: Validator | None) -> Examined:
    document = Document.from_bytes(data, "the changed document")
    found = validator(document) if validator is not None else ()
    # All of it stands in one line, which tells nobody anything.
    return Examined(token, tuple(report.at(0, report.column) for report in found))
