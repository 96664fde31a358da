"""Generates the systemd units and the logrotate and needrestart configuration."""

from __future__ import annotations

from pathlib import Path

import heartbeat
import remoted
from ipc.files.permissions import make_directory
from ipc.system.linux_distribution import DEBIAN, Family
from manage.installation.system.command_links import MARK
from manage.installation.system.compatibility_units import NAMES, UNITS

_ANY = "/usr/bin/env heartbeat"
"""The command in the shipped unit files, which lets manually copied units find `heartbeat` through PATH."""
_PACEMAKER = f"""\
# Two cluster managers would run all resources twice. `pacekeeper take-back` returns this machine to Pacemaker.
# Until then this unit controls the Pacekeeper node.
[Unit]
AssertPathExists=|!{MARK}
AssertPathExists=|{UNITS / NAMES[0]}
"""
_SBD = """\
# sbd must watch the slot of the node name, which can differ from the host name. An -n in SBD_OPTS takes precedence.
[Service]
EnvironmentFile=-{file}
ExecStartPre=-/bin/rm -f {file}
ExecStartPre=-/bin/sh -ec 'name=$$({programs}/pacekeeper node-name); \\
    [ "$$name" = "$$(uname -n)" ] || echo "SBD_OPTS=-n $$name $$SBD_OPTS" >{file}'
"""
_ROTATION = """\
/var/log/ha-log /var/log/ha-debug /var/log/pacekeeper/*log {{
    weekly
    rotate 8
    compress
    delaycompress
    missingok
    notifempty
    sharedscripts
{duplicates}\
    postrotate
        {reopen} >/dev/null 2>&1 || true
    endscript
}}
"""
_DUPLICATES = """\
    # an older Heartbeat may have left a file here that names some of them as well
    ignoreduplicates
"""
REOPEN_LOGS = "pacekeeper-reopen-logs.service"
_REOPEN_LOGS = """\
[Unit]
Description=Reopen Pacekeeper's log files after log rotation

[Service]
Type=oneshot
EnvironmentFile=-/etc/default/heartbeat
EnvironmentFile=-/etc/sysconfig/heartbeat
ExecStart={programs}/pacekeeper reopen-logs
"""
REMOTE = "pacekeeper-remoted.service"
CONSOLE = "pacekeeper-console.service"
CONSOLE_OPTIONS = Path("/etc/default/pacekeeper-console")
_CONSOLE = """\
[Unit]
Description=Web console of the cluster
Documentation=man:crm(8)
After=network-online.target
Wants=network-online.target

[Service]
EnvironmentFile=-/etc/default/heartbeat
EnvironmentFile=-/etc/sysconfig/heartbeat
# OPTIONS=--port 7630 --address 10.0.0.1
EnvironmentFile=-{options}
ExecStart={programs}/pacekeeper console $OPTIONS
Restart=always
RestartSec=5
RuntimeDirectory=pacekeeper
RuntimeDirectoryPreserve=yes
StateDirectory=pacekeeper
StateDirectoryMode=0750
# The console runs independently of the cluster daemons, and at a lower priority.
CPUWeight=20
Nice=10
MemoryMax=25%
OOMScoreAdjust=500
LimitNOFILE=4096
# The process that serves the network drops all privileges. These settings confine the other processes.
NoNewPrivileges=yes
CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_KILL CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_NET_BIND_SERVICE
ProtectSystem=strict
ReadWritePaths=-/etc/ha.d
ProtectHome=yes
PrivateTmp=yes
PrivateDevices=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectKernelLogs=yes
ProtectControlGroups=yes
ProtectClock=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
LockPersonality=yes
SystemCallArchitectures=native

[Install]
WantedBy=multi-user.target
"""
_DEPENDENCIES = """\
#!/bin/sh
# Written by Pacekeeper. Drop-ins for this target list the agents' dependencies, but apply only if the target exists.
# A target from a package or an administrator takes precedence. Source: systemd.generator(7).
printf '[Unit]\\nDescription=Resource agent dependencies\\n' >"$3/resource-agents-deps.target"
"""
_RESTARTS = """\
# Restarting the cluster moves all services of this node away: that is for people to decide.
$nrconf{override_rc}{qr(^heartbeat)} = 0;
$nrconf{override_rc}{qr(^pacekeeper-remoted)} = 0;
# So does a restart of these. Services that were taken over from Pacemaker still run in its unit.
$nrconf{override_rc}{qr(^(pacemaker|corosync|sbd)\\.service)} = 0;
"""


def settings(programs: Path, family: Family) -> dict[Path, str]:
    """Return the editable configuration files under /etc by path. `programs` is the directory of the commands."""
    rotation = Path("/etc/logrotate.d/ha-pacekeeper")  # This name sorts before `heartbeat`.
    if family != DEBIAN:
        # logrotate on RHEL 9 and SLES 15 lacks `ignoreduplicates`, and SELinux forbids it to run cluster programs.
        return {rotation: _ROTATION.format(duplicates="", reopen=f"systemctl start {REOPEN_LOGS}")}
    return {
        rotation: _ROTATION.format(duplicates=_DUPLICATES, reopen=f"{programs}/pacekeeper reopen-logs"),
        Path("/etc/needrestart/conf.d/pacekeeper.conf"): _RESTARTS,
    }


def units(directory: Path, programs: Path) -> dict[Path, str]:
    """Return the content of the systemd units, drop-ins and generator to install, keyed by path.

    `heartbeat.service` is not included, because `heartbeat_unit` provides it.
    """
    return {
        directory / "pacemaker.service.d/pacekeeper.conf": _PACEMAKER,
        directory / "sbd.service.d/pacekeeper.conf": _SBD.format(
            programs=programs, file="/run/pacekeeper-sbd-name.env"
        ),
        directory / "heartbeat-arbiter.service": unit("heartbeat-arbiter.service", programs),
        directory / REMOTE: _remoted_unit(programs),
        directory / REOPEN_LOGS: _REOPEN_LOGS.format(programs=programs),
        directory / CONSOLE: _CONSOLE.format(programs=programs, options=CONSOLE_OPTIONS),
        directory.with_name("system-generators") / "pacekeeper": _DEPENDENCIES,
    }


def unit(name: str, programs: Path) -> str:
    """Return a shipped unit file with the absolute path of `heartbeat` filled in."""
    text = (Path(heartbeat.__file__).parent / name).read_text(encoding="utf-8")
    return text.replace(_ANY, f"{programs}/heartbeat")


def _remoted_unit(programs: Path) -> str:
    text = (Path(remoted.__file__).parent / REMOTE).read_text(encoding="utf-8")
    return text.replace("/usr/bin/env ", f"{programs}/")


def write(path: Path, text: str) -> bool:
    """Write a file if its content differs, keeping the old one with the suffix `~`. Return whether it changed."""
    if path.exists():
        if path.read_text(encoding="utf-8", errors="replace") == text:
            return False
        path.replace(f"{path}~")
    make_directory(path.parent, 0o755)
    path.write_text(text, encoding="utf-8")
    path.chmod(mode_of(text))
    return True


def mode_of(text: str) -> int:
    """Return the mode for a generated file: executable if it is a script."""
    return 0o755 if text.startswith("#!") else 0o644
