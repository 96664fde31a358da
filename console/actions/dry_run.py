"""An in-memory copy of the CIB for dry runs of actions."""

from __future__ import annotations

from collections.abc import Sequence

from cib.document import Document
from cib.errors import CibError
from cib.operations import apply_requests
from cib.requests import Request, Write
from cib.schema import validate
from crmd.client import Client
from ipc import exit_codes
from manage.cib_backend import Backend, BackendError
from manage.drill.forecast_inputs import Evidence


class MemoryBackend(Backend):
    """A backend that applies requests to an in-memory copy of the CIB."""

    name = "a copy"
    live = False

    def __init__(self, document: Document) -> None:
        self.document = document.copy()
        self.evidence = Evidence()
        """The quorum rules with which the loss of a node is simulated."""
        self.writes: list[Write] = []
        """The changes of the configuration so far, for the controller to check."""

    def read(self) -> bytes:
        return self.document.to_compact_bytes()

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        before = self.document.version.configuration
        try:
            results = apply_requests(self.document, requests, validator=validate).results
        except CibError as error:
            raise BackendError(error.rc, error.text, error.details) from None
        if self.document.version.configuration != before:
            self.writes.append(Write(tuple(requests), force))
        return results

    def put(self, document: Document) -> None:
        """Replace the whole in-memory CIB.

        The replacement is not added to the list of writes that the dry run collects.
        """
        self.document = document

    def client(self) -> Client:
        """Raise BackendError, because an in-memory copy of the CIB has no cluster connection."""
        raise BackendError(exit_codes.DISCONNECT, "this action cannot be previewed without a running cluster")
