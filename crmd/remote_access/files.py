"""What remote access keeps in `remote/` of a node's configuration, and the TLS contexts made of it.

The directory is the same on all nodes, like authkeys; clients on other machines need a copy of `ca.pem` only.
"""

from __future__ import annotations

import os
import ssl
import stat
from pathlib import Path

from crmd.remote_access.users import RemoteUsers, read_users
from ipc.limits import CONFIGURATION_BYTES_MAX, MIB

CA = "ca.pem"
"""Who signed the nodes' and the users' certificates. Public."""
CA_KEY = "ca.key"
SERVER = "server.pem"
"""Key and certificate of the nodes."""
USERS = "users"
SESSIONS = "console.key"
"""Signs the sessions of the web consoles."""
FILE_BYTES_MAX = 1024 * 1024
OWN_CA = "Pacekeeper remote access"
"""Organisation in the certificate of the CA that `crm cluster remote` makes. As servers it signs one cluster's nodes
and nothing else, so that under whatever address a client finds one, it is the right one."""
DEFAULT_PORT = 9898
REQUEST_BYTES_MAX = CONFIGURATION_BYTES_MAX + MIB
"""A request of a client can put a whole configuration in place, not more."""


class UnusableFile(Exception):
    """A file that is needed is missing or can't be used; the text says what to do."""


def stamp(directory: Path) -> tuple[tuple[int, int, int], ...]:
    """Return what is another one when a file was changed, or who may read it."""
    found = []
    for name in (CA, SERVER, USERS):
        try:
            status = (directory / name).stat()
            found.append((status.st_ctime_ns, status.st_ino, status.st_size))
        except OSError:
            found.append((0, 0, 0))
    return tuple(found)


def users_of(directory: Path) -> RemoteUsers:
    """Read who may log in. Raises UnusableFile."""
    return read_users(read_private(directory / USERS).decode(errors="replace"))


def server_context(directory: Path) -> ssl.SSLContext:
    """What a node speaks TLS with. A client may show a certificate, and then it must be signed. Raises UnusableFile."""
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
        raise UnusableFile(f"the certificates in {directory} can't be used: {error.strerror or error}") from error
    return context


def client_context(ca: Path) -> ssl.SSLContext:
    """What a client checks a node with. Raises UnusableFile."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    try:
        context.load_verify_locations(ca)
    except OSError as error:
        text = f"without the cluster's certificate nobody can tell who answers ({ca}: {error.strerror or error})"
        raise UnusableFile(
            f"{text}: copy {CA} from 'remote' beside a node's ha.cf, and name the copy in CIB_ca_file"
        ) from error
    context.check_hostname = not all(_organisation(known) == OWN_CA for known in context.get_ca_certs())
    return context


def _organisation(certificate: object) -> str:
    subject = certificate.get("subject", ()) if isinstance(certificate, dict) else ()
    return next((value for names in subject for name, value in names if name == "organizationName"), "")


def read_private(path: Path) -> bytes:
    """Read what others must neither read nor write. Raises UnusableFile."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
        try:
            status = os.fstat(descriptor)
            if not stat.S_ISREG(status.st_mode):
                raise UnusableFile(f"{path} is no regular file")
            if status.st_uid not in (0, os.geteuid()) or status.st_mode & 0o077:
                raise UnusableFile(f"{path} must belong to root alone: chown root {path}; chmod 600 {path}")
            return os.read(descriptor, FILE_BYTES_MAX)
        finally:
            os.close(descriptor)
    except OSError as error:
        raise UnusableFile(
            f"{path} can't be read ({error.strerror}): 'crm cluster remote enable' makes it; on further nodes copy the "
            "directory"
        ) from error
