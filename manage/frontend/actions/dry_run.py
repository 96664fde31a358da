"""An in-memory copy of the CIB for dry runs of actions."""

from __future__ import annotations

from collections.abc import Sequence

from cib.document import Document
from cib.operations import apply_requests
from cib.requests import Request, Write
from cib.schema import validate
from crmd.client import Client
from ipc import exit_codes
from manage.cib_backend import Backend, BackendError
from manage.common.error_conversion import cib_errors_as
from manage.drill.forecast_inputs import Evidence


class MemoryBackend(Backend):
    """A backend that applies requests to an in-memory copy of the CIB.

    A large CIB takes gigabytes, so it is copied only before a change, and only if other code may be reading it.
    """

    name = "a copy"
    live = False

    def __init__(self, document: Document) -> None:
        self._document, self._is_shared = document, True
        self.evidence = Evidence()
        """The quorum rules with which the loss of a node is simulated."""
        self.writes: list[Write] = []
        """The changes of the configuration so far, for the controller to check."""

    @property
    def document(self) -> Document:
        """The CIB, which the caller may modify. To read it, use `parsed`."""
        if self._is_shared:
            self.put(self._document.copy())
        return self._document

    def parsed(self) -> Document:
        self._is_shared = True
        return self._document

    def read(self) -> bytes:
        return self._document.to_compact_bytes()

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        before = self.document.version.configuration
        with cib_errors_as(BackendError):
            results = apply_requests(self.document, requests, validator=validate).results
        if self.document.version.configuration != before:
            self.writes.append(Write(tuple(requests), force))
        return results

    def put(self, document: Document) -> None:
        """Replace the whole in-memory CIB.

        The replacement is not added to the list of writes that the dry run collects.
        """
        self._document, self._is_shared = document, False

    def client(self) -> Client:
        """Raise BackendError, because an in-memory copy of the CIB has no cluster connection."""
        raise BackendError(exit_codes.DISCONNECT, "this action cannot be previewed without a running cluster")
