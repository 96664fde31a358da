"""Sets up the accounts, directories, systemd units and command links that Pacekeeper needs.

The deb and RPM packages ship the static files and call `install` for the rest. After a pip installation, `install` also
writes those files.
"""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from heartbeat import systemd_unit
from heartbeat.systemd_unit import SYSTEMD
from ipc.access.peer_credentials import group_id
from ipc.access.user_groups import find_user
from ipc.files.node_directories import NodeDirectories
from ipc.files.optional_files import text_or_empty
from ipc.files.permissions import make_directory
from ipc.system.linux_distribution import this_family
from ipc.system.programs import run_program, systemctl
from ipc.tool_error import Failure
from lrmd.systemd import start_guards
from lrmd.systemd.guard_list import GuardList
from manage.installation.system import (
    cib_schemas,
    command_links,
    compatibility_units,
    heartbeat_unit,
    maintainer_script_guard,
    man_pages,
    pcs_wrapper,
)
from manage.installation.system.errors import InstallError
from manage.installation.system.installed_paths import OWN_GRAMMARS, SHARED, directory_of_programs, package_home
from manage.installation.system.permission_check import permission_warnings
from manage.installation.system.system_files import CONSOLE, settings, units, write
from manage.installation.system.upgraded_files import upgrade_node_files
from ocf.lib import process_table

GROUP, USER = "haclient", "hacluster"
"""The group that may administer the cluster, and the user that runs alerts. Pacemaker uses the same accounts."""
WEB_USER = "pacekeeper-web"
"""The unprivileged account that serves the web console."""
DIRECTORIES = {Path("/etc/ha.d"): 0o755, Path("/var/lib/pacekeeper"): 0o750, Path("/var/log/pacekeeper"): 0o755}
_UNITS = Path("/etc/systemd/system")


def install() -> list[str]:
    """Set up this machine for Pacekeeper, creating any missing accounts and files, and return messages for the user.

    The cluster is neither started nor enabled. Raises Failure.
    """
    if os.geteuid() != 0:
        raise InstallError("the installation must be run as root")
    told = []
    home = package_home()
    try:
        if home is None:
            told = [f"wrote {path}" for path, text in _files().items() if write(path, text)]
            man_pages.write(Path(sys.prefix) / SHARED / "man")
            cib_schemas.write(Path(sys.prefix) / OWN_GRAMMARS)
        _make_accounts()
        if home is None:
            told += permission_warnings(USER)
        for directory, mode in DIRECTORIES.items():
            make_directory(directory, mode)
        told += upgrade_node_files(NodeDirectories.from_environment())
        command_links.link_free_names()
        heartbeat_unit.install_if_free()
        told += _refresh_names_and_units()
        _update_wrappers()
        if home is not None:
            remove_unused(home)
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None
    _reload_systemd()
    if compatibility_units.are_placed():
        _start_compatibility_units()
    return told


def uninstall() -> None:
    """Undo `install`, but keep the accounts, configuration, state and logs. Raises Failure."""
    _restore_original_units()
    maintainer_script_guard.remove()
    pcs_wrapper.remove()
    _remove_start_guards()
    command_links.withdraw()
    heartbeat_unit.withdraw()
    if package_home() is None:
        for path in _files():
            path.unlink(missing_ok=True)
            if path.parent.suffix == ".d":
                with suppress(OSError):  # The directory contains other files.
                    path.parent.rmdir()
    _reload_systemd()


def _remove_start_guards() -> None:
    """Let systemd start the units of the cluster's resources again. Raises Failure."""
    try:
        start_guards.install(GuardList())
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None


def claim_commands_and_units() -> list[Path]:
    """Point the cluster command names and systemd units at Pacekeeper, and return the diverted paths.

    Corosync keeps its commands and unit if ha.cf selects it as the cluster stack. Raises Failure.
    """
    keeps_corosync = _is_on_corosync()
    if compatibility_units.are_placed() and keeps_corosync != compatibility_units.keep_corosync():
        _end_other_engine()
    aside = command_links.place(keeps_corosync=keeps_corosync)
    _change_unit(lambda: _place_units(keeps_corosync=keeps_corosync))
    _start_compatibility_units()
    return aside


def claim_unit() -> None:
    """Make the `heartbeat` unit refer to Pacekeeper before the node starts.

    Also update the command names and units if the cluster stack in ha.cf has changed. Raises Failure.
    """
    if compatibility_units.are_placed() and _is_on_corosync() != compatibility_units.keep_corosync():
        claim_commands_and_units()
    elif heartbeat_unit.is_shared():
        _change_unit(heartbeat_unit.place)


def release_unit() -> None:
    """Return the `heartbeat` unit to classic Heartbeat, if that is installed."""
    _change_unit(heartbeat_unit.restore_classic)


def release_commands_and_units() -> list[Path]:
    """Restore the commands and systemd units of other packages that Pacekeeper replaced, and return their paths.

    Raises Failure.
    """
    _restore_original_units()
    maintainer_script_guard.remove()
    pcs_wrapper.remove()
    _remove_start_guards()
    restored = command_links.restore_originals()
    release_unit()
    return restored


def prepare_console() -> None:
    """Create the web console's account and, for a pip installation, its unit. Raises Failure."""
    if find_user(WEB_USER) is None:
        run_program(["useradd", "--system", "--user-group", "--home-dir", "/nonexistent", "--no-create-home",
                     "--shell", "/usr/sbin/nologin", WEB_USER])  # fmt: skip
    try:
        if package_home() is None:
            path = _UNITS / CONSOLE
            write(path, units(_UNITS, directory_of_programs())[path])
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None
    _reload_systemd()


def _is_on_corosync() -> bool:
    text = text_or_empty(NodeDirectories.from_environment().config / "ha.cf").removeprefix("\N{BYTE ORDER MARK}")
    return any(line.partition("#")[0].lower().split() == ["engine", "corosync"] for line in text.splitlines())


def _end_other_engine() -> None:
    """Stop Pacekeeper's replacement `pacemaker` and `corosync` units.

    This is needed before a change of cluster stack, which swaps the `corosync` unit between the replacement and the
    real one.
    """
    if systemd_unit.query_unit().active not in ("", "inactive", "failed"):
        raise InstallError(
            "the engine in ha.cf differs from the cluster stack that this node is running. Undo the edit, "
            "and use 'crm cluster engine' to change the stack"
        )
    if SYSTEMD.is_dir() and (active := [name for name in compatibility_units.installed_units() if _is_up(name)]):
        systemctl("stop", *active)


def _is_up(unit: str) -> bool:
    return systemd_unit.query_unit(unit).active in ("active", "deactivating")


def _place_units(*, keeps_corosync: bool) -> None:
    heartbeat_unit.place()
    compatibility_units.place(keeps_corosync=keeps_corosync)


def _restore_original_units() -> None:
    """Restore the original Pacemaker and Corosync systemd units, and stop Pacekeeper's replacements.

    Call this before restoring the original commands. Restoring the commands removes the marker file that keeps
    Pacemaker from starting.
    """
    if compatibility_units.are_placed():
        ours = compatibility_units.installed_units()
        _change_unit(compatibility_units.restore_originals)
        # systemd may still list the units as active, although the original daemons are not running.
        if active := [name for name in ours if systemd_unit.query_unit(name).active == "active"]:
            systemctl("stop", *active)


def _start_compatibility_units() -> None:
    """Start Pacekeeper's replacement `pacemaker` and `corosync` units if the node is running.

    Errors are ignored, because the node works without those units.
    """
    node = systemd_unit.query_unit()
    if node.active == "active" and not node.job:
        systemctl("--job-mode=fail", "start", *compatibility_units.installed_units(), check=False)


def _update_wrappers() -> None:
    """Install or remove Pacekeeper's wrapper scripts as needed.

    One wraps pcs. The others keep package maintainer scripts from stopping the cluster's units. They are installed only
    on systems that need them, because they affect the scripts of every package.
    """
    if compatibility_units.are_placed() or heartbeat_unit.conflicts_with_package():
        maintainer_script_guard.place()
    else:
        maintainer_script_guard.remove()
    if command_links.is_placed():
        pcs_wrapper.place()


def _change_unit(change: Callable[[], object]) -> None:
    try:
        change()
        _update_wrappers()
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None
    _reload_systemd()


def _refresh_names_and_units() -> list[str]:
    """Update Pacekeeper's systemd units and command links after an upgrade.

    If another package's file is in the way, warn instead of failing.
    """
    if command_links.is_placed():
        keeps_corosync = compatibility_units.keep_corosync()
        compatibility_units.place(keeps_corosync=keeps_corosync)
        try:
            command_links.place(beside_others=True, keeps_corosync=keeps_corosync)
        except Failure as error:
            return [f"some links to Pacekeeper's command-line tools could not be created: {error}", *error.details]
    return []


def _files() -> dict[Path, str]:
    programs = directory_of_programs()
    files = settings(programs, this_family()) | units(_UNITS, programs)
    return {path: text for path, text in files.items() if _has_use(path)}


def _has_use(path: Path) -> bool:
    """Return whether a system file should be installed.

    Files for systemd always are; any other file only if its directory already exists.
    """
    return path.is_relative_to(_UNITS.parent) or path.parent.is_dir()


def _make_accounts() -> None:
    if group_id() is None:
        run_program(["groupadd", "--system", GROUP])
    if find_user(USER) is None:
        run_program(["useradd", "--system", "--gid", GROUP, "--home-dir", "/var/lib/pacemaker", "--no-create-home",
                     "--shell", "/usr/sbin/nologin", USER])  # fmt: skip


def _reload_systemd() -> None:
    if SYSTEMD.is_dir():
        systemctl("daemon-reload")


# Old package versions. Each version is installed in `versions/VERSION`, and `current` links to the newest. A running
# node, its agents, its restarted daemons and open shells therefore keep using the version that they started with.


def remove_unused(home: Path) -> list[str]:
    """Delete the installation directories of old Pacekeeper versions that no process is using, and return
    their names.
    """
    kept = {(home / "current").resolve(), *_used(home / "versions")}
    gone = [version for version in sorted((home / "versions").iterdir()) if version not in kept]
    for version in gone:
        shutil.rmtree(version)
    return [version.name for version in gone]


def _used(versions: Path) -> set[Path]:
    """Return the installation directories of the Pacekeeper versions that are still running.

    They are found from the processes' memory maps, because every Pacekeeper process loads at least one library from its
    version's directory.
    """
    found = set()
    for process in process_table.scan():
        seen = f"{process.title()}\n{process.memory_map()}"
        found |= {part.partition("/")[0] for part in seen.split(f"{versions}/")[1:]}
    return {versions / name for name in found}
