"""`crm cluster health` identifies faults of Debian's Apache and PostgreSQL under systemd, and its advice works."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.debian_site import Site, cluster

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(
        seconds=240,
        watches=(
            "manage/health/node_checks/local_inspection.py",
            "manage/health/findings/health_finding",
            "lrmd/systemd/",
        ),
    ),
]

DISK, DATA, SETTINGS = "/dev/sdb1", "/var/lib/postgresql/15/main", "/etc/postgresql/15/main"
WEB = """
primitive apache systemd:apache2 op monitor interval=2s op stop timeout=10s
group web apache
location web-first web 100: node1
"""
DATABASE = f"""
primitive disk Filesystem device={DISK} directory={DATA} fstype=ext4
primitive db ocf:heartbeat:pgsql pgdata={DATA} config={SETTINGS}/postgresql.conf socketdir=/var/run/postgresql \\
    pgctl=/usr/lib/postgresql/15/bin/pg_ctl logfile=/var/log/postgresql/ha.log \\
    op start timeout=15s op stop timeout=60s op monitor interval=2s timeout=30s
group database disk db
"""


@pytest.fixture
def site() -> Iterator[Site]:
    with cluster(2, packages=["apache2", "postgresql-15", "resource-agents"]) as site:
        site.everywhere("systemctl disable --now apache2 postgresql")
        yield site


def tells(site: Site, pattern: str, command: str = "crm cluster health", on: str = "") -> re.Match[str]:
    """Wait until a command prints a line with this in it."""
    said = [""]

    def does() -> bool:
        said[0] = site.ask(command, on)
        return bool(re.search(pattern, said[0], re.MULTILINE))

    try:
        site.wait(f"'{command}' tells {pattern}", does)
    except BaseException as error:
        error.add_note(said[0])
        raise
    return re.search(pattern, said[0], re.MULTILINE)


def is_served(site: Site, service: str, node: str = "node") -> None:
    tells(site, f" {service} runs on {node}.*; last confirmed healthy at", "crm status services")
    site.settle()


def test_faults_of_a_web_server(site: Site) -> None:
    site.configure(WEB)
    is_served(site, "web", "node1")

    # Its configuration is broken on one node.
    site.do("echo 'Lisssten 81' >/etc/apache2/conf-enabled/typo.conf; pkill -KILL -x apache2", "node1")
    further = tells(site, r"apache has failed on node1.*Invalid command 'Lisssten'.*'(crm .*)'$")[1]
    advice = tells(site, r"crm resource cleanup \w+", further)[0]
    site.do(f"rm /etc/apache2/conf-enabled/typo.conf; {advice}", "node1")
    is_served(site, "web", "node1")

    # Left unmanaged, then dead.
    site.do("crm resource unmanage web; pkill -KILL -x apache2", "node1")
    tells(site, r"^CRITICAL .*apache")
    for advice in set(re.findall(r"crm resource manage \w+", site.ask("crm cluster health"))):
        assert advice == "crm resource manage web"
    site.do(f"{advice}; crm resource cleanup web")
    is_served(site, "web", "node1")

    # Started by hand on a second node.
    refusal = site.ask("systemctl start apache2 2>&1; systemctl status apache2", "node2")
    override = re.search(r"touch /run/\S+\.allow", refusal)[0]
    site.do(f"! systemctl is-active apache2 && {override} && systemctl start apache2", "node2")
    tells(site, r"^CRITICAL     apache is running on node2 outside cluster control, .* on node1.*Stop the extra copy")
    site.do("test ! -e /run/systemd/system/apache2.service.d; systemctl stop apache2", "node2")  # told, not touched
    assert "outside cluster control" not in site.ask("crm cluster health")

    # Started by hand while the cluster software is stopped.
    site.do(f"systemctl stop heartbeat; {override}; systemctl start apache2; systemctl start heartbeat", "node2")
    tells(site, r"apache found running on node2 .* as well as on node1", "crm history incidents")
    is_served(site, "web", "node1")

    # An upgrade has renamed the unit: systemd makes one of the init script, which is active whatever happens.
    site.do("mv /lib/systemd/system/apache2.service /lib/systemd/system/httpd.service; systemctl daemon-reload")
    site.do("pkill -KILL -x apache2", "node1")
    tells(site, r"^WARNING .*apache has failed on node1")
    is_served(site, "web", "node2")
    site.do("mv /lib/systemd/system/httpd.service /lib/systemd/system/apache2.service; systemctl daemon-reload")
    site.do("systemctl stop apache2; crm -w resource cleanup web")
    is_served(site, "web", "node1")

    # The controller is killed, as for memory.
    site.do("kill -KILL $(cat /run/pacekeeper/crmd.lock)", "node2")
    tells(site, r"crmd on node2 exited unexpectedly .*\(signal KILL\).*'dmesg'")

    # ha.cf is edited on one node.
    site.do("sed -i 's/^deadtime .*/deadtime 30/' /etc/ha.d/ha.cf", "node2")
    tells(site, r"^(CRITICAL|WARNING) .*deadtime.*node1")
    assert "heartbeat restart" not in site.ask("crm cluster health")
    site.do("crm cluster copy /etc/ha.d/ha.cf node2", "node1")

    # Its stop hangs.
    hangs = "[Service]\nExecStop=\nExecStop=/bin/sleep infinity\nTimeoutStopSec=infinity\n"
    site.do("d=/run/systemd/system/apache2.service.d; mkdir -p $d; cat >$d/hangs.conf", "node1", stdin=hangs)
    site.do("systemctl daemon-reload; crm node standby node1", "node1")
    tells(site, r"node1 .*fenced.*stop of apache .*deactivating", on="node2")
    tells(site, " web runs on node2", "crm status services", "node2")


def test_faults_of_a_database(site: Site) -> None:
    number = Path("/sys/block", Path(site.lab.shared_disk(100)).name, "dev").read_text().replace(":", " ")
    site.everywhere(f"rm -f {DISK}; mknod {DISK} b {number}")
    site.do(f"mount {DISK} /mnt; cp -a {DATA}/. /mnt; umount /mnt")
    site.configure(DATABASE)
    is_served(site, "database")

    def dies_by(line: str) -> None:
        site.do(f"{line}; pkill -KILL -x postgres", site.wait_running("db"))

    def cleanup_advice(reason: str = "") -> str:
        tells(site, rf"^CRITICAL     db is not running.*{reason}.*crm resource (cleanup|failures) db")
        return tells(site, r"crm resource cleanup \w+", "crm resource failures db")[0]

    def mended(line: str, advice: str) -> None:
        site.settle()
        site.do(line, site.wait_running("disk"))
        site.do(advice)
        is_served(site, "database")

    # Its directory has another owner.
    dies_by(f"chown root {DATA}")
    advice = cleanup_advice("not writable by postgres")
    mended(f"chown postgres {DATA}", advice)

    # Its disk is full.
    dies_by(f"cat /dev/zero >{DATA}/filler || true")
    advice = cleanup_advice()
    tells(site, rf"^CRITICAL     {DATA} of \w+ on node\d is full")
    assert "kill -s 0" not in site.ask("crm cluster health")
    mended(f"rm {DATA}/filler", advice)

    # pg_hba.conf refuses the monitor.
    site.everywhere(f"sed -i.before '1i local all postgres reject' {SETTINGS}/pg_hba.conf; pkill -HUP -x postgres || :")
    advice = cleanup_advice()
    tells(site, "pg_hba.conf rejects", "crm history resource db")
    site.everywhere(f"mv {SETTINGS}/pg_hba.conf.before {SETTINGS}/pg_hba.conf")
    mended("true", advice)

    # The link to its disk is missing on one node.
    node = site.wait_running("db")
    site.do(f"mkdir -p /dev/data; ln -s {DISK} /dev/data/db", node)
    site.do("crm resource param disk set device /dev/data/db")
    is_served(site, "database", node)
    site.do(f"crm -F node standby {node}")
    tells(site, r"^CRITICAL     disk .*/dev/data/db")
    assert site.lab.fencings == site.lab.double_mounts == []
