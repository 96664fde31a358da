"""A bundle's connection resource is still recorded as active when the next container starts."""

import pytest

from cib.requests import Request
from cib.typed_views.status_view import remote_state
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation.test_bundles import CIB, CONTAINER, INSIDE, MEMBERS, promoted

pytestmark = pytest.mark.simulation


def running_on(host):
    stage = Stage(*MEMBERS, cib=CIB % host, remotes=("r1",))
    stage.boot(*MEMBERS, "r1")
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run_until(lambda: promoted(stage) == [host])
    stage.settle()
    return stage


def stop_locally(stage, host):
    stage.lose_view(host)
    stage.run_until(lambda: not stage.where(CONTAINER))
    stage.run(100)


def set_maintenance(stage, value):
    pair = f'<nvpair id="maintenance" name="maintenance-mode" value="{value}"/>'
    xml = f'<cluster_property_set id="options">{pair}</cluster_property_set>'
    stage.ask("a", ApplyCib(1, (Request("modify", section="crm_config", xml=xml.encode()),)))


def assert_recovered(stage):
    stage.run(10_000)
    story = "\n".join(line for line in stage.trace[-150:] if " fsa: " not in line)
    assert stage.told("transition.action_failed") == [], story
    assert len(promoted(stage)) == 1, story
    assert promoted(stage) == stage.where(CONTAINER) == stage.where(INSIDE), story
    assert [remote_state(stage.controller("a").document, "base-0").host] == promoted(stage), story
    assert (stage.is_settled(), stage.violations) == (True, []), story


def restart_container(stage):
    """Let c stop its container without a DC, and run until the next container begins to start.

    The controller of b is replaced, so that the connection's restart must wait for a probe there.
    """
    stop_locally(stage, "c")
    stage.kill_controller("b")
    stage.run(210)
    stage.install(*MEMBERS)
    stage.run_until(lambda: stage.started(CONTAINER) == 2)


def test_a_replica_recovers_if_the_transition_is_aborted_after_its_container_has_restarted():
    stage = running_on("c")
    restart_container(stage)

    stage.ask("a", UpdateAttribute(1, "a", "rack", "1", "forever"))

    assert_recovered(stage)
    assert stage.started(CONTAINER) == 2


def test_maintenance_postpones_the_restart_of_the_connection():
    stage = running_on("c")
    restart_container(stage)

    set_maintenance(stage, "true")
    stage.run(3000)

    assert (stage.told("transition.action_failed"), stage.is_settled(), stage.where(INSIDE)) == ([], True, [])
    set_maintenance(stage, "false")
    assert_recovered(stage)


@pytest.mark.parametrize("old_host_leaves", [False, True])
def test_a_container_that_a_probe_found_stopped_is_replaced_on_another_host(old_host_leaves):
    stage = running_on("r1")
    set_maintenance(stage, "true")
    stage.run(500)
    stage.process_dies("r1", CONTAINER)
    stage.ask("a", CleanupResource(1, "base", refresh=True))
    stage.run(1000)

    stage.clients.prefer("base", "b")
    if old_host_leaves:
        rule = '<rule id="all" score="-INFINITY"><expression id="any" attribute="#uname" operation="defined"/></rule>'
        ban = f'<rsc_location id="ban" rsc="r1">{rule}</rsc_location>'
        stage.ask("a", ApplyCib(2, (Request("create", section="constraints", xml=ban.encode()),)))
    stage.run(100)
    set_maintenance(stage, "false")

    assert_recovered(stage)
    assert promoted(stage) == ["b"]
