"""The `crm console` subcommands that manage this node's web console service, tokens and certificate."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from ipaddress import ip_address
from pathlib import Path

import msgspec

from crmd.remote_access.users import RemoteUsers, read_users
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.setup.remote_administration import print_copy_results
from manage.access import remote_users, web_console
from manage.access.remote_users import TOKEN_ID_LENGTH, TOKEN_PREFIX, report_access, users_text
from manage.access.web_console import RunningConsole
from manage.nodes.remote_execution.run_on_nodes import command_error_text, is_local_node, known_nodes
from pengine.local_timezone import process_zone

_PATH = re.compile(r"(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+")
DAYS = 90
DAYS_MAX = 3650


class ConsoleAddresses(msgspec.Struct, frozen=True):
    """The URLs of this node's console. The URLs from `open` log in once."""

    urls: list[str]
    fingerprint: str
    """The SHA-256 fingerprint of the certificate."""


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
    given = parse_options("console token [--days N] [--look] [--revoke ID] [USER]", arguments)
    if given.has("--revoke") and len(arguments) <= 2:
        remote_users.revoke_token(session, given.get("--revoke"))
    elif not arguments:
        _show(session, read_users(users_text()))
    elif given.words and not given.has("--revoke"):
        _create_token(session, given.words[0], _days(given.get("--days", str(DAYS))), looks_only=given.has("--look"))
    else:
        raise CommandError("usage: console token [USER [--days N] [--look]] | --revoke ID")


def _create_token(session: ShellSession, user: str, days: int, *, looks_only: bool) -> None:
    made = remote_users.create_token(session, user, days, read_only=looks_only)
    session.report(made, made.token)
    session.info(
        f"this token is shown only once and expires on {_day(made.expires)}; "
        f"send it as 'Authorization: Bearer {TOKEN_PREFIX}…'"
    )
    if not looks_only:
        report_access(session, user)


def _show(session: ShellSession, users: RemoteUsers) -> None:
    now, tokens, lines = time.time(), [], []
    for digest, known in sorted(users.tokens.items(), key=lambda each: (each[1].user, each[1].ends)):
        rights = "read-only" if known.looks_only else "all permissions of the user"
        ended = known.ends <= now or known.user not in users.names()
        when = f"{'expired' if ended else 'expires'} {_day(known.ends)}"
        lines.append(f"{digest[:TOKEN_ID_LENGTH]}  {known.user}: {rights}, created {_day(known.made)}, {when}")
        tokens.append(ApiToken(digest[:TOKEN_ID_LENGTH], known.user, known.looks_only, known.made, known.ends, ended))
    session.report(ApiTokens(tokens), "\n".join(lines))


def _days(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= 4 and 0 < int(text) <= DAYS_MAX):
        raise CommandError(f"--days: expected 1 to {DAYS_MAX}, found '{text}'")
    return int(text)


def _day(at: int) -> str:
    return datetime.fromtimestamp(at, process_zone()).strftime("%Y-%m-%d")


def certificate(session: ShellSession, arguments: list[str]) -> None:
    """Validate and install a TLS certificate for the web console, or revert to the automatically generated
    certificate.
    """
    given = parse_options("console certificate [--remove] [FILE]", arguments)
    if given.has("--remove") == bool(given.words):
        raise CommandError("usage: console certificate FILE | --remove")
    if given.has("--remove"):
        web_console.remove_certificate(session)
    else:
        web_console.install_certificate(session, Path(given.words[0]).expanduser())


def enable(session: ShellSession, arguments: list[str]) -> None:
    """Start the console and enable it at boot. With `--all`, do so on every node."""
    given = parse_options("console enable [--all] [--behind ADDRESS] [--at /PATH] [PORT]", arguments)
    ports, options = given.words, dict(given.given)
    on_all = options.pop("--all", None) is not None
    for port in ports:
        if not port.isascii() or not port.isdigit() or len(port) > 5 or not 0 < int(port) < 65536:
            raise CommandError(f"invalid port '{port}': expected 1 to 65535")
    if "--at" in options and "--behind" not in options:
        raise CommandError("--at requires --behind ADDRESS, the address of the reverse proxy")
    service_options = _service_options(ports, options)
    print_enabled(session, web_console.enable(service_options))
    if on_all:
        enable_others(session, [word for word in arguments if word != "--all"])


def print_enabled(session: ShellSession, console: RunningConsole) -> None:
    """Print the URLs of a console that was just started, and how to log in."""
    _print_status(session, console)
    session.info("to log in as root, run 'crm console open'; to add a user, run 'crm cluster remote password USER'")


def disable(session: ShellSession, arguments: list[str]) -> None:
    """Stop the console and disable it at boot."""
    web_console.disable()


def open_(session: ShellSession, arguments: list[str]) -> None:
    """Print a one-time login URL."""
    console = web_console.query("open")
    first, *others = (f"{address}/enter/{console.word}" for address in console.addresses)
    session.report(ConsoleAddresses([first, *others], console.fingerprint), first)
    if others:
        session.info(f"if that host name does not resolve, use {others[0]}")


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print the console's URLs and certificate fingerprint."""
    _print_status(session, web_console.query("status"))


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


def _print_status(session: ShellSession, console: RunningConsole) -> None:
    lines = [*console.addresses, f"SHA-256 fingerprint of the certificate: {console.fingerprint}"]
    session.report(ConsoleAddresses(console.addresses, console.fingerprint), "\n".join(lines))


def run_subcommand(session: ShellSession, name: str, arguments: list[str]) -> None:
    """Run the subcommand `name` from `COMMANDS`."""
    COMMANDS[name](session, arguments)


def enable_others(session: ShellSession, arguments: Sequence[str]) -> None:
    """Enable the console on the other nodes, and print the results. Raise CommandError if any node fails."""
    others = [node for node in known_nodes(session.backend) if not is_local_node(node)]
    if not others:
        session.info("this is the only node")
        return
    result = web_console.enable_on(others, arguments)
    print_copy_results(session, result.copy_errors)
    for ran in result.starts:
        if ran.code:
            session.error(f"{ran.node}: {command_error_text(ran)}")
        else:
            session.out(ran.out)
    if result.failed:
        raise CommandError(f"the console was not started on {', '.join(result.failed)}; run 'crm console enable' there")
