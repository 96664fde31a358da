"""Test remote and guest nodes with real daemons and connections, including each way in which they can fail."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from lab.namespaces.lab import Lab, available
from tests.drivers.testbed import bmcs
from tests.drivers.testbed.journal import double_starts, read
from tests.drivers.testbed.remote_nodes import add_machine
from tests.drivers.testbed.systemd_node import PATH, SystemdNode, unavailable
from tests.lab.conftest import TestCluster, ha_cf
from tests.lab.operation.test_live_migration import AGENT, Hosts
from tests.run import ROOT

pytestmark = pytest.mark.lab

WAIT_S = 60
START = "op start timeout=5s"
"""So long each member tries a machine that was fenced."""
SHELL = ("remoted/", "crmd/daemon/remote_node_")
CORES = ("crmd/member/remote_connections.py", "crmd/dc/remote/", "crmd/dc/remote_lifecycle/")
KEYS = f"auth 1\n1 aes256-gcm {'5a' * 32}\n"


class RemoteCluster:
    """Members, and the machine db7, which the service `web` prefers."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.members = lab, list(lab.nodes)
        self.cluster = TestCluster(lab, self.members)
        lab.write_cluster_files(ha_cf(self.members), KEYS)
        self.machine = add_machine(lab, "db7")

    def begin(self, *, fencing: bool) -> None:
        lab, hosts = self.lab, " ".join(self.lab.nodes)
        lab.boot()
        lab.start(self.members)
        self.machine.start()
        self.wait("the members have met", lambda sight: sight.idle and len(sight.members) == len(self.members))
        power = f'primitive power stonith:fence_lab params socket={lab.directory}/power pcmk_host_list="{hosts}"'
        self.configure(
            f"property stonith-enabled={str(fencing).lower()}\n{power if fencing else ''}\n{self.machine.lines(START)}"
        )
        self.placed(db7=tuple(self.members))
        self.configure(
            f"primitive web ocf:lab:Logged params lab={lab.directory} op monitor interval=1s\n"
            f"location web-there web 100: db7\nlocation held db7 50: {self.members[-1]}\n"
        )
        self.placed(web="db7", db7=self.members[-1])

    def configure(self, lines: str) -> None:
        self.lab["node1"].run(["crm", "-F", "configure", "load", "update", "-"], stdin=lines)

    def wait(self, what, condition) -> None:
        observer = self.cluster.observer("node1")
        try:
            self.lab.wait_for(what, lambda: any(map(condition, observer.samples()[-1:])), WAIT_S)
        except BaseException as error:
            error.add_note(f"{observer.samples()[-1:]}\n--- log of db7\n{self.machine.log()[-4000:]}")
            raise

    def placed(self, **where: str | tuple[str | None, ...] | None) -> None:
        """Wait until the cluster is idle, with each resource on that node or one of those."""
        wanted = {name: nodes if isinstance(nodes, tuple) else (nodes,) for name, nodes in where.items()}
        self.wait(
            f"{where}",
            lambda sight: sight.idle and all(sight.placements.get(name) in nodes for name, nodes in wanted.items()),
        )

    def story(self, resource: str = "web") -> list[str]:
        """Its starts and stops, and all power cuts."""
        lines = [line for line in read(self.lab.journal) if line.resource in (resource, "-")]
        return [f"{line.node} {line.what.removesuffix('-end')}" for line in lines if not line.what.endswith("-begin")]

    def fenced(self) -> list[str]:
        return [name for _, _, name in self.lab.fencings]

    def there(self, line: str, check: bool = True):
        return self.machine.node.run(["sh", "-c", line], check=check, timeout=WAIT_S)

    def here(self, line: str) -> str:
        return self.lab["node1"].run(["sh", "-c", line], timeout=WAIT_S).stdout.strip()


@pytest.fixture
def make_site() -> Iterator:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with ExitStack() as stack:
        made = []

        def make(count: int = 2, *, fencing: bool = True) -> RemoteCluster:
            lab = stack.enter_context(Lab.create([f"node{number}" for number in range(1, count + 1)]))
            site = RemoteCluster(lab)
            stack.callback(site.cluster.close)
            site.begin(fencing=fencing)
            made.append(site)
            return site

        yield make
        for site in made:
            assert double_starts(read(site.lab.journal)) == []
            logs = [site.machine.log(), *(site.lab[name].file("/var/log/ha-log").read_text() for name in site.members)]
            assert [log for log in logs if "Traceback" in log] == []


@pytest.mark.long(seconds=35, watches=(*SHELL, *CORES))
@pytest.mark.both_engines(seconds=40)
def test_service_survives_link_member_and_executor_failures_until_its_node_is_lost(make_site):
    site = make_site(3)
    lab = site.lab
    assert site.story() == ["db7 start"]

    site.machine.node.kill_daemon("lrmd")
    lab.wait_for("another executor", lambda: "[process.died" in site.machine.log(), WAIT_S)
    lab.cut("node3", "db7")
    site.placed(web="db7", db7=("node1", "node2"))
    assert (site.story(), site.fenced()) == (["db7 start"], [])

    lab.heal()
    site.configure("location held db7 50: node2")
    site.placed(web="db7", db7="node2")
    lab.power_cut("node2")
    site.placed(web="db7", db7=("node1", "node3"))
    assert [line for line in site.story() if "node2" not in line] == ["db7 start"]
    assert site.fenced() == ["node2"]

    site.machine.node.unplug()
    site.placed(web=("node1", "node3"))
    assert site.fenced() == ["node2", "db7"]
    assert [line for line in site.story() if "node2" not in line][:2] == ["db7 start", "db7 power-off"]


@pytest.mark.long(seconds=40, watches=CORES)
@pytest.mark.both_engines(seconds=50)
def test_outages_that_hide_the_bmc_do_not_reset_the_remote_node(make_site):
    if bmcs.missing() or not shutil.which("fence_ipmilan", path="/usr/sbin"):
        pytest.skip("needs Debian's fence-agents and openipmi")
    site = make_site(3)
    lab = site.lab

    def logged(text):
        return sum(lab[name].file("/var/log/ha-log").read_text().count(text) for name in site.members)

    with bmcs.simulated_bmcs(lab, ["db7"]) as devices:
        bmc = devices["db7"]
        site.configure(
            f"primitive bmc stonith:fence_ipmilan ip={bmc.address} {bmcs.LOGIN} pcmk_host_list=db7\n"
            "fencing_topology db7: bmc\nlocation web-there web inf: db7\n"
        )
        site.placed(bmc=tuple(site.members))

        site.machine.node.unplug()
        lab.device_host.unplug()
        lab.wait_for("fencing is requested", lambda: logged("Fencing of db7 requested"), WAIT_S)
        lab.device_host.plug()
        site.machine.node.plug()
        lab.wait_for("fencing is withdrawn", lambda: logged("Fencing of db7 was cancelled"), WAIT_S)
        site.here("crm_resource --wait")

        with lab.switch_outage():
            lab.wait_for("the connection has failed again", lambda: logged("[remote.lost") > 1, WAIT_S)
        lab.wait_for("db7 has answered again", lambda: logged("[remote.answered") > 1, WAIT_S)
        site.placed(web="db7", db7="node3", bmc=tuple(site.members))
        assert (site.story(), bmc.commands) == (["db7 start"], [])


@pytest.mark.long(seconds=20, watches=CORES)
def test_the_manuals_vpn_fails_over_without_disturbing_the_remote_node(make_site):
    site = make_site(3)
    section = (ROOT / "docs/user/remote-nodes.md").read_text().partition("### Connections that depend on")[2]
    example = section.partition("```crm\n")[2].partition("```")[0]
    assert "vpn db7" in example
    site.configure(f"primitive vpn ocf:lab:Logged params lab={site.lab.directory}\nlocation l vpn 50: node3\n{example}")
    site.placed(vpn="node3")

    site.lab.power_cut("node3")

    site.placed(web="db7", db7=("node1", "node2"), vpn=("node1", "node2"))
    assert ([line for line in site.story() if "node3" not in line], site.fenced()) == (["db7 start"], ["node3"])


@pytest.mark.long(seconds=70, watches=("pengine/status/migration_history.py", "crmd/recorded/remote_node_states.py"))
def test_without_fencing_a_guest_waits_until_its_lost_target_is_confirmed_down(make_site, tmp_path):
    site = make_site(fencing=False)
    (tmp_path / "Guest").write_text(AGENT)
    site.lab.install_script(tmp_path / "Guest", "/usr/lib/ocf/resource.d/lab/Guest")
    hosts = Hosts(site.lab)
    hosts.configure(
        f"primitive guest ocf:lab:Guest params room={hosts.room} meta allow-migrate=true\nlocation l guest 9: node1"
    )
    assert hosts.where() == "node1"
    (hosts.room / "hold").touch()
    hosts.move("db7")
    site.lab.wait_for("the migration begins", lambda: "migrate_to node1" in hosts.journal())

    site.lab.power_cut("db7")
    (hosts.room / "hold").unlink()

    site.lab.wait_for("the lease expires", lambda: site.story()[-1] != "db7 power-off", 2 * WAIT_S)
    site.placed(web=("node1", "node2"))
    for command in ("crm explain guest", "crm cluster health || true", "crm_resource --why -r guest"):
        advice = site.here(command)
        assert "stonith_admin --confirm" in advice
        assert "crm resource manage" not in advice
    assert hosts.journal() == ["start node1", "migrate_to node1"]
    (hosts.room / "on-db7").unlink()
    hosts.run("stonith_admin --confirm=db7")
    site.lab.wait_for("the guest is restarted", (hosts.room / "on-node1").exists)


def test_remote_node_leaves_cleanly_and_rejoins(make_site):
    site = make_site()
    site.there("attrd_updater --private -n lsn -U 12")
    site.machine.stop(WAIT_S)
    site.placed(web=("node1", "node2"))
    assert site.story()[:2] == ["db7 start", "db7 stop"]
    assert [command for _, command in site.machine.node.processes() if command] == []

    site.machine.start()
    site.placed(web="db7")
    assert site.fenced() == []
    # The value went with the machine. A node that saw it go still knows the name.
    forgotten = site.there("attrd_updater -Q -n lsn", check=False)
    assert (forgotten.returncode, forgotten.stdout) in ((0, 'name="lsn" host="db7" value=""\n'), (78, ""))
    assert "Failed" not in site.here("crm_mon -1")


@pytest.mark.long(seconds=45, watches=(*SHELL, *CORES))
def test_without_fencing_an_isolated_remote_node_stops_its_services_before_failover(make_site):
    site = make_site(fencing=False)
    site.configure("primitive db Stateful\nlocation db-there db 100: db7\norder last Optional: web db")
    site.placed(db="db7")
    site.machine.node.unplug()
    site.placed(web=("node1", "node2"))
    assert site.story()[:2] == ["db7 start", "db7 stop"]


@pytest.mark.long(seconds=15, watches=SHELL)
def test_killed_remote_daemon_leaves_no_resource_unmonitored(make_site):
    site = make_site()
    site.machine.node.kill_daemon("remoted")
    site.machine.start()
    site.lab.wait_for("it runs again", lambda: site.story()[1:] and site.story()[-1].endswith("start"), WAIT_S)
    site.placed(web="db7")
    assert (site.story()[:2], site.fenced()) == (["db7 start", "db7 stop"], [])


def test_tools_on_a_remote_node_have_only_the_permissions_that_agents_need(make_site):
    site = make_site()
    site.configure(
        "primitive db Stateful op monitor interval=2s role=Promoted op monitor interval=3s\n"
        "clone dbs db meta promotable=true\nlocation lead dbs rule role=Promoted 1000: #uname eq db7\n"
        "primitive other Dummy params fake=shown meta target-role=Stopped db_password=hunter2\n"
    )
    site.lab.wait_for("db7 is promoted", lambda: "Promoted: [ db7 ]" in site.there("crm_mon -1").stdout, WAIT_S)
    for line, said in {
        "crm_node -n": "db7",
        "crm_node -l | cut -d' ' -f2 | xargs": "node1 node2",
        "crm_attribute -l reboot -n mood -v good && crm_attribute -N db7 -l reboot -n mood -Gq": "good",
        "crm_attribute -l forever -n rack -v 7 && crm_attribute -N db7 -l forever -n rack -Gq": "7",
        "crm_attribute -N node1 -l reboot -n lag -v 3 && crm_attribute -N node1 -l reboot -n lag -Gq": "3",
        "attrd_updater -p -n lsn -U 12 && attrd_updater -Q -n lsn": 'name="lsn" host="db7" value="12"',
        "crm_resource -r web --locate": "resource web is running on: db7",
        "crm_resource -r other -g fake": "shown",
        "crm_resource -r other --meta -g db_password": "******",
        "crm_resource -r web --cleanup >/dev/null && crm_resource -r web --refresh -N db7 >/dev/null": "",
        "cibadmin -Q | grep -c hunter2; cibadmin -Q --xpath '//*[@value=\"hunter2\"]' 2>/dev/null; true": "0",
    }.items():
        assert site.there(line).stdout.strip() == said, line
    before = site.here("cibadmin -Q -o configuration")
    for line in (
        "crm_attribute -l forever -n certificate -v 00",
        "crm_attribute -N node1 -l forever -n standby -v on",
        "crm_attribute -N node1 -l reboot -n terminate -v true",
        "crm_attribute -n stonith-enabled -v false",
        "crm_resource -r web --meta -p target-role -v Stopped",
        "crm_resource -r web --refresh -N node1",
        "crm configure primitive more Dummy",
        "stonith_admin --reboot node1",
        "stonith_admin --confirm node1",
    ):
        refused = site.there(line, check=False)
        assert refused.returncode, line
        assert "tools on the remote node db7 may not" in refused.stderr, line
    assert (site.here("cibadmin -Q -o configuration"), site.fenced()) == (before, [])

    asking = site.machine.node.spawn(["sh", "-ec", "until [ -e /run/enough ]; do attrd_updater -n busy -U 1; done"])
    site.lab.power_cut("node2")
    site.placed(web="db7", db7="node1")
    site.there("touch /run/enough")
    assert (asking.communicate(timeout=WAIT_S)[1], asking.returncode) == ("", 0)


@pytest.mark.long(seconds=10, watches=(*SHELL, "ipc/access/secret_files.py"))
def test_secret_is_on_a_remote_node_only_while_its_resource_runs_there(make_site):
    site = make_site()
    site.here("crm -w resource stop web")
    site.here(f"crm resource secret web set lab {site.lab.directory}")
    assert 'value="lrm://"' in site.here("cibadmin -Q -o resources")
    site.here("crm -w resource start web")
    assert site.story() == ["db7 start", "db7 stop", "db7 start"]
    assert (
        site.there("stat -c %a /run/pacekeeper/secrets/web/lab; grep -rl lab- /var/lib/pacekeeper; true").stdout
        == "600\n"
    )

    site.here("crm -w node standby db7")
    site.placed(web=("node1", "node2"))
    assert site.there("ls -A /run/pacekeeper/secrets").stdout == ""


@pytest.mark.long(seconds=10, watches=(*SHELL, *CORES))
def test_remote_node_with_a_wrong_certificate_is_reported_and_not_fenced(make_site):
    site = make_site()
    other = add_machine(site.lab, "db8")
    other.boot()
    other.start()
    site.configure(other.lines().replace(other.fingerprint, "0" * 64))
    site.lab.wait_for(
        "the error is shown", lambda: "certificate that does not belong to db8" in site.here("crm status"), WAIT_S
    )
    assert "now controls this remote node" not in other.log()

    site.here(f"crm node attribute db8 set certificate {other.fingerprint}")
    site.placed(db8=("node1", "node2"))
    assert site.fenced() == []


@pytest.mark.long(seconds=25, watches=(*SHELL, *CORES))
def test_guest_is_fenced_by_a_restart_and_fails_over_when_its_host_is_lost(make_site):
    site = make_site()
    lab, guest = site.lab, add_machine(site.lab, "guest1")
    for name in site.members:
        shutil.copy(ROOT / "lab/namespaces/agents/Guest", f"/proc/{lab[name].pid}/root/usr/lib/ocf/resource.d/lab")
    site.configure(
        f"{guest.entry()}\n"
        f"primitive vm ocf:lab:Guest params lab={lab.directory} guest=guest1 python={guest.node.commands}/python "
        "meta remote-node=guest1 remote-addr=10.99.0.2 op monitor interval=30s\n"
        "location vm-there vm 100: node2\nlocation vm-not vm -inf: db7\n"
    )
    site.placed(vm="node2", guest1="node2")
    site.configure(
        "primitive inner Stateful\nclone inners inner meta promotable=true\n"
        "location only inners rule -inf: #uname ne guest1\n"
    )
    site.configure(f"primitive app ocf:lab:Logged params lab={lab.directory} meta target-role=Stopped")
    site.configure("location app-there app rule -inf: #uname ne guest1")
    site.here("crm -w resource start app")
    site.placed(app="guest1")
    lab.wait_for("it is promoted", lambda: "Promoted: [ guest1 ]" in site.here("crm_mon -1"), WAIT_S)

    lab["node2"].run(["ip", "link", "set", "host0", "down"])
    lab.wait_for("it runs again", lambda: len(site.story("app")) == 3, WAIT_S)
    assert (site.story("app"), site.fenced()) == (["guest1 start", "guest1 power-off", "guest1 start"], [])
    site.placed(vm="node2", app="guest1")

    lab.power_cut("node2")
    lab.note("0 guest1 - power-off")
    site.placed(vm="node1", guest1="node1", app="guest1")
    assert (site.story("app")[-1], site.fenced()) == ("guest1 start", ["node2"])


@pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")
@pytest.mark.long(seconds=20, watches=SHELL)
def test_remote_node_runs_a_systemd_unit_and_leaves_cleanly_at_shutdown(make_site):
    site = make_site()
    machine = add_machine(site.lab, "db8", SystemdNode)
    node, unit = machine.node, "pacekeeper-remoted.service"
    node.install_units(
        {
            "heartbeat.service": None,
            "multi-user.target": f"[Unit]\nRequires=basic.target\nAfter=basic.target\nWants={unit}\n",
            unit: (ROOT / "remoted" / unit).read_text(),
            f"{unit}.d/path.conf": f"[Service]\nEnvironment=PATH={PATH}\n",
            "shop.service": "[Service]\nExecStart=/bin/sleep infinity\n"
            "ExecStopPost=/bin/sh -c 'echo 0 db8 shop stop-end >>/lab/journal'\n",
        }
    )
    machine.boot()
    site.lab.wait_for("it listens", lambda: "waiting for the cluster" in machine.log(), WAIT_S)
    site.configure(
        f"{machine.lines()}primitive shop systemd:shop op monitor interval=1s\n"
        "location shop-there shop resource-discovery=never rule -inf: #uname ne db8\n"
    )
    site.placed(shop="db8")
    assert node.runs("shop")

    node.run(["systemctl", "kill", "shop"])
    site.lab.wait_for(
        "it is recovered", lambda: "fail-count=1" in site.here("crm_mon -1f") and node.runs("shop"), WAIT_S
    )
    site.placed(shop="db8")
    node.run(["systemctl", "poweroff"], check=False)
    site.lab.wait_for("it is off", lambda: not node.is_on, WAIT_S)
    site.placed(shop=None, db8=None)
    assert ("has left the cluster" in machine.log(), site.fenced()) == (True, [])


@pytest.mark.long(seconds=25, watches=CORES)
def test_resource_in_maintenance_stays_on_its_node_while_the_connection_is_stopped(make_site):
    site = make_site(fencing=False)
    site.here("crm -w node maintenance db7")

    site.here("crm -w resource stop db7")
    site.here("crm -w resource refresh web")
    site.placed(db7=None)

    site.here("crm -w resource start db7")
    site.here("crm -w node ready db7")
    site.placed(web="db7")
    assert site.story() == ["db7 start"]


@pytest.mark.long(seconds=25, watches=("pengine/transition/probes.py",))
def test_refresh_finds_running_resources_although_startup_probes_are_disabled(make_site):
    site = make_site()
    site.configure("primitive pool Dummy\nclone pools pool\nproperty enable-startup-probes=false\n")
    site.here("crm_resource --wait")

    site.here("crm -w resource refresh")

    site.placed(web="db7")
    assert site.story() == ["db7 start"]
    assert site.here("cibadmin -Q -o status").count('operation_key="pool_start_0"') == 0
    assert site.here("crm_resource -W -r pools").count("is running on") == len(site.lab.nodes)
