"""The certificates and user file in a node's `remote/` directory, and the TLS contexts built from them.

Like authkeys, the directory is identical on all nodes. A remote client needs only a copy of `ca.pem`.
"""

from __future__ import annotations

import os
import shlex
import ssl
import stat
from pathlib import Path

from crmd.remote_access.users import RemoteUsers, read_users
from ipc import exit_codes
from ipc.files.descriptors import closing_descriptor
from ipc.size_limits import CONFIGURATION_BYTES_MAX, MIB
from ipc.tool_error import Failure

CA = "ca.pem"
"""The public certificate of the CA that signs the nodes' and the users' certificates."""
CA_KEY = "ca.key"
SERVER = "server.pem"
"""Key and certificate of the nodes."""
USERS = "users"
SESSIONS = "console.key"
"""The key that signs web console sessions."""
FILE_BYTES_MAX = 1024 * 1024
OWN_CA = "Pacekeeper remote access"
"""The organisation name of the CA that `crm cluster remote` creates.

This CA issues server certificates for one cluster only, so clients need not check the host name.
"""
DEFAULT_PORT = 9898
REQUEST_BYTES_MAX = CONFIGURATION_BYTES_MAX + MIB
"""The maximum size of a remote request, which is enough to replace the whole configuration."""


class UnusableFile(Failure):
    """Raised if a required file is missing or invalid. The message explains the fix."""

    def __init__(self, text: str) -> None:
        super().__init__(exit_codes.CONFIG, text)


def stamp(directory: Path) -> tuple[tuple[int, int, int], ...]:
    """Return a value that changes whenever a certificate or the user file is modified, including its permissions."""
    return tuple(file_stamp(directory / name) for name in (CA, SERVER, USERS))


def file_stamp(path: Path | str) -> tuple[int, int, int]:
    """Return a value that changes whenever a file is created, modified or removed."""
    try:
        status = os.stat(path)
    except OSError:
        return 0, 0, 0
    return status.st_ctime_ns, status.st_ino, status.st_size


def users_of(directory: Path) -> RemoteUsers:
    """Read the remote users, or raise `UnusableFile`."""
    return read_users(read_private(directory / USERS).decode(errors="replace"))


def server_context(directory: Path, crl_file: str = "") -> ssl.SSLContext:
    """Return the server's TLS context, or raise `UnusableFile`. A client certificate is optional but is verified."""
    read_private(directory / SERVER)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_mode = ssl.CERT_OPTIONAL
    context.options |= ssl.OP_NO_TICKET | ssl.OP_NO_RENEGOTIATION
    context.num_tickets = 0
    try:
        context.load_cert_chain(directory / SERVER)
        context.load_verify_locations(directory / CA)
    except OSError as error:
        raise UnusableFile(f"cannot load the certificates in {directory}: {error.strerror or error}") from error
    return _with_crl(context, crl_file)


def client_context(ca: Path, crl_file: str = "") -> ssl.SSLContext:
    """Return a client TLS context that verifies the server against `ca`, or raise `UnusableFile`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    try:
        context.load_verify_locations(ca)
    except OSError as error:
        text = f"cannot load the cluster's CA certificate ({ca}: {error.strerror or error})"
        raise UnusableFile(
            f"{text}: copy remote/{CA} from the directory that contains ha.cf on a cluster node, and set "
            "CIB_ca_file to the copy"
        ) from error
    context.check_hostname = not all(_organisation(known) == OWN_CA for known in context.get_ca_certs())
    return _with_crl(context, crl_file)


def _with_crl(context: ssl.SSLContext, crl_file: str) -> ssl.SSLContext:
    """Make the context reject the certificates in a certificate revocation list (CRL), if one is named."""
    if not crl_file:
        return context
    trusted = context.cert_store_stats()["x509"]
    try:
        context.load_verify_locations(crl_file)
    except ssl.SSLError as error:
        raise UnusableFile(f"{crl_file} is not a certificate revocation list in PEM format") from error
    except OSError as error:
        raise UnusableFile(f"cannot read the certificate revocation list {crl_file}: {error.strerror}") from error
    loaded = context.cert_store_stats()
    if not loaded["crl"] or loaded["x509"] != trusted:  # OpenSSL would trust any certificate in the file.
        raise UnusableFile(f"{crl_file} must contain only certificate revocation lists")
    context.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
    return context


def _organisation(certificate: object) -> str:
    subject = certificate.get("subject", ()) if isinstance(certificate, dict) else ()
    return next((value for names in subject for name, value in names if name == "organizationName"), "")


def read_private(path: Path) -> bytes:
    """Read a secret file. Raise `UnusableFile` if it is unreadable or accessible to other users."""
    try:
        with closing_descriptor(os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)) as descriptor:
            status = os.fstat(descriptor)
            if not stat.S_ISREG(status.st_mode):
                raise UnusableFile(f"{path} is not a regular file")
            if status.st_uid not in (0, os.geteuid()) or status.st_mode & 0o077:
                raise UnusableFile(
                    f"{path} must be accessible only to root. Run: chown root "
                    f"{shlex.quote(str(path))}; chmod 600 {shlex.quote(str(path))}"
                )
            return os.read(descriptor, FILE_BYTES_MAX)
    except OSError as error:
        raise UnusableFile(
            f"cannot read {path} ({error.strerror}): run 'crm cluster remote enable' to create it, or "
            "copy the directory from a node that has it"
        ) from error
