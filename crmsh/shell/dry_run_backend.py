"""Trying a command out: it works on a copy of the CIB, and what it would do is told afterwards."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from cib.document import Document
from cib.errors import CibError
from cib.operations import apply_requests
from cib.requests import Request
from cib.schema import validate
from crmd.client import Client
from ipc import exit_codes
from manage.backend import Backend, BackendError
from manage.comparison import configuration_differences
from manage.configuration.plan import plan_of

CONTEXT = 1
"""So many equal lines are shown around what would change."""


class DryRunBackend(Backend):
    """The CIB of another backend, of which everything is read, and to which nothing is written."""

    live = False

    def __init__(self, backend: Backend) -> None:
        """Nothing is read before it is needed: some commands are for a machine that has no cluster yet."""
        self.name = backend.name
        self.is_of_cluster = backend.live
        self._backend = backend
        self._after: bytes | None = None

    @cached_property
    def _before(self) -> bytes:
        return self._backend.read()

    def read(self) -> bytes:
        """The document with all that was tried. Raises BackendError where there is nothing to read."""
        return self._before if self._after is None else self._after

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        """As the cluster would, here only. Raises BackendError."""
        try:
            document = Document.from_bytes(self.read(), f"the CIB of {self.name}")
            applied = apply_requests(document, requests, validator=validate)
        except CibError as error:
            raise BackendError(error.rc, error.text, error.details) from error
        self._after = document.to_bytes()
        return applied.results

    def client(self) -> Client:
        """What the cluster itself has to do can't be tried."""
        raise BackendError(
            exit_codes.UNIMPLEMENTED, "--dry-run shows changes of the configuration only; this asks the cluster to act"
        )

    def lines(self) -> list[str]:
        """What would be another configuration than now, and what the cluster would do then that it would not do now."""
        if self._after is None and not self._has_cib():
            return ["nothing was changed"]
        if self._after is None or self._before == self._after:
            return ["nothing would change"]
        changes = configuration_differences(self._before, self._after, ("now", "then"), CONTEXT)
        return [*changes, *effects(self._before, self._after)]

    def _has_cib(self) -> bool:
        try:
            return bool(self._before)
        except BackendError:
            return False


def effects(before: bytes, after: bytes) -> list[str]:
    """What the cluster would do after a change that it would not do before it, and what it would no longer do."""
    plan, known = plan_of(after, notes=False), plan_of(before, notes=False)
    found = [sentence for sentence in plan if sentence not in known]
    found += [f"no longer: {sentence.removeprefix('will ')}" for sentence in known if sentence not in plan]
    return found or ["the cluster would do nothing on account of it"]
