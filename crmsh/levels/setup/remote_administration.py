"""The `cluster remote` level: the port, users and certificates for remote administration."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Mapping
from getpass import getpass
from pathlib import Path

from msgspec import Struct

from cib.access.acls import Subject
from cib.values.scalars import leading_integer
from crmd.remote_access.credential_files import DEFAULT_PORT
from crmd.remote_access.users import is_user_name, read_users
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from ipc.access.user_groups import groups_of
from ipc.size_limits import SMALL_FILE_BYTES_MAX
from manage.access import remote_users
from manage.access.acl_roles import NO_ROLE, ROLES, assign_role, describe_access
from manage.access.remote_users import users_text
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.change.edit_configuration import edit
from manage.nodes.remote_execution.run_on_nodes import is_local_node, known_nodes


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


def enable(session: ShellSession, arguments: list[str]) -> None:
    """Open the remote administration port, creating the certificates if necessary."""
    port = arguments[0] if arguments else str(DEFAULT_PORT)
    if not port.isascii() or not port.isdigit() or not 0 < int(port[:6]) < 65536:
        raise CommandError(f"invalid port '{port}': expected 1 to 65535")
    remote_users.open_port(session, int(port))


def disable(session: ShellSession, arguments: list[str]) -> None:
    """Close the remote administration port and its connections. Users and certificates are kept."""
    remote_users.set_port(session, 0)


def _user(name: str) -> str:
    if not is_user_name(name):
        raise CommandError(f"invalid user name '{name}': use at most 64 characters, without spaces or any of : , # /")
    return name


def copy(session: ShellSession, arguments: list[str]) -> None:
    """Copy this node's certificates and users to the other nodes."""
    others = [node for node in arguments or known_nodes(session.backend) if not is_local_node(node)]
    errors = remote_users.copy_to(others)
    print_copy_results(session, errors)
    if refused := [node for node, error in errors.items() if error]:
        raise CommandError(f"the users and certificates were not updated on {', '.join(refused)}")


def print_copy_results(session: ShellSession, errors: Mapping[str, str]) -> None:
    """Print the result of `remote_users.copy_to` for each node."""
    for node, error in errors.items():
        if error:
            session.error(f"{node}: {error}")
        else:
            session.out(f"{node}: has the same certificates and users as this node")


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
    remote_users.set_password(session, user, secret)


def certificate(session: ShellSession, arguments: list[str]) -> None:
    """Issue a client certificate for a user and write it to USER.pem in the current directory."""
    user = _user(arguments[0])
    target = Path(f"{user}.pem")
    remote_users.issue_certificate(session, user, target)


def trust(session: ShellSession, arguments: list[str]) -> None:
    """Allow a user to log in with an existing certificate. Its CA must be in ca.pem."""
    user, path = _user(arguments[0]), Path(arguments[1])
    remote_users.trust_certificate(session, user, path)


def delete(session: ShellSession, arguments: list[str]) -> None:
    """Delete users. Their connections are closed within seconds."""
    remote_users.delete_users(session, arguments)


def role(session: ShellSession, arguments: list[str]) -> None:
    """Replace a user's ACL roles with a predefined role."""
    user, wanted = _user(arguments[0]), arguments[1]
    if wanted not in (*ROLES, NO_ROLE):
        expected = f"expected one of {', '.join((*ROLES, NO_ROLE))}"
        raise CommandError(f"there is no role '{wanted}'{did_you_mean(wanted, list(ROLES))}", (expected,))
    edit(session.backend, lambda copy: assign_role(copy, user, wanted), session.force)
    session.info(describe_access(session.backend.parsed(), Subject(user, groups_of(user))))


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
