"""An unmanaged resource that outlives the connection to its node is not started a second time."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib, CleanupResource, ConfirmFenced
from tests.simulation.remote_stage import app_on
from tests.simulation.test_remote_nodes import fenced

pytestmark = pytest.mark.simulation


def set_meta(stage, resource, name, value):
    pair = f'<nvpair id="{resource}-{name}" name="{name}" value="{value}"/>'
    xml = f'<primitive id="{resource}"><meta_attributes id="{resource}-added">{pair}</meta_attributes></primitive>'
    stage.ask("a", ApplyCib(1, (Request("modify", section="resources", xml=xml.encode()),)))
    stage.run(2000)


def left_running(host, ending, *, fencing, refresh=False):
    """Return a cluster that has disconnected from `host` while `app` was unmanaged, and now manages it again."""
    stage = app_on(host, fencing=fencing)
    set_meta(stage, "app", "is-managed", "false")
    if ending == "stop":
        set_meta(stage, host, "target-role", "Stopped")
    elif ending == "delete":
        stage.ask("a", ApplyCib(2, (Request("delete", xpath=f"//primitive[@id='{host}']"),)))
    else:
        stage.remotes[host].stop_messaging()
    stage.run(2000)
    if refresh:
        stage.ask("a", CleanupResource(3, "app", refresh=True))
        stage.run(1000)
    set_meta(stage, "app", "is-managed", "true")
    return stage


@pytest.mark.parametrize("refresh", [False, True])
@pytest.mark.parametrize("fencing", [False, True])
@pytest.mark.parametrize(("host", "ending"), [("r1", "stop"), ("r1", "delete"), ("r1", "shutdown"), ("g1", "shutdown")])
def test_the_resource_moves_only_if_its_node_is_fenced(host, ending, fencing, refresh):
    stage = left_running(host, ending, fencing=fencing, refresh=refresh)

    (node,) = stage.where("app")
    assert (node != host) == (host in fenced(stage))


@pytest.mark.parametrize("ending", ["stop", "delete", "shutdown"])
def test_the_resource_moves_when_its_node_is_confirmed_down(ending):
    stage = left_running("r1", ending, fencing=False)
    if ending == "delete":
        assert "app on r1 may still be active. r1 was deleted" in " ".join(stage.state("a").advice)

    stage.power_cut("r1")
    stage.ask("a", ConfirmFenced(4, "r1"))
    stage.run(2000)

    assert len(stage.where("app")) == 1


def test_the_resource_keeps_running_when_its_node_is_connected_again():
    stage = left_running("r1", "stop", fencing=False)

    set_meta(stage, "r1", "target-role", "Started")

    assert (stage.where("app"), stage.started("app"), stage.where("db")) == (["r1"], 1, ["r1"])


def test_a_failed_stop_is_remembered_while_its_node_is_being_deleted():
    stage = app_on("r1", fencing=False)
    stage.results["r1", "app", "stop"] = (1, 10)
    stage.clients.ban("app", "r1")
    stage.run(2000)

    stage.ask("a", ApplyCib(2, (Request("delete", xpath="//primitive[@id='r1']"),)))
    stage.run(2000)
    set_meta(stage, "app", "priority", "1")
    assert stage.where("app") == ["r1"]

    del stage.results["r1", "app", "stop"]
    stage.ask("a", CleanupResource(3, "app"))
    stage.run(5000)
    assert (stage.started("app"), stage.remotes["r1"].owner) == (2, "")
