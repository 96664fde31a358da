"""Transient attributes survive only a clean restart of the cluster software that does not touch the resources."""

import pytest

from cib.configuration import known_node_id
from cib.requests import Request
from cib.typed_views.transient_node_attributes import transient_values
from crmd.messages import ApplyCib, UpdateAttribute
from tests.unit.crmd.stack import cib, dummy, option, running_cluster

KEPT = {"licence": "valid", "fail-count-db#monitor_10000": "1"}
DROPPED = {"master-other": "100", "#node-unfenced": "1", "terminate": "0"}


def prepared(host, *, maintenance=True):
    """Return a cluster whose DC is n1, and in which `db` runs on `host`."""
    rule = f'<constraints><rsc_location id="home" rsc="db" node="{host}" score="100"/></constraints>'
    cluster = running_cluster("n1", "n2", "n3", cib=cib(dummy("db"), options=option("maintenance-mode", "false")))
    cluster.ask("n3", ApplyCib(1, (Request("modify", section="constraints", xml=rule.encode(), allow_create=True),)))
    for node in cluster.names:
        for name, value in (KEPT | DROPPED).items():
            cluster.ask(node, UpdateAttribute(2, node, name, value, "reboot"))
    cluster.run(1000)
    cluster.settle()
    change = option("maintenance-mode", str(maintenance).lower()).encode()
    cluster.ask("n3", ApplyCib(3, (Request("modify", section="crm_config", xml=change),)))
    cluster.run(1000)
    cluster.settle()
    assert (cluster.acting_dc(), cluster.where("db")) == ("n1", [host])
    return cluster


def end_processes(cluster, node):
    """End a node's cluster software, but leave the machine and its resources running."""
    machine = cluster.machines[node]
    machine.wanted = False
    for process in machine.processes():
        process.die("exit")


def stop(cluster, node):
    cluster.power_cut = lambda name: end_processes(cluster, name)  # A scripted shutdown normally ends with a power cut.
    cluster.stop_node(node)
    cluster.run_until(lambda: cluster.machines[node].messaging is None)
    del cluster.power_cut
    cluster.run(3000)


def attributes_after_start(cluster, node):
    cluster.machines[node].start_messaging()
    cluster.run(50)
    cluster.install(*cluster.names)
    cluster.run(3000)
    cluster.settle()
    document = cluster.controller("n3").document
    return transient_values(document, known_node_id(document, node))


@pytest.mark.parametrize("host", ["n1", "n2"])
@pytest.mark.parametrize("node", ["n1", "n2"])
def test_a_restart_in_maintenance_keeps_them_on_an_active_or_idle_node(host, node):
    cluster = prepared(host)
    stop(cluster, node)
    assert attributes_after_start(cluster, node) == KEPT
    assert (cluster.where("db"), cluster.violations) == ([host], [])


@pytest.mark.parametrize("host", ["n1", "n2"])
def test_a_reboot_erases_them(host):
    cluster = prepared(host)
    stop(cluster, "n2")
    cluster.power_cut("n2")
    cluster.boot("n2")
    assert attributes_after_start(cluster, "n2") == {}


@pytest.mark.parametrize("host", ["n1", "n2"])
def test_a_crash_erases_them(host):
    cluster = prepared(host)
    end_processes(cluster, "n2")
    cluster.install("n1", "n3", lost=("n2",))
    cluster.run(3000)
    assert attributes_after_start(cluster, "n2") == {}


def test_a_restart_that_stops_the_resources_erases_them():
    cluster = prepared("n2", maintenance=False)
    stop(cluster, "n2")
    assert attributes_after_start(cluster, "n2") == {}
