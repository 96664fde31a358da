"""The console's TLS certificate, either installed by an administrator or issued and renewed by the cluster's CA."""

from __future__ import annotations

import socket
from ipaddress import ip_address
from pathlib import Path

from pyroute2 import IPRoute

from cib.errors import CibError
from cib.store import DOCUMENT
from cib.tree.xml import parse_xml
from crmd.remote_access.credential_files import CA, CA_KEY, OWN_CA, UnusableFile, read_private
from ipc.files.atomic_write import replace_file
from ipc.files.permissions import confine, make_directory
from manage.access.certificates import InvalidCertificate, issue_for_browsers, make_ca, names_in
from manage.configuration.checks.virtual_ip_check import virtual_ips

OWN = "console.pem"
"""The administrator's key and certificate chain, next to ha.cf. This file takes precedence."""
MADE = "console.pem"
"""The generated key and certificate for this node, in the state directory."""
NAMES_MAX = 100


def names_of_node(node: str) -> list[str]:
    """Return this node's host names and current IP addresses."""
    with IPRoute() as routes:
        found = [message.get_attr("IFA_ADDRESS") for message in routes.get_addr()]
    addresses = sorted({address for address in found if not _is_link_local(address)}, key=_order)
    return list(dict.fromkeys([socket.gethostname(), node, "localhost", *addresses]))


def configured_addresses(cib_directory: Path) -> list[str]:
    """Return the virtual IPs configured in the CIB on disk.

    The console's TLS certificate includes them in advance, so that it is already valid when an address fails over to
    this node.
    """
    try:
        found = virtual_ips(parse_xml((cib_directory / DOCUMENT).read_bytes()))
    except OSError, CibError:
        return []
    return sorted((address for address in found if not _is_link_local(address)), key=_order)


def _order(address: str) -> tuple[bool, int, int]:
    """Return a sort key that puts loopback addresses last and IPv4 before IPv6."""
    found = ip_address(address)
    return (found.is_loopback, found.version, int(found))


def _is_link_local(address: str) -> bool:
    return ip_address(address).is_link_local


def certificate(own: Path, made: Path, authority: Path, names: list[str]) -> bytes:
    """Return the console's TLS key and certificate chain in PEM format.

    Use the administrator's file `own` if it exists. Otherwise use a certificate issued by the cluster's CA. Raises
    UnusableFile.
    """
    return read_private(own) if own.exists() else generated_certificate(made, authority, names)


def generated_certificate(made: Path, authority: Path, names: list[str]) -> bytes:
    """Return this node's certificate from the cluster's CA, issuing a new one if necessary.

    `authority` is the CA's directory. The CA is created if it is missing. Raises UnusableFile.
    """
    ca, key = _authority(authority)
    try:
        known = read_private(made) if made.exists() else b""
        before = names_in(known, ca)
        if not set(names[:NAMES_MAX]) <= set(before):
            # Keep earlier addresses, because a virtual IP may return to this node.
            known = issue_for_browsers(ca, key, list(dict.fromkeys([*names, *before]))[:NAMES_MAX])
            make_directory(made.parent, 0o750)
            replace_file(made, known, 0o600)
    except InvalidCertificate as error:
        raise UnusableFile(f"cannot sign a certificate with {authority / CA_KEY}: {error}") from None
    except OSError as error:
        raise UnusableFile(f"cannot write {made}: {error.strerror}") from None
    return known


def _authority(directory: Path) -> tuple[bytes, bytes]:
    try:
        if not (directory / CA).exists():
            ca, key = make_ca(OWN_CA)
            make_directory(directory, 0o755)
            confine(directory, 0o755)
            replace_file(directory / CA_KEY, key, 0o600)
            replace_file(directory / CA, ca, 0o644)
        return (directory / CA).read_bytes(), read_private(directory / CA_KEY)
    except OSError as error:
        raise UnusableFile(f"cannot use the cluster's CA in {directory}: {error.strerror}") from None
