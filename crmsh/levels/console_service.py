"""`crm console enable` and what belongs to it: the web console of this node, which systemd runs."""

from __future__ import annotations

import re
import socket
import time
from collections.abc import Callable, Mapping, Sequence
from importlib.util import find_spec
from ipaddress import ip_address
from pathlib import Path

import msgspec

from crmsh.levels.console_certificate import certificate
from crmsh.levels.console_nodes import enable_others
from crmsh.levels.console_tokens import token
from crmsh.levels.console_words import names_and_options
from crmsh.levels.framework import CommandError, ShellSession
from host.joining.service import run_program
from host.placing.machine import prepare_console
from host.placing.system_files import CONSOLE, CONSOLE_OPTIONS
from ipc import exit_codes
from ipc.directories import NodeDirectories
from manage.ground.whole_files import write_whole

START_S = 60.0
ANSWER_S = 10.0
_POLL_S = 0.1
_USAGE = "console enable [PORT] [--all] [--behind ADDRESS [--at /PATH]]"
_PATH = re.compile(r"(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+")


class RunningConsole(msgspec.Struct, frozen=True):
    """What a console that runs says of itself."""

    addresses: list[str]
    fingerprint: str
    word: str = ""


def enable(session: ShellSession, arguments: list[str]) -> None:
    """Have it run now and after each boot; with --all on the other nodes too."""
    ports, options = names_and_options(arguments, ("--all",), ("--behind", "--at"), _USAGE)
    on_all = options.pop("--all", None) is not None
    for port in ports:
        if not port.isascii() or not port.isdigit() or len(port) > 5 or not 0 < int(port) < 65536:
            raise CommandError(f"'{port}' is no port: expected 1 to 65535")
    if len(ports) > 1:
        raise CommandError(f"'{ports[1]}' is too much; usage: {_USAGE}")
    if "--at" in options and "--behind" not in options:
        raise CommandError("--at: 'crm console enable --behind ADDRESS' says which proxy has it there")
    service_options = _service_options(ports, options)
    check_installed()
    if not Path("/run/systemd/system").is_dir():
        way = "'pacekeeper console' is the console for as long as it runs"
        raise CommandError(f"systemd does not run here: {way}")
    prepare_console()
    if service_options:
        write_whole(CONSOLE_OPTIONS, f"OPTIONS={service_options}\n".encode(), 0o644)
    run_program(["systemctl", "enable", CONSOLE])
    run_program(["systemctl", "restart", CONSOLE])
    _tell(session, _when_ready())
    session.info("'crm console open' lets you in as root; 'crm cluster remote password USER' lets in others")
    if on_all:
        enable_others(session, [word for word in arguments if word != "--all"])


def disable(session: ShellSession, arguments: list[str]) -> None:
    """End it, and start it no more."""
    run_program(["systemctl", "disable", "--now", CONSOLE])


def open_(session: ShellSession, arguments: list[str]) -> None:
    """An address that lets in one browser, once."""
    console = _ask("open")
    first, *others = (f"{address}/enter/{console.word}" for address in console.addresses)
    session.out(first)
    if others:
        session.info(f"where that name is not known: {others[0]}")


def status(session: ShellSession, arguments: list[str]) -> None:
    """Where it answers."""
    _tell(session, _ask("status"))


def _service_options(ports: Sequence[str], options: Mapping[str, str]) -> str:
    """As `pacekeeper console` takes them; empty: they stay as they are. Raises CommandError."""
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
    """Raises CommandError where something that the console needs is missing."""
    missing = next((name for name in ("starlette", "uvicorn") if find_spec(name) is None), "")
    if missing:
        details = ("with pip: pip install 'pacekeeper[console]'",)
        raise CommandError(f"the console needs {missing}, which is not installed", details)


def _tell(session: ShellSession, console: RunningConsole) -> None:
    session.out("\n".join(console.addresses))
    session.out(f"SHA-256 of its certificate: {console.fingerprint}")


def _when_ready() -> RunningConsole:
    deadline = time.monotonic() + START_S
    while True:
        try:
            return _ask("status")
        except CommandError:
            if time.monotonic() > deadline:
                text = f"the console does not start: 'journalctl -u {CONSOLE}' has the reason"
                raise CommandError(text) from None
        time.sleep(_POLL_S)


def _ask(word: str) -> RunningConsole:
    path = NodeDirectories.from_environment().console_socket
    with socket.socket(socket.AF_UNIX) as asking:
        asking.settimeout(ANSWER_S)
        try:
            asking.connect(str(path))
            asking.sendall(f"{word}\n".encode())
            with asking.makefile("rb") as answer:
                return msgspec.json.decode(answer.readline(), type=RunningConsole)
        except PermissionError:
            raise CommandError("only root can ask the console of this node", rc=exit_codes.NO_PERMISSION) from None
        except (OSError, msgspec.DecodeError):
            text = "no console runs on this node: 'crm console enable' starts it, and prints its address"
            raise CommandError(text, rc=exit_codes.NOT_RUNNING) from None


def carry_out(session: ShellSession, name: str, arguments: list[str]) -> None:
    """One of `COMMANDS`."""
    COMMANDS[name](session, arguments)
