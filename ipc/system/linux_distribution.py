"""Detect the Linux distribution family from os-release(5), and provide its package names and paths.

This module holds the differences between distributions, as their package specifications state them. Optional features
of a program are not listed, because they also vary between releases: callers query the installed program.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from typing import NamedTuple


class Family(NamedTuple):
    """A family of Linux distributions that share package names and paths."""

    name: str
    base: str
    """The name of the family that this one is derived from, or its own name."""
    installer: str
    settings: str
    """The directory for the environment files of daemons."""
    corosync_log: str
    """Corosync's log file, in the directory that its package creates."""
    init_scripts: tuple[str, ...]
    """The directories to search for init scripts. New scripts belong in the last one."""
    packaged_units: tuple[str, ...]
    """The directories in which packages install systemd units. One may be a link to another."""
    apache_unit: str = "apache2"

    def install(self, *needed: str) -> str:
        """Return the shell command that installs the given packages, using this family's names for them."""
        names = " ".join(self._packages(each) for each in needed).split()
        return " ".join([self.installer, "install", *dict.fromkeys(names)])

    def _packages(self, needed: str) -> str:
        others = _PACKAGES.get(needed, {})
        return others.get(self.name, others.get(self.base, needed))


DEBIAN = Family(
    "Debian",
    "Debian",
    installer="apt-get",
    settings="/etc/default",
    corosync_log="/var/log/corosync/corosync.log",
    init_scripts=("/etc/init.d",),
    packaged_units=("/lib/systemd/system",),
)
UBUNTU = DEBIAN._replace(name="Ubuntu")
FEDORA = Family(
    "Fedora",
    "Fedora",
    installer="dnf",
    settings="/etc/sysconfig",
    corosync_log="/var/log/cluster/corosync.log",
    init_scripts=("/etc/init.d", "/etc/rc.d/init.d"),  # The first is a link from the optional package chkconfig.
    packaged_units=("/lib/systemd/system", "/usr/lib/systemd/system"),
    apache_unit="httpd",
)
RHEL = FEDORA._replace(name="RHEL")
SUSE = Family(
    "SUSE",
    "SUSE",
    installer="zypper",
    settings="/etc/sysconfig",
    corosync_log="/var/log/cluster/corosync.log",
    init_scripts=("/etc/init.d",),
    packaged_units=FEDORA.packaged_units,
)
FAMILIES = (DEBIAN, UBUNTU, FEDORA, RHEL, SUSE)
SETTINGS_DIRECTORIES = tuple(dict.fromkeys(each.settings for each in FAMILIES))
"""The directories for environment files in all families."""
INIT_DIRECTORIES = tuple(dict.fromkeys(path for each in FAMILIES for path in each.init_scripts))
"""The directories for init scripts in all families."""

# These locations also vary by release or architecture, so callers use all of them, or the one that exists.
PACEMAKER_DAEMON_DIRECTORIES = ("/usr/lib/pacemaker", "/usr/libexec/pacemaker")
STONITH_PLUGIN_DIRECTORIES = ("/usr/lib64/stonith/plugins", "/usr/lib/stonith/plugins")

_ALL_AGENTS = "resource-agents-base resource-agents-extra"
_ALL_DEVICES = "fence-agents-base fence-agents-extra"
_PACKAGES = {
    "apache2": {"Fedora": "httpd"},
    "awscli": {"Ubuntu": "", "Fedora": "awscli2", "SUSE": "aws-cli"},  # Ubuntu has a snap
    "booth": {"Fedora": "booth-arbitrator"},
    "booth-pacemaker": {"Fedora": "booth-site", "SUSE": "booth"},
    "dlm-controld": {"Fedora": "dlm", "SUSE": "libdlm"},
    "drbd-utils": {"Fedora": "drbd-utils drbd-pacemaker"},
    "fence-agents-aws": {"Debian": "fence-agents", "Ubuntu": _ALL_DEVICES},
    "fence-agents-azure-arm": {"Debian": "fence-agents python3-azure", "Ubuntu": f"{_ALL_DEVICES} python3-azure"},
    "fence-agents-gce": {"Debian": "fence-agents", "Ubuntu": _ALL_DEVICES},
    "fence-agents-kdump": {"Debian": "fence-agents", "Ubuntu": _ALL_DEVICES},
    "fence-agents-sbd": {"Debian": "fence-agents", "Ubuntu": _ALL_DEVICES},
    "iproute2": {"Fedora": "iproute"},
    "kdump-tools": {"Fedora": "/usr/bin/kdumpctl", "SUSE": "kdump"},  # in kexec-tools on RHEL 9, later kdump-utils
    "nfs-kernel-server": {"Fedora": "nfs-utils"},
    "postgresql": {"Fedora": "postgresql-server", "SUSE": "postgresql-server"},
    "python3-googleapi": {
        "Debian": "python3-googleapi python3-google-auth-httplib2 python3-pyroute2",
        "Fedora": "python3-google-api-client python3-pyroute2",
        "RHEL": "",  # comes with the agents
        "SUSE": "python3-google-api-python-client python3-pyroute2",
    },
    "resource-agents": {"Ubuntu": _ALL_AGENTS},
    "resource-agents-cloud": {
        "Debian": "resource-agents",
        "Ubuntu": _ALL_AGENTS,
        "Fedora": "resource-agents",
        "RHEL": "resource-agents resource-agents-cloud",
        "SUSE": "resource-agents",
    },
}
"""For each generic package name, the packages in the families that use different names."""
_BY_ID = {each.name.lower(): each for each in FAMILIES} | {"opensuse": SUSE, "sles": SUSE, "centos": RHEL, "ol": RHEL}
_FILES = ("/etc/os-release", "/usr/lib/os-release")


@cache
def this_family() -> Family:
    """Return the distribution family of this machine."""
    for name in _FILES:
        try:
            with open(name, encoding="utf-8-sig", errors="replace") as lines:
                return family_of(lines)
        except OSError:
            continue
    return DEBIAN


def family_of(os_release: Iterable[str]) -> Family:
    """Return the family that the lines of os-release describe. Unknown distributions are treated as Debian."""
    values = {name.strip(): value for name, _, value in (line.partition("=") for line in os_release)}
    names = (word.strip("\"'") for key in ("ID", "ID_LIKE") for word in values.get(key, "").split())
    return next((_BY_ID[name] for name in names if name in _BY_ID), DEBIAN)
