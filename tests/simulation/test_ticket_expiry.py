"""A cluster applies the loss-policy when a booth ticket expires, although the CIB does not change."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib
from lab.simulator.scenario import primitive
from lab.simulator.world import BOOT_OFFSET_MS
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage
from tests.simulation.test_incident_causes import MEMBERS, Site

pytestmark = pytest.mark.simulation


def renew(site, seconds):
    end = (site.now + BOOT_OFFSET_MS) // 1000 + seconds
    xml = f'<tickets><ticket_state id="T" granted="true" expires="{end}" lease-expires="{end}"/></tickets>'
    site.ask("a", ApplyCib(1, (Request("modify", "status", xml=xml.encode(), allow_create=True),)))


@pytest.mark.parametrize("policy", ["stop", "fence"])
@pytest.mark.parametrize("activity", ["idle", "busy"])
def test_the_service_ends_at_the_expiry(policy, activity):
    site = Site(f'<rsc_ticket id="needs" rsc="db" ticket="T" loss-policy="{policy}"/>')
    renew(site, 4)
    site.run(1000)
    if activity == "busy":
        for node in MEMBERS:
            site.results[node, "slow", "start"] = (-1, 18_000)
        site.add("resources", f"<resources>{primitive('slow').replace('5s', '60s')}</resources>")
        site.run(500)
    renew(site, 7)
    site.run(5500)
    assert site.where("db") == ["c"]
    site.run(3000)
    assert site.where("db") == []
    assert bool(site.told("fence.asked")) == (policy == "fence")


def test_the_last_member_stops_the_service_because_it_cannot_be_fenced():
    device = f'<primitive id="{DEVICE}" class="stonith" type="fence_sim"/>'
    cib = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config/><nodes><node id="a" uname="a"/></nodes><resources>{device}{primitive("db")}</resources>
<constraints><rsc_ticket id="needs" rsc="db" ticket="T" loss-policy="fence"/></constraints>
</configuration><status/></cib>"""
    site = Stage("a", cib=cib)
    site.boot("a")
    site.run(10)
    site.install("a")
    site.run(3000)
    renew(site, 4)
    site.run(2000)
    assert site.where("db") == ["a"]
    site.run(3000)
    assert site.where("db") == []
