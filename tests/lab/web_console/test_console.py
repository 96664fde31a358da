"""The console under systemd, while the cluster runs, stops and restarts."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")]

PORT = 7631
CONFIGURATION = (
    "property stonith-enabled=false\nprimitive one ocf:lab:Logged params lab=/lab op monitor interval=1s timeout=5s\n"
)


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    # A checkout and its interpreter may lie there.
    machine = Machine(
        tmp_path, {"pacekeeper-console.service.d/home.conf": "[Service]\nProtectHome=no\nPrivateTmp=no\n"}
    )
    try:
        machine.boot()
        machine.configure(CONFIGURATION)
        yield machine
    finally:
        machine.close()


@pytest.mark.long(seconds=25, watches=("docs/user/rest-api.md",))
@pytest.mark.skipif(shutil.which("jq") is None, reason="jq is not installed")
def test_the_rest_api_examples_run_unchanged(machine: Machine) -> None:
    machine.run("crm", "-w", "configure", "primitive", "web", "ocf:pacekeeper:Dummy")
    machine.run("crm", "console", "enable")
    machine.run("sh", "-c", "echo secret | crm cluster remote password alice && crm cluster remote role alice all")
    page = (Path(__file__).parents[3] / "docs/user/rest-api.md").read_text()
    script = "".join(re.findall(r"```sh\n(.*?)```", page, re.DOTALL))
    ran = machine.run("sh", "-ec", f"cd /run\n{script}")
    assert ran.returncode == 0, ran.stderr
    assert '"findings"' in ran.stdout
    assert "will stop web on node1" in ran.stdout
    wait_for("web is disabled", lambda: "target-role=Stopped" in machine.run("crm", "configure", "show", "web").stdout)


def test_the_console_survives_a_cluster_restart(machine: Machine) -> None:
    enabled = machine.run("crm", "console", "enable", str(PORT))
    assert enabled.stdout.startswith(f"https://node1:{PORT}\n"), enabled.stderr
    address = machine.run("crm", "console", "open").stdout.strip().replace("node1", "localhost")
    certificate = ("--cacert", "/etc/ha.d/remote/ca.pem")
    jar = ("-b", "/run/jar", "-c", "/run/jar")

    def asked(path: str) -> str:
        return machine.run("curl", "-sS", *certificate, *jar, f"https://localhost:{PORT}{path}").stdout

    entered = machine.run("curl", "-sSL", *certificate, *jar, address)
    assert ">root</a>" in entered.stdout, entered.stderr
    wait_for("the resource is seen", lambda: json.loads(asked("/api/v1/resources/one"))["resource"]["level"] == "well")

    # A program that only looks gets in by a token, for as long as that holds.
    machine.run("sh", "-c", "echo secret | crm cluster remote password monitor")
    token = machine.run("crm", "console", "token", "monitor", "--look").stdout.strip()

    def status_of_program(*more: str) -> str:
        given = ("-H", f"Authorization: Bearer {token}", *certificate)
        return machine.run("curl", "-sS", "-o", "/dev/null", "-w", "%{http_code}", *given, *more).stdout

    address = f"https://localhost:{PORT}"
    assert status_of_program(f"{address}/metrics") == "200"
    order = '{"action": "resource.stop", "name": "one"}'
    assert status_of_program(f"{address}/api/v1/previews", "-d", order) == "403"
    machine.run("crm", "console", "token", "--revoke", machine.run("crm", "console", "token").stdout[:8])
    assert status_of_program(f"{address}/metrics") == "401"

    processes = machine.run("ps", "-eo", "user:20,args").stdout
    assert [line.split()[0] for line in processes.splitlines() if "console.service" in line] == ["pacekeeper-web"]

    machine.run("systemctl", "stop", "heartbeat")
    wait_for("it says that the cluster is gone", lambda: "is not responding" in asked("/"))
    machine.run("systemctl", "start", "heartbeat")
    wait_for("it follows again", lambda: "is not responding" not in asked("/"))

    machine.run("crm", "console", "disable")
    assert machine.run("crm", "console", "status").returncode != 0
