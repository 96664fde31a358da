"""`crm console`: the web console for the cluster, a CIB file, a shadow CIB or a report."""

from __future__ import annotations

from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from crmsh.invocation.shadow_copies import shadow_path
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from ipc.lazy_import import on_demand
from manage.installation.system.installed_paths import console_install_command

if TYPE_CHECKING:
    from crmsh.levels.setup import console_service
else:
    console_service = on_demand("crmsh.levels.setup.console_service")

SHADOW = "shadow:"
SUBCOMMANDS = {
    "enable": "start the console on this node, now and at boot",
    "disable": "stop and disable the console",
    "open": "print a one-time login URL",
    "status": "show the console's URLs",
    "token": "create, list or revoke API tokens",
    "certificate": "install your own TLS certificate",
}
"""Subcommands and their descriptions. Any other first argument is a file name."""
_TAKES_MORE = ("enable", "token", "certificate")
_SERVER_MODULE = "console.loopback_server"
"""Imported by name, because it belongs to a higher layer and its dependencies are optional."""


def console(session: ShellSession, arguments: list[str]) -> None:
    """Run a subcommand that manages this node's web console.

    If given a CIB file, shadow CIB or report instead, show it in a temporary web console on the loopback address until
    Ctrl-C.
    """
    name, *rest = arguments
    if rest and name not in _TAKES_MORE:
        raise CommandError(
            f"unexpected argument '{rest[0]}': only these subcommands take arguments: {', '.join(_TAKES_MORE)}"
        )
    if name in SUBCOMMANDS:
        console_service.run_subcommand(session, name, rest)
        return
    if session.json:
        raise CommandError("--json cannot be used to serve a file, because that console runs until it is interrupted")
    path = shadow_path(name.removeprefix(SHADOW)) if name.startswith(SHADOW) else Path(name).expanduser()
    if not path.exists():
        raise CommandError(f"there is no {'shadow CIB' if name.startswith(SHADOW) else 'file or report'} {name}")
    try:
        door = import_module(_SERVER_MODULE)
    except ModuleNotFoundError as error:
        details = (f"to install it, run: {console_install_command()}",)
        raise CommandError(f"the console needs {error.name}, which is not installed", details) from None

    def print_address(address: str) -> None:
        session.out(address)
        session.out_stream.flush()

    session.info("open this URL in a browser on this machine; press Ctrl-C to stop the console")
    try:
        door.serve(path, name, print_address)
    except KeyboardInterrupt:
        session.out("")
