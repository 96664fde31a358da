"""Runs geo-clusters.md with a two-node site, a one-node site and an arbitrator."""

import pytest

from tests.lab.debian_site import machines
from tests.lab.plain_site import DEADTIME_S
from tests.lab.services.test_booth import AGENT, SITES
from tests.lab.stack.test_corosync_commands import refused
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

WATCHED = ("docs/user/geo-clusters.md", "manage/geo_tickets/site_setup.py", "manage/geo_tickets/booth_files.py")
SERVICE = """\
property stonith-enabled=false
primitive db ocf:lab:Logged params lab=/lab
rsc_ticket db-with-data data: db loss-policy=stop
"""


@pytest.mark.skipif(not AGENT.exists(), reason="needs Debian's booth-pacemaker")
@pytest.mark.long(seconds=90, watches=WATCHED)
def test_service_moves_between_sites() -> None:
    with machines(4, packages=("openssh-server",)) as site:
        sites, source = {"10.1.0.9": SITES["east"], "10.2.0.9": SITES["west"]}, {"n1": "node1"}
        (init,) = block("geo-clusters.md", "On east's node").replacing(sites | {"10.3.0.1": "node4"}).commands
        (join,) = block("geo-clusters.md", "On one node of west").replacing(sites | source).commands
        grant = block("geo-clusters.md", "## Making a service depend")
        site.install()
        site.allow_ssh()
        site.everywhere("sysctl -q net.ipv6.conf.all.disable_ipv6=1")  # See test_booth.py.
        for node, options in (("node1", "-n east -N node2"), ("node3", "-n west")):
            site.do(f"pacekeeper crm cluster init -y --deadtime {DEADTIME_S} {options}", node)
            site.do("crm configure load update -", node, stdin=SERVICE)

        assert "cannot read /etc/booth/booth.conf" in refused(site, f"({join})", "node3")
        assert "node2 already has" in refused(site, f"({init.replace(SITES['east'], site['node2'].address)})")
        site.do(init)
        site.do(join, "node3")
        site.do(block("geo-clusters.md", "Finally, set up").replacing(source), "node4")
        site.do("systemctl is-enabled booth@booth", "node4")
        site.do(init)
        site.do("rm /etc/booth/*", "node2")
        site.do(join)
        assert "different configuration" in refused(site, f"({init.replace('-t data', '-t other')})")
        (files,) = set(site.everywhere("stat -c %a /etc/booth/authkey; cat /etc/booth/*"))
        assert files.startswith("600\n")

        site.do(grant)
        site.wait_running("db")
        first = site.wait_running("booth-site")
        site.do(f"crm -w node standby {first}")
        second = site.wait_running("booth-site", but_on=first)
        site.says("booth list", f"leader: {SITES['east']}", on=second)
        site.do("booth revoke -w data", second)
        site.wait("db has stopped", lambda: not site.where("db"))
        site.do(grant, "node3")
        assert site.wait_running("db", on="node3") == "node3"
