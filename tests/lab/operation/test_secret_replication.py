"""Members receive the current secrets before they use them, and a missing secret harms no service."""

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab import containers
from tests.lab.conftest import ha_cf
from tests.lab.plain_site import PlainSite
from tests.lab.remote_nodes import test_bundles

pytestmark = pytest.mark.lab
WATCHES = ("crmd/secret_sync/", "crmd/daemon/secret_replication.py", "manage/resources/secrets/secrets.py")
SECRETS = "/var/lib/pacekeeper/secrets"
AGENT = """#!/bin/sh
[ "$1" = meta-data ] && exec /usr/lib/ocf/resource.d/lab/Logged meta-data
echo "$(uname -n) $1 $OCF_RESKEY_password" >>"$OCF_RESKEY_lab/calls"
exec /usr/lib/ocf/resource.d/lab/Logged "$1"
"""


class SecretSite(PlainSite):
    """A cluster with the resource `db`, which prefers node1 and records the password of each call."""

    def __init__(self, cluster, keys=""):
        super().__init__(cluster.lab)
        self.cluster = cluster
        (self.lab.directory / "calls").touch()
        (self.lab.directory / "Login").write_text(AGENT)
        self.lab.install_script(self.lab.directory / "Login", "/usr/lib/ocf/resource.d/lab/Login")
        settings = ha_cf(cluster.names).replace("deadtime 1\n", "deadtime 5\n")
        self.lab.write_cluster_files(settings, keys or "auth 1\n1 sha256 not-encrypted\n")

    def start(self):
        self.lab.start()
        self.cluster.wait_running(on="node1")

    def add_db(self):
        lines = f"primitive db ocf:lab:Login lab={self.lab.directory} password=lrm:// meta default-monitor=false"
        lines += "\nlocation home db 100: node1"
        self.do(f"echo '{lines}' | crm -F configure load update -; crm_resource --wait")

    def calls(self, node):
        lines = (self.lab.directory / "calls").read_text().splitlines()
        return [line.partition(" ")[2] for line in lines if line.startswith(node) and "validate" not in line]

    def rejoin(self, node):
        """Start a node, and return its first call of the agent."""
        before = len(self.calls(node))
        self.lab.start([node])
        self.lab.wait_for(f"{node} probes db", lambda: len(self.calls(node)) > before)
        self.do("crm_resource --wait")
        return self.calls(node)[before]

    def wait_for_failure(self, present):
        self.lab.wait_for("the failure", lambda: ('op-status="11"' in self.transcript("cibadmin -Q")) == present)
        self.do("crm_resource --wait")

    def logs(self):
        return "".join(node.file("/var/log/ha-log").read_text() for node in self.lab.nodes.values())

    def assert_no_leak_or_crash(self):
        assert "hush-" not in self.logs() + self.transcript("cibadmin -Q")
        assert "Traceback" not in self.logs()
        assert not self.lab.fencings


@pytest.mark.both_engines
@pytest.mark.long(seconds=40, watches=WATCHES)
def test_returning_member_has_the_current_secrets_at_its_first_probe(make_cluster):
    site = SecretSite(make_cluster(start=False))
    site.start()
    second = site.lab["node2"]
    site.do(
        "cibsecret -C set db password hush-1; cibsecret -C set db old hush-0; crm -w resource secret power stash socket"
    )
    site.add_db()
    site.do(f"cp -r {SECRETS} /var/snapshot", on="node2")

    second.stop()
    assert "when they join the cluster: node2" in site.transcript("cibsecret set db password hush-2")
    site.do("cibsecret -C delete db old")
    assert site.rejoin("node2") == "monitor hush-2"
    assert not second.file(f"{SECRETS}/db/old").exists()

    for is_restored in (True, False):
        second.stop()
        site.do(f"rm -r {SECRETS}", on="node2")
        if is_restored:
            site.do(f"cp -r /var/snapshot {SECRETS}", on="node2")  # The files appear to be new.
        assert site.rejoin("node2") == "monitor hush-2"
        site.do(f"cibsecret sync; cibsecret check db password; test ! -e {SECRETS}/db/old", on="node2")

    assert site.calls("node1") == ["monitor hush-1", "start hush-1"]
    assert "no secrets" not in site.logs()
    site.assert_no_leak_or_crash()
    site.lab.power_cut("node1")
    site.lab.wait_for("node2 fences node1 and takes over", lambda: "start hush-2" in site.calls("node2"))


@pytest.mark.long(seconds=30, watches=WATCHES)
def test_member_that_starts_in_isolation_delays_its_probe(make_cluster):
    site = SecretSite(make_cluster(3, fencing=False, start=False, engine="heartbeat"))
    site.start()
    site.do("cibsecret -C set db password hush-1")
    site.add_db()
    site.lab["node3"].stop()
    site.do("cibsecret set db password hush-2")
    site.do("sed -i 's/^initdead.*/initdead 10/' /etc/ha.d/ha.cf; : >/var/log/ha-log", on="node3")
    for other in ("node1", "node2"):
        site.lab.cut("node3", other)
    site.lab.start(["node3"])
    log = site.lab["node3"].file("/var/log/ha-log")
    site.lab.wait_for("node3 requests the probe as its own DC", lambda: "db_monitor_0 on node3" in log.read_text())
    site.lab.heal()
    site.lab.wait_for("the probe", lambda: len(site.calls("node3")) > 1)
    assert site.calls("node3") == ["monitor hush-1", "monitor hush-2"]


@pytest.mark.long(seconds=30, watches=(*WATCHES, "crmd/dc/blocked_actions.py"))
def test_missing_secret_is_reported_and_needs_no_cleanup(make_cluster):
    site = SecretSite(make_cluster(start=False))
    site.start()
    site.add_db()
    site.wait_for_failure(True)
    for command in ("crm_mon -1", "crm cluster health", "crm explain db"):
        shown = site.ask(command)
        assert "crm resource secret db set password" in shown
        assert "UNKNOWN" not in shown
    site.do("cibsecret set db password hush-1")
    site.wait_for_failure(False)
    assert site.calls("node1")[-1] == "start hush-1"
    assert "stop lrm://" not in site.calls("node1") + site.calls("node2")

    calls = site.calls("node1")
    site.do(f"rm {SECRETS}/db/password; crm resource refresh db node2", on="node2")
    site.lab.wait_for("the lost file", site.lab["node2"].file(f"{SECRETS}/db/password").exists)
    site.wait_for_failure(False)
    assert site.calls("node1") == calls

    site.do(f"mount --bind -o ro {SECRETS} {SECRETS}", on="node2")
    shown = site.transcript("! cibsecret set db password hush-2")
    assert "Read-only file system" in shown
    site.do("crm -w resource move db node2")
    assert site.calls("node2")[-1] == "start hush-2"
    site.do(f"umount -l {SECRETS}", on="node2")
    site.lab.wait_for("the retry", lambda: site.lab["node2"].file(f"{SECRETS}/db/password").read_text() == "hush-2")
    site.assert_no_leak_or_crash()


@pytest.mark.long(seconds=20, watches=WATCHES)
def test_no_secret_is_sent_without_a_cluster_key(make_cluster):
    site = SecretSite(make_cluster(start=False, engine="heartbeat"), "auth 1\n1 crc\n")
    site.start()
    assert "crm cluster rotate-key" in site.transcript("! cibsecret -C set db password hush-1")
    site.add_db()
    site.lab.wait_for("db starts", lambda: "start hush-1" in site.calls("node1"))
    assert site.calls("node2") == ["stop lrm://"]
    site.lab["node2"].stop()
    site.lab.start(["node2"])
    site.lab.wait_for("the probe", lambda: 'rc-code="6"' in site.transcript("cibadmin -Q"))
    assert "db cannot run on node2" in site.ask("crm_resource --wait; crm cluster health")
    assert site.calls("node1") == ["monitor hush-1", "start hush-1"]
    assert not site.lab["node2"].file(SECRETS).exists()

    site.do("crm -F -w resource param db set password plain; crm -w resource move db node2")
    site.lab.wait_for("db needs no secret", lambda: site.calls("node2")[-1] == "start plain")
    site.assert_no_leak_or_crash()


@pytest.mark.long(seconds=40, watches=WATCHES)
def test_remote_node_and_bundle_recover_when_the_secret_arrives():
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    containers.require_podman()
    with Lab.create(["node1"]) as lab:
        machine, node = test_bundles.with_remote_node(lab), lab["node1"]
        lines = f"property stonith-enabled=false\n{machine.lines()}{test_bundles.PLAIN.replace('hunter2', 'lrm://')}"
        lines += "primitive web ocf:lab:Logged lab=lrm://\nlocation there web -inf: node1\n"
        node.run(["crm", "-F", "configure", "load", "update", "-"], stdin=lines)
        lab.wait_for("the probes", lambda: test_bundles.shown(node).count("CIB secrets unavailable") == 3)
        node.run(["cibsecret", "set", "in", "password", "hush-1"])
        node.run(["cibsecret", "set", "web", "lab", str(lab.directory)])
        lab.wait_for("the bundle runs", lambda: [role for role, _ in test_bundles.replicas(node)] == ["Started"])
        lab.wait_for("web runs", lambda: "db7 web start-end" in lab.journal.read_text())
        lab.wait_for("no failure remains", lambda: not test_bundles.failures(node))
