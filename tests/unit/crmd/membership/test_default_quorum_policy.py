"""Without `no-quorum-policy`, a partition without quorum keeps its resources only if fencing would halt it."""

import pytest

from cib.configuration import cluster_options, quorum_policy
from cib.document import Document
from lab.simulator.fence_devices import METADATA
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.membership.test_admission import joins
from tests.unit.crmd.stack import cib, dummy, option, running_cluster

REQUIRES_QUORUM = '<meta_attributes id="m"><nvpair id="m-r" name="requires" value="quorum"/></meta_attributes>'
TICKET = '<constraints><rsc_ticket id="t" rsc="a" ticket="site"/></constraints>'


def device(agent, inside=""):
    return f'<primitive id="second" class="stonith" type="{agent}">{inside}</primitive>'


def with_pdu(*resources, options="", stonith=True):
    return cib(*resources, stonith=stonith, options=options).replace("fence_sim", "fence_apc")


FREEZING = {
    "power": with_pdu(dummy("a")),
    "kdump first": with_pdu(dummy("a"), device("fence_kdump")),
    "device that requires quorum": with_pdu(dummy("a"), device("fence_apc", REQUIRES_QUORUM)),
}
STOPPING = {
    "configured": with_pdu(dummy("a"), options=option("no-quorum-policy", "stop")),
    "no fencing": with_pdu(dummy("a"), device("fence_apc"), stonith=False),
    "no startup fencing": with_pdu(dummy("a"), options=option("startup-fencing", "false")),
    "unknown agent": cib(dummy("a"), stonith=True),
    "storage fencing too": with_pdu(dummy("a"), device("fence_scsi")),
    "only kdump": with_pdu(dummy("a")).replace("fence_apc", "fence_kdump"),
    "network fencing": with_pdu(
        dummy("a"),
        device(
            "fence_azure_arm",
            '<instance_attributes id="p"><nvpair id="p-n" name="network-fencing" value="on"/></instance_attributes>',
        ),
    ),
    "ticket": with_pdu(dummy("a")).replace("<constraints/>", TICKET),
    "takeover without fencing": with_pdu(dummy("a", meta=REQUIRES_QUORUM)),
}


@pytest.fixture(autouse=True)
def simulated_pdu(monkeypatch):
    monkeypatch.setitem(METADATA, "fence_apc", METADATA["fence_sim"])


@pytest.mark.parametrize("case", FREEZING | STOPPING)
def test_default_follows_the_fencing(case):
    document = Document.from_bytes((FREEZING | STOPPING)[case].encode())
    assert quorum_policy(document, cluster_options(document)) == ("freeze" if case in FREEZING else "stop")


def after_switch_outage(content):
    cluster = running_cluster("n1", "n2", "n3", cib=content)
    for name in cluster.names:
        cluster.install(name, lost=tuple(each for each in cluster.names if each != name))
    cluster.run(120_000)
    return cluster


def test_switch_outage_stops_nothing_with_power_fencing():
    cluster = after_switch_outage(FREEZING["power"])
    assert len(cluster.where("a")) == 1
    cluster.install(*cluster.names)
    cluster.settle()
    assert (cluster.started("a"), cluster.violations) == (1, [])


@pytest.mark.parametrize("case", ["configured", "unknown agent", "takeover without fencing"])
def test_switch_outage_stops_resources_that_could_start_elsewhere(case):
    assert after_switch_outage(STOPPING[case]).where("a") == []


def test_node_that_never_had_quorum_gets_no_resources_under_the_default():
    cluster = Stage("n1", "n2", "n3", cib=FREEZING["power"])
    cluster.boot("n1")
    cluster.run(20)
    cluster.install("n1", lost=("n2", "n3"))
    cluster.run(5000)
    assert joins(cluster, "n1")["n1"] == "pending"
