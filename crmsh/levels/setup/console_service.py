"""The `crm console` subcommands that manage this node's web console service, tokens and certificate."""

from __future__ import annotations

import hashlib
import os
import re
import secrets
import shlex
import socket
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import datetime
from importlib.util import find_spec
from ipaddress import ip_address
from pathlib import Path

import msgspec

from crmd.remote_access.users import RemoteUsers, StoredToken, read_users, with_token, without_token
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.setup.remote_administration import copy_to, note_missing_acl, save_users, users_text
from host.install.system_files import CONSOLE, CONSOLE_OPTIONS
from host.install.system_setup import prepare_console
from host.joining.node_service_control import run_program
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.files.node_directories import NodeDirectories
from ipc.size_limits import SMALL_FILE_BYTES_MAX
from manage.actions.run_on_nodes import command_error_text, is_local_node, known_nodes, run_on
from manage.certificates import InvalidCertificate, check_custom_certificate
from manage.common.atomic_files import write_atomically
from manage.common.crm_syntax_errors import did_you_mean
from pengine.local_timezone import process_zone

START_S = 60.0
ANSWER_S = 10.0
_POLL_S = 0.1
_USAGE = "console enable [PORT] [--all] [--behind ADDRESS [--at /PATH]]"
_PATH = re.compile(r"(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+")


# `crm console certificate`: a user-supplied TLS certificate that replaces the generated one.


OWN = "console.pem"
"""The certificate's file name in the ha.cf directory, where `console.privileged.certificate` reads it."""
_CERTIFICATE_USAGE = "console certificate FILE | --remove"
_EXPECTED = "expected a PEM file with the unencrypted private key, the certificate and any intermediate certificates"
_SOON = "the console will use the certificate within a minute"


# `crm console token`: tokens for the REST API.


PREFIX = "pk_"
"""Makes a token recognisable to people and to secret scanners."""
DAYS = 90
DAYS_MAX = 3650
_DAY_S = 86_400
_ID = 8
"""The number of digest characters that form a token's id."""
_TOKEN_USAGE = "console token [USER [--days N] [--look]] | --revoke ID"


class ConsoleAddresses(msgspec.Struct, frozen=True):
    """The URLs of this node's console. The URLs from `open` log in once."""

    urls: list[str]
    fingerprint: str
    """The SHA-256 fingerprint of the certificate."""


class NewToken(msgspec.Struct, frozen=True):
    """An API token that was just created."""

    id: str
    token: str
    """The secret. It cannot be shown again."""
    expires: int
    """In seconds since the epoch."""


class ApiToken(msgspec.Struct, frozen=True):
    """An API token without its secret. Times are in seconds since the epoch."""

    id: str
    user: str
    read_only: bool
    created: int
    expires: int
    expired: bool


class ApiTokens(msgspec.Struct, frozen=True):
    """The API tokens on this node."""

    tokens: list[ApiToken]


def token(session: ShellSession, arguments: list[str]) -> None:
    """List, create or revoke API tokens."""
    names, options = _names_and_options(arguments, ("--look",), ("--days", "--revoke"), _TOKEN_USAGE)
    text = users_text()
    users = read_users(text)
    if "--revoke" in options and len(arguments) <= 2:
        digest = _find_token(users, options["--revoke"])
        save_users(session, without_token(text, digest))
    elif not arguments:
        _show(session, users)
    elif len(names) == 1 and "--revoke" not in options:
        _create_token(
            session, text, users, names[0], _days(options.get("--days", str(DAYS))), looks_only="--look" in options
        )
    else:
        raise CommandError(f"usage: {_TOKEN_USAGE}")


def _create_token(
    session: ShellSession, text: str, users: RemoteUsers, user: str, days: int, *, looks_only: bool
) -> None:
    if user not in users.names():
        text = f"there is no remote user '{user}'{did_you_mean(user, users.names())}"
        raise CommandError(text, (f"to create the user, run 'crm cluster remote password {shlex.quote(user)}'",))
    secret, now = PREFIX + secrets.token_urlsafe(32), int(time.time())
    made = StoredToken(user, now, now + days * _DAY_S, looks_only)
    digest = hashlib.sha256(secret.encode()).hexdigest()
    save_users(session, with_token(text, digest, made))
    session.report(NewToken(digest[:_ID], secret, made.ends), secret)
    session.info(
        f"this token is shown only once and expires on {_day(made.ends)}; send it as 'Authorization: Bearer {PREFIX}…'"
    )
    if not looks_only:
        note_missing_acl(session, user)


def _show(session: ShellSession, users: RemoteUsers) -> None:
    now, tokens, lines = time.time(), [], []
    for digest, known in sorted(users.tokens.items(), key=lambda each: (each[1].user, each[1].ends)):
        rights = "read-only" if known.looks_only else "all permissions of the user"
        ended = known.ends <= now or known.user not in users.names()
        when = f"{'expired' if ended else 'expires'} {_day(known.ends)}"
        lines.append(f"{digest[:_ID]}  {known.user}: {rights}, created {_day(known.made)}, {when}")
        tokens.append(ApiToken(digest[:_ID], known.user, known.looks_only, known.made, known.ends, ended))
    session.report(ApiTokens(tokens), "\n".join(lines))


def _find_token(users: RemoteUsers, name: str) -> str:
    """Return the stored hash of an API token, given a prefix `name` of that hash.

    Raise CommandError unless exactly one token matches.
    """
    found = [digest for digest in users.tokens if digest.startswith(name.lower())]
    if len(found) != 1:
        what = "more than one token begins" if found else "no token begins"
        raise CommandError(f"{what} with '{name}': run 'crm console token' to list the tokens")
    return found[0]


def _days(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= 4 and 0 < int(text) <= DAYS_MAX):
        raise CommandError(f"--days: expected 1 to {DAYS_MAX}, found '{text}'")
    return int(text)


def _day(at: int) -> str:
    return datetime.fromtimestamp(at, process_zone()).strftime("%Y-%m-%d")


# ---


def certificate(session: ShellSession, arguments: list[str]) -> None:
    """Validate and install a TLS certificate for the web console, or revert to the automatically generated
    certificate.
    """
    names, options = _names_and_options(arguments, ("--remove",), (), _CERTIFICATE_USAGE)
    place = NodeDirectories.from_environment().config / OWN
    if len(names) + len(options) != 1:
        raise CommandError(f"usage: {_CERTIFICATE_USAGE}")
    if options:
        if not place.exists():
            raise CommandError("no custom certificate is installed: the console already uses the generated one")
        place.unlink()
        session.info(f"reverted to the generated certificate: {_SOON}")
        return
    path = Path(names[0]).expanduser()
    try:
        pem = read_whole(path, SMALL_FILE_BYTES_MAX)
        found = check_custom_certificate(pem, os.uname().nodename)
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from None
    except InvalidCertificate as error:
        raise CommandError(f"{path} cannot be used: {error}", (_EXPECTED,)) from None
    write_atomically(place, pem, 0o600)
    for warning in found:
        session.warning(warning)
    session.info(f"the certificate is installed on this node only, and {_SOON}. It is not renewed automatically")


# ---


class RunningConsole(msgspec.Struct, frozen=True):
    """The status reported by a running console: URLs, certificate fingerprint and optional login code."""

    addresses: list[str]
    fingerprint: str
    word: str = ""


def enable(session: ShellSession, arguments: list[str]) -> None:
    """Start the console and enable it at boot. With `--all`, do so on every node."""
    ports, options = _names_and_options(arguments, ("--all",), ("--behind", "--at"), _USAGE)
    on_all = options.pop("--all", None) is not None
    for port in ports:
        if not port.isascii() or not port.isdigit() or len(port) > 5 or not 0 < int(port) < 65536:
            raise CommandError(f"invalid port '{port}': expected 1 to 65535")
    if len(ports) > 1:
        raise CommandError(f"unexpected argument '{ports[1]}'; usage: {_USAGE}")
    if "--at" in options and "--behind" not in options:
        raise CommandError("--at requires --behind ADDRESS, the address of the reverse proxy")
    service_options = _service_options(ports, options)
    check_installed()
    if not Path("/run/systemd/system").is_dir():
        way = "run 'pacekeeper console' to start the console in the foreground"
        raise CommandError(f"systemd is not running on this node: {way}")
    prepare_console()
    if service_options:
        write_atomically(CONSOLE_OPTIONS, f"OPTIONS={service_options}\n".encode(), 0o644)
    run_program(["systemctl", "enable", CONSOLE])
    run_program(["systemctl", "restart", CONSOLE])
    _print_status(session, _when_ready())
    session.info("to log in as root, run 'crm console open'; to add a user, run 'crm cluster remote password USER'")
    if on_all:
        enable_others(session, [word for word in arguments if word != "--all"])


def disable(session: ShellSession, arguments: list[str]) -> None:
    """Stop the console and disable it at boot."""
    run_program(["systemctl", "disable", "--now", CONSOLE])


def open_(session: ShellSession, arguments: list[str]) -> None:
    """Print a one-time login URL."""
    console = _query_console("open")
    first, *others = (f"{address}/enter/{console.word}" for address in console.addresses)
    session.report(ConsoleAddresses([first, *others], console.fingerprint), first)
    if others:
        session.info(f"if that host name does not resolve, use {others[0]}")


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print the console's URLs and certificate fingerprint."""
    _print_status(session, _query_console("status"))


def _service_options(ports: Sequence[str], options: Mapping[str, str]) -> str:
    """Return the command-line options with which to start the web console service, or "" if its current options are to
    be kept.

    Raise CommandError if an option is invalid.
    """
    try:
        if "--behind" in options:
            ip_address(options["--behind"])
    except ValueError:
        raise CommandError(f"--behind: expected the proxy's IP address, found '{options['--behind']}'") from None
    if _PATH.fullmatch(options.get("--at", "/ha")) is None:
        raise CommandError(f"--at: expected a path like /ha, found '{options['--at']}'")
    words = [f"--port {port}" for port in ports] + [f"{name} {value}" for name, value in options.items()]
    return " ".join(words)


COMMANDS: dict[str, Callable[[ShellSession, list[str]], None]] = {
    "enable": enable, "disable": disable, "open": open_, "status": status, "token": token, "certificate": certificate,
}  # fmt: skip


def check_installed() -> None:
    """Raise CommandError if a dependency of the console is not installed."""
    missing = next((name for name in ("starlette", "uvicorn") if find_spec(name) is None), "")
    if missing:
        details = ("to install it with pip, run: pip install 'pacekeeper[console]'",)
        raise CommandError(f"the console needs {missing}, which is not installed", details)


def _print_status(session: ShellSession, console: RunningConsole) -> None:
    lines = [*console.addresses, f"SHA-256 fingerprint of the certificate: {console.fingerprint}"]
    session.report(ConsoleAddresses(console.addresses, console.fingerprint), "\n".join(lines))


def _when_ready() -> RunningConsole:
    deadline = time.monotonic() + START_S
    while True:
        try:
            return _query_console("status")
        except CommandError:
            if time.monotonic() > deadline:
                text = f"the console did not start: run 'journalctl -u {CONSOLE}' for the reason"
                raise CommandError(text) from None
        time.sleep(_POLL_S)


def _query_console(word: str) -> RunningConsole:
    path = NodeDirectories.from_environment().console_socket
    with socket.socket(socket.AF_UNIX) as asking:
        asking.settimeout(ANSWER_S)
        try:
            asking.connect(str(path))
            asking.sendall(f"{word}\n".encode())
            with asking.makefile("rb") as answer:
                return msgspec.json.decode(answer.readline(), type=RunningConsole)
        except PermissionError:
            raise CommandError("only root can query the console service", rc=exit_codes.NO_PERMISSION) from None
        except (OSError, msgspec.DecodeError):
            text = "the console is not running on this node: run 'crm console enable' to start it"
            raise CommandError(text, rc=exit_codes.NOT_RUNNING) from None


def run_subcommand(session: ShellSession, name: str, arguments: list[str]) -> None:
    """Run the subcommand `name` from `COMMANDS`."""
    COMMANDS[name](session, arguments)


# `crm console enable --all`: the other nodes.


ENABLE_S = 120.0


def enable_others(session: ShellSession, arguments: Sequence[str]) -> None:
    """Enable the console on the other nodes, with the same options, users and sessions.

    Raise CommandError if any node fails.
    """
    others = [node for node in known_nodes(session.backend) if not is_local_node(node)]
    if not others:
        session.info("this is the only node")
        return
    # Copy the users and the session key first, or each node would generate its own key.
    failed = copy_to(session, others)
    ready = [node for node in others if node not in failed]
    for ran in run_on(ready, ["crm", "console", "enable", *arguments], ENABLE_S):
        if ran.code:
            failed.append(ran.node)
            session.error(f"{ran.node}: {command_error_text(ran)}")
        else:
            session.out(ran.out)
    if failed:
        raise CommandError(f"the console was not started on {', '.join(failed)}; run 'crm console enable' there")


# Argument parsing for the subcommands.


def _names_and_options(
    arguments: Sequence[str], flags: Collection[str], valued: Collection[str], usage: str
) -> tuple[list[str], dict[str, str]]:
    """Split arguments into positional names and options. Flags get an empty value. Raise CommandError if invalid."""
    names: list[str] = []
    found: dict[str, str] = {}
    words = iter(arguments)
    for word in words:
        option, equals, value = word.partition("=")
        if option in valued:
            found[option] = value if equals else next(words, "")
            if not found[option]:
                raise CommandError(f"{option} requires a value; usage: {usage}")
        elif word in flags:
            found[word] = ""
        elif word.startswith("-"):
            raise CommandError(f"unknown option '{word}'; usage: {usage}")
        else:
            names.append(word)
    return names, found
