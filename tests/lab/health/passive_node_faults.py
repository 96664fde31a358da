"""Twenty ways to break only the passive node of a pair, and what `crm cluster health` must report for each."""

from pathlib import PurePath
from typing import NamedTuple


class Fault(NamedTuple):
    number: int
    """Variants of one fault share a number."""
    name: str
    inject: str
    repair: str
    reported: str
    """A regular expression for a `risk` or `wrong` line."""


def removed(path):
    saved, reload = f"/root/{PurePath(path).name}", "; systemctl daemon-reload" * path.endswith(".service")
    return f"mv {path} {saved}{reload}", f"mv {saved} {path}{reload}"


def edited(path, command):
    return f"cp -a {path} /root; {command} {path}", f"cp -a /root/{PurePath(path).name} {path}"


def blocked(service, reason):
    return rf"\b{service}\b.* cannot fail over.*{reason}"


HBA = "/etc/postgresql/15/main/pg_hba.conf"
SECRETS = "/var/lib/pacekeeper/secrets/job /run/pacekeeper/secrets/job"
SCORE = "crm_attribute -N node2 -l reboot -n master-state"
LISTEN = """systemd-run -u squatter python3 -m http.server -d /mnt {0}
until ss -ltn | grep ':{0} '; do sleep .3; done"""
FAIL_COUNT = "crm_attribute -N node2 -l reboot -n 'fail-count-{}#monitor_60000'"

FAULTS = [
    Fault(1, "agent", *removed("/usr/lib/ocf/resource.d/heartbeat/pgsql"), blocked("database", "pgsql does not exist")),
    Fault(2, "program", *removed("/usr/sbin/nginx"), blocked("proxy", "nginx is not installed")),
    Fault(3, "unit", *removed("/lib/systemd/system/app.service"), blocked("app", "app.service does not exist")),
    Fault(4, "masked", "systemctl mask app", "systemctl unmask app", blocked("app", "app.service is masked")),
    Fault(5, "exec-start", *removed("/usr/local/bin/app"), blocked("app", "/usr/local/bin/app is not installed")),
    Fault(5, "environment", *removed("/etc/default/app"), blocked("app", "/etc/default/app does not exist")),
    Fault(6, "device", "mv /dev/sdb1 /dev/gone", "mv /dev/gone /dev/sdb1", blocked("database", "/dev/sdb1 does not")),
    Fault(7, "interface", "ip link delete front", "sh /lab/front", blocked("proxy", "interface front does not exist")),
    Fault(7, "link", "ip link set back down", "ip link set back up", blocked("proxy", "interface front is down")),
    Fault(7, "subnet", "ip address flush front", "sh /lab/front", blocked("site", "subnet of 192.0.2.10")),
    Fault(8, "configuration", *removed("/etc/nginx/nginx.conf"), blocked("proxy", "nginx.conf does not exist")),
    Fault(9, "nginx-syntax", *edited("/etc/nginx/nginx.conf", "echo 'typo;' >>"), blocked("proxy", "typo")),
    Fault(9, "apache-syntax", *edited("/etc/apache2/ports.conf", "echo Typo >>"), blocked("site", "Typo")),
    Fault(9, "haproxy-syntax", *edited("/etc/haproxy/haproxy.cfg", "echo typo >>"), blocked("balancer", "typo")),
    Fault(10, "certificate", *removed("/etc/ssl/site.crt"), blocked("site", "site.crt does not exist")),
    Fault(10, "key", *removed("/etc/ssl/site.key"), blocked("proxy", "site.key does not exist")),
    Fault(11, "expired", *edited("/etc/ssl/site.crt", "cp /lab/expired.crt"), blocked("site", "site.crt expired on")),
    Fault(12, "owner", *edited(HBA, "chown root:root"), blocked("database", f"postgres cannot read {HBA}")),
    Fault(13, "user", *edited("/etc/passwd", "sed -i /^app:/d"), blocked("app", "user app does not exist")),
    Fault(
        13, "uid", *edited("/etc/passwd", "sed -i 's/^postgres:x:[0-9]*/postgres:x:4321/'"),
        blocked("database", "postgres has UID 4321"),
    ),
    Fault(14, "web-port", LISTEN.format(8443), "systemctl stop squatter", blocked("proxy", "python3 .* port 8443")),
    Fault(14, "unit-port", LISTEN.format(81), "systemctl stop squatter", blocked("balancer", "python3 .* port 81")),
    Fault(14, "sql-port", LISTEN.format(5432), "systemctl stop squatter", blocked("database", "python3 .* port 5432")),
    Fault(15, "ban", "crm resource ban site node2", "crm resource clear site", blocked("site", "cli-ban-site")),
    Fault(
        16, "fail-count", f"{FAIL_COUNT.format('app')} -v 3", f"{FAIL_COUNT.format('app')} -D",
        blocked("app", "migration-threshold"),
    ),
    Fault(17, "no-score", f"{SCORE} -D", f"{SCORE} -v 5", blocked("states", "no promotion score")),
    Fault(17, "negative", f"{SCORE} --update=-INFINITY", f"{SCORE} -v 5", blocked("states", "score -INFINITY")),
    Fault(
        17, "replica", f"{FAIL_COUNT.format('state')} -v INFINITY", f"{FAIL_COUNT.format('state')} -D",
        blocked("states", "migration-threshold"),
    ),
    Fault(
        18, "secret", f"mkdir -p /run/pacekeeper/secrets; rm -rf {SECRETS}; touch {SECRETS}",
        f"rm {SECRETS}; crm resource secret job set fake hidden", blocked("job", "secret fake"),
    ),
    Fault(19, "ha-cf", *edited("/etc/ha.d/ha.cf", "echo deadtime soon >>"), "node2.*ha.cf.*deadtime"),
    Fault(20, "fence-agent", *removed("/usr/sbin/fence_ipmilan"), "cannot fail over.*fence node1.*fence_ipmilan"),
    Fault(20, "ipmitool", *removed("/usr/bin/ipmitool"), "cannot fail over.*fence node1.*ipmitool is not installed"),
]  # fmt: skip
