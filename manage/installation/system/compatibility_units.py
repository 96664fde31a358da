"""Installs compatibility units named `pacemaker` and `corosync`, which control the Pacekeeper node.

pcs, crmsh, Ansible and administrators use these names. Without the units, a stop would appear to succeed while the node
kept running. `pacemaker` mirrors the state of `heartbeat` and forwards requests to it (`unit_stop_hooks`). `corosync`
exists only as its dependency.

If the node uses Corosync, the real `corosync` unit is kept and `heartbeat` requires it. Stopping or restarting Corosync
then stops the node cleanly first, and stopping the node leaves Corosync and its other clients running.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from ipc import entry_points
from ipc.files.permissions import make_directory
from ipc.system.programs import systemctl
from manage.installation.system.command_links import below
from manage.installation.system.installed_paths import interpreter
from manage.installation.system.unit_stop_hooks import COROSYNC, ON_COROSYNC, PACEMAKER, SCRIPT_OF_PACKAGE

UNITS = Path("/etc/systemd/system")
"""The directory whose units take precedence over those from packages."""
NAMES = (PACEMAKER, COROSYNC)
ENABLED = Path("/var/lib/pacekeeper/units-of-others")
"""The file that lists which of the original units were enabled."""
_OURS = "# Written by 'pacekeeper place'; 'pacekeeper take-back' removes it.\n"
_ASIDE = ".distrib"
_BY_PACKAGE = f"pgrep -f '{SCRIPT_OF_PACKAGE}' >/dev/null"
_IS_TO_STOP = "systemctl list-jobs --no-legend heartbeat.service | grep -qw stop"
_NO_DAEMON = """\
Type=oneshot
RemainAfterExit=yes
Restart=no
# Services that Pacemaker started before the migration are still in this unit's cgroup.
KillMode=process
"""
_OF_PACEMAKER = f"""\
{_NO_DAEMON}\
ExecCondition=/bin/sh -c "systemctl is-active --quiet heartbeat.service || ! {_BY_PACKAGE}"
ExecStart=/bin/sh -c "! {_IS_TO_STOP} && exec systemctl start heartbeat.service"
# Stop the node and wait for it, so that the units ordered before this one keep running until then.
ExecStopPost={{following}} {PACEMAKER}
NotifyAccess=exec
"""
_OF_COROSYNC = f"{_NO_DAEMON}ExecStart=/bin/true\n"
_PACEMAKER = f"""\
{_OURS}[Unit]
Description=Pacemaker compatibility unit for the cluster node (heartbeat.service)
Requires=corosync.service
After=corosync.service
StartLimitIntervalSec=0

[Service]
{_OF_PACEMAKER}\
TimeoutStartSec=infinity
TimeoutStopSec=28min

[Install]
WantedBy=multi-user.target
Also=heartbeat.service
"""
_COROSYNC = f"""\
{_OURS}[Unit]
Description=Corosync compatibility unit for the cluster node (heartbeat.service)
StartLimitIntervalSec=0

[Service]
{_OF_COROSYNC}
[Install]
WantedBy=multi-user.target
"""
_RESET_COMMANDS = f"""\
{_OURS}# Clear the commands from other drop-ins, which were intended for the original daemon.
[Service]
ExecCondition=
ExecStartPre=
ExecStart=
ExecStartPost=
ExecStop=
ExecStopPost=
"""
_FOLLOWED = f"""\
{_OURS}[Unit]
Wants={{names}}
Upholds={{names}}

[Service]
ExecStopPost=-{{following}} heartbeat.service
"""
_ON_COROSYNC = f"""\
{_OURS}# This node uses Corosync. BindsTo= is not used, because the node exits at once if Corosync dies.
[Unit]
Requires=corosync.service
After=corosync.service sbd.service
"""
_NETWORK_WAIT = f"{COROSYNC}.d/pacekeeper-network.conf"
_WAITS_FOR_NETWORK = f"""\
{_OURS}# Corosync would fail permanently if a host name or its address became available late.
[Service]
ExecStartPre=-{{waiting}}
NotifyAccess=exec
"""
_ONLY_ON_COROSYNC = (ON_COROSYNC, _NETWORK_WAIT)
_FILES = {
    PACEMAKER: _PACEMAKER,
    COROSYNC: _COROSYNC,
    f"{PACEMAKER}.d/zz-pacekeeper.conf": _RESET_COMMANDS + _OF_PACEMAKER,
    f"{COROSYNC}.d/zz-pacekeeper.conf": _RESET_COMMANDS + _OF_COROSYNC,
    "heartbeat.service.d/pacemaker.conf": _FOLLOWED,
    ON_COROSYNC: _ON_COROSYNC,
    _NETWORK_WAIT: _WAITS_FOR_NETWORK,
}


def place(root: Path = Path("/"), *, keeps_corosync: bool = False) -> None:
    """Install the compatibility units: systemd units named `pacemaker` and `corosync` that control Pacekeeper.

    Any local units with those names are backed up. With `keeps_corosync`, the real Corosync unit is kept. This function
    is idempotent. Raises OSError.
    """
    noted = below(root, ENABLED)
    if not noted.exists():
        enabled = [name for name in NAMES if not systemctl(*_offline(root), "is-enabled", name, check=False).code]
        if enabled:
            systemctl(*_offline(root), "disable", *enabled, check=False)
        make_directory(noted.parent, 0o750)
        noted.write_text(" ".join(enabled), encoding="utf-8")
    replacing = [name for name in _FILES if name.startswith(COROSYNC) and name not in _ONLY_ON_COROSYNC]
    unwanted = replacing if keeps_corosync else _ONLY_ON_COROSYNC
    values = {
        "waiting": f"{interpreter()} -I -m {entry_points.COROSYNC_NETWORK_WAIT}",
        "following": f"{interpreter()} -I -m {entry_points.UNIT_STOP_HOOK}",
        "names": PACEMAKER if keeps_corosync else " ".join(NAMES),
    }
    for name, text in _FILES.items():
        if name in unwanted:
            continue
        path = below(root, UNITS / name)
        if path.exists() and not _is_ours(path):
            path.replace(f"{path}{_ASIDE}")
        make_directory(path.parent, 0o755)
        path.write_text(text.format(**values), encoding="utf-8")
        path.chmod(0o644)
    for name in unwanted:
        _remove(root, name)


def restore_originals(root: Path = Path("/")) -> None:
    """Restore the original Pacemaker and Corosync units and their enabled state. It is idempotent. Raises OSError."""
    noted = below(root, ENABLED)
    if not noted.exists():
        return
    for name in reversed(_FILES):  # Remove the node's dependencies before restoring the original units.
        _remove(root, name)
    for name in noted.read_text(encoding="utf-8").split():  # Separately, since a package may be gone.
        systemctl(*_offline(root), "enable", name, check=False)
    noted.unlink()


def are_placed(root: Path = Path("/")) -> bool:
    """Return whether Pacekeeper's replacements for the Pacemaker and Corosync systemd units are installed."""
    return below(root, ENABLED).exists()


def keep_corosync(root: Path = Path("/")) -> bool:
    """Return whether Pacekeeper has replaced Pacemaker's systemd unit but left the real Corosync unit in use."""
    return _is_ours(below(root, UNITS / ON_COROSYNC))


def installed_units(root: Path = Path("/")) -> tuple[str, ...]:
    """Return the names of the Pacemaker and Corosync systemd units for which Pacekeeper has installed replacements."""
    return tuple(name for name in NAMES if _is_ours(below(root, UNITS / name)))


def _remove(root: Path, name: str) -> None:
    path = below(root, UNITS / name)
    aside = Path(f"{path}{_ASIDE}")
    if _is_ours(path):
        if name in NAMES:
            systemctl(*_offline(root), "disable", name, check=False)
        path.unlink(missing_ok=True)  # systemctl may have removed it.
    if aside.exists():
        aside.replace(path)
    if name not in NAMES:
        with suppress(OSError):  # The directory contains other files.
            path.parent.rmdir()


def _is_ours(path: Path) -> bool:
    return path.is_file() and path.read_text(encoding="utf-8", errors="replace").startswith(_OURS)


def _offline(root: Path) -> tuple[str, ...]:
    """Return the options with which systemctl changes the unit files below `root` without a running systemd."""
    return f"--root={root}", "--quiet", "--no-reload"
