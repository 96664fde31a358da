"""Manages the remote administration port, and the users with their passwords, certificates and API tokens."""

from __future__ import annotations

import hashlib
import os
import secrets
import shlex
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec

from cib.access.acls import EXEMPT, Subject
from cib.requests import Request
from crmd.remote_access.credential_files import CA, CA_KEY, OWN_CA, SERVER, SESSIONS, USERS
from crmd.remote_access.replicated_accounts import ReplicatedAccounts
from crmd.remote_access.users import (
    SALT_BYTES,
    RemoteUsers,
    StoredToken,
    read_users,
    with_account,
    with_certificate,
    with_password,
    with_token,
    without_token,
    without_user,
)
from ipc import exit_codes
from ipc.access.user_groups import groups_of
from ipc.files.atomic_write import read_whole
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import confine, make_directory
from ipc.size_limits import SMALL_FILE_BYTES_MAX
from manage.access.acl_roles import describe_access
from manage.access.certificates import InvalidCertificate, fingerprint, issue_internal_certificate, make_ca
from manage.cib_backend import BackendError
from manage.common.atomic_files import write_atomically
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.error_conversion import file_errors_as_failure
from manage.common.file_acls import mode_without_acl
from manage.nodes.remote_execution.run_on_nodes import put_file
from manage.procedures.procedure import ProcedureContext, ProcedureError
from manage.resources.secrets.secrets import Delivery, exchange_with_members, other_nodes

COPY_TIMEOUT_S = 60.0
TOKEN_PREFIX = "pk_"
"""Makes a token recognisable to people and to secret scanners."""
TOKEN_ID_LENGTH = 8
"""The number of digest characters that form a token's id."""
_DAY_S = 86_400


class NewToken(msgspec.Struct, frozen=True):
    """An API token that was just created."""

    id: str
    token: str
    """The secret. It cannot be shown again."""
    expires: int
    """In seconds since the epoch."""


def open_port(context: ProcedureContext, port: int) -> None:
    """Open the remote administration port, creating the certificates if necessary."""
    directory = _credentials_directory()
    made = not (directory / SERVER).exists()
    if made:
        ca, key = _read_or_empty(directory / CA), _read_or_empty(directory / CA_KEY)
        if not (ca and key):  # the web console may have created them already
            ca, key = make_ca(OWN_CA)
            _write(directory / CA_KEY, key)
            _write(directory / CA, ca, 0o644)
        _write(directory / SERVER, issue_internal_certificate(ca, key, "cluster node", server=True))
    if not (directory / USERS).exists():
        _write(directory / USERS, b"")
    set_port(context, port)
    context.info(f"remote clients can now connect to port {port}; they need a copy of {directory / CA}")
    if made and context.backend.live:
        with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write"):
            ReplicatedAccounts(NodeDirectories.from_environment()).offer_certificates()
        _replicate(context)


def set_port(context: ProcedureContext, port: int) -> None:
    """Set the port on all nodes. 0 closes it."""
    change = Request("modify", xml=f'<cib remote-tls-port="{port}"/>'.encode())
    context.backend.apply([change], context.force)


def set_password(context: ProcedureContext, user: str, secret: str) -> None:
    """Create a user or change the user's password."""
    # `with_account` must run first, because it restricts a user to the ACLs only if the user has no credential yet.
    _change_users(context, lambda text: with_password(with_account(text, user), user, secret, os.urandom(SALT_BYTES)))
    report_access(context, user)


def issue_certificate(context: ProcedureContext, user: str, target: Path) -> None:
    """Issue a client certificate for a user, and write it with its private key to `target`."""
    directory = _credentials_directory()
    if target.exists() and not context.force:
        raise ProcedureError(f"{target} exists: remove it, or use --force to replace it")
    try:
        pem = issue_internal_certificate(
            _read_or_empty(directory / CA), _read_or_empty(directory / CA_KEY), user, server=False
        )
    except InvalidCertificate as error:
        text = (
            f"cannot sign with {directory / CA_KEY} ({error}): run 'crm cluster remote enable' to create a "
            "CA, or use 'crm cluster remote trust' for a certificate from another CA"
        )
        raise ProcedureError(text) from None
    write_atomically(target, pem, 0o600)
    _change_users(context, lambda text: with_certificate(with_account(text, user), user, fingerprint(pem)))
    context.info(f"{target} contains the private key: give it only to {user}, who must set CIB_cert_file to its path")
    report_access(context, user)


def trust_certificate(context: ProcedureContext, user: str, path: Path) -> None:
    """Allow a user to log in with the certificate in a file."""
    try:
        known = fingerprint(_read_or_empty(path))
    except InvalidCertificate as error:
        raise ProcedureError(f"{path} is not a certificate: {error}") from None
    _change_users(context, lambda text: with_certificate(with_account(text, user), user, known))
    report_access(context, user)


def delete_users(context: ProcedureContext, names: Sequence[str]) -> None:
    """Delete all the named users, or none if a name is unknown."""

    def delete(text: str) -> str:
        known = read_users(text).names()
        for name in names:
            if name not in known:
                raise ProcedureError(f"there is no remote user '{name}'{did_you_mean(name, known)}")
            text = without_user(text, name)
        return text

    _change_users(context, delete)


def create_token(context: ProcedureContext, user: str, days: int, *, read_only: bool) -> NewToken:
    """Create an API token for an existing user. Only its digest is stored."""
    secret, now = TOKEN_PREFIX + secrets.token_urlsafe(32), int(time.time())
    made = StoredToken(user, now, now + days * _DAY_S, read_only)
    digest = hashlib.sha256(secret.encode()).hexdigest()

    def add(text: str) -> str:
        if user not in (known := read_users(text).names()):
            advice = f"to create the user, run 'crm cluster remote password {shlex.quote(user)}'"
            raise ProcedureError(f"there is no remote user '{user}'{did_you_mean(user, known)}", (advice,))
        return with_token(text, digest, made)

    _change_users(context, add)
    return NewToken(digest[:TOKEN_ID_LENGTH], secret, made.ends)


def revoke_token(context: ProcedureContext, name: str) -> None:
    """Delete the API token whose ID begins with `name`."""
    _change_users(context, lambda text: without_token(text, _find_token(read_users(text), name)))


def _find_token(users: RemoteUsers, name: str) -> str:
    """Return the stored hash of an API token, given a prefix `name` of that hash.

    Raise ProcedureError unless exactly one token matches.
    """
    found = [digest for digest in users.tokens if digest.startswith(name.lower())]
    if len(found) != 1:
        what = "more than one token begins" if found else "no token begins"
        raise ProcedureError(f"{what} with '{name}': run 'crm console token' to list the tokens")
    return found[0]


def copy_to(others: Sequence[str]) -> dict[str, str]:
    """Copy the certificates and users to other nodes. Return each node's error message, which is empty on success.

    The files contain private keys, so they are sent over the cluster's own links only if those are encrypted.
    Otherwise, as with classic authkeys, SSH is used.
    """
    directory = _credentials_directory()
    if not others:
        return {}
    if not any((directory / name).exists() for name in (CA, USERS)):
        raise ProcedureError(f"there is nothing to copy in {directory}: run 'crm cluster remote enable' first")
    refused: dict[str, str] = {}
    # Copy the users file last, because it takes effect immediately.
    for path in (directory / name for name in (CA_KEY, CA, SERVER, SESSIONS, USERS)):
        if path.exists():
            wanted = [node for node in others if node not in refused]
            done = put_file(wanted, str(path), _read_or_empty(path), mode_without_acl(path), COPY_TIMEOUT_S)
            refused |= {ran.node: ran.err.strip() or f"exit code {ran.code}" for ran in done if ran.code}
    return dict.fromkeys(others, "") | {
        node: f"{error}; to copy the files manually, run: scp -rp {shlex.quote(str(directory))} "
        f"root@{node}:{shlex.quote(str(directory.parent))}/"
        for node, error in refused.items()
    }


def users_text() -> str:
    """Return the contents of the users file, or "" if it does not exist. Raise ProcedureError if it is unreadable."""
    return _read_or_empty(_credentials_directory() / USERS).decode(errors="replace")


def report_access(context: ProcedureContext, user: str) -> None:
    """Report the access that a user has, and how to change it."""
    try:
        document = context.backend.parsed()
    except BackendError:
        return  # users can be added while the cluster is stopped
    access = describe_access(document, Subject(user, groups_of(user), user in read_users(users_text()).limited))
    command = f"crm cluster remote role {shlex.quote(user)} ROLE"
    context.info(access if user in EXEMPT else f"{access}; to change this, run '{command}'")


def _change_users(context: ProcedureContext, edit: Callable[[str], str]) -> None:
    """Edit the users file on all nodes. `edit` gets the newest contents. A CIB file may describe another cluster."""
    if not context.backend.live:
        _write(_credentials_directory() / USERS, edit(users_text()).encode())
        context.info(f"the change applies only to this node, because {context.backend.name} is not the live CIB")
        return
    directories = NodeDirectories.from_environment()
    users_text()  # Reject an unprivileged user before other nodes are contacted.
    exchange_with_members(directories, COPY_TIMEOUT_S)
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write"):
        ReplicatedAccounts(directories).change(edit)
    _replicate(context)


def _replicate(context: ProcedureContext) -> None:
    """Send the recorded changes to the members. Raise ProcedureError if an online node does not get them."""
    outcome = exchange_with_members(NodeDirectories.from_environment(), COPY_TIMEOUT_S)
    if outcome is None:
        context.info("the other nodes receive the change when the cluster runs on this node")
        return
    # Replication needs a cluster key, which authkeys with `crc` lacks.
    if errors := [f"{node}: {error}" for node, error in copy_to(list(outcome.failed)).items() if error]:
        raise ProcedureError("the change was made on this node, but has not reached all nodes", tuple(errors))
    if offline := [node for node in other_nodes(context.backend) if node not in (*outcome.reached, *outcome.failed)]:
        context.info(Delivery([], offline).offline_notice)


def _credentials_directory() -> Path:
    return NodeDirectories.from_environment().remote


def _read_or_empty(path: Path) -> bytes:
    try:
        return read_whole(path, SMALL_FILE_BYTES_MAX)
    except FileNotFoundError:
        return b""
    except OSError as error:
        raise ProcedureError(f"cannot read {path}: {error.strerror}") from None


def _write(path: Path, data: bytes, mode: int = 0o600) -> None:
    try:
        # Anyone who can write to this directory can add users.
        make_directory(path.parent, 0o755)
        confine(path.parent, 0o755)
    except OSError as error:
        raise ProcedureError(f"cannot create {path.parent}: {error.strerror}") from None
    write_atomically(path, data, mode)
