"""A real Prometheus scrapes a cluster. Every alert rule fires, and every dashboard query returns data."""

import json
import re
import shutil
from contextlib import closing

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab.conftest import TestCluster, cib, ha_cf
from tests.manual import ROOT, block

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(600),
    pytest.mark.skipif(bool(available()), reason=available() or "-"),
    pytest.mark.skipif(not shutil.which("prometheus"), reason="Prometheus is not installed"),
]

NAMES = ["node1", "node2", "node3"]
FILES = ROOT / "examples/monitoring"
ADDRESS = "127.0.0.1:9090"


def start_monitoring(lab, node, rules):
    """Start the consoles, and Prometheus with the manual's configuration. The rules fire without their delays."""

    def start_console(member):
        member.run(["sh", "-c", "pacekeeper console --port 7630 --user nobody >/var/log/console 2>&1 &"])
        lab.wait_for("the console has started", member.directories().console_socket.exists)

    start_console(node)
    node.run(["crm", "cluster", "remote", "password", "monitor"], stdin="secret\n")
    configuration = block("metrics.md", "The job's name must start with").text
    files = {
        "pacekeeper-token": node.run(["crm", "console", "token", "monitor", "--look"]).stdout,
        "pacekeeper-ca.pem": node.file("/etc/ha.d/remote/ca.pem").read_text(),
        "pacekeeper-rules.yml": re.sub(r" +for: .*\n", "", rules),
        "prometheus.yml": f"global: {{scrape_interval: 3s, evaluation_interval: 1s}}\n{configuration}",
    }
    node.run(["crm", "cluster", "remote", "copy"])
    for other in lab.nodes.values():
        if other is not node:
            start_console(other)
    for name, text in files.items():
        node.run(["tee", f"/run/{name}"], stdin=text)
    options = f"--config.file=/run/prometheus.yml --storage.tsdb.path=/run/tsdb --web.listen-address={ADDRESS}"
    node.run(["sh", "-c", f"prometheus {options} >/run/prometheus.log 2>&1 &"])
    lab.wait_for(
        "Prometheus is ready", lambda: not node.run(["curl", "-f", f"{ADDRESS}/-/ready"], check=False).returncode
    )


def query(node, expression):
    ran = node.run(["curl", "-fsS", "--data-urlencode", f"query={expression}", f"{ADDRESS}/api/v1/query"])
    return json.loads(ran.stdout)["data"]["result"]


def check_dashboard(node):
    dashboard = json.loads((FILES / "pacekeeper-dashboard.json").read_text())
    selector = re.fullmatch(r"label_values\((.*), job\)", dashboard["templating"]["list"][1]["query"])[1]
    (job,) = {each["metric"]["job"] for each in query(node, selector)}
    results = {}
    for panel in dashboard["panels"]:
        (target,) = panel["targets"]
        results[panel["title"]] = [each["value"][1] for each in query(node, target["expr"].replace("$job", job))]
    assert [title for title, values in results.items() if not values] == []
    return results


@pytest.mark.long(seconds=70, watches=("examples/monitoring/", "console/metrics/", "docs/user/metrics.md"))
def test_alerts_and_dashboard():
    rules = (FILES / "pacekeeper-rules.yml").read_text()
    unseen = set(re.findall(r"alert: Pacekeeper(\w+)", rules))
    with Lab.create(NAMES) as lab, closing(TestCluster(lab, NAMES)) as cluster:
        lab.write_cluster_files(ha_cf(NAMES), f"auth 1\n1 aes256-gcm {'5a' * 32}\n")
        lab.write_cib(cib(lab, fencing=True, first="node1"))
        lab.boot()
        lab.start()
        cluster.wait_running(on="node3")
        node = lab["node3"]

        def firing(labels=""):
            alerts = query(node, f'ALERTS{{alertstate="firing",{labels}}}')
            return {each["metric"]["alertname"].removeprefix("Pacekeeper") for each in alerts}

        def expect(*names, labels=""):
            lab.wait_for(f"{names} fire", lambda: firing(labels) >= set(names))
            unseen.difference_update(names)

        start_monitoring(lab, node, rules)
        lab.wait_for("all nodes are scraped", lambda: len(query(node, "up == 1")) == len(NAMES))
        expect("HealthCheckNotRun", labels='check="fencing"')
        lab.wait_for("nothing is critical", lambda: not firing('severity="critical"'))
        assert check_dashboard(node)["Services down"] == ["0"]

        tolerant = (
            f"primitive t ocf:lab:Logged params lab={lab.directory} op monitor interval=5s tolerated-failures=100"
        )
        node.run(["crm", "-Fw", "configure", "load", "update", "-"], stdin=tolerant)
        (lab.directory / "faults/t.monitor").write_text("1\n")
        expect("HealthWarning", labels='code="failures.tolerating",resource="t"')
        (lab.directory / "faults/t.monitor").unlink()

        lab.fencing_refused = "the switch has no power"
        lab.power_cut("node1")
        expect("FencingFailed", labels='node="node1"')
        expect("ServiceDown", "HealthFailure", "ScrapeFailed")
        lab.wait_for("the dashboard shows it", lambda: check_dashboard(node)["Failed fencing attempts"] != ["0"])
        lab.fencing_refused = ""
        lab.wait_for("the alerts are resolved", lambda: not firing() & {"FencingFailed", "ServiceDown"})

        # With node1 down, another node loss would cost the quorum.
        node.run(["crm", "configure", "property", "health-check-interval=10s"])
        expect("FailoverBlocked")

        lab["node2"].run(["heartbeat", "stop"])
        expect("QuorumLost", "ControllerDown")
        node.run(["heartbeat", "stop"])
        expect("ClusterUnreachable")
    assert unseen == set()
