"""Runs the backup and restore procedures of backup.md on fresh machines."""

import sys

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab.debian_site import Site, cluster
from tests.lab.manual_service import give_service, serves, starts, survives_a_power_cut_and_a_reboot
from tests.manual import block

WATCHED = (
    "docs/user/backup.md",
    "manage/backups/",
    "crmsh/levels/operation/cluster_backup.py",
    "manage/nodes/joining/",
)
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

FILE = "/root/cluster.tar.gz"
OWN_FILES = """\
install -D /usr/lib/ocf/resource.d/lab/Logged /usr/lib/ocf/resource.d/site/Own
install -D /bin/true /usr/local/lib/alerts/pager
install -D -m 600 /dev/stdin /var/lib/pacekeeper/secrets/own/lab <<<'/lab'
"""
OWN = """\
primitive own ocf:site:Own params lab="lrm://"
primitive page systemd:nginx meta target-role=Stopped
primitive job systemd:job.timer
alert pager "/usr/local/lib/alerts/pager"
"""
SERVICE_FILES = r"""
useradd -r shop; mkdir -p /etc/shop /opt/shop
echo TOKEN=1 >/etc/shop/env; echo key >/etc/shop/tls.key; chmod 600 /etc/shop/*
tar -cf - -C /etc/shop --format=posix --pax-option='SCHILY.acl.access:=user::rw-
user:shop:r--
group::---
mask::r--
other::---' tls.key >/root/key.tar; tar -xpf /root/key.tar --acls -C /etc/shop # The nodes have no setfacl.
printf '#!/bin/sh\ncat /etc/shop/tls.key\n' >/opt/shop/run; chmod 755 /opt/shop/run; chown shop: /opt/shop/run
printf '[Timer]\nOnCalendar=yearly\nUnit=nightly.service\n' >/etc/systemd/system/job.timer
printf '[Service]\nType=oneshot\nUser=shop\nEnvironmentFile=/etc/shop/env\nExecStart=/opt/shop/run\n' \
    >/etc/systemd/system/nightly.service
echo "server { listen 8099; server_name $(hostname); }" >/etc/nginx/conf.d/shop.conf
rm /etc/nginx/sites-enabled/default; systemctl daemon-reload
"""
SERVICE_STATE = """\
tar -cf - --acls /etc/shop/env /etc/shop/tls.key /opt/shop/run | tar -tvvf - --acls
runuser -u shop cat /etc/shop/tls.key; cat /etc/shop/env; ls /etc/nginx/*/
"""
KEPT = (
    "cat /etc/ha.d/authkeys /etc/ha.d/remote/ca.pem; stat -c '%n %a' /etc/ha.d/authkeys /var/lib/pacekeeper/secrets/*/*"
)


def back_up(site: Site) -> None:
    """Make the backup on node1, and keep it on another machine."""
    site.do(block("backup.md", "## Creating a backup"), "node1")
    assert site.do(f"stat -c '%a %U' {FILE}; cp -p {FILE} /lab/", "node1") == "600 root\n"


def fresh(site: Site, *names: str) -> None:
    """New machines with the software and the file."""
    for name in names:
        site.replace(name)
    site.boot(*names)
    site.install(names)
    site.everywhere(f"cp -p /lab/cluster.tar.gz {FILE}", names)


def move(site: Site, name: str, address: str) -> None:
    site.do(f"ip address flush dev eth0; ip address add {address}/16 dev eth0", name)
    site[name].address = address


@pytest.mark.long(seconds=190, watches=WATCHED)
def test_restored_cluster_starts_no_resources_until_maintenance_ends() -> None:
    with cluster() as site:
        site.everywhere(OWN_FILES + SERVICE_FILES)
        service_state = site.do(SERVICE_STATE, "node1")
        site.do("crm cluster remote enable; crm console enable", "node1")
        site.configure(OWN)
        give_service(site)
        site.wait_running("own")
        configuration, files = site.do("crm configure show"), site.do(KEPT, "node1")
        back_up(site)

        fresh(site, "node1", "node2")
        before = starts(site)
        (line,) = block("backup.md", "## Restoring a cluster").commands
        restore = f"pacekeeper {line}"  # Debian's crmsh is on these machines, and has the name until they are nodes
        site.do(f"head -c 3000 {FILE} >/root/cut.tar.gz; cp /var/lib/dpkg/status /root", "node1")
        assert "is damaged" in site.ask(restore.replace(FILE, "/root/cut.tar.gz"), "node1")
        site.do("sed -i '/^Package: nginx/,/^$/d' /var/lib/dpkg/status", "node1")
        refusal = site.ask(restore, "node1")
        assert "install the package nginx" in refusal
        assert "the missing user shop" in refusal
        site.do("mv /root/status /var/lib/dpkg; test ! -e /etc/ha.d/ha.cf; test ! -e /etc/shop", "node1")
        site.everywhere("useradd -r other; useradd -r shop")

        assert "run the same command on node2" in site.do(f"{restore} 2>&1", "node1")
        said = site.do(f"{restore} 2>&1", "node2")
        assert "crm maintenance off" in said
        assert "/etc/nginx/conf.d/shop.conf contains node1" in said
        assert site.everywhere(SERVICE_STATE) == [service_state, service_state]
        site.everywhere("systemctl start nightly.service")
        site.do("tar -tf /var/lib/pacekeeper/replaced-files/restore-*/replaced.tar etc/nginx/sites-enabled/default")
        site.wait_online()
        site.settle()
        assert (starts(site), site.lab.fencings, site.where("vip")) == (before, [], [])
        assert site.everywhere(KEPT) == [files, files]
        site.do("test -x /usr/local/lib/alerts/pager; crm console status", "node2")

        site.do(block("backup.md", "Verify that the old machines are powered off"))
        site.wait_running("own")
        assert sorted(site.do("crm configure show").replace("\\", "").split()) == sorted(
            [*configuration.replace("\\", "").split(), "maintenance-mode=false"]
        )
        survives_a_power_cut_and_a_reboot(site)


@pytest.mark.long(seconds=190, watches=WATCHED)
def test_restore_into_running_cluster_starts_no_resource_twice() -> None:
    with cluster() as site:
        at = give_service(site)
        back_up(site)
        site.do("crm configure property batch-limit=7")
        other = "node2" if at == "node1" else "node1"

        # A rehearsal on a machine with the name of the node that runs the service.
        twin = site.add()
        site.install([twin])
        site.do(f"hostname {at}; cp -p /lab/cluster.tar.gz {FILE}", twin)
        (restore,) = block("backup.md", "## Restoring a cluster").commands
        assert "configure the node's old address" in site.ask(f"pacekeeper {restore}", twin)
        moved = f"pacekeeper {restore} {site[at].address}={site[twin].address}"
        assert "a node still runs at the old address" in site.ask(moved, twin)
        site.do("test ! -e /etc/ha.d/ha.cf", twin)
        site.power_cut(twin)

        # One machine is lost, and its successor has another address.
        site.power_off(other)
        old, new = site[other].address, "172.16.20.42"
        fresh(site, other)
        move(site, other, new)
        site.do(f"crm cluster address {old} {new}", at)
        addresses = {"10.0.0.1=10.0.1.1": f"{old}={new}", "10.0.0.2=10.0.1.2": ""}
        (line,) = block("backup.md", "### Restoring to different IP addresses").replacing(addresses).commands
        said = site.do(f"pacekeeper {line} 2>&1", other)
        assert f"has joined {at}" in said
        assert "maintenance" not in said
        site.wait_online("node1", "node2", on=other)
        assert "batch-limit=7" in site.do("crm configure show", other)
        site.settle(other)
        assert (serves(site), starts(site), site.lab.fencings) == (at, 1, [])
        survives_a_power_cut_and_a_reboot(site, "node1", "node2")


def test_a_machine_with_the_same_address_is_detected() -> None:
    if reason := available():
        pytest.skip(reason)
    with Lab.create(["old", "new"]) as lab:
        lab.boot()
        old, new = lab["old"], lab["new"]
        new.run(["ip", "address", "add", f"{old.address}/32", "dev", "eth0"])
        code = (
            "from manage.backups.running_node_detection import duplicated_addresses\n"
            f"print(*dict(duplicated_addresses({['a-name', '::1', new.address, old.address]})))"
        )
        assert new.run([sys.executable, "-c", code]).stdout.split() == [old.address]
