"""Test Debian's fence agents and a cluster-glue plugin against mock devices that verify each request."""

from __future__ import annotations

import base64
import json
import shutil
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from ipc.text.fence_agent_errors import fence_agent_error
from manage.access.certificates import issue_internal_certificate, make_ca
from manage.resources.agents import agent_process
from stonith.device import Device
from tests.lab.fencing.test_fence_agents import fence

pytestmark = pytest.mark.lab

QUICK = {"power_wait": "0", "delay": "0"}
SYSTEM = "/redfish/v1/Systems/node2"


class Redfish(ThreadingHTTPServer):
    """A management board with the state of one machine; whatever it does not expect is kept."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.power = "On"
        self.resets: list[str] = []
        self.unexpected: list[str] = []


class _Handler(BaseHTTPRequestHandler):
    server: Redfish

    def do_GET(self) -> None:
        answers: dict[str, object] = {
            "/redfish/v1": {"Systems": {"@odata.id": "/redfish/v1/Systems"}},
            "/redfish/v1/Systems": {"Members": [{"@odata.id": SYSTEM}]},
            SYSTEM: {
                "PowerState": self.server.power,
                "Actions": {"#ComputerSystem.Reset": {"target": f"{SYSTEM}/Actions/Reset"}},
            },
        }
        if self.path not in answers or not self._is_allowed():
            self.server.unexpected.append(f"GET {self.path}")
        self._answer(answers.get(self.path, {}))

    def do_POST(self) -> None:
        wanted = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path != f"{SYSTEM}/Actions/Reset" or not self._is_allowed() or list(wanted) != ["ResetType"]:
            self.server.unexpected.append(f"POST {self.path} {wanted}")
        else:
            self.server.resets.append(wanted["ResetType"])
            self.server.power = "Off" if wanted["ResetType"] == "ForceOff" else "On"
        self._answer({})

    def _is_allowed(self) -> bool:
        return self.headers["Authorization"] == "Basic " + base64.b64encode(b"admin:a secret").decode()

    def _answer(self, content: object) -> None:
        body = json.dumps(content).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args: object) -> None:
        """Nothing on standard error."""


@pytest.fixture
def board(tmp_path: Path) -> Iterator[Redfish]:
    """A board that speaks TLS, on the loopback address."""
    ca, key = make_ca("lab")
    (tmp_path / "board.pem").write_bytes(issue_internal_certificate(ca, key, "board", server=True))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "board.pem")
    with Redfish() as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


def test_redfish_agent_powers_a_node_off_and_on(board: Redfish) -> None:
    if not shutil.which("fence_redfish"):
        pytest.skip("fence_redfish is missing")
    parameters = {"ip": "127.0.0.1", "ipport": str(board.server_port), "username": "admin", "password": "a secret"}
    device = Device("board", "fence_redfish", {**parameters, **QUICK, "ssl_insecure": "1", "pcmk_host_list": "node2"})
    assert fence((device,)) == (["reboot board"], True)
    assert (board.resets, board.power, board.unexpected) == (["ForceOff", "On"], "On", [])


def test_unreachable_bmc_is_reported_with_the_cause_instead_of_the_usage_hint() -> None:
    if not shutil.which("fence_redfish"):
        pytest.skip("fence_redfish is missing")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        port = closed.getsockname()[1]
        asked = f"action=status\nip=127.0.0.1\nipport={port}\nusername=admin\npassword=a\nssl_insecure=1\n"
        done = subprocess.run(["fence_redfish"], input=asked, capture_output=True, text=True, check=False)
    assert "Connection refused" in fence_agent_error(done.stderr)
    assert "for usage" not in fence_agent_error(done.stderr)


IPMITOOL = """#!/bin/sh
echo "$*" >>{place}/said
case "$*" in
*" chassis power off") echo off >{place}/power ;;
*" chassis power on") echo on >{place}/power ;;
*" chassis power status") ;;
*) echo "unexpected: $*" >&2; exit 1 ;;
esac
echo "Chassis Power is $(cat {place}/power)"
"""


def test_ipmi_agent_uses_the_configured_address_and_credentials(tmp_path: Path) -> None:
    if not shutil.which("fence_ipmilan"):
        pytest.skip("fence_ipmilan is missing")
    (tmp_path / "ipmitool").write_text(IPMITOOL.format(place=tmp_path))
    (tmp_path / "ipmitool").chmod(0o755)
    (tmp_path / "power").write_text("on\n")
    # The older names of the parameters, as configurations have them.
    parameters = {
        "ipaddr": "127.0.0.1",
        "login": "admin",
        "passwd": "a secret",
        "lanplus": "1",
        "pcmk_host_list": "node2",
    }
    device = Device("board", "fence_ipmilan", {**parameters, **QUICK, "ipmitool_path": f"{tmp_path}/ipmitool"})
    assert fence((device,)) == (["off board", "on board"], True)
    said = (tmp_path / "said").read_text().splitlines()
    assert all(line.startswith("-I lanplus -H 127.0.0.1 -p 623 -U admin -P a secret ") for line in said), said
    assert [line.split()[-1] for line in said if not line.endswith("status")] == ["off", "on"]


VIRSH = """#!/bin/sh
echo "$*" >>{place}/said
case "$*" in
"-c test:///default version"|"-c test:///default destroy VM-Node2"|"-c test:///default start VM-Node2") ;;
*) echo "error: unexpected: $*" >&2; exit 1 ;;
esac
"""


def test_cluster_glue_plugin_fences_a_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if not shutil.which("stonith"):
        pytest.skip("cluster-glue is missing")
    (tmp_path / "virsh").write_text(VIRSH.format(place=tmp_path))
    (tmp_path / "virsh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/sbin:/usr/bin:/sbin:/bin")
    agent_process.finder.cache_clear()
    parameters = {"hostlist": "node1:VM-Node1 node2:VM-Node2", "hypervisor_uri": "test:///default"}
    try:
        assert fence((Device("host", "external/libvirt", parameters),)) == (["reboot host"], True)
    finally:
        agent_process.finder.cache_clear()
    said = [line.split()[2] for line in (tmp_path / "said").read_text().splitlines()]
    assert [word for word in said if word != "version"] == ["destroy", "start"]


HOST = """#!/bin/sh
# The shell that a login at the hypervisor gives.
state=running
printf '[EXPECT]# '
while read -r line; do
    echo "$line" >>{place}/said
    case "$line" in
    "virsh list --all") printf ' Id   Name    State\\n----------------------\\n 1    NODE2   %s\\n' "$state" ;;
    "virsh domstate NODE2") echo "$state" ;;
    "virsh destroy NODE2") state="shut off" ;;
    "virsh start NODE2") state=running ;;
    quit) exit 0 ;;
    *) echo "error: unexpected: $line" ;;
    esac
    printf '[EXPECT]# '
done
"""


def test_virsh_agent_uses_the_hypervisors_spelling_of_the_node_name(tmp_path: Path) -> None:
    if not shutil.which("fence_virsh"):
        pytest.skip("fence_virsh is missing")
    (tmp_path / "ssh").write_text(HOST.format(place=tmp_path))
    (tmp_path / "ssh").chmod(0o755)
    (tmp_path / "key").touch()
    login = {"ip": "127.0.0.1", "username": "root", "identity_file": f"{tmp_path}/key", "ssh_path": f"{tmp_path}/ssh"}
    assert fence((Device("host", "fence_virsh", {**login, **QUICK}),)) == (["reboot host"], True)
    said = (tmp_path / "said").read_text().splitlines()
    assert [line for line in said if "destroy" in line or "start" in line] == [
        "virsh destroy NODE2",
        "virsh start NODE2",
    ]
    assert not any("node2" in line for line in said)
