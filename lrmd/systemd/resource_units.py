"""Names the systemd units that run the same service as a resource."""

import re

from lrmd.classes.systemd import unit_name
from lrmd.classes.systemd_redirect import unit_of
from lrmd.exit_code_mapping import SCRIPTS

UNIT_CLASSES = ("systemd", "service", "lsb", "heartbeat")
LOCAL_UNITS = ("/etc/", "/usr/local/", "/opt/", "/srv/")
"""The directories of the unit files that no distribution package provides."""
_MYSQL = ("mariadb", "mysql", "mysqld")
_PACKAGED = {
    "apache": ("apache2", "httpd"),
    "asterisk": ("asterisk",),
    "conntrackd": ("conntrackd",),
    "controld": ("dlm",),
    "dhcpd": ("isc-dhcp-server", "dhcpd"),
    "drbd": ("drbd",),
    "galera": _MYSQL,
    "haproxy": ("haproxy",),
    "kamailio": ("kamailio",),
    "lvmlockd": ("lvmlockd", "lvmlocks"),
    "mariadb": _MYSQL,
    "mysql": _MYSQL,
    "named": ("named", "bind9"),
    "nfsserver": ("nfs-server",),
    "nginx": ("nginx",),
    "pgsql": ("postgresql",),
    "pgsqlms": ("postgresql",),
    "postfix": ("postfix",),
    "postgresql": ("postgresql",),
    "pound": ("pound",),
    "proftpd": ("proftpd",),
    "Pure-FTPd": ("pure-ftpd",),
    "rabbitmq-cluster": ("rabbitmq-server",),
    "rabbitmq-server-ha": ("rabbitmq-server",),
    "redis": ("redis-server", "redis"),
    "rsyncd": ("rsync", "rsyncd"),
    "slapd": ("slapd",),
    "Squid": ("squid",),
    "tomcat": ("tomcat10", "tomcat9", "tomcat"),
    "varnish": ("varnish",),
    "zabbixserver": ("zabbix-server",),
}
"""For each OCF agent, the distribution's systemd units that run the same server."""
_STARTS_ITS_UNITS = ("nfsserver", "postfix")
"""The OCF agents that may start their server through systemd. The others run the server's program."""
_NEEDED_BY_MACHINE = re.compile(
    r"(sshd?|dbus(-broker)?|network(ing)?|NetworkManager|wickedd?|firewalld|nftables|chronyd?|ntp(d|sec)?|getty@.*"
    r"|systemd-(networkd|resolved|timesyncd|journald|udevd|logind)|heartbeat.*|pacekeeper-.*|pacemaker|corosync.*|sbd)"
    r"\.(service|socket)|(sysinit|basic|multi-user|graphical|default|(local|remote)-fs|network(-online)?)\.target"
    r"|(-|boot|boot-efi|usr|var)\.mount"
)


def is_needed_by_machine(unit: str) -> bool:
    """Return whether a node could not boot, join the cluster or be repaired without this unit."""
    return bool(_NEEDED_BY_MACHINE.fullmatch(unit))


def units_of(standard: str, kind: str) -> list[str]:
    """Return the systemd units that run the same service as the given agent."""
    if standard in UNIT_CLASSES:
        is_script = standard in SCRIPTS and not (standard == "service" and unit_name(kind) == kind)
        return [unit_of(kind) if is_script else unit_name(kind)]
    return [unit_name(name) for name in _PACKAGED.get(kind, ())]


def units_to_guard(standard: str, kind: str) -> list[str]:
    """Return the units that must not start outside the cluster while a resource has the given agent."""
    if standard == "ocf" and kind == "nfsserver":
        return [*units_of(standard, kind), "nfsdcld.service"]  # Without the server, nfsdcld uses a whole CPU.
    return units_of(standard, kind) if standard in (*UNIT_CLASSES, "ocf") else []


def units_started_by(standard: str, kind: str) -> list[str]:
    """Return the guarded units that the given agent starts through systemd."""
    return units_to_guard(standard, kind) if standard in UNIT_CLASSES or kind in _STARTS_ITS_UNITS else []
