"""Test failures and shutdowns with Debian's packaged services as systemd resources on two nodes."""

import re
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.soak.cluster import binaries
from tests.drivers.testbed.systemd_node import SystemdNode, unavailable
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.failover_readiness import assert_ready_to_fail_over

pytestmark = [pytest.mark.lab, pytest.mark.timeout(600)]

NAMES = ["node1", "node2"]
BOTH = "Online: [ node1 node2 ]"
VERSION = binaries().parent.name if binaries() else ""  # type: ignore[union-attr]
DATABASE = f"postgresql@{VERSION}-main"
UNITS = {"apache": "apache2", "nginx": "nginx", "haproxy": "haproxy", "redis": "redis-server", "db": DATABASE}
"""By resource."""
FILES = {
    "apache": "/etc/apache2/apache2.conf",
    "nginx": "/etc/nginx/nginx.conf",
    "haproxy": "/etc/haproxy/haproxy.cfg",
    "redis": "/etc/redis/redis.conf",
    "db": f"/etc/postgresql/{VERSION}/main/postgresql.conf",
}
"""What each can't start without."""
PREPARATION = f"""
echo 'Listen 8080' >/etc/apache2/ports.conf
printf '\\nlisten web\\n  bind *:8000\\n  server one 127.0.0.1:80\\n' >>/etc/haproxy/haproxy.cfg
echo 'fsync = off' >>{FILES["db"]}
"""
ANSWERS = {
    "apache": "curl -s -o /dev/null http://127.0.0.1:8080/",
    "nginx": "curl -s -o /dev/null http://127.0.0.1/",
    "haproxy": "curl -s -o /dev/null http://127.0.0.1:8000/",
    "redis": "redis-cli ping",
    "db": "runuser -u postgres -- psql -c 'select 1'",
}
HELD = "/bin/sh -c 'while [ -e /lab/held ]; do sleep 0.1; done'"
SLOW = f"[Service]\nExecStartPre={HELD}\nExecStop={HELD}\nTimeoutSec=infinity\n"
"""Starts and stops take as long as the test wants."""
CONFIGURATION = """\
property stonith-enabled=true
op_defaults timeout=100s
primitive power stonith:fence_lab params socket=/lab/power pcmk_host_list="node1 node2"
""" + "".join(
    f"primitive {name} systemd:{unit} op monitor interval=1s meta disposable-data=/var/lib/redis,/var/lib/postgresql\n"
    for name, unit in UNITS.items()
)


class Cluster:
    """Watched all the time: no unit may have processes on both nodes."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.twice: list[str] = []
        self._closing = threading.Event()
        self._watcher = threading.Thread(target=self._watch, name="units", daemon=True)
        self._watcher.start()

    def close(self) -> None:
        self._closing.set()
        self._watcher.join()

    def node(self, name: str) -> SystemdNode:
        node = self.lab[name]
        assert isinstance(node, SystemdNode)
        return node

    def where(self, resource: str) -> list[str]:
        """The nodes on which it has processes."""
        return self.lab.at_once(lambda node: self.node(node.name).runs(UNITS[resource]))

    def _watch(self) -> None:
        while not self._closing.wait(0.05):
            self.twice += [f"{each} on {nodes}" for each in UNITS if len(nodes := self.where(each)) > 1]

    def status(self) -> str:
        """What a node that is on says."""
        node = next(node for node in self.lab.nodes.values() if node.is_on)
        return node.run(["crm", "status"], check=False).stdout

    def wait_told(self, *words: str) -> None:
        """Until the status has all of these."""
        self.lab.wait_for(f"the status says {words}", lambda: all(word in self.status() for word in words))

    def wait_running(self, *nodes: str) -> dict[str, str]:
        """Until the status says that everything runs on one of these nodes; then it has to be so. Returns where."""
        told: dict[str, str] = {}

        def is_told() -> bool:
            said = self.status()
            told.update(re.findall(r"\* (\w+)\t\(systemd:\S+\):\t (.*)", said))
            places = {f"Started {node}" for node in nodes or NAMES}
            return set(UNITS) == set(told) and set(told.values()) <= places and "In Progress" not in said

        self.lab.wait_for(f"everything runs on {nodes}", is_told)
        found = {name: place.split()[-1] for name, place in told.items()}
        for name, node in found.items():
            assert self.where(name) == [node]
            answer = self.lab[node].run(["sh", "-c", ANSWERS[name]], check=False)
            assert answer.returncode == 0, f"{name} does not work on {node}: {answer.stderr}"
        return found

    def end(self, places: dict[str, str]) -> None:
        """Kill the main process of each of these resources."""
        for name, node in places.items():
            self.lab[node].run(["systemctl", "kill", "--kill-who=main", "--signal=KILL", UNITS[name]])


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    missing = [name for name, file in FILES.items() if not Path(file).exists()]
    if unavailable() or missing:
        pytest.skip(unavailable() or f"not installed, or without its usual configuration: {', '.join(missing)}")
    with Lab.create(NAMES, SystemdNode) as lab:
        lab.write_cluster_files(ha_cf(NAMES), KEYS)
        cluster = Cluster(lab)
        for name in NAMES:
            cluster.node(name).install_units({"nginx.service.d/slow.conf": SLOW})
        lab.boot()
        try:
            for node in lab.nodes.values():
                node.run(["sh", "-ec", PREPARATION])
            load = ["crm", "configure", "load", "update", "-"]
            first = lab["node1"]
            lab.wait_for("it is configured", lambda: not first.run(load, stdin=CONFIGURATION, check=False).returncode)
            cluster.wait_running()
            yield cluster
        finally:
            cluster.close()
        assert cluster.twice == []
        assert lab.fencings == []


def test_killed_services_are_restarted_by_the_cluster(cluster: Cluster) -> None:
    assert_ready_to_fail_over(cluster.lab["node1"])
    cluster.end(cluster.wait_running())
    cluster.wait_told(*(f"{unit}.service: the unit has failed" for unit in UNITS.values()))
    for name, node in cluster.wait_running().items():
        asked = cluster.lab[node].run(["systemctl", "show", UNITS[name], "-p", "NRestarts", "--value"]).stdout
        assert asked == "0\n", f"systemd has restarted {name}"
    cluster.lab["node1"].run(["crm", "-w", "resource", "cleanup"])


@pytest.mark.long(seconds=17, watches=("lrmd/systemd/",))
def test_services_that_cannot_start_fail_over(cluster: Cluster) -> None:
    cluster.wait_told(BOTH)
    places, first = cluster.wait_running(), cluster.lab["node1"]
    # Else the one that was there may not even be tried: nothing speaks for it once the service has ended.
    stay = "".join(f"location stay-{name} {name} 100: {node}\n" for name, node in places.items())
    first.run(["crm", "configure", "load", "update", "-"], stdin=stay)
    for name, node in places.items():
        spoil = ["systemctl", "mask", UNITS[name]] if name == "nginx" else ["mv", FILES[name], f"{FILES[name]}.away"]
        cluster.lab[node].run(spoil)
    cluster.end(places)
    cluster.wait_told("nginx.service: the unit is masked", "redis start on", "haproxy start on", "apache start on")
    moved = cluster.wait_running()
    assert all(moved[name] != node for name, node in places.items())
    for name, node in places.items():
        mend = ["systemctl", "unmask", UNITS[name]] if name == "nginx" else ["mv", f"{FILES[name]}.away", FILES[name]]
        cluster.lab[node].run(mend)
    first.run(["crm", "configure", "delete", *(f"stay-{name}" for name in places)])
    first.run(["crm", "-w", "resource", "cleanup"])


@pytest.mark.long(seconds=17, watches=("lrmd/systemd/",))
def test_cluster_waits_for_slow_starts_and_stops(cluster: Cluster) -> None:
    held = cluster.lab.directory / "held"
    cluster.wait_told(BOTH)
    node = cluster.wait_running()["nginx"]
    other = NAMES[1 - NAMES.index(node)]
    held.touch()
    moving = cluster.lab[node].spawn(["crm", "resource", "move", "nginx", other])
    cluster.wait_told(f"{node}: stopping nginx")
    assert cluster.where("nginx") == [node]
    held.unlink()
    moving.communicate()
    assert cluster.wait_running()["nginx"] == other

    held.touch()
    cluster.end({"nginx": other})
    cluster.wait_told(f"{other}: starting nginx")
    held.unlink()
    assert cluster.wait_running()["nginx"] == other
    cluster.lab[node].run(["crm", "resource", "clear", "nginx"])


def test_nodes_reboot_and_shut_down_cleanly(cluster: Cluster) -> None:
    one, other = cluster.node("node1"), cluster.node("node2")
    one.run(["systemctl", "reboot"], check=False)
    one.wait_off()
    cluster.wait_running("node2")
    one.boot()
    cluster.wait_told(BOTH)
    other.run(["systemctl", "poweroff"], check=False)
    other.wait_off()
    cluster.wait_running("node1")
    other.boot()  # for the test that comes next, whichever that is
