"""Crashes are detected at once, and restarts are not failures. The monitor interval is an hour."""

import os
import re
from contextlib import closing

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.waiting import wait_for
from tests.drivers.postgresql.cluster import Database, cluster, missing
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable
from tests.lab.remote_nodes.test_remote_nodes import RemoteCluster

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")]
needs_nginx = pytest.mark.skipif(not os.path.exists("/usr/sbin/nginx"), reason="nginx is not installed")

WATCHES = ("lrmd/immediate_monitors.py", "lrmd/target_watcher.py", "lrmd/watch_lines.py", "ocf/lib/watch.py")
MONITOR = "op monitor interval=1h timeout=100s op start timeout=100s op stop timeout=100s"
UNITS = {
    "part.service": "[Unit]\nPartOf=all.service\n[Service]\nExecStart=/bin/sleep infinity\nRestart=always\n",
    "all.service": "[Unit]\nWants=part.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
}
KILL_NGINX = "kill -KILL -$(ps -o pgid= $pid | tr -d ' ')"
UPGRADE_NGINX = "/etc/init.d/nginx upgrade"


class Service:
    """A resource on the node whose shell is `shell`. The command `find_pid` prints its main process."""

    def __init__(self, shell, name, find_pid):
        self.shell, self.name, self.find_pid = shell, name, find_pid

    def watched_pid(self):
        """Return the main process's pid if the executor has a pidfd for it."""
        pid = self.shell(self.find_pid)
        held = self.shell("grep -h ^Pid: /proc/$(cat /run/*/lrmd.lock)/fdinfo/*").split()
        return pid if pid in held else ""

    def failures_after(self, command):
        """Run a command that ends the main process, and return the fail count once a successor is watched."""
        wait_for("the process is watched", self.watched_pid)
        pid = self.shell(self.find_pid)
        self.shell(f"pid={pid}; {command}")
        wait_for(f"a new process is watched after {command}", lambda: self.watched_pid() not in ("", pid))
        return fail_count(self.shell, self.name)


def fail_count(shell, name):
    status = shell("crm_resource --wait; cibadmin -Q -o status")
    assert "lrm_rsc_op" in status
    return sum(map(int, re.findall(rf'name="fail-count-{name}#[^"]*" value="(\w+)"', status)))


@pytest.fixture
def shell(tmp_path):
    with closing(Machine(tmp_path, UNITS)) as machine:
        machine.boot()
        machine.configure("property stonith-enabled=false")
        yield lambda line: machine.run("sh", "-c", line).stdout.strip()
        assert "Traceback" not in (tmp_path / "ha-log").read_text()


@needs_nginx
@pytest.mark.long(seconds=55, watches=(*WATCHES, "lrmd/systemd/"))
def test_systemd_units(shell):
    shell(f"crm -Fw configure primitive web systemd:nginx {MONITOR}")
    web = Service(shell, "web", "cat /run/nginx.pid")
    assert web.failures_after("systemctl reload nginx; systemctl restart nginx") == 0
    assert web.failures_after(UPGRADE_NGINX) == 0
    assert web.failures_after("systemctl stop nginx; sleep 2; systemctl start nginx") == 0
    assert web.failures_after(KILL_NGINX) == 1
    assert web.failures_after("kill $pid") == 2

    shell(f"systemctl start all; crm -Fw configure primitive all systemd:all {MONITOR}")
    umbrella = Service(shell, "all", "systemctl show --value -p MainPID part")
    assert umbrella.failures_after("kill -KILL $pid") == 1  # An adopted unit keeps its Restart= setting.
    assert umbrella.failures_after("systemctl restart part") == 1
    assert umbrella.failures_after("kill -KILL $pid") == 2


@needs_nginx
@pytest.mark.long(seconds=55, watches=(*WATCHES, "ocf/lib/web_server.py"))
def test_nginx_agent(shell):
    shell(f"crm -Fw configure primitive web ocf:pacekeeper:nginx {MONITOR}")
    web = Service(shell, "web", "cat /run/nginx.pid")
    restart = "kill $pid; while [ -e /proc/$pid ]; do sleep 0.01; done; sleep {}; /usr/sbin/nginx"
    assert web.failures_after(f"crm resource reload web; {UPGRADE_NGINX}") == 0
    assert web.failures_after(KILL_NGINX) == 1
    assert web.failures_after(restart.format(0.1)) == 1
    assert web.failures_after("kill $pid") == 2
    for pause, resume in (("unmanage web", "manage web"), ("maintenance web on", "maintenance web off")):
        assert web.failures_after(f"crm -w resource {pause}; {restart.format(3)}; crm resource {resume}") == 2


@pytest.mark.long(seconds=15, watches=(*WATCHES, "ocf/lib/network_reconfiguration.py", "ocf/IPaddr2.py", "ocf/vmac.py"))
def test_addresses_and_interfaces(shell):
    configure = "ip address add 192.0.2.1/24 dev v0"
    shell(f"ip link add v0 up type veth peer v1; ip link set v1 up; {configure}")
    shell("ip netns add inner; ip link add w0 up type veth peer w1 netns inner; ip -n inner link set w1 up")
    cases = {
        "four": ("IPaddr2 ip=192.0.2.9", f"ip -4 address flush dev v0; sleep 1; {configure}"),
        "six": ("IPaddr2 ip=2001:db8::9 nic=v0 cidr_netmask=64 nodad=1", "ip address del 2001:db8::9/64 dev v0"),
        "inner": (
            "IPaddr2 ip=198.51.100.9 nic=w1 cidr_netmask=24 network_namespace=inner",
            "ip -n inner address flush dev w1",
        ),
        "mac": ("vmac nic=v0 name=m0 mac=00:00:5e:00:01:07 check=false", "ip link del m0"),
    }
    for name, (agent, removal) in cases.items():
        shell(f"crm -Fw configure primitive {name} ocf:pacekeeper:{agent} {MONITOR}; {removal}")
        wait_for(f"{name} has failed", lambda name=name: fail_count(shell, name))
    assert [fail_count(shell, name) for name in cases] == [1] * len(cases)
    assert shell("crm_mon -1").count("Started node1") == len(cases)


@pytest.mark.long(seconds=50, watches=(*WATCHES, "ocf/postgresql.py"))
@pytest.mark.skipif(bool(missing()), reason=missing() or "-")
def test_postgresql_crash_counts_once_and_a_switchover_does_not_count():
    with cluster(2) as lab, closing(Database(lab)) as database:

        def shell(line):
            return lab["node2"].run(["sh", "-c", line], check=False).stdout.strip()

        database.create()
        database.switch_over(database.wait_until_redundant(), "node2")
        assert (database.wait_until_redundant(), fail_count(shell, "db")) == ("node2", 0)
        primary = Service(shell, "db", f"head -1 {shell('crm_resource -r db -g pgdata')}/postmaster.pid")
        assert primary.failures_after("kill -KILL $pid") == 1
        database.wait_until_redundant()
        assert not database.violations()


def job_on_remote_node(site):
    site.begin(fencing=True)
    site.configure(
        f"primitive job ocf:pacekeeper:anything binfile=/bin/sleep cmdline_options=infinity {MONITOR}\nclone jobs job\n"
    )
    site.here("crm_resource --wait")
    return Service(lambda line: site.there(line, check=False).stdout.strip(), "job", "cat /run/anything_job.pid")


@pytest.mark.long(seconds=25, watches=WATCHES)
@pytest.mark.both_engines(seconds=25)
def test_remote_node_opt_out_and_executor_restart():
    with Lab.create(["node1", "node2"]) as lab, closing((site := RemoteCluster(lab)).cluster):
        job = job_on_remote_node(site)
        pid = job.watched_pid()
        site.here("crm -w resource meta jobs set immediate-monitor false")
        assert (job.shell(job.find_pid), job.watched_pid()) == (pid, "")
        site.here("crm -w resource meta jobs delete immediate-monitor")
        assert job.watched_pid() == pid
        site.machine.node.kill_daemon("lrmd")
        assert job.failures_after("kill -KILL $pid") == 1
