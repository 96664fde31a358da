"""Opens a TLS connection to a remote node and verifies its certificate against the configuration."""

from __future__ import annotations

import asyncio
import ssl
from pathlib import Path

from cib.configuration import MachineAddress
from crmd.daemon.remote_node_resolver import RemoteNodeResolver
from crmd.daemon.remote_node_stream import SHUTDOWN_S, LinkStream
from crmd.remote_access.credential_files import CA, UnusableFile
from crmd.remote_access.remote_node_certificates import DIRECTORY, MEMBER, fingerprint, member_context
from crmd.serving.remote_node_validation import FRAME_BYTES_MAX, RemoteNodeMessage, decode_from_machine

HANDSHAKES_PER_TURN = 4
"""The number of handshakes started per event loop iteration. Too many at once would starve the core."""
_PACEMAKER = "has the 'pacekeeper' package installed instead of 'pacemaker-remote'"


class UntrustedRemoteNode(Exception):
    """The remote node could not be authenticated, and retrying will not help. The message explains the fix."""


class RemoteNodeConnector:
    """Connects to remote nodes, reloading the TLS context whenever the certificate files change."""

    def __init__(self, config: Path) -> None:
        self._config = config
        self._addresses = RemoteNodeResolver()
        self._turn = asyncio.Semaphore(HANDSHAKES_PER_TURN)
        self._context: tuple[list[int], ssl.SSLContext] | None = None

    async def dial(self, node: str, address: MachineAddress, certificate: str) -> LinkStream[RemoteNodeMessage]:
        """Connect to a remote node and return the stream, on which the caller must call `begin`.

        `certificate` is the expected fingerprint. Raise `UntrustedRemoteNode` if authentication fails, or `OSError`.
        """
        remedy = f"run 'crm cluster add --remote {node}' on a cluster node, then run the printed command on {node}"
        if not certificate:
            raise UntrustedRemoteNode(
                f"no certificate is registered for {node}: make sure that the node {_PACEMAKER}, {remedy}"
            )
        context, where = self._current_context(), f"{address.host} port {address.port}"
        async with self._turn:
            await asyncio.sleep(0)
        connection = await self._addresses.connect(address)
        stream = LinkStream(decode_from_machine, FRAME_BYTES_MAX, paced=True)
        try:
            await asyncio.get_running_loop().create_connection(
                lambda: stream, sock=connection, ssl=context, server_hostname="", ssl_shutdown_timeout=SHUTDOWN_S
            )
        except ssl.SSLCertVerificationError as error:
            text = f"{where} presented a certificate that is not valid in this cluster ({error.verify_message})"
            raise UntrustedRemoteNode(f"{text}: check the clocks of both machines, or {remedy}") from None
        except ssl.SSLError as error:
            if not _is_other_program(error):
                raise
            text = f"another program is listening on {where}, probably Pacemaker's pacemaker_remoted"
            raise UntrustedRemoteNode(f"{text}: make sure that the node {_PACEMAKER}, {remedy}") from None
        if (shown := stream.certificate) and fingerprint(shown) == certificate:
            return stream
        stream.close()
        if not shown:
            raise ConnectionResetError
        raise UntrustedRemoteNode(
            f"{where} presented a certificate that does not belong to {node}: check the address, or {remedy}"
        )

    def _current_context(self) -> ssl.SSLContext:
        try:
            stamp = [(self._config / DIRECTORY / name).stat().st_ctime_ns for name in (CA, MEMBER)]
        except OSError:
            stamp = []
        if self._context is None or self._context[0] != stamp:
            try:
                self._context = stamp, member_context(self._config)
            except UnusableFile as error:
                raise UntrustedRemoteNode(str(error)) from None
        return self._context[1]


def _is_other_program(error: ssl.SSLError) -> bool:
    """Return whether a handshake error shows that the server is not Pacekeeper's `remoted`.

    `remoted` uses only TLS 1.3 and never rejects a handshake before presenting its certificate. Pacemaker's daemon
    supports only pre-shared keys and closes the handshake with a TLS alert.
    """
    reason = getattr(error, "reason", None) or ""
    return isinstance(error, ssl.SSLZeroReturnError) or any(word in reason for word in ("ALERT", "VERSION", "PROTOCOL"))
