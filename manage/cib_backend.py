"""Backends that read and write the CIB of the live cluster or a CIB file."""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from cib.document import Document
from cib.errors import ParseError
from cib.requests import Request, Write
from cib.tree.xml import Element, children, parse_xml
from crmd.client_errors import ClientError
from ipc import exit_codes
from ipc.access.user_groups import groups_of
from ipc.files.atomic_write import read_whole
from ipc.lazy_import import on_demand
from ipc.tool_error import BackendError as BackendError  # re-exported for this module's importers
from ipc.tool_error import Failure
from manage.common.atomic_files import rewrite
from manage.common.compression import packed, unpacked
from manage.common.error_conversion import cib_errors_as, client_errors_as
lazy from ipc.system.node_name import local_node_name

if TYPE_CHECKING:
    from cib import operations, schema
    from cib.access import acls
    from cib.editing import query as queries
    from crmd import messages
    from crmd.client import Client
    from crmd.messages import WritesTried
    from manage import controller_connection
else:
    controller_connection = on_demand("manage.controller_connection")
    messages = on_demand("crmd.messages")
    acls = on_demand("cib.access.acls")
    queries = on_demand("cib.editing.query")
    operations = on_demand("cib.operations")
    schema = on_demand("cib.schema")


class Backend(ABC):
    """A CIB that can be read and changed."""

    name: str
    """The name shown in the prompt: `live`, a shadow CIB's name or a file name."""
    live: bool
    """Whether the CIB is that of the running cluster. This is also true during a dry run on the cluster."""
    is_dry_run = False
    _known: tuple[bytes, Document] | None = None
    """The most recently parsed CIB, as bytes and as a document."""

    @abstractmethod
    def read(self) -> bytes:
        """Return the whole CIB as XML. Raises BackendError."""

    def parsed(self) -> Document:
        """Return the parsed CIB. It is cached, so callers must not modify it. Raises BackendError or CibError."""
        data = self.read()
        if self._known is None or self._known[0] != data:
            self._known = None  # Release the outdated CIB first, because it may take gigabytes.
            self._known = data, Document.from_bytes(data, "the CIB")
        return self._known[1]

    def has_configuration_of(self, cib: Element) -> bool:
        """Return whether the parsed CIB `cib` still has the current configuration.

        This is true only if `cib` is the object that `parsed` has cached, and the configuration has not changed since
        then. Raises BackendError.
        """
        known = self._known
        return known is not None and known[1].root is cib and _configuration(known[0]) == _configuration(self.read())

    def is_filtered(self) -> bool:
        """Return whether ACLs may hide part of the CIB from the user. Raises BackendError."""
        return False

    @abstractmethod
    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        """Apply the requests atomically and return the result of each. Raises BackendError."""

    def try_writes(self, writes: Sequence[Write]) -> WritesTried:
        """Return the result that the CIB writes would have, without applying them.

        Raises BackendError wherever `apply` would.
        """
        return _try_locally(_document(self.read(), f"the CIB of {self.name}"), writes, None)

    @abstractmethod
    def client(self) -> Client:
        """Return the connection to the cluster. Raises BackendError if there is none, as for a file."""

    def disconnect(self) -> None:
        """Forget the connection and the cached CIB. Call this after a restart of the local node."""
        self._known = None


class FileBackend(Backend):
    """A CIB in a file, accessed with the ACLs of `user`.

    The file is rewritten in place, because other processes may have it open.
    """

    live = False

    def __init__(self, path: str, name: str = "", user: str = "") -> None:
        self._path = path
        self.name = name or os.path.basename(path)
        self._user = user

    def read(self) -> bytes:
        """Return the part of the file's CIB that the user may read. Raises BackendError."""
        data = self.content()
        subject = _subject(self._user)
        if subject is None:
            return data
        document = _document(data, self._path)
        access = acls.access_for(document, subject)
        with cib_errors_as(BackendError):
            return data if access is None else access.readable(document).to_bytes()

    def is_filtered(self) -> bool:
        """Return whether the file's ACLs may hide part of it from the user. Raises BackendError."""
        subject = _subject(self._user)
        return subject is not None and acls.restrictions_for(_document(self.content(), self._path), subject) is not None

    def content(self) -> bytes:
        """Return the file's decompressed content without applying ACLs. Raises BackendError."""
        try:
            return unpacked(read_whole(self._path), self._path)
        except OSError as error:
            rc = exit_codes.NO_SUCH if isinstance(error, FileNotFoundError) else exit_codes.IO_ERROR
            raise BackendError(rc, f"cannot read {self._path}: {error.strerror}") from error

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        """Validate and apply the requests, and write the file if it changed. Raises BackendError."""
        if all(request.op == "query" for request in requests):
            return self._query(requests)
        data, known = self.content(), self._known
        document = known[1].copy() if known is not None and known[0] == data else _document(data, self._path)
        subject, version = _subject(self._user), document.version
        # Do not record an author or time. Only changes made by the cluster carry those.
        with cib_errors_as(BackendError):
            results = operations.perform(document, requests, validator=schema.validate, subject=subject)
        if operations.seal(document, 0, version, with_digest=False) is not None:
            data = document.to_bytes()
            self.write(data)
            self._known = None  # Release the outdated CIB first, because it may take gigabytes.
            self._known = data, Document(document.root)
        return results

    def try_writes(self, writes: Sequence[Write]) -> WritesTried:
        """Return the result that the writes would have, without changing the file."""
        return _try_locally(_document(self.content(), self._path), writes, _subject(self._user))

    def _query(self, requests: Sequence[Request]) -> tuple[bytes, ...]:
        """Run read-only queries against the CIB file and return their results.

        Agents and scripts query often, so this method saves time by not importing the modules that handle writes.
        """
        data = self.read()
        if self._known is None or self._known[0] != data:
            self._known = data, _document(data, self._path)
        with cib_errors_as(BackendError):
            return tuple(queries.query(self._known[1], request) for request in requests)

    def write(self, data: bytes) -> None:
        """Replace the file's content. Raises BackendError."""
        try:
            rewrite(self._path, packed(data, self._path), 0o600)
        except Failure as error:
            raise BackendError(error.rc, error.text) from None

    def client(self) -> Client:
        """Raise BackendError, because a file has no cluster connection."""
        raise BackendError(
            exit_codes.DISCONNECT,
            f"this command needs the running cluster, but the current CIB is the file {self._path}",
        )


class LiveBackend(Backend):
    """The CIB of the running cluster, accessed through the controller."""

    name = "live"
    live = True

    def __init__(
        self,
        timeout_s: float = 0,
        user: str = "",
        tell: Callable[[str], None] = lambda sentence: None,
        client: Client | None = None,
    ) -> None:
        """Create a backend for the running cluster, optionally on the existing connection `client`.

        `timeout_s` limits the wait for each reply, and 0 selects the default. The callback `tell` receives warnings.
        """
        self._user = user
        self._warn = tell
        self._client = client
        self._timeout_s = timeout_s

    def client(self) -> Client:
        """Return the connection to the controller, opening it on first use. Raises BackendError."""
        if self._client is None:
            with client_errors_as(BackendError):
                self._client = controller_connection.connect(self._timeout_s, self._user)
        return self._client

    def disconnect(self) -> None:
        """Close the connection to the controller. The next request opens a new one."""
        super().disconnect()
        if self._client is not None:
            self._client.close()
            self._client = None

    def read(self) -> bytes:
        """Return the CIB from this node's replica. Raises BackendError."""
        with client_errors_as(BackendError):
            return self.client().query()

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        """Send CIB requests to the cluster and return their results.

        If the only request is a query, it is answered from this node's copy of the CIB. Raises BackendError.
        """
        with client_errors_as(BackendError):
            if [request.op for request in requests] == ["query"]:
                return (self._query(requests[0]),)
            applied = self.client().apply(requests, force=force)
        if force:
            self._warn_of_minority(applied.kept_on)
        return applied.results

    def try_writes(self, writes: Sequence[Write]) -> WritesTried:
        """Have the controller validate CIB writes without applying them, including its checks of ACLs, quorum and
        votes.
        """
        try:
            tried = self.client().try_writes(writes)
        except ClientError as error:
            if error.rc != exit_codes.UNAVAILABLE:
                raise BackendError(error.rc, error.text, error.details) from error
            tried = super().try_writes(writes)
            self._warn(f"ACLs and quorum were not checked: {error.text}")
        if writes[-1].force:
            self._warn_of_minority(tried.kept_on)
        return tried

    def is_filtered(self) -> bool:
        """Ask the controller whether ACLs may hide part of the CIB from the user."""
        if not (self._user or os.geteuid() or controller_connection.is_remote()):
            return False  # ACLs never apply to root.
        with client_errors_as(BackendError):
            return controller_connection.is_filtered(self.client())

    def _warn_of_minority(self, kept_on: int) -> None:
        if kept_on and not self._is_majority(kept_on):
            # A forced write that only a minority has stored can be lost later.
            self._warn(
                f"the forced change is stored on only {kept_on} node(s), which is not a majority, so it may be lost"
            )

    def _is_majority(self, count: int) -> bool:
        try:
            listed = parse_xml(self.client().query(section="nodes"))
        except ClientError:
            return False
        return 2 * count > sum(each.tag == "node" and each.get("type") != "remote" for each in children(listed))

    def _query(self, asked: Request) -> bytes:
        return self.client().query(
            asked.xpath, no_children=asked.no_children, section=asked.section, node_path=asked.node_path
        )


def read_cib(backend: Backend) -> Element:
    """Return the root element of the backend's parsed CIB. Raises BackendError."""
    try:
        return backend.parsed().root
    except ParseError as error:
        place = f"{error.line}:{error.column}: " if error.line else ""
        text = f"the CIB of {backend.name} is not well-formed: {place}{error.problem}"
        raise BackendError(exit_codes.CONFIG, text) from None


def _configuration(data: bytes) -> bytes:
    """Return the configuration section of a serialised CIB, or all the data if the section is not found."""
    start, end = data.find(b"<configuration"), data.rfind(b"</configuration>")
    return data[start:end] if 0 <= start < end else data


def query_node(backend: Backend, node: str, request: Request) -> bytes:
    """Run a query against the CIB replica of a specific node. Raises BackendError."""
    with client_errors_as(BackendError):
        return backend.client().query_node(node, request)


def own_name(backend: Backend) -> str:
    """Return the local node's name, the default target of commands. Raises BackendError on a remote client."""
    if not backend.live:
        return local_node_name()
    if controller_connection.is_remote():
        raise BackendError(exit_codes.USAGE, "this machine is not a cluster node: specify a node name")
    return backend.client().state().node


def _try_locally(document: Document, writes: Sequence[Write], subject: acls.Subject | None) -> WritesTried:
    results: tuple[bytes, ...] = ()
    with cib_errors_as(BackendError):
        for write in writes:
            results = operations.perform(document, write.requests, validator=schema.validate, subject=subject)
        access = None if subject is None else acls.access_for(document, subject)
        return messages.WritesTried(0, (document if access is None else access.readable(document)).to_bytes(), results)


def _document(data: bytes, source: str) -> Document:
    with cib_errors_as(BackendError):
        return Document.from_bytes(data, source)


def _subject(user: str) -> acls.Subject | None:
    return acls.Subject(user, groups_of(user)) if user else None
