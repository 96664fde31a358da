"""The shell, the REST API, the metrics and the alerts agree about a service in each of its states."""

import csv
import json
import re
import shutil
from collections.abc import Iterator
from contextlib import closing

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab.conftest import TestCluster, cib, ha_cf
from tests.lab.consoles import PORT
from tests.lab.health.test_health_diagnosis import configure

pytestmark = [pytest.mark.lab, pytest.mark.timeout(600)]

KEYS = f"auth 1\n1 aes256-gcm {'5a' * 32}\n"
NAMES = ["node1", "node2", "node3"]
TELL = '#!/bin/sh\necho "$CRM_alert_state $CRM_alert_service $CRM_alert_service_state" >>"$CRM_alert_recipient"\n'
HERE = "node3"
DISKS = """
mount -t tmpfs tmpfs /etc/default; mount -t tmpfs tmpfs /sys/module; mount -t tmpfs tmpfs /usr/local/sbin
mkdir -p /sys/module/drbd /run/drbd/splitbrain; touch /run/drbd/splitbrain/drbd-split-brain-detected-shop-data-0
cat >/run/drbd/status; printf '#!/bin/sh\\ncat /run/drbd/status\\n' >/usr/local/sbin/drbdsetup
chmod +x /usr/local/sbin/drbdsetup
echo "SBD_DEVICE=\\"$0;/dev/gone\\"" >/etc/default/sbd
! command -v sbd || sbd -1 7 -4 14 -d "$0" create
"""
"""sbd is the real one. DRBD 9 is in no kernel of Debian's: what it would say is given."""
VOLUME = {"volume": 0, "disk-state": "UpToDate", "quorum": True, "read": 1, "written": 2**40, "al-writes": 3}
AT_PEER = {"volume": 0, "peer-disk-state": "Inconsistent", "percent-in-sync": 99.25, "received": 7, "sent": 8}
PEER = {"peer-node-id": 1, "peer-role": "Secondary", "peer_devices": [{**AT_PEER, "pending": 9, "unacked": 10}]}
DRBD = [
    {"name": "shop-data", "role": "Primary", "connections": [PEER], "devices": [{**VOLUME, "bm-writes": 4}]},
    {"name": "alone", "role": "Secondary", "devices": [{**VOLUME, "upper-pending": 5, "lower-pending": 6}]},
]


class Doors:
    """Those of one node, and a client that looks for itself."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.node = lab, lab[HERE]

    def open_console(self) -> None:
        self.node.run(["sh", "-c", f"pacekeeper console --port {PORT} --user nobody >/var/log/console 2>&1 &"])
        self.lab.wait_for("the console is there", self.node.directories().console_socket.exists)
        word = self.node.run(["crm", "console", "open"]).stdout.strip().rpartition("/")[2]
        self.web(f"/enter/{word}")

    def web(self, path: str) -> str:
        jar = ("-b", "/run/jar", "-c", "/run/jar")
        return self.node.run(["curl", "-sSkL", *jar, f"https://localhost:{PORT}{path}"]).stdout

    def crm(self, *words: str) -> tuple[int, str]:
        ran = self.node.run(["crm", *words], check=False)
        return ran.returncode, ran.stdout + ran.stderr

    def assert_healthy(self) -> None:
        """Ignore stalls, which a busy test machine can cause with the short deadtime."""
        assert self.crm("cluster", "fence-test")[0] == 0
        code, output = self.crm("cluster", "health", "--quiet")
        assert (code, [line for line in output.splitlines() if " stalled for " not in line]) == (0, [])

    def fault(self, name: str, what: str = "") -> None:
        path = self.lab.directory / "faults" / name
        if what:
            path.write_text(f"{what}\n")
        else:
            path.unlink()

    def is_served(self) -> bool:
        """As its clients find it."""
        both = ["test", "-e", "/run/Logged-one", "-a", "-e", "/run/Logged-two"]
        return any(node.is_on and not node.run(both, check=False).returncode for node in self.lab.nodes.values())

    def answers(self) -> dict[str, tuple[str, str]]:
        """By door: the number of a state, and that of the service in it."""

        def of(told: dict, number: str) -> tuple[str, str]:
            return number, next(each["state"] for each in told["services"] if each["name"] == "service")

        status = json.loads(self.node.run(["crm", "status", "json"]).stdout)
        api = json.loads(self.web("/api/v1/services"))
        metrics = self.web("/metrics")
        (state,) = re.findall(r'pacekeeper_service_state{service="service",state="(\w+)"} 1', metrics)
        return {
            "status": of(status, status["summary"]["state"]),
            "console": of(api, api["state"]),
            "metrics": (".".join(re.findall(r"^pacekeeper_state{.*} (\d+)$", metrics, re.MULTILINE)), state),
        }

    def agree(self, state: str, words: str, *, code: int) -> None:
        """Whatever they say on the way, of one numbered state they say the same; in the end they say this."""
        said: dict[str, str] = {}

        def all_do() -> bool:
            answers = self.answers()
            for door, (number, told) in answers.items():
                assert said.setdefault(number, told) == told, f"{door} contradicts another door in {number}"
            return {told for _, told in answers.values()} == {state} and words in self.crm("status", "services")[1]

        self.lab.wait_for(f"all say {state}: {words}", all_do)
        health = self.node.run(["crm", "cluster", "health", "--json"], check=False)
        found = json.loads(health.stdout)
        (service,) = (each for each in found["services"] if each["name"] == "service")
        assert (service["state"], health.returncode) == (state, code), health.stdout
        texts = [each["text"] for each in found["findings"]]
        assert service["is_served"] or state == "off" or "all enabled resources are running" not in texts
        assert state == "unknown" or service["is_served"] == self.is_served()
        is_missed = state in ("changing", "waits", "down")
        assert not is_missed or words in self.node.run(["crm_mon", "-1", "--include=unserved"]).stdout
        assert not is_missed or json.loads(self.web("/api/v1/health"))["level"] == "wrong"
        self.lab.wait_for(f"an alert says {state}", lambda: self.alerts()[-1:] in ([state], [] * (state == "runs")))

    def alerts(self) -> list[str]:
        lines = [line.split() for line in (self.lab.directory / "told").read_text().splitlines()]
        return [state for _, name, state in sorted(lines, key=_version) if name == "service"]


def _version(line: list[str]) -> list[int]:
    return [int(part) for part in line[0].split(".")]


@pytest.fixture
def doors() -> Iterator[Doors]:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(NAMES) as lab:
        lab.write_cluster_files(ha_cf(NAMES), KEYS)
        lab.write_cib(cib(lab, fencing=True, first="node1").replace('"0" timeout="10s"', '"0" timeout="600s"'))
        lab.boot()
        with closing(TestCluster(lab, NAMES)) as cluster:
            lab.start()
            cluster.wait_running(on="node1")
        yield Doors(lab)


@pytest.mark.long(seconds=60, watches=("pengine/explain/service", "crmd/incidents/", "manage/state/status/service"))
def test_all_interfaces_agree_with_the_actual_service_state(doors: Doors) -> None:
    lab, fault, agree = doors.lab, doors.fault, doors.agree
    (lab.directory / "told").touch()
    (lab.directory / "told").chmod(0o666)
    lab.directory.chmod(0o755)
    for node in lab.nodes.values():
        node.run(["sh", "-c", "cat >/etc/tell; chmod 755 /etc/tell"], stdin=TELL)
    configure(lab, f"alert log /etc/tell meta services=only to {lab.directory}/told\n")
    doors.open_console()
    agree("runs", "service runs on node1; last confirmed healthy at", code=0)
    doors.assert_healthy()

    fault("two.start", "held")
    lab["node1"].run(["rm", "/run/Logged-two"])
    agree("changing", "service is down and is being", code=1)
    fault("two.start")
    agree("troubled", "monitor of two failed on node1: not running", code=0)

    lab.fencing_refused = "the switch has no power"
    lab.power_cut("node1")
    agree("waits", "is waiting for the fencing of node1", code=1)
    incidents = doors.crm("history", "incidents")[1]
    assert re.search(r"(?s)node1 lost \(no heartbeat on any link\).*still down", incidents), incidents
    lab.fencing_refused = ""
    agree("runs", "service runs on node", code=1)
    lab.start(["node1"])
    agree("runs", "service runs on node1", code=0)

    assert doors.crm("-w", "resource", "stop", "service")[0] == 0
    agree("off", "service is stopped on request", code=0)
    fault("two.start", "1")
    code, told = doors.crm("-w", "resource", "start", "service")
    assert (code, told.count("told to fail") > 3, "service is down and needs attention" in told) == (1, True, True), (
        told
    )
    agree("down", "service is down and needs attention", code=1)
    assert re.search(r"failed.*: tried to start two on node\d: .*; the plan was: ", transitions(lab))
    fault("two.start")
    code, told = doors.crm("-w", "resource", "cleanup", "two")
    assert (code, "service runs on node1" in told) == (0, True), told
    doors.crm("-w", "configure", "property", "maintenance-mode=true")
    agree("unknown", "service is in an unknown state", code=0)

    told = doors.crm("history", "incidents", "service")[1]
    recovery = (
        r"monitor of two failed on node1 \(not running\), detected within .*\n.* service recovered on node1, downtime"
    )
    assert re.search(recovery, told), told
    assert re.search(
        r"node1 lost .*(\n.* attempt to fence node1 failed .*)+\n.* node1 fenced\n.* service recovered", told
    )
    assert "attempt to start two on node2 failed (told to fail by" in told, told
    assert told.count("node1 lost") == 1
    (row,) = csv.DictReader(doors.crm("history", "availability", "--csv", "service")[1].splitlines())
    assert int(row["outages"]) >= 3, row
    assert 1 < float(row["away_at_least_s"]) < float(row["away_at_most_s"])
    assert 0 < float(row["percent_at_least"]) < float(row["percent_at_most"]) < 100

    doors.node.run(["crm", "report", "-d", "-f", "1h", "/var/tmp/report"])
    past = doors.node.run(["crm"], stdin="history source /var/tmp/report\nhistory incidents service\n").stdout
    assert past.count("node1 lost") == 1, past


def transitions(lab: Lab) -> str:
    return "".join(node.run(["crm", "history", "transitions"]).stdout for node in lab.nodes.values())


@pytest.mark.long(
    seconds=20, watches=("manage/health/node_checks/local_inspection.py", "heartbeat/views/membership_change.py")
)
def test_health_reports_faults_that_monitors_cannot_detect(doors: Doors) -> None:
    lab = doors.lab

    def health_has(*patterns: str) -> None:
        def does() -> bool:
            seen[:] = [doors.crm("cluster", "health")[1]]
            return all(re.search(each, seen[0], re.MULTILINE) for each in patterns)

        seen: list[str] = []
        try:
            lab.wait_for("health tells it", does)
        except Exception as error:
            raise AssertionError(seen[0]) from error

    for node in lab.nodes.values():
        node.run(["mkdir", "-p", "/srv/data"])
    configure(
        lab,
        "primitive vip ocf:pacekeeper:IPaddr2 ip=172.16.20.200 cidr_netmask=16 op monitor interval=10s\n"
        "primitive data ocf:pacekeeper:Filesystem device=small directory=/srv/data fstype=tmpfs options=size=1m "
        "op monitor interval=10s\n"
        "primitive mail ocf:pacekeeper:Dummy state=/run/mail op monitor interval=10s\n"
        "group site data vip mail\nlocation there site 100: node1\n",
    )
    doors.node.run(["crm_resource", "--wait"])
    doors.assert_healthy()

    lab.client.boot()
    lab.client.run(["ip", "address", "add", "172.16.20.200/16", "dev", "eth0"])
    lab["node2"].run(["touch", "/run/mail"])
    lab["node1"].run(["sh", "-c", "cat /dev/zero >/srv/data/filler"], check=False)
    lab["node2"].run(["sh", "-c", "sed 's/^.* node1 /192.0.2.9 node1 /' /etc/hosts >/run/h && cat /run/h >/etc/hosts"])
    health_has(
        r"^CRITICAL     the virtual IP 172.16.20.200 of vip on node1 is also used by another machine \(..:..:",
        r"^CRITICAL +mail is running on node2 outside cluster control, in addition to the cluster's instance on node1",
        r"^CRITICAL     /srv/data of data on node1 is full",
        r"^WARNING      on node2, the name node1 resolves to 192.0.2.9",
    )
    assert lab["node2"].run(["test", "-e", "/run/mail"], check=False).returncode == 0, "it is told, and no more"
    lab["node2"].run(["rm", "/run/mail"])

    lab.cut("node1", "node2", both=False)
    lab.wait_for("a node is fenced", lambda: bool(lab.fencings))
    lab.heal()
    assert lab.fencings[0][2] != HERE
    health_has(r"was fenced.*: node2 received no heartbeats from node1")
    lab.wait_for(
        "it is history",
        lambda: "lost (node2 received no heartbeats from node1)" in doors.crm("history", "incidents")[1],
    )


def test_root_reaches_other_nodes_without_ssh(doors: Doors) -> None:
    lab, crm = doors.lab, doors.crm

    def log(name: str) -> str:
        return lab[name].file("/var/log/ha-log").read_text()

    assert crm("cluster", "run", "uname -n") == (0, "node1: node1\nnode2: node2\nnode3: node3\n")
    assert re.search(r"running a remote command for .*root.*node3.*: sh -c 'uname -n'", log("node1"))
    assert re.search(r"root.*node1.*uname -n", log("node3"))
    code, told = crm("cluster", "run", "head -c 3000000 /dev/zero | tr '\\0' x; echo no >&2; exit 3", "node2")
    assert (code, told.count("x") >= 3_000_000, "node2: no" in told) == (1, True, True)

    assert crm("resource", "secret", "three", "set", "password", "swordfish")[0] == 0
    assert crm("resource", "secret", "three", "check", "password") == (0, "node1: identical\nnode2: identical\n")
    assert not any("swordfish" in log(name) for name in NAMES)

    doors.node.run(["tee", "/etc/notes"], stdin="one\n")
    code, told = crm("cluster", "diff", "/etc/notes")
    assert (code, "/etc/notes differs on node1, node2" in told) == (1, True), told
    assert crm("cluster", "copy", "/etc/notes")[0] == crm("cluster", "diff", "/etc/notes")[0] == 0

    lab["node1"].run(["sh", "-c", "echo 'remote-commands off' >>/etc/ha.d/ha.cf && heartbeat reload"])
    code, told = crm("cluster", "diff", "/etc/notes")
    assert (code, "ha.cf has 'remote-commands off'" in told) == (1, True), told
    assert "/etc/notes could not be read on node1" in told
    assert crm("resource", "secret", "three", "set", "password", "marlin")[0] == 0
    assert lab["node1"].run(["cibsecret", "get", "three", "password"]).stdout == "marlin\n"
    assert lab["node1"].run(["crm", "cluster", "run", "true", "node2"], check=False).returncode == 1


@pytest.mark.long(seconds=25, watches=("console/metrics/", "manage/health/node_checks/link_status.py"))
@pytest.mark.skipif(not shutil.which("ha_cluster_exporter"), reason="Debian: prometheus-hacluster-exporter")
def test_metrics_include_every_sample_of_ha_cluster_exporter(doors: Doors) -> None:
    lab, node = doors.lab, doors.node
    configure(
        lab,
        "primitive c ocf:pacekeeper:Dummy\nclone cc c\nprimitive off ocf:pacekeeper:Dummy meta target-role=Stopped\n"
        "primitive s ocf:pacekeeper:Stateful\nclone ss s meta promotable=true\n"
        "primitive i ocf:pacekeeper:Dummy\ngroup inner i\nclone outer inner\n",
    )
    doors.crm("node", "attribute", "node1", "set", "rack", "a")
    doors.crm("-w", "node", "standby", "node2")
    lab["node1"].run(["rm", "/run/Logged-two"])
    lab.wait_for("it has failed", lambda: "two" in doors.crm("resource", "failures")[1])
    node.run(["crm_resource", "--wait"])
    node.run(["sh", "-ec", DISKS, lab.shared_disk()], stdin=json.dumps(DRBD))
    doors.open_console()
    tools = ("crm_mon", "cibadmin", "corosync-cfgtool", "corosync-quorumtool", "drbdsetup")
    paths = " ".join(f"--{n.replace('_', '-').replace('cfgtool', 'cfgtoolpath')}-path=$(which {n})" for n in tools)
    node.run(["sh", "-c", f"ha_cluster_exporter --web.listen-address=127.0.0.1:9664 {paths} >/run/said 2>&1 &"])
    theirs: set[tuple] = set()

    def all_are_there() -> bool:
        theirs.clear()
        theirs.update(samples(node.run(["curl", "-s", "http://127.0.0.1:9664/metrics"], check=False).stdout))
        return len(theirs) > 100 and theirs <= set(samples(doors.web("/metrics")))

    try:
        lab.wait_for("ours has all of its lines", all_are_there, 20)
    except Exception as error:
        lacking = sorted(theirs - set(samples(doors.web("/metrics"))))
        raise AssertionError("\n".join([node.run(["cat", "/run/said"]).stdout, *map(str, lacking)])) from error
    families = {name.removeprefix("ha_cluster_") for name, _, _ in theirs}
    assert {"corosync_rings", "corosync_member_votes", "drbd_connections_sync", "drbd_split_brain"} <= families
    if shutil.which("sbd"):
        assert {"sbd_devices", "sbd_timeouts"} <= families


def samples(text: str) -> Iterator[tuple[str, tuple[str, ...], float]]:
    """Without what is about the exporter itself."""
    for name, labels, value in re.findall(r"^(ha_cluster_\w+)(?:{(.*)})? (\S+)$", text, re.MULTILINE):
        if not re.search("exporter|duration", name + labels):
            yield name, tuple(sorted(re.findall(r'\w+="[^"]*"', labels))), float(value)
