"""The packaged firewalld service definitions, and the scripts that enable them."""

import subprocess
from pathlib import Path

from lxml import etree

from console.privileged.__main__ import PORT
from crmd.remote_access.remote_node_certificates import DEFAULT_PORT
from heartbeat.config.links import UDP_PORT_DEFAULT
from manage.nodes.joining import firewalld
from manage.nodes.joining.connection import PORT_DEFAULT
from manage.nodes.joining.listener import PORTS

SERVICES = Path(__file__).parents[3] / "packages/firewalld"


def ports(name):
    return {(port.get("protocol"), port.get("port")) for port in etree.parse(SERVICES / f"{name}.xml").iter("port")}


def test_services_open_the_cluster_ports():
    streams = {
        ("tcp", str(port)) for port in (UDP_PORT_DEFAULT, f"{PORT_DEFAULT}-{PORT_DEFAULT + PORTS - 1}", DEFAULT_PORT)
    }
    assert ports("pacekeeper") == {("udp", str(UDP_PORT_DEFAULT)), *streams}
    assert ports("pacekeeper-console") == {("tcp", str(PORT))}


OFFLINE_TOOL = """\
for word; do case $word in
    --get-default-zone) echo public ;;
    --query-service=*) test -e "public/${word#*=}" ;;
    --add-service=*) touch "public/${word#*=}" ;;
    --remove-service-from-zone=*) rm "public/${word#*=}" ;;
esac; done
"""


def test_only_the_services_that_setup_enabled_are_disabled(tmp_path):
    for name, body in {"systemctl": "false", "firewall-cmd": "false", "firewall-offline-cmd": OFFLINE_TOOL}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "public").mkdir()
    (tmp_path / "public/manual").touch()

    def enabled_after(script, *services):
        command = ["sh", "-c", script, "sh", "ha.d/record", *services]
        subprocess.run(command, cwd=tmp_path, env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, check=True)
        return {path.name for path in (tmp_path / "public").iterdir()}

    for _ in range(2):
        assert enabled_after(firewalld.OPEN, "manual", "pacekeeper") == {"manual", "pacekeeper"}
    for _ in range(2):
        assert enabled_after(firewalld.CLOSE) == {"manual"}
