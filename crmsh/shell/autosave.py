"""Keeps the prompt's uncommitted changes on disk, for `crm configure recover`."""

from __future__ import annotations

import os
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING

from crmsh.invocation.preferences import edit_directory
from crmsh.levels.framework.command_framework import ShellSession
from ipc.lazy_import import on_demand
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure

if TYPE_CHECKING:
    from manage.configuration.editing import saved_changes
else:
    saved_changes = on_demand("manage.configuration.editing.saved_changes")


def store_of(session: ShellSession) -> saved_changes.ChangeStore:
    """Return the store for the session's CIB. Each cluster, shadow CIB and file has its own."""
    return saved_changes.ChangeStore(_directory(session))


def _directory(session: ShellSession) -> Path:
    file, *server = (os.environ.get(name, "") for name in ("CIB_file", "CIB_server", "CIB_port"))
    target = (local_node_name(), session.backend.name, file and os.path.abspath(file), *server)
    return Path(edit_directory()) / f"pending-{sha256(ascii(target).encode()).hexdigest()[:12]}"


class Autosave:
    """Mirrors one session's pending changes in a file."""

    def __init__(self, session: ShellSession) -> None:
        self._session = session
        self.identifier = os.urandom(3).hex()
        self._store: saved_changes.ChangeStore | None = None
        """The store that holds this session's file, if there is one."""
        self._saved: tuple[object, int] = None, 0
        """The last journal entry and the number of omissions in that file."""
        self._has_warned = False

    def announce_others(self) -> None:
        """Print a notice if other sessions have left uncommitted changes."""
        with suppress(OSError):
            if any(_directory(self._session).glob("*.json")):
                self._session.info("another session has uncommitted changes: 'crm configure recover' lists them")

    def update(self) -> bool:
        """Write or remove the file as needed, and return whether it holds the pending changes."""
        session = self._session
        try:
            if session.has_changes:
                is_temporary = session.dry_run or session.backend.name in session.own_shadows.values()
                return not is_temporary and self._save()
            if self._store is not None:
                self._store.remove(self.identifier)
                self._store, self._saved = None, (None, 0)
        except (Failure, OSError) as error:
            if not self._has_warned:
                session.warning(f"the pending changes cannot be recovered if this session is lost: {error}")
            self._has_warned = True
        return False

    def _save(self) -> bool:
        session = self._session
        entry, omissions = session.copy.document.last_entry, len(session.omissions)
        if self._store is None or entry is not self._saved[0] or omissions != self._saved[1]:
            self._store = self._store or store_of(session)
            self._store.save(self.identifier, session.copy, session.omissions, session.obscured)
            self._saved = entry, omissions
        return self.identifier in self._store.identifiers()  # another session may have taken over the changes
