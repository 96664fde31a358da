"""Two clusters and a booth arbitrator run a service at the site that holds the ticket."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab, available
from tests.drivers.testbed.journal import double_starts, read
from tests.lab.conftest import KEYS, ha_cf

pytestmark = pytest.mark.lab

AGENT = Path("/usr/lib/ocf/resource.d/pacemaker/booth-site")
SITES = {"east": "172.16.20.1", "west": "172.16.20.2"}
BOOTH_CONF = """\
transport = UDP
site = {east}
site = {west}
arbitrator = {arbitrator}
ticket = "data"
    expire = 20
    timeout = 1
    retries = 5
    acquire-after = 10
ticket = "by-hand"
    mode = manual
"""
CONFIGURATION = """\
property stonith-enabled=false
primitive booth-ip IPaddr2 params ip={address} cidr_netmask=16 nic=eth0
primitive booth ocf:pacemaker:booth-site op monitor interval=10s
group site booth-ip booth
primitive db ocf:lab:Logged params lab={lab} op monitor interval=10s
rsc_ticket db-with-data data: db loss-policy=stop
"""


@pytest.fixture
def lab() -> Iterator[Lab]:
    if (reason := available()) or not AGENT.exists():
        pytest.skip(reason or "needs Debian's booth-pacemaker")
    with Lab.create([*SITES, "arbitrator"]) as lab:
        for name in SITES:
            lab.write_node_files(lab[name], ha_cf([name]), KEYS.replace("lab", name))
        lab.boot()
        text = BOOTH_CONF.format(**SITES, arbitrator=lab["arbitrator"].address)
        for node in lab.nodes.values():
            node.run(["tee", "/etc/booth/booth.conf"], stdin=text)
            # On newer kernels booth 1.0 waits for ever for the end of a list of IPv6 addresses that is not empty.
            node.run(["sysctl", "-q", "net.ipv6.conf.all.disable_ipv6=1"])
        lab["arbitrator"].run(["boothd", "daemon"])
        lab.start(SITES)
        for name, address in SITES.items():
            lab[name].run(["crm", "cluster", "wait_for_startup", "600"])
            text = CONFIGURATION.format(address=address, lab=lab.directory)
            # The stop timeout exceeds the short acquire-after.
            lab[name].run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=text)
        yield lab


def runs_at(lab: Lab, site: str) -> bool:
    return site in lab[site].run(["crm_resource", "--locate", "-r", "db"]).stdout


@pytest.mark.long(seconds=45, watches=("crmsh/tools/crm_ticket.py",))
def test_the_service_follows_the_ticket_from_site_to_site(lab: Lab) -> None:
    health = lab["east"].run(["crm", "cluster", "health"], check=False).stdout
    assert "ticket data" in health

    lab["east"].run(["booth", "grant", "-w", "data"])
    lab.wait_for("db runs in the east", lambda: runs_at(lab, "east"))
    assert not runs_at(lab, "west")

    lab["east"].run(["geostore", "set", "-t", "data", "-s", SITES["east"], "replica", "in-step"])
    assert lab["east"].run(["crm_ticket", "-t", "data", "-G", "replica", "--quiet"]).stdout == "in-step\n"

    lab["east"].run(["booth", "revoke", "-w", "data"])
    lab.wait_for("db is stopped", lambda: not runs_at(lab, "east"))
    lab["west"].run(["booth", "grant", "-w", "data"])
    lab.wait_for("db runs in the west", lambda: runs_at(lab, "west"))

    lab.power_cut("west")
    lab.wait_for("db runs in the east again", lambda: runs_at(lab, "east"))
    assert double_starts(read(lab.journal)) == []


@pytest.mark.long(seconds=70, watches=("pengine/working_set/ticket_expiry.py", "manage/geo_tickets/booth_leases.py"))
def test_only_the_automatic_ticket_expires_without_booth(lab: Lab) -> None:
    east = lab["east"]
    for ticket in ("data", "by-hand"):
        east.run(["booth", "grant", "-w", ticket])
    lab.wait_for("db runs in the east", lambda: runs_at(lab, "east"))
    east.run(["crm", "-w", "resource", "restart", "booth"])
    renewed = ["crm_ticket", "-t", "data", "-G", "lease-expires"]
    first = east.run(renewed).stdout
    lab.wait_for("booth has renewed the ticket", lambda: east.run(renewed).stdout != first)
    assert runs_at(lab, "east")

    east.run(["crm", "-w", "resource", "stop", "site"])
    lab.wait_for("db runs in the west", lambda: runs_at(lab, "west"))
    assert double_starts(read(lab.journal)) == []
    assert "ticket data expired" in east.run(["crm", "cluster", "health"], check=False).stdout
    assert "ticket data has expired" in east.run(["crm_mon", "-1", "--include", "advice"]).stdout
    show = ["crm", "site", "ticket", "show"]
    assert "is granted" in east.run([*show, "by-hand"]).stdout

    east.run(["crm", "-w", "resource", "start", "site"])
    lab.wait_for("booth has revoked the ticket", lambda: "revoked" in east.run([*show, "data"]).stdout)
    assert double_starts(read(lab.journal)) == []


@pytest.mark.long(seconds=60, watches=("crmd/daemon/booth_renewals.py",))
def test_the_ticket_survives_renewals_that_booth_cannot_write(lab: Lab) -> None:
    east = lab["east"]
    east.run(["booth", "grant", "-w", "data"])
    lab.wait_for("db runs in the east", lambda: runs_at(lab, "east"))
    before = read(lab.journal)
    # boothd has inherited the PATH of agents.
    east.run(["sh", "-ec", 'for tool in /run/*/commands/crm_ticket; do ln -sf /bin/false "$tool"; done'])

    def lease_end() -> int:
        return int(east.run(["cibadmin", "-Q"]).stdout.partition('lease-expires="')[2].partition('"')[0])

    first = lease_end()
    lab.wait_for("three renewals were recorded", lambda: lease_end() > first + 25)
    assert "the CIB lacks the renewal" in east.run(["cat", "/var/log/ha-log"]).stdout
    assert [each for each in read(lab.journal)[len(before) :] if "stop" in str(each)] == []
