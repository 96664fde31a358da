"""Sets up the accounts, directories, systemd units and command links that Pacekeeper needs.

The deb and RPM packages ship the static files and call `install` for the rest. After a pip installation, `install` also
writes those files.
"""

from __future__ import annotations

import grp
import os
import pwd
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from heartbeat import by_systemd
from heartbeat.by_systemd import SYSTEMD
from host.placing import grammars, names, node_unit, package_scripts, pages, pcs_filter, stand_ins
from host.placing.errors import InstallError
from host.placing.installation import OWN_GRAMMARS, SHARED, directory_of_programs, package_home
from host.placing.system_files import CONSOLE, settings, units, write
from ipc.directories import NodeDirectories
from ipc.distribution import this_family
from ipc.modes import make_directory

GROUP, USER = "haclient", "hacluster"
"""The group that may administer the cluster, and the user that runs alerts. Pacemaker uses the same accounts."""
WEB_USER = "pacekeeper-web"
"""The unprivileged account that serves the web console."""
DIRECTORIES = {Path("/etc/ha.d"): 0o755, Path("/var/lib/pacekeeper"): 0o750, Path("/var/log/pacekeeper"): 0o755}
_UNITS = Path("/etc/systemd/system")


def install() -> list[str]:
    """Create everything that is missing, and return messages for the user.

    The cluster is neither started nor enabled. Raises `InstallError`.
    """
    if os.geteuid() != 0:
        raise InstallError("the installation must be run as root")
    told = []
    home = package_home()
    try:
        if home is None:
            told = [f"wrote {path}" for path, text in _files().items() if write(path, text)]
            pages.write(Path(sys.prefix) / SHARED / "man")
            grammars.write(Path(sys.prefix) / OWN_GRAMMARS)
        _make_accounts()
        for directory, mode in DIRECTORIES.items():
            make_directory(directory, mode)
        names.link_free_names()
        node_unit.install_if_free()
        told += _refresh_names_and_units()
        _update_wrappers()
        if home is not None:
            remove_unused(home)
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None
    _reload_systemd()
    if stand_ins.are_placed():
        _start_compatibility_units()
    return told


def uninstall() -> None:
    """Undo `install`, but keep the accounts, configuration, state and logs. Raises `InstallError`."""
    _restore_original_units()
    package_scripts.remove()
    pcs_filter.remove()
    names.withdraw()
    node_unit.withdraw()
    if package_home() is None:
        for path in _files():
            path.unlink(missing_ok=True)
            if path.parent.suffix == ".d":
                with suppress(OSError):  # The directory contains other files.
                    path.parent.rmdir()
    _reload_systemd()


def claim() -> list[Path]:
    """Point the cluster command names and systemd units at Pacekeeper, and return the diverted paths.

    Corosync keeps its commands and unit if ha.cf selects it as the cluster stack. Raises `InstallError`.
    """
    keeps_corosync = _is_on_corosync()
    if stand_ins.are_placed() and keeps_corosync != stand_ins.keep_corosync():
        _end_other_engine()
    aside = names.place(keeps_corosync=keeps_corosync)
    _change_unit(lambda: _place_units(keeps_corosync=keeps_corosync))
    _start_compatibility_units()
    return aside


def claim_unit() -> None:
    """Make the `heartbeat` unit refer to Pacekeeper before the node starts.

    Also update the command names and units if the cluster stack in ha.cf has changed. Raises `InstallError`.
    """
    if stand_ins.are_placed() and _is_on_corosync() != stand_ins.keep_corosync():
        claim()
    elif node_unit.is_shared():
        _change_unit(node_unit.place)


def release_unit() -> None:
    """Return the `heartbeat` unit to classic Heartbeat, if that is installed."""
    _change_unit(node_unit.restore_classic)


def release() -> list[Path]:
    """Return the command names and units to their packages, and return the restored paths. Raises `InstallError`."""
    _restore_original_units()
    package_scripts.remove()
    pcs_filter.remove()
    restored = names.restore_originals()
    release_unit()
    return restored


def prepare_console() -> None:
    """Create the web console's account and, for a pip installation, its unit. Raises `InstallError`."""
    try:
        pwd.getpwnam(WEB_USER)
    except KeyError:
        _run("useradd", "--system", "--user-group", "--home-dir", "/nonexistent", "--no-create-home",
             "--shell", "/usr/sbin/nologin", WEB_USER)  # fmt: skip
    try:
        if package_home() is None:
            path = _UNITS / CONSOLE
            write(path, units(_UNITS, directory_of_programs())[path])
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None
    _reload_systemd()


def _is_on_corosync() -> bool:
    try:
        text = (NodeDirectories.from_environment().config / "ha.cf").read_text("utf-8-sig", "replace")
    except OSError:
        return False
    return any(line.partition("#")[0].lower().split() == ["engine", "corosync"] for line in text.splitlines())


def _end_other_engine() -> None:
    """Stop the compatibility units before a change of cluster stack redefines the `corosync` unit."""
    if by_systemd.query_unit().active not in ("", "inactive", "failed"):
        raise InstallError(
            "the engine in ha.cf differs from the cluster stack that this node is running. Undo the edit, "
            "and use 'crm cluster engine' to change the stack"
        )
    if SYSTEMD.is_dir() and (active := [name for name in stand_ins.installed_units() if _is_up(name)]):
        _run("systemctl", "stop", *active)


def _is_up(unit: str) -> bool:
    return by_systemd.query_unit(unit).active in ("active", "deactivating")


def _place_units(*, keeps_corosync: bool) -> None:
    node_unit.place()
    stand_ins.place(keeps_corosync=keeps_corosync)


def _restore_original_units() -> None:
    """Restore the original units. Do this before releasing the names, whose marker keeps Pacemaker from starting."""
    if stand_ins.are_placed():
        ours = stand_ins.installed_units()
        _change_unit(stand_ins.restore_originals)
        # systemd may still list the units as active, although the original daemons are not running.
        if active := [name for name in ours if by_systemd.query_unit(name).active == "active"]:
            _run("systemctl", "stop", *active)


def _start_compatibility_units() -> None:
    """Start the compatibility units if the node is running. Errors are ignored, since the node does not need them."""
    node = by_systemd.query_unit()
    if node.active == "active" and not node.job:
        by_systemd.run_systemctl("--job-mode=fail", "start", *stand_ins.installed_units())


def _update_wrappers() -> None:
    """Install the wrappers only where they are needed, because the scripts of every package run through them."""
    if stand_ins.are_placed() or node_unit.conflicts_with_package():
        package_scripts.place()
    else:
        package_scripts.remove()
    if names.is_placed():
        pcs_filter.place()


def _change_unit(change: Callable[[], object]) -> None:
    try:
        change()
        _update_wrappers()
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None
    _reload_systemd()


def _refresh_names_and_units() -> list[str]:
    """Update the units and command names after an upgrade. A name conflict gives a warning instead of an error."""
    if names.is_placed():
        keeps_corosync = stand_ins.keep_corosync()
        stand_ins.place(keeps_corosync=keeps_corosync)
        try:
            names.place(beside_others=True, keeps_corosync=keeps_corosync)
        except InstallError as error:
            return [f"some command names could not be linked to Pacekeeper: {error}"]
    return []


def _files() -> dict[Path, str]:
    programs = directory_of_programs()
    files = settings(programs, this_family()) | units(_UNITS, programs)
    return {path: text for path, text in files.items() if _has_use(path)}


def _has_use(path: Path) -> bool:
    """Return whether to install a file: always for systemd, otherwise only if its directory already exists."""
    return path.is_relative_to(_UNITS.parent) or path.parent.is_dir()


def _make_accounts() -> None:
    try:
        grp.getgrnam(GROUP)
    except KeyError:
        _run("groupadd", "--system", GROUP)
    try:
        pwd.getpwnam(USER)
    except KeyError:
        _run("useradd", "--system", "--gid", GROUP, "--home-dir", "/var/lib/pacemaker", "--no-create-home",
             "--shell", "/usr/sbin/nologin", USER)  # fmt: skip


def _reload_systemd() -> None:
    if SYSTEMD.is_dir():
        _run("systemctl", "daemon-reload")


def _run(*command: str) -> None:
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    except OSError as error:
        raise InstallError(f"cannot run '{' '.join(command)}': {error.strerror}") from None
    if done.returncode:
        raise InstallError(f"'{' '.join(command)}' failed: {done.stderr.strip()}")


# Old package versions. Each version is installed in `versions/VERSION`, and `current` links to the newest. A running
# node, its agents, its restarted daemons and open shells therefore keep using the version that they started with.


def remove_unused(home: Path) -> list[str]:
    """Delete the old versions that no process uses, and return their names."""
    kept = {(home / "current").resolve(), *_used(home / "versions")}
    gone = [version for version in sorted((home / "versions").iterdir()) if version not in kept]
    for version in gone:
        shutil.rmtree(version)
    return [version.name for version in gone]


def _used(versions: Path) -> set[Path]:
    """Return the version directories in use. Every Pacekeeper process maps at least one library from its version."""
    beginning = os.fsencode(f"{versions}/")
    found = set()
    for process in Path("/proc").iterdir():
        if process.name.isdecimal():
            seen = _read(process / "cmdline") + b"\n" + _read(process / "maps")
            found |= {part.partition(b"/")[0] for part in seen.split(beginning)[1:]}
    return {versions / os.fsdecode(name) for name in found}


def _read(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError:  # The process has exited.
        return b""
