"""Connects and logs in to a cluster from another machine, using CIB_server, CIB_port, CIB_user and related variables.

The variables have the same meaning as in Pacemaker. After the login, the protocol is the same as for a local client.
"""

from __future__ import annotations

import os
import socket
import ssl
import sys
from functools import cache
from getpass import getpass
from pathlib import Path

import msgspec

from crmd.client_errors import ClientError, NotConnected
from crmd.messages import Done, Failed, Login
from crmd.remote_access.credential_files import CA, DEFAULT_PORT, REQUEST_BYTES_MAX, UnusableFile, client_context
from crmd.wire import MalformedClientMessage, decode_reply
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.node_options import CRL_FILE
from ipc.transport.blocking_client import FramedSocket, Unreachable

LOGIN_S = 20.0
"""How long the connection and the login may take together."""
_NO = ("false", "off", "no", "n", "0")


class RemoteConnection(FramedSocket):
    """An authenticated TLS connection to a cluster node's remote administration port."""

    def __init__(self) -> None:
        """Connect and log in with the settings from the environment, or raise `ClientError`."""
        super().__init__(log_in())

    def unreachable(self, reason: str) -> Unreachable:
        """Return the exception for a lost connection, naming the server."""
        return Unreachable(lost(reason))

    def send(self, payload: bytes) -> None:
        """Send one frame. Raise `Unreachable` on failure, or `ClientError` if it exceeds the server's size limit."""
        if len(payload) > REQUEST_BYTES_MAX:
            text = (
                f"the request ({len(payload)} bytes) is too large for remote administration; run the command "
                "on a cluster node"
            )
            raise ClientError(exit_codes.PROTOCOL, text)
        super().send(payload)


def lost(reason: str) -> str:
    """Return the error message for an unreachable server."""
    server, port = _server()
    return f"cannot reach the cluster at {server}, port {port} ({reason})"


def log_in() -> ssl.SSLSocket:
    """Connect, log in and return the TLS socket, or raise `ClientError`."""
    address = _server()
    if os.environ.get("CIB_encrypted", "").lower() in _NO:  # noqa: SIM112
        raise ClientError(exit_codes.CONFIG, "unencrypted connections are not supported: unset CIB_encrypted")
    context = _context()
    try:
        plain = socket.create_connection(address, LOGIN_S)
        try:
            secured = context.wrap_socket(plain, server_hostname=address[0])
        except BaseException:
            plain.close()
            raise
    except ssl.SSLCertVerificationError as error:
        text = (
            f"cannot verify the certificate of {address[0]}, port {address[1]}, against {_ca()}: {error.verify_message}"
        )
        raise NotConnected(text) from error
    except OSError as error:
        raise NotConnected(lost(error.strerror or str(error))) from error
    try:
        _authenticate(FramedSocket(secured))
    except BaseException:
        secured.close()
        raise
    return secured


def _authenticate(connection: FramedSocket) -> None:
    """Send the credentials and wait for the reply. Raise `ClientError` if the login fails."""
    user = os.environ.get("CIB_user", "")  # noqa: SIM112
    password = ""
    if not os.environ.get("CIB_cert_file"):  # noqa: SIM112
        user = user or "hacluster"
        password = os.environ.get("CIB_passwd") or _ask_password(user, _server()[0])  # noqa: SIM112
    program = os.path.basename(sys.argv[0])
    try:
        connection.send(msgspec.msgpack.encode(Login(0, user, password, program)))
        answer = decode_reply(connection.receive())
    except (OSError, MalformedClientMessage) as error:
        raise NotConnected(lost(str(error))) from error
    if isinstance(answer, Failed):
        raise ClientError(answer.rc, f"login refused: {answer.text}")
    if not isinstance(answer, Done):
        raise NotConnected(lost(f"unexpected reply to the login: {type(answer).__name__}"))


@cache
def _ask_password(user: str, server: str) -> str:
    """Prompt for the password once per process. Raise `ClientError` if there is no terminal."""
    if not sys.stdin.isatty():
        raise ClientError(exit_codes.CONFIG, f"set CIB_passwd or CIB_cert_file to log in as {user} at {server}")
    return getpass(f"Password of {user} for the cluster at {server}: ")


def _context() -> ssl.SSLContext:
    """Return the TLS context with the CA and any client certificate, or raise `ClientError`."""
    try:
        context = client_context(_ca(), os.environ.get(CRL_FILE) or os.environ.get("CIB_crl_file", ""))  # noqa: SIM112
    except UnusableFile as error:
        raise ClientError(exit_codes.CONFIG, str(error)) from error
    if certificate := os.environ.get("CIB_cert_file"):  # noqa: SIM112
        try:
            context.load_cert_chain(certificate, os.environ.get("CIB_key_file") or None)  # noqa: SIM112
        except OSError as error:
            text = f"cannot load the certificate {certificate}: {error.strerror or error}"
            raise ClientError(exit_codes.CONFIG, text) from error
    return context


def _ca() -> Path:
    return Path(os.environ.get("CIB_ca_file") or NodeDirectories.from_environment().remote / CA)  # noqa: SIM112


def _server() -> tuple[str, int]:
    """Return the server's host and port from the environment. Raise `ClientError` if the port is invalid."""
    port = os.environ.get("CIB_port") or str(DEFAULT_PORT)  # noqa: SIM112
    if not port.isascii() or not port.isdigit() or not 0 < int(port[:6]) < 65536:
        raise ClientError(exit_codes.CONFIG, f"invalid CIB_port {port!r}: expected 1 to 65535")
    return os.environ.get("CIB_server") or "localhost", int(port)  # noqa: SIM112
