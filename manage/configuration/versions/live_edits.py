"""Reads the edits of cib.xml that the running controller saved, and converts them to configuration changes."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import chain
from pathlib import Path

from cib.disk.archived_versions import archived
from cib.disk.conflicting_copies import ConflictingCopies, base_name, find_base
from cib.disk.file_operations import Files
from cib.disk.startup_recovery import file_errors
from cib.document import Document
from cib.errors import CibError
from cib.schema import validate
from cib.tree.digest import VOLATILE
from cib.tree.xml import Element
from cib.values.attribute_names import VERSION_ATTRIBUTES
from crmd.client import ClientError
from ipc import exit_codes
from ipc.status_notices import CIB_EDIT
from ipc.tool_error import Failure
from manage import controller_connection
from manage.cib_backend import Backend
from manage.configuration.checks.verify import verify_cib
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.working_copy import WorkingCopy


class LiveEdit:
    """A pending edit of this node's cib.xml. Methods raise Failure if its files are inaccessible."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._files = Files(path.parent)
        with _file_access():
            self._content = path.read_bytes()
            self.source = path.with_name("cib.xml") if self._files.read("cib.xml") == self._content else path
            """The file in which the user corrects the edit: cib.xml, until the cluster rewrites that file."""

    def change(self) -> WorkingCopy:
        """Return the difference between the edit and the version that was edited. Raises Failure."""
        try:
            edited = Document.from_bytes(self._content, str(self.source))
            errors = [each.sentence() for each in file_errors(edited, self._content, validate, str(self.source))]
        except CibError as error:
            errors = [error.text]
        if errors:
            advice = f"Correct {self.source} and repeat this command, or run 'crm cib discard-edit'."
            raise Failure(
                exit_codes.CONFIG, "the edit of cib.xml is invalid, so nothing was applied", (*errors, advice)
            )
        return WorkingCopy.between(Document.from_bytes(self._base()).root, edited.root)

    def new_errors(self) -> list[str]:
        """Return the semantic errors that the edit introduces, with their line numbers."""
        known = {(each.id, each.text) for each in verify_cib(self._base())}
        found = verify_cib(self._content, str(self.source))
        return [each.sentence() for each in found if each.severity == "error" and (each.id, each.text) not in known]

    def differences_from(self, cib: Element) -> list[str]:
        """Return the names of the objects in which a CIB differs from the edited file."""
        return touched_names(WorkingCopy.between(cib, Document.from_bytes(self._content).root))

    def close(self, backend: Backend, *, is_applied: bool = False) -> None:
        """Mark the edit as applied or discarded, unless the user has changed it since it was read."""
        with _file_access():
            if self._files.read(self.path.name) == self._content:
                ConflictingCopies(self._files).close(self.path.name, self._version() if is_applied else None)
        with suppress(ClientError):
            backend.client().divergences()  # The controller restores cib.xml now instead of at its next poll.

    def _base(self) -> bytes:
        """Return the text from which the user's changes are computed.

        A restored backup or an editor that stayed open names the same version as an edit that was already applied.
        That edit is then the base, because the user has replaced it in cib.xml.
        """
        version = self._version()
        with _file_access():
            applied = ConflictingCopies(self._files).last_applied(version)
            return (self._files.read(applied) if applied else None) or version

    def _version(self) -> bytes:
        with _file_access():
            # The saved base is only a guess if the edit was malformed at that time.
            names = chain([base_name(self.path.name)], (Path(each.path).name for each in archived(self.path.parent)))
            base = find_base(self._content, filter(None, map(self._files.read, names)))
        if base is None:
            details = (
                "No archived version matches the file's cib-last-written and epoch attributes.",
                "To compare the whole file with the current configuration, run "
                f"'crm --dry-run configure load xml replace {shlex.quote(str(self.path))}'.",
            )
            raise Failure(
                exit_codes.CONFIG,
                "cannot determine which version of cib.xml was edited, so nothing was applied",
                details,
            )
        return base


def pending_edit(backend: Backend, name: str = "") -> LiveEdit:
    """Return this node's only pending edit, or the one in the file `name`. Raises Failure and BackendError."""
    if not backend.live or controller_connection.is_remote():
        raise Failure(exit_codes.USAGE, "this command requires the live CIB on the node whose cib.xml was edited")
    paths = [Path(each.path) for each in reversed(backend.client().divergences()) if each.edit == "pending"]
    state = backend.client().state()
    if not paths:
        others = [
            node for each in state.topics if each.code == CIB_EDIT for node in each.subjects if node != state.node
        ]
        hint = f": run this command on {' and '.join(others)}" if others else ""
        raise Failure(exit_codes.NO_SUCH, f"cib.xml has no pending edit on {state.node}{hint}")
    if backend.is_filtered():
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, "this command requires read access to the whole CIB")
    chosen = [path for path in paths if name in ("", path.name, str(path))]
    if len(chosen) != 1:
        problem = f"'{name}' is not a pending edit" if name else f"cib.xml has {len(paths)} pending edits"
        names = ", ".join(path.name for path in paths)
        raise Failure(exit_codes.USAGE, f"{problem}. Specify one of these files (oldest first): {names}")
    return LiveEdit(chosen[0])


def omitted_attributes(change: WorkingCopy) -> list[str]:
    """Return the edited settings of the `cib` element, which a commit cannot change."""
    names = {name for name, _ in set(change.base.items()) ^ set(change.cib.items())}
    return sorted(names - {*VOLATILE, *VERSION_ATTRIBUTES, "validate-with"})


@contextmanager
def _file_access() -> Iterator[None]:
    try:
        yield
    except PermissionError:
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, "only root can apply or discard an edit of cib.xml") from None
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"cannot access the saved edit of cib.xml: {error}") from None
