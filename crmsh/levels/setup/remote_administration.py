"""The `cluster remote` level: the port, users and certificates for remote administration."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Sequence
from getpass import getpass
from pathlib import Path

from msgspec import Struct

from cib.access.acls import Subject, acls_apply
from cib.configuration import cluster_options
from cib.requests import Request
from cib.values.scalars import leading_integer
from crmd.remote_access.credential_files import CA, CA_KEY, DEFAULT_PORT, OWN_CA, SERVER, SESSIONS, USERS
from crmd.remote_access.users import SALT_BYTES, is_user_name, read_users, with_certificate, with_password, without_user
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from ipc.files.atomic_write import read_whole
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import confine, make_directory
from ipc.size_limits import SMALL_FILE_BYTES_MAX
from manage.actions.acl_roles import NOTHING, ROLE_DESCRIPTIONS, ROLES, assign_role, remove_user_acl
from manage.actions.edit_configuration import edit
from manage.actions.run_on_nodes import is_local_node, known_nodes, put_file
from manage.certificates import InvalidCertificate, fingerprint, issue, make_ca
from manage.cib_backend import BackendError
from manage.common.atomic_files import write_atomically
from manage.common.crm_syntax_errors import did_you_mean

COPY_TIMEOUT_S = 60.0
_NO_ROLE = "none"
_COPY = "run 'crm cluster remote copy' to update the other nodes"


class RemoteUser(Struct, frozen=True):
    """A remote user's authentication methods."""

    name: str
    has_password: bool
    certificates: int
    tokens: int


class RemoteAccess(Struct, frozen=True):
    """The settings for remote administration."""

    port: int | None
    """Null if the port is closed."""
    users: list[RemoteUser]


def _directory() -> Path:
    return NodeDirectories.from_environment().remote


def _read(path: Path) -> bytes:
    try:
        return read_whole(path, SMALL_FILE_BYTES_MAX)
    except FileNotFoundError:
        return b""
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from None


def _write(path: Path, data: bytes, mode: int = 0o600) -> None:
    try:
        # Anyone who can write to this directory can add users.
        make_directory(path.parent, 0o755)
        confine(path.parent, 0o755)
    except OSError as error:
        raise CommandError(f"cannot create {path.parent}: {error.strerror}") from None
    write_atomically(path, data, mode)


def _set_port(session: ShellSession, port: int) -> None:
    change = Request("modify", xml=f'<cib remote-tls-port="{port}"/>'.encode())
    session.backend.apply([change], session.force)


def enable(session: ShellSession, arguments: list[str]) -> None:
    """Open the remote administration port, creating the certificates if necessary."""
    port = arguments[0] if arguments else str(DEFAULT_PORT)
    if not port.isascii() or not port.isdigit() or not 0 < int(port[:6]) < 65536:
        raise CommandError(f"invalid port '{port}': expected 1 to 65535")
    directory = _directory()
    made = not (directory / SERVER).exists()
    if made:
        ca, key = _read(directory / CA), _read(directory / CA_KEY)
        if not (ca and key):  # the web console may have created them already
            ca, key = make_ca(OWN_CA)
            _write(directory / CA_KEY, key)
            _write(directory / CA, ca, 0o644)
        _write(directory / SERVER, issue(ca, key, "cluster node", server=True))
    if not (directory / USERS).exists():
        _write(directory / USERS, b"")
    _set_port(session, int(port))
    session.info(f"remote clients can now connect to port {port}; they need a copy of {directory / CA}")
    if made:
        session.info(f"the certificates in {directory} are on this node only; {_COPY}")


def disable(session: ShellSession, arguments: list[str]) -> None:
    """Close the remote administration port and its connections. Users and certificates are kept."""
    _set_port(session, 0)


def _user(name: str) -> str:
    if not is_user_name(name):
        raise CommandError(f"invalid user name '{name}': use at most 64 characters, without spaces or any of : , # /")
    return name


def save_users(session: ShellSession, text: str) -> None:
    """Overwrite this node's file of remote administration users with `text`."""
    _write(_directory() / USERS, text.encode())
    session.info(f"the change applies only to this node; {_COPY}")


def copy(session: ShellSession, arguments: list[str]) -> None:
    """Copy this node's certificates and users to the other nodes."""
    others = [node for node in arguments or known_nodes(session.backend) if not is_local_node(node)]
    refused = copy_to(session, others)
    if refused:
        raise CommandError(f"the users and certificates were not updated on {', '.join(refused)}")


def copy_to(session: ShellSession, others: Sequence[str]) -> list[str]:
    """Copy the remote administration certificates and user files to the nodes in `others`, and return the nodes where
    that failed.

    The files contain private keys, so they are sent over the cluster's own links only if those are encrypted.
    Otherwise, as with classic authkeys, SSH is used.
    """
    directory = _directory()
    if not (directory / CA).exists():
        raise CommandError(f"there is nothing to copy in {directory}: run 'crm cluster remote enable' first")
    refused: dict[str, str] = {}
    # Copy the users file last, because it takes effect immediately.
    for path in (directory / name for name in (CA_KEY, CA, SERVER, SESSIONS, USERS)):
        if path.exists():
            wanted = [node for node in others if node not in refused]
            done = put_file(wanted, str(path), _read(path), path.stat().st_mode & 0o777, COPY_TIMEOUT_S)
            refused |= {ran.node: ran.err.strip() or f"exit code {ran.code}" for ran in done if ran.code}
    for node in others:
        if node in refused:
            session.error(
                f"{node}: {refused[node]}; to copy the files manually, run: scp -rp {shlex.quote(str(directory))} "
                f"root@{node}:{shlex.quote(str(directory.parent))}/"
            )
        else:
            session.out(f"{node}: has the same certificates and users as this node")
    return list(refused)


def users_text() -> str:
    """Return the contents of the users file, or "" if it does not exist. Raise CommandError if it is unreadable."""
    return _read(_directory() / USERS).decode(errors="replace")


def note_missing_acl(session: ShellSession, user: str) -> None:
    """Print a notice if no ACL restricts the user."""
    try:
        document = session.backend.parsed()
    except BackendError:
        return  # users can be added while the cluster is stopped
    if not acls_apply(document, Subject(user)):
        session.info(f"no ACL applies to {user}, who can therefore read and change everything")


def ask_secret(what: str) -> str:
    """Read a secret: prompt twice without echo on a terminal, otherwise read one line of standard input."""
    if not sys.stdin.isatty():
        line = sys.stdin.readline(SMALL_FILE_BYTES_MAX + 1)
        if len(line) > SMALL_FILE_BYTES_MAX:
            raise CommandError(f"standard input: the line exceeds the limit of {SMALL_FILE_BYTES_MAX} characters")
        return line.rstrip("\n")
    secret = getpass(f"{what}: ")
    if getpass("Again: ") != secret:
        raise CommandError("the two values that you typed do not match: nothing was changed")
    return secret


def password(session: ShellSession, arguments: list[str]) -> None:
    """Set a user's password, from a prompt or from standard input."""
    user = _user(arguments[0])
    if session.line_number:
        raise CommandError(
            f"a password cannot be set from a crm script: run 'crm cluster remote password {shlex.quote(user)}'"
        )
    secret = ask_secret(f"New password for {user}")
    if not secret:
        raise CommandError("the password must not be empty")
    save_users(session, with_password(users_text(), user, secret, os.urandom(SALT_BYTES)))
    note_missing_acl(session, user)


def certificate(session: ShellSession, arguments: list[str]) -> None:
    """Issue a client certificate for a user and write it to USER.pem in the current directory."""
    user, directory = _user(arguments[0]), _directory()
    target = Path(f"{user}.pem")
    if target.exists() and not session.force:
        raise CommandError(f"{target} exists: remove it, or use --force to replace it")
    try:
        pem = issue(_read(directory / CA), _read(directory / CA_KEY), user, server=False)
    except InvalidCertificate as error:
        text = (
            f"cannot sign with {directory / CA_KEY} ({error}): run 'crm cluster remote enable' to create a "
            "CA, or use 'crm cluster remote trust' for a certificate from another CA"
        )
        raise CommandError(text) from None
    _write(target, pem)
    save_users(session, with_certificate(users_text(), user, fingerprint(pem)))
    session.info(f"{target} contains the private key: give it only to {user}, who must set CIB_cert_file to its path")
    note_missing_acl(session, user)


def trust(session: ShellSession, arguments: list[str]) -> None:
    """Allow a user to log in with an existing certificate. Its CA must be in ca.pem."""
    user, path = _user(arguments[0]), Path(arguments[1])
    try:
        known = fingerprint(_read(path))
    except InvalidCertificate as error:
        raise CommandError(f"{path} is not a certificate: {error}") from None
    save_users(session, with_certificate(users_text(), user, known))
    note_missing_acl(session, user)


def delete(session: ShellSession, arguments: list[str]) -> None:
    """Delete users. Their connections are closed within seconds."""
    text = users_text()
    known = read_users(text).names()
    for name in arguments:
        if name not in known:
            raise CommandError(f"there is no remote user '{name}'{did_you_mean(name, known)}")
        text = without_user(text, name)
    save_users(session, text)


def role(session: ShellSession, arguments: list[str]) -> None:
    """Replace a user's ACL roles with a predefined role."""
    user, wanted = _user(arguments[0]), arguments[1]
    if wanted not in (*ROLES, _NO_ROLE):
        expected = f"expected one of {', '.join((*ROLES, _NO_ROLE))}"
        raise CommandError(f"there is no role '{wanted}'{did_you_mean(wanted, list(ROLES))}", (expected,))
    if wanted == _NO_ROLE:
        edit(session.backend, lambda copy: remove_user_acl(copy, user), session.force)
    else:
        edit(session.backend, lambda copy: assign_role(copy, user, wanted), session.force)
    session.info(f"{user} {ROLE_DESCRIPTIONS[NOTHING if wanted == _NO_ROLE else wanted]}")
    if not cluster_options(session.backend.parsed()).enable_acl:
        session.info(
            "ACLs are disabled, so every user has full access; to enable them, run: crm configure property "
            "enable-acl=true"
        )


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print the remote administration port, and each user's authentication methods."""
    port = session.read_cib().get("remote-tls-port") or "0"
    found = RemoteAccess(leading_integer(port) or None, [])
    lines = [f"port: {'closed' if port == '0' else port}"]
    users = read_users(users_text())
    for name in users.names():
        certificates = list(users.certificates.values()).count(name)
        tokens = sum(token.user == name for token in users.tokens.values())
        ways = ["password"] if name in users.passwords else []
        for count, what in ((certificates, "certificate"), (tokens, "token")):
            ways += [f"{count} {what}{'s' if count > 1 else ''}"] if count else []
        lines.append(f"{name}: {', '.join(ways)}")
        found.users.append(RemoteUser(name, name in users.passwords, certificates, tokens))
    session.report(found, "\n".join(lines))


LEVEL = Level(
    name="remote",
    summary="manage remote administration and its users",
    commands=commands(
        Command("enable", enable, "enable [PORT]", "open the remote administration port", maximum=1,
                example="enable 9898"),
        Command("disable", disable, "disable", "close the remote administration port", maximum=0),
        Command("password", password, "password USER", "create a user or change a user's password", minimum=1,
                maximum=1, example="password alice"),
        Command("certificate", certificate, "certificate USER", "issue a client certificate for a user", minimum=1,
                maximum=1, example="certificate alice"),
        Command("trust", trust, "trust USER FILE", "accept an existing client certificate for a user", minimum=2,
                maximum=2, arguments=("", "file"), example="trust alice alice.crt"),
        Command("delete", delete, "delete USER…", "delete users", minimum=1, example="delete alice"),
        Command("copy", copy, "copy [NODE…]", "copy the certificates and users to the other nodes",
                example="copy node2"),
        Command("role", role, "role USER look|operate|all|none", "assign a predefined ACL role to a user", minimum=2,
                maximum=2, arguments=("", "look|operate|all|none"), changes=True, example="role alice operate"),
        Command("show", show, "show", "show the port and the users", maximum=0),
    ),
)  # fmt: skip
