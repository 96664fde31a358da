"""An in-memory copy of the CIB, on which previews and dry runs execute the real commands."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from functools import cached_property
from types import SimpleNamespace
from typing import TYPE_CHECKING, cast

from cib.document import Document
from cib.operations import apply_requests
from cib.requests import Request, Write
from cib.schema import validate
from cib.tree.xml import Element
from crmd.client import Client
from crmd.messages import ChangeFiles, ClientReply, ClientRequest, Done, InspectNode, UpdateAttribute
from crmd.recorded.cib_view import CibView, HasDocument
from crmd.serving.read_only_requests import only_reads
from ipc import exit_codes
from ipc.lazy_import import on_demand
from manage.cib_backend import Backend, BackendError, own_name
from manage.common.error_conversion import cib_errors_as

if TYPE_CHECKING:
    from manage.drill import forecast_inputs
else:
    forecast_inputs = on_demand("manage.drill.forecast_inputs")


def unsupported() -> BackendError:
    """Return the error to raise when a request cannot be simulated in a dry run."""
    text = (
        "--dry-run shows configuration changes only, so it cannot preview this command, which acts directly "
        "on the cluster"
    )
    return BackendError(exit_codes.UNIMPLEMENTED, text)


class MemoryBackend(Backend):
    """A backend whose writes only reach an in-memory copy of the CIB.

    `source` is a CIB, or the real backend of a dry run. A real backend checks each write without applying it, and is
    not read until necessary, because some commands run on a machine that has no cluster.

    A large CIB takes gigabytes, so it is copied only before a change, and only if other code may be reading it.
    """

    def __init__(self, source: Document | Backend) -> None:
        self._real = None if isinstance(source, Document) else source
        self.name = "a copy" if self._real is None else self._real.name
        self.live = self._real is not None and self._real.live
        self.is_dry_run = self._real is not None
        self._source = source
        """The CIB with all writes so far, or the real backend before the first write."""
        self._is_shared = True
        self.writes: list[Write] = []
        """The writes that the controller must check. Without a real backend, these are the configuration changes."""
        self.before: Document | None = None
        """In a dry run, the CIB before the first write. Reset it to start another comparison."""

    @cached_property
    def evidence(self) -> forecast_inputs.Evidence:
        """The quorum rules with which the loss of a node is simulated."""
        return forecast_inputs.Evidence()

    @property
    def document(self) -> Document:
        """The CIB, which the caller may modify. To read it, use `parsed`."""
        if self._is_shared or not isinstance(self._source, Document):
            self._source = self.parsed().copy()
            self._is_shared = False
        return self._source

    def parsed(self) -> Document:
        self._is_shared = True
        return self._source if isinstance(self._source, Document) else self._source.parsed()

    def read(self) -> bytes:
        return self._source.to_compact_bytes() if isinstance(self._source, Document) else self._source.read()

    def has_configuration_of(self, cib: Element) -> bool:
        return (
            cib is self._source.root if isinstance(self._source, Document) else self._source.has_configuration_of(cib)
        )

    def is_filtered(self) -> bool:
        return self._real is not None and self._real.is_filtered()

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        """Apply the requests to the copy. Raise BackendError if the real write would fail."""
        write = Write(tuple(requests), force)
        if self._real is not None:
            return self._try(self._real, write)
        before = self.document.version.configuration
        with cib_errors_as(BackendError):
            results = apply_requests(self.document, requests, validator=validate).results
        if self.document.version.configuration != before:
            self.writes.append(write)
        return results

    def _try(self, real: Backend, write: Write) -> tuple[bytes, ...]:
        """Let the real backend compute the result of all writes, because ACLs may hide part of the CIB."""
        is_query = all(request.op == "query" for request in write.requests)
        if is_query and not self.writes:
            return real.apply(write.requests)
        before = self.before or self.parsed()
        tried = real.try_writes([*self.writes, write])
        if not is_query:
            self.writes.append(write)
            self.before = before
            self.put(Document.from_bytes(tried.xml, "the CIB"))
        return tried.results

    def put(self, document: Document) -> None:
        """Replace the whole in-memory CIB, without adding to `writes`."""
        self._source = document
        self._is_shared = False

    def client(self) -> Client:
        """Return a controller connection that allows only read-only requests. Raises BackendError if there is none."""
        if self._real is None:
            raise BackendError(exit_codes.DISCONNECT, "this action cannot be previewed without a running cluster")
        if not self.live:
            raise unsupported()
        real = self._real
        client = copy.copy(real.client())
        inner = client.intercept
        client.intercept = lambda request: self._intercept(real, request) or inner(request)
        return client

    def _intercept(self, real: Backend, request: ClientRequest) -> ClientReply | None:
        match request:
            case UpdateAttribute(node=node, name=name, value=value, lifetime=lifetime, set_name=set_name):
                holder = SimpleNamespace(document=self.parsed())  # Attributes need the document, but not its history.
                cib = CibView(cast("HasDocument", holder))
                node = cib.name_of(node or own_name(real))
                requests = cib.set_attribute(node, name, value, permanent=lifetime == "forever", set_name=set_name)
                if requests:
                    self.apply(requests)
                return Done(request.id, changed=bool(requests))
            case ChangeFiles(trial=True) | InspectNode():
                return None
        if not only_reads(request):
            raise unsupported()
        return None
