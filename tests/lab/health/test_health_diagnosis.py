"""`crm cluster health` and at most two further commands identify the cause of common faults.

The faults are injected, diagnosed and repaired in sequence in one cluster. night.txt and night_services.txt hold the
expected output. The actual output appears in the test failure, and is appended to the file that
PACEKEEPER_TRANSCRIPT names.
"""

import os
import re
import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab, available
from lab.namespaces.network import Bridge
from lab.namespaces.node import LabError, Node
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import KEYS, TestCluster, cib, ha_cf
from tests.seeds import FULL

pytestmark = [pytest.mark.lab, pytest.mark.timeout(600)]

STATE = "/var/lib/pacekeeper"
NIGHT = Path(__file__).parent.with_name("night.txt")
SERVICES = Path(__file__).parent.with_name("night_services.txt")


CUSTOM = "/usr/lib/ocf/resource.d/custom"
UNFIT = """\
primitive data ocf:pacekeeper:Filesystem device=/dev/vg0/data directory=/srv/data fstype=ext4
primitive mail ocf:pacekeeper:Dummy
primitive geo ocf:pacekeeper:Dummy
primitive db ocf:pacekeeper:Dummy
primitive cache ocf:pacekeeper:Dummy
primitive special ocf:custom:Special lab={lab}
location mail-1 mail -inf: node1
location mail-2 mail -inf: node2
location mail-3 mail -inf: node3
rsc_ticket geo-ticket siteA: geo
order db-first db cache
order cache-first cache db
"""


BY_SERVICES = """\
primitive www ocf:heartbeat:nginx configfile=/etc/web/nginx.conf op start timeout=60s op monitor interval=10s
primitive portal ocf:heartbeat:apache configfile=/etc/web/apache.conf op start timeout=10s op monitor interval=10s
primitive vip ocf:pacekeeper:IPaddr2 ip=172.16.20.200 cidr_netmask=16 run_arping=true
primitive stuck ocf:lab:Logged lab={lab} op stop timeout=3s
primitive broken ocf:lab:Logged lab={lab}
primitive twice ocf:lab:Logged lab={lab} op monitor interval=1s meta multiple-active=block
"""
LISTENS = "import socket, time; s = socket.create_server(('', 80)); print('ready', flush=True); time.sleep(3600)"


class TwoCables(Node):
    """A node with a second network, 10.5.0.0/24 on eth1."""

    second: Bridge | None = None

    def _boot(self) -> None:
        super()._boot()
        number = int(self.name[-1])
        if self.second is None:
            self.second = self._switch.second(create=number == 1)
        self.second.connect(f"q{number}", self.pid, "eth1", f"10.5.0.{number}", 24)

    def _clear(self) -> None:
        super()._clear()
        if self.second is not None:
            self.second.remove_port(f"q{self.name[-1]}")


class Night:
    """A cluster of three nodes, and what was printed."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.printed: list[str] = []
        self.expected = expectations(NIGHT.read_text())

    def fault(self, name: str, what: str = "") -> None:
        """Have an agent fail so from now on; empty: not any more."""
        path = self.lab.directory / "faults" / name
        if what:
            path.write_text(f"{what}\n")
        else:
            path.unlink()

    def settled(self, on: str = "node2") -> None:
        self.lab[on].run(["crm_resource", "--wait"])

    def back(self, name: str) -> None:
        """Have a node take part again."""
        if not self.lab[name].is_on:
            self.lab[name].boot()
        self.lab[name].start()
        self.lab.wait_for(f"{name} is online", lambda: f"{name}\tonline" in self.states())
        self.settled()

    def dies(self, name: str) -> None:
        """Have a resource of the lab's agent end by itself, and wait until the cluster has started it again."""
        before = len(starts(read(self.lab.journal), name))
        for node in self.lab.nodes.values():
            node.run(["rm", "-f", f"/run/Logged-{name}"])
        self.lab.wait_for(f"{name} runs again", lambda: len(starts(read(self.lab.journal), name)) > before)
        self.settled()

    def well_but(self, *known: str) -> None:
        """What was mended is not told any more; `known` are parts of the lines that are left."""
        seen = ""
        self.lab["node1"].run(["crm", "cluster", "fence-test"], check=False)
        known = (*known, " stalled for ")  # A busy test machine can stall for half of the short deadtime.

        def is_well() -> bool:
            nonlocal seen
            seen = self.lab["node1"].run(["crm", "cluster", "health", "--quiet"], check=False).stdout
            return not [line for line in seen.splitlines() if not any(part in line for part in known)]

        try:
            self.lab.wait_for("all is well", is_well)
        except LabError as error:
            raise AssertionError(f"still told:\n{seen}") from error

    def states(self) -> str:
        told = self.lab["node2"].run(["crm_node", "-l"], check=False).stdout
        return "\n".join("\t".join((line.split()[1], "online")) for line in told.splitlines() if "member" in line)

    def look(self, title: str) -> None:
        """Enter the commands that the transcript has for a fault, until they print what it has."""
        for node, command, lines in self.expected.pop(title):
            seen = ""

            def fits(node: str = node, command: str = command, lines: list[str] = lines) -> bool:
                nonlocal seen
                ran = self.lab[node].run(["sh", "-c", f"{command} 2>&1"], check=False)
                seen = ran.stdout
                return all(re.search(line, seen, re.MULTILINE) for line in lines)

            try:
                self.lab.wait_for(f"{title}: {command}", fits)
            except LabError as error:
                text = f"{title}\n{node}# {command}\n{seen}--- expected, among others\n"
                raise AssertionError(text + "\n".join(lines)) from error
            finally:
                self.printed.append(f"# {title}\n{node}# {command}\n{seen}")


def configure(lab: Lab, text: str) -> None:
    """Load a text although there are doubts about it, as somebody did by day."""
    file = lab.directory / "text.crm"
    file.write_text(text)
    lab["node1"].run(["crm", "-F", "configure", "load", "update", str(file)])


def expectations(text: str) -> dict[str, list[tuple[str, str, list[str]]]]:
    """By the title of each fault: the node, the command, and the lines that have to be there as expressions."""
    found: dict[str, list[tuple[str, str, list[str]]]] = {}
    for part in re.split(r"^# ", text, flags=re.MULTILINE)[1:]:
        title, *lines = part.rstrip("\n").split("\n")
        looks = found.setdefault(title, [])
        for line in lines:
            typed = re.fullmatch(r"(node\d)# (.*)", line)
            if typed:
                looks.append((typed[1], typed[2], []))
            elif line:
                looks[-1][2].append(f"^{'.*'.join(re.escape(piece) for piece in line.split('…'))}$")
    return found


@pytest.fixture
def night() -> Iterator[Night]:
    reason = available()
    if reason:
        pytest.skip(f"the lab cannot run here: {reason}")
    names = ["node1", "node2", "node3"]
    with Lab.create(names, kind=TwoCables) as lab:
        lab.write_cluster_files(ha_cf(names, extra="bcast eth1\n"), KEYS)
        lab.boot()
        for node in lab.nodes.values():
            node.run(["mount", "-t", "tmpfs", "-o", "size=4m,mode=750", "small", STATE])
            node.run(["mkdir", f"{STATE}/cib"])
            node.run(["tee", f"{STATE}/cib/cib.xml"], stdin=cib(lab, fencing=True, first="node1"))
        with closing(TestCluster(lab, names)) as cluster:
            lab.start()
            cluster.wait_running(on="node1")
        found = Night(lab)
        yield found
        if transcript := os.environ.get("PACEKEEPER_TRANSCRIPT"):
            with Path(transcript).open("a") as stream:
                stream.write("\n".join([*found.printed, ""]))


@pytest.mark.long(
    seconds=80,
    watches=("manage/health/findings/health.py", "manage/health/findings/health_finding", "tests/lab/night.txt"),
)
def test_health_and_its_suggested_commands_identify_each_fault(night: Night) -> None:
    lab, look, fault = night.lab, night.look, night.fault
    first, second = lab["node1"], lab["node2"]
    assert isinstance(second, TwoCables)
    assert second.second is not None

    second.second.set_port("q2", up=False)
    lab["node3"].run(["sh", "-c", f"cat /dev/zero >{STATE}/filler"], check=False)
    lab["node2"].run(["mount", "-o", "remount,ro", STATE])
    lab["node1"].run(["sed", "-i", "s/^warntime .*/warntime 600ms/", "/etc/ha.d/ha.cf"])
    look("A cable is pulled, a disk is full, one is read-only, and a file was changed")
    second.second.set_port("q2", up=True)
    lab["node3"].run(["rm", f"{STATE}/filler"])
    lab["node2"].run(["mount", "-o", "remount,rw", STATE])
    lab["node1"].run(["sed", "-i", "s/^warntime .*/warntime 500ms/", "/etc/ha.d/ha.cf"])

    fault("three.start", "1")
    lab["node1"].run(["crm", "resource", "restart", "three"], check=False)
    look("A service can't start anywhere, and another one needs it")
    fault("three.start")
    lab["node1"].run(["crm", "resource", "cleanup", "three"])
    night.settled()

    configure(lab, UNFIT.format(lab=lab.directory))
    first.run(["sh", "-c", f"mkdir -p {CUSTOM} && cp {CUSTOM}/../lab/Logged {CUSTOM}/Special"])
    first.run(["crm", "-F", "resource", "refresh", "special"], check=False)
    night.settled()
    look("A device, a ticket, an agent and any place for it: services that can't run as they were configured")
    added = [line.split()[1] for line in UNFIT.splitlines() if line.startswith("primitive")]
    first.run(["crm", "-F", "configure", "delete", *added])
    night.settled()

    for _ in range(3):
        night.dies("three")
    for line in ("maintenance on four", "node standby node3", "resource ban service node2"):
        first.run(["crm", *line.split()])
    second.kill_daemon("lrmd")
    look("A service dies again and again, a daemon was killed, and what was done by day is left")
    for line in ("maintenance off four", "node online node3", "resource clear service", "resource cleanup three"):
        first.run(["crm", *line.split()])
    night.settled()

    third = lab["node3"]
    third.stop()
    third.run(["sed", "-i", "s/a-secret-of-the-lab/another/", "/etc/ha.d/authkeys"])
    third.start()
    look("A node has another key than the others")
    third.stop()
    third.run(["sed", "-i", "s/another/a-secret-of-the-lab/", "/etc/ha.d/authkeys"])
    night.back("node3")
    night.well_but("lrmd on node2")

    fault("two.stop.node1", "1")
    lab["node2"].run(["crm", "node", "standby", "node1"])
    lab.wait_for("node1 is fenced", lambda: bool(lab.fencings))
    fault("two.stop.node1")
    look("A node was reset because a service could not be stopped")
    lab["node2"].run(["crm", "node", "online", "node1"])
    night.back("node1")
    look("It is back, and why it was reset is still to be found")

    lab.fencing_refused = "the switch has no power"
    lab.power_cut("node1")
    look("A node lost its power, and its fencing device does not work")
    lab.fencing_refused = ""
    look("The device works again, and the node is off")

    lab["node3"].stop()
    look("Too few nodes are left")
    look("The cluster does not run on this node")
    lab["node3"].run(["sed", "-i", 's/rsc_order id="then"/rsc_order idd="then"/', f"{STATE}/cib/cib.xml"])
    lab["node3"].start()
    look("A cib.xml that was edited by hand is not used")
    assert night.expected == {}


@pytest.mark.skipif(not FULL, reason="the words are tested without a cluster; this tries them with `./run test --full`")
@pytest.mark.skipif(not all(map(shutil.which, ("nginx", "apache2"))), reason="Debian: apt-get install nginx apache2")
def test_service_failures_without_fencing_are_reported_with_the_agents_reason(night: Night) -> None:
    lab, look, fault = night.lab, night.look, night.fault
    night.expected = expectations(SERVICES.read_text())
    first = lab["node1"]
    first.run(["crm", "configure", "property", "stonith-enabled=false"])
    lab.client.boot()
    lab.client.run(["ip", "address", "add", "172.16.20.200/16", "dev", "eth0"])
    for node in lab.nodes.values():
        node.run(["mkdir", "-p", "/etc/web"])
        node.run(["tee", "/etc/web/nginx.conf"], stdin="events {}\nhttp { server { listen 80; } }\n")
        mpm = "Include mods-available/mpm_event.load"
        node.run(["tee", "/etc/web/apache.conf"], stdin=f"ServerRoot /etc/apache2\n{mpm}\nLisen 8080\n")
        node.run(["sh", "-c", f'python3 -c "{LISTENS}" >/run/listens 2>&1 </dev/null &'])
        lab.wait_for("port 80 is taken", lambda node=node: node.run(["cat", "/run/listens"]).stdout == "ready\n")
    configure(lab, BY_SERVICES.format(lab=lab.directory))
    night.settled()
    fault("stuck.stop", "hang")
    fault("broken.stop", "1")
    for name in ("stuck", "broken"):
        first.run(["crm", "resource", "stop", name], check=False)
    for node in lab.nodes.values():
        node.run(["touch", "/run/Logged-twice"])
    first.run(["crm", "resource", "refresh", "twice"], check=False)
    night.settled()
    look("Services that do not start, do not stop, and run twice")

    fault("three.monitor", "hang")
    look("A monitor does not answer in time")
    fault("three.monitor")

    for other in ("node1", "node2"):
        lab.cut("node3", other)
    second = lab["node2"]
    assert isinstance(second, TwoCables)
    assert second.second is not None
    second.second.set_port("q3", up=False)
    look("A node is cut off")
    assert night.expected == {}
