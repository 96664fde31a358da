"""`pacekeeper install`, `uninstall`, `place` and `take-back`, which manage system files and command names."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from crmd.remote_access.remote_node_certificates import is_remote_machine
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from heartbeat.systemd_unit import SYSTEMD
from ipc import entry_points, exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.programs import run_program, systemctl
from manage.installation.system import system_setup
from manage.installation.system.installed_paths import package_home
from manage.installation.system.system_files import CONSOLE, REMOTE
from manage.nodes.joining import invitation_control, node_service_control, remoted_control

_ARBITER = "heartbeat-arbiter.service"

INSTALL = Tool(
    "pacekeeper install",
    "install the systemd units, log rotation, accounts, directories and links to the command-line tools",
    (),
    formats=("text",),
    notes="""
Run this after installing with pip. It restarts a running web console or arbiter, but starts or enables no other
service. Commands that belong to other packages are not replaced until you run 'pacekeeper place'.
""",
)
UNINSTALL = Tool(
    "pacekeeper uninstall",
    "stop the node and undo 'pacekeeper install', keeping configuration, state, logs and accounts",
    (),
    formats=("text",),
)
PLACE = Tool(
    "pacekeeper place",
    "make crm, crm_mon, cibadmin and the other commands run Pacekeeper's tools",
    (),
    formats=("text",),
    notes="""
If another package has a program of the same name, that program is renamed to NAME.distrib and still receives package
updates. The systemd unit 'pacemaker' then starts and stops Pacekeeper. To undo these changes,
run 'pacekeeper take-back'.
""",
)
TAKE_BACK = Tool(
    "pacekeeper take-back",
    "undo 'pacekeeper place' and restore the other packages' commands",
    (),
    formats=("text",),
)


def main_install(argv: list[str] | None = None) -> int:
    """Run `pacekeeper install`."""
    return run(INSTALL, argv, _install)


def main_uninstall(argv: list[str] | None = None) -> int:
    """Run `pacekeeper uninstall`."""
    return run(UNINSTALL, argv, _uninstall)


def main_place(argv: list[str] | None = None) -> int:
    """Run `pacekeeper place`."""
    return run(
        PLACE, argv, lambda call: _apply_and_report(call, system_setup.claim_commands_and_units, "file was moved aside")
    )


def main_take_back(argv: list[str] | None = None) -> int:
    """Run `pacekeeper take-back`."""
    return run(
        TAKE_BACK,
        argv,
        lambda call: _apply_and_report(call, system_setup.release_commands_and_units, "file was restored"),
    )


def _install(call: ToolCall) -> int:
    call.print_text("".join(f"{line}\n" for line in system_setup.install()))
    if package_home() is None and SYSTEMD.is_dir():  # A package's maintainer scripts restart these units.
        for unit in (CONSOLE, _ARBITER):
            if systemctl("is-active", unit, check=False, timeout_s=node_service_control.TIMEOUT_S).code == 0:
                systemctl("try-restart", unit, timeout_s=node_service_control.TIMEOUT_S)
    return exit_codes.OK


def _uninstall(_call: ToolCall) -> int:
    directories = NodeDirectories.from_environment()
    if is_remote_machine(directories.config):
        remoted_control.stop(directories)
    if package_home() is None:  # a package's maintainer scripts have already stopped the services
        _stop_all()
    invitation_control.withdraw(directories)  # an open invitation would otherwise keep listening
    system_setup.uninstall()
    return exit_codes.OK


def _stop_all() -> None:
    """Stop the node and its auxiliary services, which could not shut down cleanly once their systemd units
    are removed.
    """
    run_program(
        [*node_service_control.own_command(entry_points.HEARTBEAT_COMMAND), "stop"],
        timeout_s=node_service_control.STOP_S_MAX,
    )
    names = (CONSOLE, REMOTE, _ARBITER)
    beside = [name for name in names if Path("/etc/systemd/system", name).is_file()]
    if beside and SYSTEMD.is_dir():
        systemctl("disable", "--now", *beside, timeout_s=node_service_control.TIMEOUT_S)


def _apply_and_report(call: ToolCall, change: Callable[[], list[Path]], what: str) -> int:
    call.print_text("".join(f"{path}: the other package's {what}\n" for path in change()))
    return exit_codes.OK
