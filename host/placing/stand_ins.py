"""Pacemaker's and Corosync's units, which stand for our node while this machine is one.

`pcs`, crmsh, Ansible and people stop and start a cluster by these names, and would believe that it is stopped while our
node runs on. `pacemaker` follows the unit `heartbeat`, and passes on what is asked of it (`unit_ends`); `corosync` only
is there, as `pacemaker` needs it.

Where Corosync is the node's engine, its unit is the real one, and ours needs it as Pacemaker's did: a stop or restart
of `corosync` stops the node in good order first, and the node's end leaves Corosync and what else lives on it alone.
"""

from __future__ import annotations

import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

from host.placing.installation import interpreter
from host.placing.names import below
from host.placing.unit_ends import COROSYNC, ON_COROSYNC, PACEMAKER, SCRIPT_OF_PACKAGE
from ipc.modes import make_directory

UNITS = Path("/etc/systemd/system")
"""A file here counts before one of the same name that a package has brought."""
NAMES = (PACEMAKER, COROSYNC)
ENABLED = Path("/var/lib/pacekeeper/units-of-others")
"""The names of those that started with the machine before."""
_OURS = "# Written by 'pacekeeper place'; 'pacekeeper take-back' removes it.\n"
_ASIDE = ".distrib"
_BY_PACKAGE = f"pgrep -f '{SCRIPT_OF_PACKAGE}' >/dev/null"
_IS_TO_STOP = "systemctl list-jobs --no-legend heartbeat.service | grep -qw stop"
_NO_DAEMON = """\
Type=oneshot
RemainAfterExit=yes
Restart=no
# What Pacemaker's agents had started before this machine came over is still in here.
KillMode=process
"""
_OF_PACEMAKER = f"""\
{_NO_DAEMON}\
ExecCondition=/bin/sh -c "systemctl is-active --quiet heartbeat.service || ! {_BY_PACKAGE}"
ExecStart=/bin/sh -c "! {_IS_TO_STOP} && exec systemctl start heartbeat.service"
# Stops the node unless that is under way, and ends when it has: what is ordered before this unit stays until then.
ExecStopPost={{following}} {PACEMAKER}
NotifyAccess=exec
"""
_OF_COROSYNC = f"{_NO_DAEMON}ExecStart=/bin/true\n"
_PACEMAKER = f"""\
{_OURS}[Unit]
Description=The cluster node (heartbeat.service), by the name of Pacemaker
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
Description=Part of the cluster node (heartbeat.service), by the name of Corosync
StartLimitIntervalSec=0

[Service]
{_OF_COROSYNC}
[Install]
WantedBy=multi-user.target
"""
_LAST_WORD = f"""\
{_OURS}# Commands in other drop-ins were meant for the real program.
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
{_OURS}# Corosync is this node's engine. Not BindsTo=: when Corosync dies, the node ends by itself, and at once.
[Unit]
Requires=corosync.service
After=corosync.service sbd.service
"""
_FILES = {
    PACEMAKER: _PACEMAKER,
    COROSYNC: _COROSYNC,
    f"{PACEMAKER}.d/zz-pacekeeper.conf": _LAST_WORD + _OF_PACEMAKER,
    f"{COROSYNC}.d/zz-pacekeeper.conf": _LAST_WORD + _OF_COROSYNC,
    "heartbeat.service.d/pacemaker.conf": _FOLLOWED,
    ON_COROSYNC: _ON_COROSYNC,
}


def place(root: Path = Path("/"), *, keeps_corosync: bool = False) -> None:
    """Let them stand for our node. What an administrator has written by these names is put aside.

    `keeps_corosync`: it is the node's engine. Raises OSError. May be called again at any time, as `take_back`.
    """
    noted = below(root, ENABLED)
    if not noted.exists():
        enabled = [name for name in NAMES if _systemctl(root, "is-enabled", name)]
        _systemctl(root, "disable", *enabled)
        make_directory(noted.parent, 0o750)
        noted.write_text(" ".join(enabled), encoding="utf-8")
    unwanted = [name for name in _FILES if name.startswith(COROSYNC)] if keeps_corosync else [ON_COROSYNC]
    values = {
        "following": f"{interpreter()} -I -m crmsh.tools.unit_end",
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


def take_back(root: Path = Path("/")) -> None:
    """Let them be Pacemaker's and Corosync's again, and start with the machine as before. Raises OSError."""
    noted = below(root, ENABLED)
    if not noted.exists():
        return
    for name in reversed(_FILES):  # the node must not want units that are theirs again
        _remove(root, name)
    for name in noted.read_text(encoding="utf-8").split():  # one by one: a package may be gone
        _systemctl(root, "enable", name)
    noted.unlink()


def are_placed(root: Path = Path("/")) -> bool:
    """Whether they stand for our node."""
    return below(root, ENABLED).exists()


def keep_corosync(root: Path = Path("/")) -> bool:
    """Whether they are placed for a node whose engine is Corosync."""
    return _is_ours(below(root, UNITS / ON_COROSYNC))


def standing(root: Path = Path("/")) -> tuple[str, ...]:
    """Those that stand for our node now."""
    return tuple(name for name in NAMES if _is_ours(below(root, UNITS / name)))


def _remove(root: Path, name: str) -> None:
    path = below(root, UNITS / name)
    aside = Path(f"{path}{_ASIDE}")
    if _is_ours(path):
        if name in NAMES:
            _systemctl(root, "disable", name)
        path.unlink(missing_ok=True)  # systemctl may have
    if aside.exists():
        aside.replace(path)
    if name not in NAMES:
        with suppress(OSError):  # others have files there
            path.parent.rmdir()


def _is_ours(path: Path) -> bool:
    return path.is_file() and path.read_text(encoding="utf-8", errors="replace").startswith(_OURS)


def _systemctl(root: Path, action: str, *units: str) -> bool:
    """Whether it worked; with no units there is nothing to do. These actions need no systemd that runs."""
    if not units or shutil.which("systemctl") is None:
        return False
    command = ["systemctl", f"--root={root}", "--quiet", "--no-reload", action, *units]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0
