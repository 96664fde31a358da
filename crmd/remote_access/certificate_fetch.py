"""Fetches the certificates for remote nodes from a peer, if this member was offline when they were created."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from cib.configuration import nodes
from cib.document import Document
from crmd.helper_process import HelperProcess
from crmd.remote_access.remote_node_certificates import CERTIFICATE_ATTRIBUTE, DIRECTORY, MEMBER
from ipc import entry_points
from ipc.log.record import Note
from ipc.module_command import child_command

PAUSE_S_MIN, PAUSE_S_MAX = 1.0, 120.0
"""The bounds of the exponential backoff between attempts."""


def is_in_use(document: Document) -> bool:
    """Return whether any remote node has a certificate registered in the CIB."""
    return any(node.kind == "remote" and CERTIFICATE_ATTRIBUTE in node.attributes for node in nodes(document))


class AuthorityFetch:
    """Fetches the certificate that this member needs to connect to remote nodes.

    It does so only if the certificate is missing and the cluster has remote nodes.
    """

    def __init__(self, config: Path, note: Callable[[Note], None], command: Sequence[str] | None = None) -> None:
        """Create the task that fetches this member's certificate for connecting to remote nodes.

        Tests can pass `command` to replace the process that fetches the certificate.
        """
        self._own = config / DIRECTORY / MEMBER
        self._note = note
        self._command = list(command) if command is not None else child_command(entry_points.CERTIFICATE_FETCH)
        self._version: object = None
        self._needed = asyncio.Event()

    def follow(self, document: Document) -> None:
        """Check after a CIB change whether this member now needs a certificate to connect to remote nodes."""
        if document.version.configuration != self._version:
            self._version = document.version.configuration
            (self._needed.set if is_in_use(document) else self._needed.clear)()

    async def run(self) -> None:
        """Fetch the certificate, with retries, whenever it is needed and missing, until cancelled."""
        pause_s = PAUSE_S_MIN
        while await self._needed.wait():
            if not self._own.exists():
                with suppress(OSError):
                    await HelperProcess().run(self._command)
                if self._own.exists():
                    self._note(
                        Note(
                            "notice",
                            "remote.authority",
                            "fetched the certificate for connecting to remote nodes from another cluster node",
                        )
                    )
                elif pause_s < PAUSE_S_MAX <= 2 * pause_s:
                    text = (
                        "this node has no certificate for connecting to remote nodes and cannot fetch one; "
                        "run 'crm cluster check'"
                    )
                    self._note(Note("warning", "remote.no_authority", text))
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, PAUSE_S_MAX)
