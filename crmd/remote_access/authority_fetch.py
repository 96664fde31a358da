"""A member that was off when the first remote node came gets the members' certificate from another one."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from cib.configuration import nodes
from cib.document import Document
from crmd.helper_process import HelperProcess
from crmd.remote_access.machines import CERTIFICATE_ATTRIBUTE, DIRECTORY, MEMBER
from ipc.module_command import child_command
from ipc.note import Note

PAUSE_S_MIN, PAUSE_S_MAX = 1.0, 120.0
"""Between two attempts; it doubles."""


def is_in_use(document: Document) -> bool:
    """Whether a machine has a certificate that counts."""
    return any(node.kind == "remote" and CERTIFICATE_ATTRIBUTE in node.attributes for node in nodes(document))


class AuthorityFetch:
    """Follows the CIB; does nothing in a cluster without remote nodes, and nothing on a member that has its files."""

    def __init__(self, config: Path, note: Callable[[Note], None], command: Sequence[str] | None = None) -> None:
        """`command` starts another process than ours, for tests."""
        self._own = config / DIRECTORY / MEMBER
        self._note = note
        self._command = list(command) if command is not None else child_command("crmsh.tools.fetch_authority")
        self._version: object = None
        self._needed = asyncio.Event()

    def follow(self, document: Document) -> None:
        """The CIB may be another one."""
        if document.version.configuration != self._version:
            self._version = document.version.configuration
            (self._needed.set if is_in_use(document) else self._needed.clear)()

    async def run(self) -> None:
        """Until cancelled."""
        pause_s = PAUSE_S_MIN
        while await self._needed.wait():
            if not self._own.exists():
                with suppress(OSError):
                    await HelperProcess().run(self._command)
                if self._own.exists():
                    self._note(Note("notice", "remote.authority", "a member gave the certificate for remote nodes"))
                elif pause_s < PAUSE_S_MAX <= 2 * pause_s:
                    text = "this node has no certificate for remote nodes, and gets none: see 'crm cluster check'"
                    self._note(Note("warning", "remote.no_authority", text))
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, PAUSE_S_MAX)
