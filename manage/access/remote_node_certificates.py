"""The certificate authority (CA) with which members and remote nodes authenticate each other."""

from __future__ import annotations

from pathlib import Path

from crmd.remote_access.credential_files import CA, CA_KEY
from crmd.remote_access.remote_node_certificates import DIRECTORY, MACHINE, MEMBER
from ipc import exit_codes
from ipc.files.permissions import confine, make_directory
from ipc.tool_error import Failure
from manage.access.certificates import InvalidCertificate, fingerprint, issue_internal_certificate, make_ca
from manage.common.atomic_files import write_atomically
from manage.common.error_conversion import file_errors_as_failure

_ORGANISATION = "Pacekeeper remote nodes"
"""The maximum length of a certificate's common name. Source: RFC 5280, ub-common-name."""
_END = b"-----END CERTIFICATE-----\n"


def provide_authority(config: Path) -> None:
    """Create the certificate authority (CA) for remote nodes, and the certificate with which members connect to them,
    unless this node already has both.

    Raises Failure.
    """
    directory = config / DIRECTORY
    if (directory / MEMBER).exists():
        return
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot create", directory):
        make_directory(directory, 0o755)
        confine(directory, 0o755)
    if not ((directory / CA).exists() and (directory / CA_KEY).exists()):
        ca, key = make_ca(_ORGANISATION)
        write_atomically(directory / CA_KEY, key, 0o600)
        write_atomically(directory / CA, ca, 0o644)
    # Write the member certificate last, because its presence marks the set of files as complete.
    write_atomically(directory / MEMBER, _issue_from_ca_files(directory, "member", server=False), 0o600)


def issue_for(config: Path, name: str) -> tuple[dict[str, bytes], str]:
    """Issue a certificate for a remote node. Return its files by name and its fingerprint. Raises Failure."""
    directory = config / DIRECTORY
    own = _issue_from_ca_files(directory, name, server=True)
    # The file also holds the CAs that a rotation has replaced. A remote node must not trust those, because a removed
    # member may still have a certificate from one of them.
    newest, end, _ = read_file(directory / CA).partition(_END)
    return {CA: newest + end, MACHINE: own}, fingerprint(own)


def create_replacement_ca(config: Path) -> tuple[str, dict[str, bytes]]:
    """Create a new certificate authority (CA) to replace the current one.

    Return its certificate and the files to install on every member. The CA file among them also keeps the earlier CA
    certificates. Raises Failure.
    """
    ca, key = make_ca(_ORGANISATION)
    member = issue_internal_certificate(ca, key, "member", server=False)
    # The new CA comes first, because only the first certificate is used for signing and given to new remote nodes.
    # Members still need the earlier CAs to verify the remote nodes, which keep their certificates.
    return ca.decode(), {CA_KEY: key, CA: ca + read_file(config / DIRECTORY / CA), MEMBER: member}


def _issue_from_ca_files(directory: Path, name: str, *, server: bool) -> bytes:
    try:
        return issue_internal_certificate(read_file(directory / CA), read_file(directory / CA_KEY), name, server=server)
    except InvalidCertificate as error:
        text = f"cannot sign a certificate with {directory / CA_KEY} ({error}): copy {directory} from another node"
        raise Failure(exit_codes.CONFIG, text) from None


def read_file(path: Path) -> bytes:
    """Return the content of a certificate or key file. Raises Failure."""
    with file_errors_as_failure(exit_codes.IO_ERROR, "cannot read", path):
        return path.read_bytes()
