"""A node keeps its name when the host name differs or changes."""

import shutil

import pytest

from lab.namespaces import corosync
from tests.lab.conftest import KEYS
from tests.lab.debian_site import machines
from tests.lab.fencing import test_sbd_setup
from tests.lab.migration import test_adoption_on_corosync
from tests.lab.plain_site import DEADTIME_S, join_line, plain_machines

pytestmark = pytest.mark.long(seconds=90, watches=("ipc/system/node_name.py", "heartbeat/node_name_checks.py"))
NEEDS_COROSYNC = pytest.mark.skipif(bool(corosync.missing()), reason=corosync.missing())


@pytest.mark.parametrize("engine", ["heartbeat", pytest.param("corosync", marks=NEEDS_COROSYNC)])
def test_a_node_that_was_set_up_by_hand_survives_a_new_host_name(engine):
    with plain_machines(2) as site:
        site.lab.engine = engine
        site.lab.write_cluster_files(f"bcast eth0\ndeadtime {DEADTIME_S}\nkeepalive 500ms\nnode n1 n2\n", KEYS)
        site.lab.start()
        site.wait_online()
        site.do("hostname dhcp-7.example.test; heartbeat check; crm cluster backup /etc/saved.tar.gz")
        site.lab["n1"].stop()
        assert "the name of another node" in site.ask("hostname n2; heartbeat start")
        site.do("hostname localhost; heartbeat start")
        site.wait_online()
        assert site.transcript("crm_node -n; pacekeeper node-name") == "n1\nn1\n"
        site.lab["n1"].stop()
        site.do("rm /var/lib/pacekeeper/node-name; crm cluster restore -y /etc/saved.tar.gz --node-name n1")
        site.wait_online()


@pytest.mark.skipif(not (shutil.which("sbd") and shutil.which("fence_sbd")), reason="needs sbd and fence-agents")
def test_init_join_and_sbd_use_the_chosen_name():
    units = {name: text.replace(" -p /run", " $SBD_OPTS -p /run") for name, text in test_sbd_setup.UNITS.items()}
    with machines(units=units) as site:
        site.everywhere(test_sbd_setup.HARMLESS)
        site.install()
        site.everywhere("hostname cloud")
        test_sbd_setup.attach(site, "/dev/one")
        site.do("wipefs -a /dev/one; sbd -d /dev/one -1 30 -4 60 create")
        site.do(f"pacekeeper crm cluster init -y --if-needed --deadtime {DEADTIME_S} --node-name node1")
        assert "node1 already belongs" in site.ask("crm cluster init -y --if-needed")
        site.do("crm cluster init sbd -y -s /dev/one")
        site.do(f"pacekeeper {join_line(site.do('crm cluster add'))} -y --node-name node2", "node2")
        site.wait_online()
        assert site.do("sbd -d /dev/one list | cut -f2").split() == ["node1", "node2"]
        assert site.do("runuser -u nobody pacekeeper node-name") == "node1\n"

        site.do("systemctl stop heartbeat; : >/etc/systemd/system/sbd.service.d/pacekeeper.conf", "node2")
        report = site.ask("systemctl daemon-reload; systemctl start heartbeat; heartbeat status", "node2")
        assert "sbd watches the slot of cloud" in report


@pytest.mark.skipif(bool(test_adoption_on_corosync.MISSING), reason="needs Pacemaker and Corosync")
def test_adoption_keeps_the_names_from_pacemaker():
    with machines() as site:
        test_adoption_on_corosync.begin(site)
        for name in site.names:
            site.do(f"hostname host-of-{name}", name)
            test_adoption_on_corosync.come_over(site, name)
        site.wait_online()
        assert site.everywhere("pacekeeper node-name") == ["node1\n", "node2\n"]
