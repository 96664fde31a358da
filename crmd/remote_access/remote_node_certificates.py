"""The certificates in `machines/` that authenticate members and remote nodes, and their TLS contexts.

They have a separate CA, so that a remote administration user cannot send action requests to a remote node.
"""

from __future__ import annotations

import hashlib
import os
import ssl
from pathlib import Path

from crmd.remote_access.credential_files import CA, UnusableFile, read_private

DIRECTORY = "machines"
MEMBER = "member.pem"
"""The key and client certificate that all members share. Members also have the CA's certificate and key."""
MACHINE = "machine.pem"
"""A remote node's own key and server certificate. It has the CA's certificate but not its key."""
CERTIFICATE_ATTRIBUTE = "certificate"
"""The permanent node attribute that holds the fingerprint of a remote node's certificate."""
DEFAULT_PORT = 3121


def member_context(config: Path) -> ssl.SSLContext:
    """Return the TLS context with which a cluster member connects to remote nodes, or raise `UnusableFile`.

    The context does not check the host name. The caller must compare the node's certificate with the fingerprint in the
    CIB.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    remedy = (
        "run 'crm cluster add --remote NAME' to create the certificate, or 'crm cluster check' to see "
        "how to copy it to this node"
    )
    return _loaded(context, config / DIRECTORY / MEMBER, remedy)


def machine_context(config: Path) -> ssl.SSLContext:
    """Return the TLS context with which a remote node accepts connections, or raise `UnusableFile`.

    A connecting peer must present a cluster member's certificate.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.options |= ssl.OP_NO_TICKET
    context.num_tickets = 0
    remedy = "run 'crm cluster add --remote NAME' on a cluster node, then run the printed command on this machine"
    return _loaded(context, config / DIRECTORY / MACHINE, remedy)


def fingerprint(der: bytes) -> str:
    """Return the SHA-256 fingerprint that identifies a certificate in the CIB."""
    return hashlib.sha256(der).hexdigest()


def is_remote_machine(config: Path) -> bool:
    """Return whether this machine is set up as a remote node."""
    return os.path.exists(config / DIRECTORY / MACHINE)


def _loaded(context: ssl.SSLContext, own: Path, remedy: str) -> ssl.SSLContext:
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_mode = ssl.CERT_REQUIRED
    try:
        own.stat()
        read_private(own)
        context.load_cert_chain(own)
        context.load_verify_locations(own.with_name(CA))
    except OSError as error:
        raise UnusableFile(
            f"cannot load {own} or {CA} in the same directory ({error.strerror or error}): {remedy}"
        ) from error
    return context
