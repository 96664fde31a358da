"""The shell, the REST API, the metrics and the alerts report the same findings, and the printed advice works."""

import json
import re
from contextlib import closing

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab.conftest import KEYS, TestCluster, cib
from tests.lab.consoles import PORT, start_consoles
from tests.unit.console.served import PASSWORD

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]

HA_CF = "logfile /var/log/ha-log\nkeepalive 500ms\ndeadtime 8\ninitdead 60\nbcast eth0\nauto_failback on\n"
ALERT = '#!/bin/sh\necho "$CRM_alert_code $CRM_alert_result" >>"$CRM_alert_recipient"\n'
WAIT_S = 150


class Administrator:
    """Works on node1, unless the advice names another node."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def run(self, line: str, node: str = "node1", *, check: bool = True) -> str:
        return self.lab[node].run(["sh", "-c", line], check=check).stdout

    def get(self, path: str, node: str = "node1") -> str:
        options = f"-s -m 60 --noproxy '*' --cacert /etc/ha.d/remote/ca.pem -u 'alice:{PASSWORD}'"
        return self.run(f"sleep 1; curl {options} https://{node}:{PORT}{path}", check=False)

    def findings(self) -> dict[str, dict]:
        found = json.loads(self.run("crm cluster health --json", check=False))["findings"]
        return {each["code"]: each for each in found}

    def wait_for(self, code: str) -> dict:
        found: dict[str, dict] = {}
        self.lab.wait_for(f"health reports {code}", lambda: code in (found.update(self.findings()) or found), WAIT_S)
        return found[code]

    def follow_advice(self, code: str, *, confirm: bool = False) -> None:
        """Run the command in the text of the advice, and wait until the finding disappears."""
        ((command, node),) = re.findall(r"run '(.+)'(?: on (\S+))?$", self.wait_for(code)["remedy"]["text"])
        self.run(f"echo y | script -qec '{command}' /dev/null" if confirm else command, node or "node1")
        self.lab.wait_for(f"{command} resolves {code}", lambda: code not in self.findings(), WAIT_S)

    def wait_for_alert(self, line: str) -> None:
        self.lab.wait_for(f"an alert says {line}", lambda: line in (self.lab.directory / "alerts").read_text(), WAIT_S)

    def api_codes(self, node: str) -> set[str]:
        return {each["code"] for each in json.loads(self.get("/api/v1/health", node) or "{}").get("findings", ())}


@pytest.mark.long(
    seconds=150,
    watches=(
        "manage/health/node_checks/",
        "crmd/daemon/health_monitor.py",
        "manage/health/findings/node_health_checks",
    ),
)
def test_all_interfaces_agree_and_the_advice_resolves_each_finding() -> None:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["node1", "node2"]) as lab:
        lab.write_cluster_files(f"{HA_CF}node node1 node2\n", KEYS)
        lab.write_cib(cib(lab, fencing=True, first="node1").replace('interval="1s"', 'interval="10s"'))
        lab.boot()
        with closing(TestCluster(lab, list(lab.nodes))) as cluster:
            lab.start()
            cluster.wait_running(on="node1")
        start_consoles(lab)
        admin = Administrator(lab)
        compare_interfaces(admin)
        follow_advice_about_nodes(admin)


def compare_interfaces(admin: Administrator) -> None:
    lab = admin.lab
    lab.directory.chmod(0o755)  # Alerts run without privileges.
    for name, text, mode in (("alert", ALERT, 0o755), ("alerts", "", 0o666)):
        (lab.directory / name).write_text(text)
        (lab.directory / name).chmod(mode)
    admin.follow_advice("fencing.not-tested")
    assert admin.run("crm cluster health --quiet").strip() == ""

    admin.run("crm -w resource param power set pcmk_host_map 'node1:node1;node2:nosuch'")
    admin.run("crm cluster fence-test", check=False)
    admin.run(f"crm -w configure alert health {lab.directory}/alert meta health=only to {lab.directory}/alerts")
    in_shell = set(admin.findings())
    assert "fencing.unreachable" in in_shell
    lab.wait_for("both consoles agree", lambda: all(admin.api_codes(node) == in_shell for node in lab.nodes), WAIT_S)
    metrics = admin.get("/metrics")
    assert 'pacekeeper_health_findings{code="fencing.unreachable",result="warn",node="node2",resource=""} 1' in metrics
    assert 'pacekeeper_health_check{check="machines",result="pass"} 1' in metrics
    assert 'pacekeeper_health_check_timestamp_seconds{check="machines"}' in metrics
    admin.wait_for_alert("fencing.unreachable warn")

    admin.run("crm -w resource param power delete pcmk_host_map && crm cluster fence-test")
    admin.wait_for_alert("fencing.unreachable pass")
    admin.run("crm configure property health-check-interval=0")
    lab.wait_for("the API reports skipped checks", lambda: "live.not-run" in admin.api_codes("node1"), WAIT_S)
    assert json.loads(admin.get("/api/v1/health"))["level"] != "well"


def follow_advice_about_nodes(admin: Administrator) -> None:
    lab = admin.lab
    admin.run("echo 'remote-commands off' >>/etc/ha.d/ha.cf", "node2")
    admin.follow_advice("machines.reload-pending")

    admin.run("crm cluster stop", "node2")
    admin.follow_advice("nodes.offline")
    admin.wait_for("machines.ok")

    lab["node2"].pause()
    admin.run("sleep 4.2")
    lab["node2"].resume()
    admin.follow_advice("machines.stalled")

    admin.run("crm -w resource param power set socket /nowhere", check=False)
    lab.power_cut("node2")
    assert "corrupt data" in admin.wait_for("nodes.unfenced")["remedy"]["text"]
    admin.follow_advice("nodes.unfenced", confirm=True)
