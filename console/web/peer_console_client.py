"""An HTTPS client that queries the consoles of other nodes with the requesting user's session."""

from __future__ import annotations

import asyncio
import errno
import socket
import ssl
from collections.abc import Collection, Mapping

import h11
import msgspec

from console.privileged.client import PrivilegedClient
from console.privileged.messages import Refused
from console.web.error_responses import ProblemDetails
from ipc import exit_codes
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.common.crm_syntax_errors import did_you_mean

ANSWER_S = 3.0
"""The total timeout for connecting, sending a request and reading the response."""
ANSWER_BYTES_MAX = 16 << 20
FOR_NODES = "node.pacekeeper.internal"
"""The TLS server name that makes a console present its cluster certificate instead of the one for browsers."""
_CHUNK = 64 << 10
_STATUS = {
    401: exit_codes.INSUFFICIENT_PRIVILEGES,
    403: exit_codes.INSUFFICIENT_PRIVILEGES,
    404: exit_codes.NO_SUCH,
    410: exit_codes.EXPIRED,
    429: exit_codes.TRY_AGAIN,
}
"""Exit codes by HTTP status. Other statuses mean that the console is unavailable."""


class Peers:
    """A client for the other consoles of this cluster, which must all use the same port."""

    def __init__(self, privileged: PrivilegedClient, port: int, addresses: Mapping[str, str] | None = None) -> None:
        """Create a client for the consoles of the other nodes.

        `addresses` overrides name resolution for the listed nodes.
        """
        self._privileged, self._port, self._addresses = privileged, port, addresses or {}

    async def ask(self, node: str, path: str, cookie: str, nodes: Collection[str], order: bytes | None = None) -> bytes:
        """Send a GET to a node, or a POST if the JSON body `order` is given, and return the response. Raises Failure.

        The node must be in `nodes`. The session cookie is sent only after the peer has presented a certificate from the
        cluster's CA.
        """
        if node not in nodes:
            raise Failure(exit_codes.NO_SUCH, f"there is no node '{node}'{did_you_mean(node, sorted(nodes))}")
        context = await self._context()
        host = f"{node}:{self._port}"
        headers = [("host", host), ("cookie", cookie), ("connection", "close")]
        if order is not None:
            headers += [("origin", f"https://{host}"), ("content-length", str(len(order)))]
        return await ask_console((node, self._port), context, path, headers, order, self._addresses.get(node, ""))

    async def _context(self) -> ssl.SSLContext:
        """Return a TLS context that trusts only the cluster's CA. Raises Failure."""
        found = await self._privileged.authority()
        if isinstance(found, Refused):
            raise Failure(
                exit_codes.CONFIG, f"cannot authenticate other nodes without the cluster's CA certificate: {found.text}"
            )
        try:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.minimum_version = ssl.TLSVersion.TLSv1_2
            context.check_hostname = False  # see `_check_name`
            context.load_verify_locations(cadata=_text_in(found))
        except ssl.SSLError as error:
            raise Failure(exit_codes.CONFIG, f"cannot use the cluster's CA certificate: {error}") from None
        return context


async def ask_console(
    place: tuple[str, int],
    context: ssl.SSLContext,
    path: str,
    headers: list[tuple[str, str]],
    order: bytes | None = None,
    address: str = "",
) -> bytes:
    """Send one HTTPS request to another console and return the response body. Raises Failure.

    For a node of this cluster, pass a TLS `context` with host name checking disabled. The certificate is then checked
    against the node name instead. If `address` is given, connect to it without resolving the name.
    """
    (node, port), is_ours = place, not context.check_hostname
    try:
        question = h11.Request(method="GET" if order is None else "POST", target=path, headers=headers)
        async with asyncio.timeout(ANSWER_S):
            reader, writer = await asyncio.open_connection(
                address or node, port, ssl=context, server_hostname=FOR_NODES if is_ours else node, limit=_CHUNK
            )
            try:
                if is_ours:
                    _check_name(writer, node)
                status, answer = await _answer(reader, writer, question, order or b"")
            finally:
                writer.transport.abort()
    except TimeoutError:
        raise UnreachableConsole(node, f"no response within {ANSWER_S:g} s") from None
    except ssl.SSLCertVerificationError as error:
        way = (
            "run 'crm console enable --all' to give all nodes the same keys"
            if is_ours
            else ("add the other cluster's CA certificate (ca.pem) to its line in the console's 'clusters' file")
        )
        raise UnreachableConsole(node, f"its certificate is not trusted ({error.verify_message}); {way}") from None
    except (OSError, ValueError) as error:
        raise UnreachableConsole(node, _describe_error(error)) from None
    except (h11.RemoteProtocolError, h11.LocalProtocolError) as error:
        raise UnreachableConsole(node, f"invalid HTTP response: {error}") from None
    if status not in (200, 204):
        raise Failure(
            _STATUS.get(status, exit_codes.UNAVAILABLE), f"{node} returned an error: {_title(answer, status)}"
        )
    return answer


def use_node_certificate(context: ssl.SSLContext, certificate: str) -> None:
    """Configure SNI so that the server presents `certificate` to other nodes of its cluster."""
    for_nodes = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    for_nodes.minimum_version = ssl.TLSVersion.TLSv1_2
    for_nodes.load_cert_chain(certificate)

    def choose(connection: ssl.SSLObject, name: str | None, _: ssl.SSLContext) -> None:
        if name == FOR_NODES:
            connection.context = for_nodes

    context.sni_callback = choose


def _check_name(writer: asyncio.StreamWriter, node: str) -> None:
    """Raise SSLCertVerificationError unless the peer's certificate was issued for `node`."""
    certificate = writer.get_extra_info("peercert") or {}
    if ("DNS", node) not in certificate.get("subjectAltName", ()):
        error = ssl.SSLCertVerificationError(f"the peer is not {node}")
        error.verify_message = f"the certificate was not issued for {node}"
        raise error


async def _answer(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, question: h11.Request, order: bytes
) -> tuple[int, bytes]:
    """Send an HTTP request and return the status and body. Raises OSError or an h11 protocol error."""
    connection = h11.Connection(h11.CLIENT)
    writer.write(connection.send(question) or b"")
    writer.write(connection.send(h11.Data(data=order)) or b"")
    writer.write(connection.send(h11.EndOfMessage()) or b"")
    status, content = 0, bytearray()
    while True:
        event = connection.next_event()
        if event is h11.NEED_DATA:
            connection.receive_data(await reader.read(_CHUNK))
        elif isinstance(event, h11.Response):
            status = event.status_code
        elif isinstance(event, h11.Data):
            content += event.data
            if len(content) > ANSWER_BYTES_MAX:
                raise OSError(0, f"the response exceeds {ANSWER_BYTES_MAX >> 20} MiB")
        elif isinstance(event, h11.EndOfMessage):
            return status, bytes(content)


def _title(answer: bytes, status: int) -> str:
    """Return the title of an error response, falling back to its HTTP status."""
    try:
        return from_json(answer, ProblemDetails).title
    except msgspec.MsgspecError:
        return f"status {status}"


def _text_in(descriptor: int) -> str:
    with open(descriptor, encoding="ascii", errors="replace") as file:
        return file.read()


def _describe_error(error: Exception) -> str:
    """Describe a connection error for the user."""
    if isinstance(error, socket.gaierror):
        return "the host name cannot be resolved"
    text = str(error)
    # If a name has several addresses, asyncio combines their errors into one message.
    if f"[Errno {errno.ECONNREFUSED}]" in text:
        return "no console is running there (run 'crm console enable' on that node)"
    if f"[Errno {errno.EHOSTUNREACH}]" in text:
        return "the host is unreachable"
    return getattr(error, "strerror", None) or text


class UnreachableConsole(Failure):
    """The console of another node did not answer. `reason` is the cause, without the node's name."""

    def __init__(self, node: str, reason: str) -> None:
        super().__init__(exit_codes.DISCONNECT, f"cannot query the console of {node}: {reason}")
        self.reason = reason
