"""What members and remote machines keep in `machines/` of their configuration, and the TLS contexts made of it.

The authority is not that of the remote port: who may log in there must not be able to give orders to a machine.
"""

from __future__ import annotations

import hashlib
import os
import ssl
from pathlib import Path

from crmd.remote_access.files import CA, UnusableFile, read_private

DIRECTORY = "machines"
MEMBER = "member.pem"
"""Key and client certificate, the same on all members. They have the authority's certificate and key, too."""
MACHINE = "machine.pem"
"""Key and server certificate of one machine, which has only the authority's certificate besides."""
CERTIFICATE_ATTRIBUTE = "certificate"
"""The permanent attribute of a remote node that has the fingerprint of its machine's certificate."""
DEFAULT_PORT = 3121


def member_context(config: Path) -> ssl.SSLContext:
    """What a member connects to machines with. Which machine answers is told by `fingerprint`. Raises UnusableFile."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    remedy = "'crm cluster add --remote NAME' makes it, and 'crm cluster check' says how a node gets it that has none"
    return _loaded(context, config / DIRECTORY / MEMBER, remedy)


def machine_context(config: Path) -> ssl.SSLContext:
    """What a machine answers with: it talks to whoever has a member's certificate. Raises UnusableFile."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.options |= ssl.OP_NO_TICKET
    context.num_tickets = 0
    remedy = "'crm cluster add --remote NAME' on a node of the cluster prints the line that brings it here"
    return _loaded(context, config / DIRECTORY / MACHINE, remedy)


def fingerprint(der: bytes) -> str:
    """What stands for a certificate in the configuration."""
    return hashlib.sha256(der).hexdigest()


def is_remote_machine(config: Path) -> bool:
    """Whether this machine has joined a cluster as one that only runs services."""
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
        raise UnusableFile(f"{own}, or {CA} beside it, can't be used ({error.strerror or error}): {remedy}") from error
    return context
