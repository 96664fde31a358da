"""Decides whether a machine that repeats a join already belongs to the inviting cluster.

Names and addresses prove nothing, because a reinstalled node may have created a second cluster with the same ones. The
machine therefore proves that it has this cluster's key or, as a remote node, the certificate that the CIB names. A used
invitation no longer answers, so the machine also remembers its last token.
"""

from __future__ import annotations

import hmac
import ssl

from cib.configuration import nodes, voters
from cib.document import Document
from crmd.remote_access.remote_node_certificates import (
    CERTIFICATE_ATTRIBUTE,
    DIRECTORY,
    MACHINE,
    fingerprint,
    is_remote_machine,
)
from heartbeat.config.authkeys import read_authkeys
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend
from manage.common.atomic_files import write_atomically
from manage.nodes.joining.config_file_transfer import AUTHKEYS, USED_TOKEN
from manage.nodes.joining.connection import InviterConnection, JoinConnection
from manage.nodes.joining.host_facts import this_machine
from manage.nodes.joining.messages import PROTOCOL, Joined, Knock
from manage.nodes.joining.token import JoinToken


def remember_token(directories: NodeDirectories, token: JoinToken) -> None:
    """Save the fingerprint of a join token that this machine has used successfully, so that a repeated join command is
    recognised.

    The token's secret is not saved.
    """
    write_atomically(directories.state / USED_TOKEN, token.fingerprint.hex().encode(), 0o600)


def is_used_token(directories: NodeDirectories, token: JoinToken) -> bool:
    """Return whether `token` is the join token that this machine last used successfully."""
    path = directories.state / USED_TOKEN
    return path.exists() and path.read_bytes() == token.fingerprint.hex().encode()


def confirm_membership(inviting: InviterConnection, token: JoinToken, directories: NodeDirectories) -> None:
    """Raise `JoinRefused` or OSError unless the inviting node confirms that this machine belongs to its cluster."""
    if is_remote_machine(directories.config):
        pem = (directories.config / DIRECTORY / MACHINE).read_text(encoding="ascii")
        credential = fingerprint(ssl.PEM_cert_to_DER_cert(pem[pem.index(ssl.PEM_HEADER) :])).encode()
    else:
        credential = _cluster_key(directories)
    inviting.ask(Knock(PROTOCOL, token.secret, this_machine(), _proof(credential, token.secret)), Joined)


class MembershipConfirmation:
    """Runs on the inviting node to confirm that a machine which repeats its join command already belongs to the
    cluster.

    `remote_name` is the machine's remote node name, or empty for a full cluster node.
    """

    def __init__(self, directories: NodeDirectories, visitor: JoinConnection, knock: Knock, remote_name: str) -> None:
        self._directories = directories
        self._visitor = visitor
        self._knock = knock
        self._remote_name = remote_name
        self.is_member = False

    def run(self) -> None:
        """Confirm to the connecting machine that it already belongs to this cluster, or raise Failure if it does not.

        The cluster is not changed.
        """
        credential = self._credential(LiveBackend().parsed())
        if not credential or not hmac.compare_digest(self._knock.proof, _proof(credential, self._knock.secret)):
            text = f"{self._knock.machine.name} belongs to another cluster, was removed, or has an outdated key"
            raise Failure(exit_codes.EXISTS, f"{text}. Compare the output of 'crm cluster info' on both machines")
        self.is_member = True
        self._visitor.answer(Joined())

    def _credential(self, document: Document) -> bytes:
        """Return the value with which a machine proves that it already belongs to this cluster.

        This is the cluster key for a member, or the certificate fingerprint for a remote node. Return empty bytes if
        the CIB does not list the node.
        """
        if self._remote_name:
            attributes = next((node.attributes for node in nodes(document) if node.uname == self._remote_name), {})
            return attributes.get(CERTIFICATE_ATTRIBUTE, "").encode()
        return _cluster_key(self._directories) if self._knock.machine.name in voters(document) else b""


def _cluster_key(directories: NodeDirectories) -> bytes:
    path = directories.config / AUTHKEYS
    keys = read_authkeys(path).keys
    if keys is None:
        raise Failure(exit_codes.CONFIG, f"{path} is missing or invalid. Run 'heartbeat check' for details")
    return keys.active.secret


def _proof(credential: bytes, secret: bytes) -> bytes:
    return hmac.digest(secret, credential, "sha256")
