"""A full, read-only or stalled state directory, log directory or /run prevents neither recovery nor failover."""

import os
import re

import pytest

from tests.drivers.testbed.disk_faults import CONDITIONS, LOG, RUN, STATE, NodeDisk
from tests.drivers.testbed.remote_nodes import add_machine
from tests.lab.conftest import KEYS, ha_cf

WATCHES = ("ipc/files/", "ipc/log/", "lrmd/saved_state_files.py", "manage/health/node_checks/cluster_directories.py")
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=25, watches=WATCHES)]

DIRECTORIES = {"cib": STATE, "log": LOG, "run": RUN}
MARKER = "/dev/shm/Logged-svc"


class BadDiskCluster:
    """Two members and the service svc, whose agent logs as upstream agents do but needs none of the directories."""

    def __init__(self, cluster, kind, bad, home):
        self.lab = lab = cluster.lab
        lab.write_cluster_files(ha_cf(cluster.names, initdead=60).replace("deadtime 1\n", "deadtime 4\n"), KEYS)
        lab.write_cib(EMPTY)
        machine = add_machine(lab, "remote") if bad == "remote" else None
        lab.boot()
        edit = r's#=/run/#=/dev/shm/#; /^journal() {/a echo "agent: $1" >>"${HA_LOGFILE:-/dev/null}" || exit 1'
        for node in lab.nodes.values():
            node.run(["sed", "-i", edit, "/usr/lib/ocf/resource.d/lab/Logged"])
        if lab.engine == "corosync" and kind == "log":  # Restore the default, which the lab overrides.
            for name in cluster.names:
                lab[name].run(["sed", "-i", "s/to_logfile: yes/to_logfile: no/", "/etc/corosync/corosync.conf"])
        self.disk = NodeDisk(lab, lab[bad], DIRECTORIES[kind])
        self.disk.mount()
        if machine:
            machine.launch()
        lab.start(cluster.names)
        cluster.wait("both are members", lambda seen: seen.idle and len(seen.members) == 2, on="node1")
        hosts = " ".join(lab.nodes)
        lab["node1"].run(
            ["crm", "-F", "--wait", "configure", "load", "update", "-"],
            stdin=f'primitive power stonith:fence_lab socket={lab.directory}/power pcmk_host_list="{hosts}"\n'
            f"primitive svc ocf:lab:Logged lab={lab.directory} op monitor interval=1s\n"
            f"location home svc 100: {home}\n"
            + (machine.lines() + "location next svc 50: remote\n" if machine else ""),
        )
        self.wait_for_service(home)

    def runs_on(self, name):
        return os.path.exists(f"/proc/{self.lab[name].pid}/root{MARKER}")

    def wait_for_service(self, name):
        self.lab.wait_for(f"svc runs on {name}", lambda: self.runs_on(name))

    def health(self, name):
        return self.lab[name].run(["crm", "cluster", "health"], check=False).stdout

    def fenced(self):
        return {name for _, _, name in self.lab.fencings}


EMPTY = (
    '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">'
    "<configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"
)


@pytest.mark.parametrize("role", ["active", "passive"])
@pytest.mark.parametrize("condition", CONDITIONS)
@pytest.mark.parametrize("kind", DIRECTORIES)
@pytest.mark.parametrize("setup", ["heartbeat", "corosync", "remote"])
def test_service_recovers_and_health_names_the_disk(make_cluster, setup, kind, condition, role):
    bad, engine = ("remote", None) if setup == "remote" else ("node1", setup)
    site = BadDiskCluster(make_cluster(2, start=False, engine=engine), kind, bad, bad if role == "active" else "node2")
    lab = site.lab
    executor = lab[bad].daemon_pids("lrmd")[0]
    with site.disk.fault(condition):
        if role == "active":
            lab[bad].run(["rm", MARKER])
        else:
            lab.power_cut("node2")
        site.wait_for_service(bad)
        health = " ".join(site.health("node2" if role == "active" else "node1").split())
        named = rf"{DIRECTORIES[kind]}\S* on {bad} is {condition}|{bad} cannot save configuration [^.]*{condition}"
        assert re.search(named, health, re.IGNORECASE), health
        assert site.runs_on(bad)
    assert site.fenced() == (set() if role == "active" else {"node2"})
    assert executor in lab[bad].daemon_pids("lrmd")
    stop = ["crm", "resource", "stop", "svc"]
    lab.wait_for("changes are accepted", lambda: lab["node1"].run(stop, check=False).returncode == 0)
    lab.wait_for("svc stops", lambda: not site.runs_on(bad))
    if setup != "remote":
        logged = ["grep", "-q", "agent: stop-end", "/var/log/ha-log"]
        lab.wait_for("the agent's message is logged", lambda: lab[bad].run(logged, check=False).returncode == 0)


def test_change_is_not_acknowledged_while_a_required_disk_is_stalled(make_cluster):
    site = BadDiskCluster(make_cluster(2, start=False), "cib", "node1", "node1")
    with site.disk.fault("stalled"):
        assert site.lab["node2"].run(["crm", "configure", "property", "batch-limit=7"], check=False).returncode
    assert site.runs_on("node1")
    assert not site.fenced()


@pytest.mark.parametrize(("kind", "condition"), [("run", "full"), ("log", "read-only"), ("cib", "read-only")])
def test_restarted_daemons_find_a_service_that_started_during_the_fault(make_cluster, kind, condition):
    site = BadDiskCluster(make_cluster(2, start=False), kind, "node1", "node2")
    lab = site.lab
    standby = ["crm_attribute", "-N", "node2", "-l", "reboot", "-n", "standby", "-v"]
    with site.disk.fault(condition):
        lab["node2"].run([*standby, "on"])
        site.wait_for_service("node1")
        lab["node2"].run(["crm_resource", "--wait"])
        lab["node1"].kill_daemon("lrmd")
        lab["node1"].kill_daemon("crmd")
        state = ["crmadmin", "-S", "node1"]
        lab.wait_for(
            "node1 has rejoined", lambda: re.search("S_NOT_DC|S_IDLE", lab["node1"].run(state, check=False).stdout)
        )
        lab["node2"].run([*standby, "off"])
        site.wait_for_service("node2")
        assert not site.runs_on("node1")
    assert not site.fenced()
