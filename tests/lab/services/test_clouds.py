"""Test the cloud wizards with Debian's agents and the vendors' SDKs against a mock cloud.

These agents contact the metadata service and the cloud API on almost every call. They run only on lab nodes, whose
network is isolated and where the mock owns those addresses and host names.
"""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from lab.namespaces.lab import CLIENT_ADDRESS
from tests.lab import played_cloud
from tests.lab.failover_readiness import assert_ready_to_fail_over
from tests.lab.plain_site import PlainSite, plain_machines
from tests.lab.played_cloud import BEGUN, EVENTS, FRONTEND, HOSTS, METADATA, OVERLAY
from tests.lab.wizard_pages import page

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(seconds=150, watches=tuple(f"manage/wizards/data/{cloud}-" for cloud in ("aws", "gcp", "azure"))),
]
ROUTER = f"""
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
ip address add {METADATA}/32 dev lo
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=played \
    -addext subjectAltName={",".join(f"DNS:{host}" for host in HOSTS)} -keyout cloud.key -out cloud.crt
"""
SHOP = """primitive shop ocf:heartbeat:anything params binfile=/usr/bin/socat \
cmdline_options="TCP-LISTEN:80,fork,reuseaddr EXEC:hostname" op monitor interval=10s
rsc_defaults resource-stickiness=1000
location shop-first shop 10: n1
"""
SLOW_TO_STOP = """primitive slow ocf:heartbeat:Delay params startdelay=0 mondelay=0 stopdelay=35 op stop timeout=90s
monitor slow 60s:30s
colocation slow-with-shop inf: slow shop
order shop-before-slow Mandatory: shop slow
"""
"""For longer than the agent takes to ask thrice."""


class CloudSite(PlainSite):
    has_subnet = True
    """Google's machines have none: their address is a /32, and all goes by the router."""

    def connect(self, name: str) -> None:
        """Give a node that has booted the network of a cloud."""
        if not self.has_subnet:
            self.do(f"ip address flush eth0; ip address add {self.lab[name].address}/32 dev eth0", name)
        self.do(f"ip route add {CLIENT_ADDRESS} dev eth0; ip route add default via {CLIENT_ADDRESS}", name)

    def served_by(self, address: str) -> str:
        """Who answers a client."""
        asking = ["socat", "-T", "5", "-u", f"TCP:{address}:80,connect-timeout=3", "-"]
        return self.lab.client.run(asking, check=False).stdout.strip()

    def wait_served(self, address: str, name: str) -> None:
        self.wait(f"{name} serves the client", lambda: self.served_by(address) == name)

    def add_shop(self) -> None:
        self.do("crm configure load update -", stdin=SHOP)

    def shorten_power_timeout(self, device: str) -> None:
        """Declare the mock's speed. Otherwise a hung node is fenced only after the wizard's timeout of minutes."""
        self.do(f"crm --wait resource param {device} set power_timeout 30")


@contextmanager
def cloud(*packages: str, has_subnet: bool = True) -> Iterator[CloudSite]:
    with plain_machines(2, "resource-agents", "fence-agents", "socat", "openssl", *packages) as plain:
        site, lab = CloudSite(plain.lab), plain.lab
        site.has_subnet = has_subnet
        lab.client.boot()
        assert lab.client.run(["ls", "/sys/class/net"]).stdout.split() == ["eth0", "lo"], (
            "the router leads nowhere else"
        )
        lab.client.run(["sh", "-ec", f"cd {lab.directory}\n{ROUTER}"])
        for name in site.names:
            site.connect(name)
            site.do(f"echo {METADATA} metadata.google.internal {' '.join(HOSTS)} >>/etc/hosts", name)
            site.do(f"cat {lab.directory}/cloud.crt >>/etc/ssl/certs/ca-certificates.crt", name)
        nodes = [f"{name}={node.address}" for name, node in lab.nodes.items()]
        with lab.client.spawn([sys.executable, played_cloud.__file__, str(lab.directory), *nodes]) as played:
            try:
                assert played.stdout.readline() == "ready\n"
                site.form(fencing=False)
                yield site
            except BaseException as error:
                error.add_note((lab.directory / "cloud.log").read_text()[-4000:])
                raise
            finally:
                lab.client.kill()


def survives(site: CloudSite, address: str, actions: list[str]) -> None:
    """The node that serves hangs, and is fenced by the cloud with these actions. Then the service is moved back."""
    site.wait_served(address, "n1")
    assert "FAILED" not in site.transcript("crm cluster fence-test")
    assert_ready_to_fail_over(site.lab["n1"])
    site.lab["n1"].pause()
    site.wait_served(address, "n2")
    site.wait("the fencing has ended", lambda: len(site.lab.fencings) >= len(actions))  # The failover follows "off".
    assert [(action, name) for _, action, name in site.lab.fencings] == [(action, "n1") for action in actions]
    site.connect("n1")
    site.lab["n1"].start()
    site.wait_online()
    site.do("crm --wait resource move shop n1")
    site.wait_served(address, "n1")
    assert not site.lab["n2"].has_address(address)
    site.assert_nothing_failed()


def test_aws_fencing_and_failover() -> None:
    with cloud("awscli", "curl") as site:
        site.follow(page("aws-fencing"))
        site.shorten_power_timeout("aws-fencing")
        site.add_shop()
        site.follow(page("aws-ip", "service"))
        survives(site, OVERLAY, ["off", "on"])


def test_gcp_fencing_and_failover() -> None:
    with cloud("python3-pyroute2", "python3-google-auth-httplib2", has_subnet=False) as site:
        site.follow(page("gcp-fencing"))
        site.add_shop()
        site.follow(page("gcp-ip", "service"))
        survives(site, OVERLAY, ["reboot"])


def test_azure_fencing_and_failover() -> None:
    with cloud("python3-azure") as site:
        site.follow(page("azure-fencing"))
        site.shorten_power_timeout("azure-fencing")
        site.add_shop()
        site.follow(page("azure-ip", "service", given={"ip": FRONTEND}))
        survives(site, FRONTEND, ["off", "on"])

        # Its network answers ARP in the place of every machine, which is no second holder of the address.
        site.lab.client.run(["ip", "address", "add", f"{FRONTEND}/32", "dev", "lo"])
        assert "used by another machine" in site.ask("crm cluster health")
        site.lab.client.run(["ip", "link", "set", "eth0", "address", "12:34:56:78:9a:bc"])
        assert "used by another machine" not in site.ask("crm cluster health")


def test_services_move_before_a_scheduled_azure_reboot() -> None:
    def schedule(number: int, *events: dict) -> None:
        written = site.lab.directory / "new-events"
        written.write_text(json.dumps({"DocumentIncarnation": number, "Events": events}))
        written.replace(site.lab.directory / EVENTS)

    with cloud() as site:
        schedule(1)
        site.add_power_switch()
        site.add_shop()
        site.follow(page("azure-ip", "service", given={"ip": FRONTEND}))
        site.do("crm configure load update -", stdin=SLOW_TO_STOP)
        site.wait_running_on("slow", "n1")
        site.follow(page("azure-events", given={"start_delay": "1s"}))
        site.wait_served(FRONTEND, "n1")
        schedule(2, {"EventId": "A1", "EventType": "Reboot", "EventStatus": "Scheduled", "Resources": ["vm-1"]})
        site.wait("the event is let begin", (site.lab.directory / BEGUN).exists)
        assert "n1" not in site.ask("crm_resource --locate -r slow")
        site.wait_served(FRONTEND, "n2")
        site.lab["n1"].stop()
        site.lab["n1"].reboot()
        schedule(3)
        site.connect("n1")
        site.lab["n1"].start()
        site.says("crm_attribute -N n1 -n '#health-azure' -G", "value=0")
        site.do("crm --wait resource move shop n1")
        site.wait_served(FRONTEND, "n1")
        site.assert_nothing_failed()
        assert site.lab.fencings == []
        assert site.transcript("crm configure verify") == ""
