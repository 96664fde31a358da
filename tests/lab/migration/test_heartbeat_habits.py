"""Builds a web cluster in the way that classic Heartbeat's tutorials teach, on machines that had a cluster before.

The steps use the tutorial's file contents and commands. The machines differ from its RHEL 6 in these ways:

- The samples are in Pacekeeper's documentation directory, and `httpd` is a unit for Debian's Apache.
- `ip` replaces ifconfig, and files are written on both nodes instead of being copied with scp.
- The lab's kernel may lack NFS, so a mock `mount.nfs` mounts a shared directory under the export's name.
"""

import json

import pytest

from tests.lab.debian_site import Site, machines
from tests.lab.installation.test_tutorial import MOUNT_NFS
from tests.unit.heartbeat.test_ha_cf import TUTORIAL

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1200),
    pytest.mark.long(
        seconds=90, watches=("crmd/classic_import/", "examples/heartbeat/", "manage/nodes/joining/node_removal.py")
    ),
]
HTTPD = {"httpd.service": "[Service]\nExecStart=/usr/sbin/apachectl -D FOREGROUND\n"}
EXPORT = "172.16.20.32:/www/htdoc"
PREPARE = r"""
hostname $(hostname).nyist.com
sed -i -E 's/\s(node[12])\b/ \1.nyist.com \1/' /etc/hosts
echo "<h1>$(hostname -s)</h1>" >/var/www/html/index.html
cp /usr/share/doc/pacekeeper/{authkeys,ha.cf,haresources} /etc/ha.d
cd /etc/ha.d
printf 'auth 2\n#1 crc\n2 sha1 redhat\n#3 md5 Hello!\n' >>authkeys
chmod 600 authkeys
cat /lab/ha.cf >>ha.cf
echo 'node1.nyist.com 172.16.20.100/16/eth0 httpd' >>haresources
"""
WITH_NFS = f"sed -i '$ s| httpd| Filesystem::{EXPORT}::/var/www/html::nfs httpd|' /etc/ha.d/haresources"
EDITED = "surroundings.haresources-edited"


def wait_for_page(site: Site, text: str) -> None:
    curl = ["curl", "--silent", "--noproxy", "*", "--max-time", "3", "http://172.16.20.100/"]
    site.wait(f"the page is {text}", lambda: text in site.lab.client.run(curl, check=False).stdout)


def wait_for_both(site: Site) -> None:
    site.says("crm_mon -1", "Online: [ node1.nyist.com node2.nyist.com ]")
    site.settle()


def health_codes(site: Site) -> set[str]:
    return {each["code"] for each in json.loads(site.ask("crm cluster health --json 2>/dev/null"))["findings"]}


def test_the_tutorial_works_after_a_dissolved_cluster_and_after_deleting_the_state() -> None:
    with machines(2, units=HTTPD) as site:
        site.everywhere("dpkg --remove --force-depends heartbeat pacemaker pacemaker-cli-utils crmsh")
        site.install(shared=False)
        site.form(fencing=False)
        site.do("crm configure property stonith-enabled=false; crm -w configure primitive a ocf:pacekeeper:Dummy")
        site.do("crm -F cluster remove node2; crm cluster remove -F node1")
        site.lab.client.boot()
        (site.lab.directory / "ha.cf").write_text(TUTORIAL, encoding="utf-8")
        site.everywhere(PREPARE)
        site.everywhere("service heartbeat start")
        wait_for_both(site)
        wait_for_page(site, "node1")
        assert "172.16.20.100/16" in site.do("ip -o address show label eth0:0")
        assert "haresources was imported" in "".join(site.everywhere("cat /var/log/ha-log"))

        site.do("service heartbeat stop")
        wait_for_page(site, "node2")
        site.do("service heartbeat start")
        wait_for_page(site, "node1")

        site.do("mkdir /lab/export; echo '<h1>from NFS server</h1>' >/lab/export/index.html")
        for node in site.names:
            site.do(
                "install /dev/stdin /sbin/mount.nfs", node, stdin=MOUNT_NFS.replace("172.16.20.33:/srv/www", EXPORT)
            )
        site.everywhere(WITH_NFS)
        assert "when every node has been restarted" in site.ask("heartbeat check")
        site.do("service heartbeat restart", "node2")
        wait_for_both(site)
        assert EDITED in health_codes(site)
        wait_for_page(site, "node1")
        site.do("service heartbeat restart")
        wait_for_page(site, "from NFS server")
        wait_for_both(site)
        assert EDITED not in health_codes(site)
        assert "haresources" not in site.ask("crm_mon -1A | grep -v 'Last change'")

        site.do("service heartbeat stop")
        wait_for_page(site, "from NFS server")
        assert site.ask("findmnt -n /var/www/html; ip -o address show label eth0:0") == ""

        site.do("service heartbeat stop", "node2")
        site.everywhere("find /var/lib/pacekeeper -type f -delete; service heartbeat start")
        wait_for_page(site, "from NFS server")
        wait_for_both(site)

        site.do("crm configure primitive b ocf:pacekeeper:Dummy")
        site.everywhere("sed -i '$ s|$| 172.16.20.101/16/eth0|' /etc/ha.d/haresources; service heartbeat stop")
        assert all("crm configure edit" in each for each in site.everywhere("heartbeat start 2>&1"))
        wait_for_both(site)
        assert EDITED in health_codes(site)
        assert "172.16.20.101" not in site.do("crm configure show")
