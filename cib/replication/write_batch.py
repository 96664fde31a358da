"""Combines several writes into one patch. They are applied in order, each atomically."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime

import msgspec

from cib.access.acls import Subject
from cib.configuration import voters
from cib.document import Document
from cib.errors import CibError, InvalidRequestError, NoQuorumError, NotKeptError, PeerNotFencedError
from cib.operations import Origin, perform, seal
from cib.patches.from_undo_journal import modification
from cib.patches.patch import Change, Create, Patch
from cib.replica_messages import Forward, Settled
from cib.replication.acknowledgement import is_write_quorum, vote_change_problem
from cib.replication.background_validation import Tried
from cib.replication.events import RoleChanged
from cib.replication.replica_state import ReplicaSettings, ReplicaState
from cib.requests import Request
from cib.tree.elements import Attributes, attributes_of
from cib.values.validation_reports import Report
from cib.values.version import CibVersion
from ipc.change_intent import AUTOMATIC, Intent
from ipc.size_limits import CONFIGURATION_VARIABLE

_ROOT = "/cib"
_VOLATILE_ATTRIBUTES = ("have-quorum", "dc-uuid", "no-quorum-panic", "execution-date")
"""Root attributes that can change without a new configuration version."""


class AcceptedWrite(msgspec.Struct, frozen=True):
    """A write that was applied. `forced` means that the operator overrode the quorum and durability checks."""

    settled: Settled
    forced: bool
    was_so: bool = False
    """Whether the write changed nothing because the configuration already had the requested state."""


class NeedsBackgroundValidation(CibError):
    """Raised when the result of a write is too large to validate inline (see
    `cib.replication.background_validation`).
    """

    def __init__(self) -> None:
        super().__init__("the configuration must be validated in the background because of its size")


class Batch:
    """A group of CIB writes that the DC combines into one patch.

    The CIB's undo journal contains only these writes until `pop_accepted` ends the batch.
    """

    def __init__(
        self,
        holding: ReplicaState,
        role: RoleChanged,
        obstacle: Callable[[], str],
        settings: ReplicaSettings,
        *,
        examined: bool = False,
    ) -> None:
        """Start an empty batch of CIB writes.

        `obstacle` is a callback that returns the reason why too few nodes can store a configuration change (see
        `Acknowledgements`). Set `examined` to skip validation when the result is already known to be valid.
        """
        self._holding = holding
        self._role = role
        self._obstacle = obstacle
        self._accepted: list[AcceptedWrite] = []
        self._source = holding.version
        self._voters = voters(holding.document)
        self._settings = settings
        self._validator = None if examined else self._validate
        self._at_once = False
        self._changes: tuple[Change, ...] = ()
        """The patch's changes, if they are known without reading the journal."""
        holding.document.clear_journal()

    def preview(self, forward: Forward) -> bytes:
        """Return the CIB that a write would produce, without the status section, for validation in the background.

        The live CIB is left unchanged. Raise `CibError` if the write is rejected.
        """
        document = self._holding.document
        mark, listed, validator = document.mark(), self._voters, self._validator
        self._validator = None
        try:
            self.apply(forward)
            self._accepted.pop()
            return self._holding.parts.text()
        finally:
            self._validator, self._voters = validator, listed
            document.undo_to(mark)

    def apply(self, forward: Forward) -> None:
        """Apply one write. On `CibError`, nothing is changed.

        Raise `NeedsBackgroundValidation` if the result is too large to validate inline.
        """
        document = self._holding.document
        self._at_once = forward.at_once
        mark, before = document.mark(), document.version
        results = perform(
            document,
            forward.requests,
            origin=origin_of(forward),
            validator=self._validator,
            keep_status=True,
            subject=Subject.of(forward.user),
        )
        configuration = document.version.configuration != before.configuration
        if configuration:
            listed = voters(document)
            try:
                self._check(forward, listed)
            except CibError:
                document.undo_to(mark)
                raise
            self._voters = listed
        was_so = document.version == before and not forward.at_once and not is_status_only(forward.requests)
        # The state that a no-op write found may not be durable yet, so it waits like the write that produced it.
        if was_so and self._role.unfenced_peer and not forward.force:
            document.undo_to(mark)
            raise PeerNotFencedError(self._role.unfenced_peer)
        waits = (
            was_so and self._role.config_writes and is_write_quorum(set(self._role.members), self._role, self._voters)
        )
        self._record_accepted(forward, results, configuration=configuration or waits, was_so=waits)

    def install_copy(self, forward: Forward, tried: Tried, copied: Attributes) -> None:
        """Replace the live configuration with a copy to which a write was already applied in the background.

        On `CibError`, nothing is changed. The write must be the only one in its batch. `copied` holds the root
        attributes from when the copy was made.
        """
        document, parts = self._holding.document, tried.parts
        if parts.size > self._settings.configuration_max:
            raise _too_large(parts.size, self._settings.configuration_max)
        listed = voters(parts.document)
        self._check(forward, listed)
        before = attributes_of(document.root)
        wanted = _merge_volatile(dict(attributes_of(parts.document.root)), dict(copied), dict(before))
        document.set_attributes(document.root, wanted.items())
        self._holding.exchange_configuration(parts)
        self._voters = listed
        self._record_accepted(forward, tried.results, configuration=True)
        inside = (change for change in tried.patch.changes if change.path != _ROOT or isinstance(change, Create))
        self._changes = (modification(_ROOT, before, attributes_of(document.root)), *inside)

    def _record_accepted(
        self, forward: Forward, results: tuple[bytes, ...], *, configuration: bool, was_so: bool = False
    ) -> None:
        """Record that a write was applied to the document."""
        intent = _intent_of(forward) if configuration and not was_so else None
        settled = Settled(forward.id, forward.floor, self._holding.version, configuration, results, intent)
        self._accepted.append(AcceptedWrite(settled, forward.force or skips_hold(forward, self._role), was_so))

    def _validate(self, document: Document) -> tuple[Report, ...]:
        """Return the configuration's validation errors. The usual, valid case is checked incrementally."""
        parts, limits = self._holding.parts, self._settings
        if not self._at_once and parts.size > limits.configuration_max:
            raise _too_large(parts.size, limits.configuration_max)
        if not self._at_once and parts.unvalidated_bytes >= limits.apart_from:
            raise NeedsBackgroundValidation
        if self._holding.validator is None or parts.is_valid():
            return ()
        if not self._at_once and parts.size >= limits.apart_from:
            raise NeedsBackgroundValidation
        return self._holding.validator(document)

    def _check(self, forward: Forward, listed: tuple[str, ...]) -> None:
        """Reject a configuration change that lacks quorum or cannot reach enough disks.

        Also reject one that adds or removes more than one voting node.
        """
        if forward.force or skips_hold(forward, self._role):
            return
        if self._role.unfenced_peer:
            raise PeerNotFencedError(self._role.unfenced_peer)
        if not self._role.config_writes:
            why = (
                "the partition has no quorum"
                if not self._role.quorate
                else ("absent nodes may have a newer configuration")
            )
            raise NoQuorumError(
                f"cannot change the configuration: {why}. Bring the missing nodes online, or use --force at "
                "the risk of losing the change when they return"
            )
        if obstacle := self._obstacle():
            raise NotKeptError(f"the configuration was not changed: {obstacle}", self._source)
        if problem := vote_change_problem(self._voters, listed, self._role.votes):
            raise InvalidRequestError(problem)

    def seal(self) -> Patch | None:
        """Return the patch of everything since the batch began; None when nothing changed."""
        document = self._holding.document
        if self._changes:
            return Patch(self._changes, self._source, document.version)
        # `Update` carries the configuration digest, which does not require hashing the status section.
        return seal(document, 0, self._source, with_digest=False)

    def pop_accepted(self) -> tuple[tuple[AcceptedWrite, ...], CibVersion]:
        """Return the applied writes and the version before them, and reset the batch."""
        accepted, source = tuple(self._accepted), self._source
        self._accepted.clear()
        self._changes = ()
        self._source = self._holding.version
        return accepted, source


def _intent_of(forward: Forward) -> Intent:
    if forward.at_once:  # Only the controllers' own writes have this flag.
        return AUTOMATIC
    return msgspec.structs.replace(forward.intent or Intent(), user=Subject.of(forward.user).user)


def _merge_volatile(wanted: dict[str, str], copied: dict[str, str], present: dict[str, str]) -> dict[str, str]:
    """Copy concurrent changes to the `cib` element's volatile (runtime) attributes into the result of a background
    write.

    `wanted` holds the attributes after the write and is updated in place. `copied` holds the attributes from before the
    write, and `present` those of the live CIB. If the write itself changed an attribute, the written value is kept.
    """
    for name in _VOLATILE_ATTRIBUTES:
        if wanted.get(name) != copied.get(name):
            continue
        if name in present:
            wanted[name] = present[name]
        else:
            wanted.pop(name, None)
    return wanted


def _too_large(size: int, limit: int) -> CibError:
    return InvalidRequestError(
        f"the configuration would have {size} bytes, which exceeds the limit of {limit}. To raise the "
        f"limit, set {CONFIGURATION_VARIABLE} in the daemons' environment on all nodes"
    )


def skips_hold(forward: Forward, role: RoleChanged) -> bool:
    """Return whether a write is treated as forced while other writes wait for the fencing of the peer.

    This includes the controller's own writes, because the scheduler waits for them before it requests the fencing.
    """
    return bool(role.unfenced_peer) and (forward.force or forward.at_once)


def is_status_only(requests: tuple[Request, ...]) -> bool:
    """Return whether all requests of a write are addressed to the status section."""
    return all(request.section == "status" or request.xpath.startswith("/cib/status/") for request in requests)


def origin_of(forward: Forward) -> Origin | None:
    if not forward.written_at:
        return None
    written = datetime.fromtimestamp(forward.written_at, UTC).strftime("%a %b %e %H:%M:%S %Y")
    return Origin(written, forward.id.node, forward.client, Subject.of(forward.user).user)
