"""The packaged firewalld service definitions."""

from pathlib import Path

from lxml import etree

from console.privileged.__main__ import PORT
from crmd.remote_access.remote_node_certificates import DEFAULT_PORT
from heartbeat.config.links import UDP_PORT_DEFAULT
from host.joining.connection import PORT_DEFAULT
from host.joining.listener import PORTS

SERVICES = Path(__file__).parents[3] / "packages/firewalld"


def ports(name):
    return {(port.get("protocol"), port.get("port")) for port in etree.parse(SERVICES / f"{name}.xml").iter("port")}


def test_services_open_the_cluster_ports():
    streams = {
        ("tcp", str(port)) for port in (UDP_PORT_DEFAULT, f"{PORT_DEFAULT}-{PORT_DEFAULT + PORTS - 1}", DEFAULT_PORT)
    }
    assert ports("pacekeeper") == {("udp", str(UDP_PORT_DEFAULT)), *streams}
    assert ports("pacekeeper-console") == {("tcp", str(PORT))}
