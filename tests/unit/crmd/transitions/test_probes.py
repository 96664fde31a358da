"""Probes after the cluster services restart on a node, and log messages for failed probes."""

import pytest

from cib.property_requests import set_property
from cib.requests import Request
from crmd.messages import ApplyCib
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, dummy, everything_runs_once, running_cluster, three

STICKY = '<meta_attributes id="m"><nvpair id="s" name="resource-stickiness" value="100"/></meta_attributes>'


def set_maintenance(cluster, value):
    cluster.ask(cluster.acting_dc(), ApplyCib(1, (set_property("maintenance-mode", value),)))
    cluster.run(200)
    cluster.settle()


def stop(cluster, *names):
    """The stage switches off a node that has left; this one stays up, with what runs and what its executor kept."""
    for name in names:
        machine = cluster.machines[name]
        cluster.stop_node(name)
        cluster.run_until(lambda name=name: any(f"{name} leaves" in line for line in cluster.trace))
        kept, active = machine.disk.run, dict(machine.resources.active)
        cluster.run_until(lambda machine=machine: not machine.powered)
        assert kept.resources
        machine.disk.run, machine.resources.active = kept, active
        cluster.run(500)


def start(cluster, *names):
    cluster.boot(*names)
    cluster.run(20)
    cluster.install(*cluster.names)
    cluster.run(100)
    cluster.settle()


def without(cluster: Stage, resource):
    return next(name for name in reversed(cluster.names) if name not in cluster.where(resource))


@pytest.mark.parametrize("names", [("n1", "n2"), ("n1", "n2", "n3")])
@pytest.mark.parametrize("all_are_stopped", [False, True])
def test_resource_started_manually_while_the_node_was_offline_is_detected(names, all_are_stopped):
    cluster = running_cluster(*names, cib=cib(dummy("a", meta=STICKY), stonith=True))
    other = without(cluster, "a")
    stopped = names if all_are_stopped else (other,)
    stop(cluster, *stopped)
    for name in stopped:
        cluster.machines[name].resources.active["a"] = "started"

    start(cluster, *stopped)

    assert len(cluster.where("a")) == 1
    assert cluster.fence_log == []
    assert any("a is considered active on" in text for text in cluster.told("transition.plan"))


def test_resource_detected_in_maintenance_mode_is_untouched_until_it_ends():
    cluster = three(stonith=True)
    other = without(cluster, "a")
    set_maintenance(cluster, "true")
    stop(cluster, other)
    cluster.machines[other].resources.active["a"] = "started"
    before = len(cluster.told("order"))

    start(cluster, other)

    ordered = cluster.told("order")[before:]
    assert any(text.endswith(f"a_monitor_0 on {other}") for text in ordered)
    assert all("_monitor_0 on" in text for text in ordered)
    set_maintenance(cluster, "false")
    assert len(cluster.where("a")) == 1


def test_controller_restart_needs_no_probe():
    cluster = three(stonith=True)
    before = len(cluster.told("order"))
    cluster.kill_controller("n2")
    cluster.run(500)
    cluster.settle()
    assert cluster.told("order")[before:] == []


@pytest.mark.parametrize(
    ("result", "ended", "why"),
    [((0, 60_000), "ended with status 'timeout'", "timed out"), ((1, 10), "returned 1 (error)", "failed")],
)
def test_failed_first_probe_and_its_consequences_are_logged_before_any_stop(result, ended, why):
    cluster = running_cluster("n1", "n2", "n3", cib=cib(stonith=True))
    home, other = "n2", "n3"
    cluster.machines[home].resources.active["a"] = "started"
    cluster.results[other, "a", "monitor"] = result
    before = len(cluster.notes)

    cluster.ask("n1", ApplyCib(1, (Request("create", section="resources", xml=dummy("a").encode()),)))
    cluster.run_until(lambda: any(note.text == f"a_stop_0 on {home}" for _, _, note in cluster.notes[before:]))

    told = {note.event: note for _, _, note in cluster.notes[before:] if note.level != "info"}
    assert told["result.failed"].level == "warning"
    assert told["result.failed"].text.startswith(f"a_monitor_0 on {other} {ended}")
    assert f"the state of a on {other} is unknown, so it is treated as active there" in told["result.failed"].text
    assert f"{other} (probe {why})" in told["transition.plan"].text
    assert "it will be stopped on all of them and then started on one node" in told["transition.plan"].text
    cluster.results.clear()
    cluster.settle()
    everything_runs_once(cluster, "a")
