"""What a user may do in the cluster: each deed is tried with his rights, on a copy."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from msgspec import Struct

from cib.access.lists import EXEMPT, Access, Subject, may_change_status
from cib.document import Document
from cib.errors import CibError
from cib.operations import apply_requests
from cib.requests import Request
from console.actions.dry_run import MemoryBackend
from manage.actions.editing import edit, read_copy, set_property
from manage.actions.nodes import change_attribute
from manage.actions.parameters import set_meta_of
from manage.backend import Backend, BackendError
from manage.ground.errors import LanguageError
from manage.ground.failure import Failure


class PermittedTask(Struct, frozen=True):
    """One thing that somebody may do or not."""

    words: str
    allowed: bool


class TrialAs(MemoryBackend):
    """A copy that a user changes, with his rights."""

    def __init__(self, document: Document, subject: Subject) -> None:
        super().__init__(document)
        self._subject = subject

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        """See `Backend`."""
        try:
            return apply_requests(self.document, requests, subject=self._subject).results
        except CibError as error:
            raise BackendError(error.rc, error.text, error.details) from None


def deeds(document: Document, subject: Subject) -> list[PermittedTask]:
    """What his lists let a user do once they hold, be they enabled or not. `document`: the whole one."""
    trial = MemoryBackend(document)
    set_property(trial, "enable-acl", "true")
    strict = trial.document
    if subject.user in EXEMPT:
        return [PermittedTask(words, allowed=True) for words, _ in _all(strict, subject)]
    return [PermittedTask(words, allowed) for words, allowed in _all(strict, subject)]


def _all(document: Document, subject: Subject) -> Iterator[tuple[str, bool]]:
    """Each deed is tried with the first resource and node that there are."""
    access, copy = Access(document, subject), read_copy(MemoryBackend(document))
    resource = next(iter(copy.names("primitive", "group", "clone", "bundle")), "")
    node = next(iter(copy.node_names()), "")

    def may(change: Callable[[Backend], object]) -> bool:
        backend = TrialAs(document, subject)
        before = backend.document.version
        try:
            change(backend)
        except (Failure, LanguageError):
            return False
        return backend.document.version != before

    def role(backend: Backend) -> None:
        edit(backend, lambda copy: set_meta_of(copy, resource, "target-role", "Started"))
        edit(backend, lambda copy: set_meta_of(copy, resource, "target-role", "Stopped"))  # one is another than now

    def ban(backend: Backend) -> None:
        constraint = f'<rsc_location id="cli-ban-{resource}-trial" rsc="{resource}" node="{node}" score="-INFINITY"/>'
        backend.apply([Request("create", section="constraints", xml=constraint.encode())])

    def standby(backend: Backend) -> None:
        for value in ("on", "off"):
            change_attribute(backend, node, "standby", value, "forever")

    def option(backend: Backend) -> None:
        set_property(backend, "cluster-name", "trial")

    yield "look at everything", access.sees_all(document)
    if resource:
        yield "start, stop and restart resources", may(role)
        yield "forget failures", may_change_status(document, subject, "", resource)
    if resource and node:
        yield "move resources", may(ban)
    if node:
        yield "put nodes into standby, and back", may(standby)
        yield "fence nodes, and confirm that one is off", may_change_status(document, subject, node)
    yield "change the configuration", may(option)
    yield "give others access", access.writes_lists
