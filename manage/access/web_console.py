"""Controls the web console's service, and installs its TLS certificate."""

from __future__ import annotations

import os
import socket
from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path

import msgspec

from heartbeat import systemd_unit
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.files.node_directories import NodeDirectories
from ipc.size_limits import SMALL_FILE_BYTES_MAX
from ipc.system.programs import systemctl
from manage.access import remote_users
from manage.access.certificates import InvalidCertificate, check_custom_certificate
from manage.common.atomic_files import write_atomically
from manage.common.retrying import retry
from manage.installation.system.installed_paths import console_install_command
from manage.installation.system.system_files import CONSOLE, CONSOLE_OPTIONS
from manage.installation.system.system_setup import prepare_console
from manage.nodes.joining.node_service_control import TIMEOUT_S
from manage.nodes.remote_execution.run_on_nodes import NodeResult, run_on
from manage.procedures.procedure import ProcedureContext, ProcedureError

START_S = 60.0
ENABLE_S = 120.0
ANSWER_S = 10.0
OWN = "console.pem"
"""The certificate's file name in the ha.cf directory, where `console.privileged.certificate` reads it."""
_EXPECTED = "expected a PEM file with the unencrypted private key, the certificate and any intermediate certificates"
_SOON = "the console will use the certificate within a minute"


class RunningConsole(msgspec.Struct, frozen=True):
    """The status reported by a running console: URLs, certificate fingerprint and optional login code."""

    addresses: list[str]
    fingerprint: str
    word: str = ""


class ConsoleRollout(msgspec.Struct, frozen=True):
    """The results of enabling the console on other nodes."""

    copy_errors: dict[str, str]
    """The result of `remote_users.copy_to`."""
    starts: list[NodeResult]

    @property
    def failed(self) -> list[str]:
        """The nodes on which the console was not started."""
        started = {ran.node for ran in self.starts if not ran.code}
        return [node for node in self.copy_errors if node not in started]


def enable(service_options: str = "") -> RunningConsole:
    """Start the console and enable it at boot. Without `service_options`, the stored options remain."""
    _check_installed()
    if not systemd_unit.SYSTEMD.is_dir():
        way = "run 'pacekeeper console' to start the console in the foreground"
        raise ProcedureError(f"systemd is not running on this node: {way}")
    prepare_console()
    if service_options:
        write_atomically(CONSOLE_OPTIONS, f"OPTIONS={service_options}\n".encode(), 0o644)
    systemctl("enable", CONSOLE, timeout_s=TIMEOUT_S)
    # Restart, because a console that is already running would keep its old options.
    systemctl("restart", CONSOLE, timeout_s=TIMEOUT_S)
    return _when_ready()


def enable_on(others: Sequence[str], arguments: Sequence[str]) -> ConsoleRollout:
    """Give other nodes this node's users and sessions, and run `crm console enable` with `arguments` there."""
    # Copy the users and the session key first, or each node would generate its own key.
    errors = remote_users.copy_to(others)
    ready = [node for node in others if not errors[node]]
    return ConsoleRollout(errors, run_on(ready, ["crm", "console", "enable", *arguments], ENABLE_S))


def disable() -> None:
    """Stop the console and disable it at boot."""
    systemctl("disable", "--now", CONSOLE, timeout_s=TIMEOUT_S)


def install_certificate(context: ProcedureContext, path: Path) -> None:
    """Validate a PEM file, and install it in place of the generated certificate."""
    place = NodeDirectories.from_environment().config / OWN
    try:
        pem = read_whole(path, SMALL_FILE_BYTES_MAX)
        found = check_custom_certificate(pem, os.uname().nodename)
    except OSError as error:
        raise ProcedureError(f"cannot read {path}: {error.strerror}") from None
    except InvalidCertificate as error:
        raise ProcedureError(f"{path} cannot be used: {error}", (_EXPECTED,)) from None
    write_atomically(place, pem, 0o600)
    for warning in found:
        context.warning(warning)
    context.info(f"the certificate is installed on this node only, and {_SOON}. It is not renewed automatically")


def remove_certificate(context: ProcedureContext) -> None:
    """Revert to the generated certificate."""
    place = NodeDirectories.from_environment().config / OWN
    if not place.exists():
        raise ProcedureError("no custom certificate is installed: the console already uses the generated one")
    place.unlink()
    context.info(f"reverted to the generated certificate: {_SOON}")


def query(word: str) -> RunningConsole:
    """Send the request `status` or `open` to the running console, and return its answer."""
    path = NodeDirectories.from_environment().console_socket
    with socket.socket(socket.AF_UNIX) as asking:
        asking.settimeout(ANSWER_S)
        try:
            asking.connect(str(path))
            asking.sendall(f"{word}\n".encode())
            with asking.makefile("rb") as answer:
                return msgspec.json.decode(answer.readline(), type=RunningConsole)
        except PermissionError:
            raise ProcedureError("only root can query the console service", rc=exit_codes.NO_PERMISSION) from None
        except OSError, msgspec.DecodeError:
            text = "the console is not running on this node: run 'crm console enable' to start it"
            raise ProcedureError(text, rc=exit_codes.NOT_RUNNING) from None


def _when_ready() -> RunningConsole:
    try:
        return retry(lambda: query("status"), START_S)
    except ProcedureError:
        raise ProcedureError(f"the console did not start: run 'journalctl -u {CONSOLE}' for the reason") from None


def _check_installed() -> None:
    """Raise ProcedureError if a dependency of the console is not installed."""
    missing = next((name for name in ("starlette", "uvicorn") if find_spec(name) is None), "")
    if missing:
        details = (f"to install it, run: {console_install_command()}",)
        raise ProcedureError(f"the console needs {missing}, which is not installed", details)
