"""A change of `immediate-monitor` or `is-managed` reaches a running resource in a simulated cluster."""

from functools import partial

import pytest

from cib.requests import Request
from lrmd.events import AgentExited
from tests.unit.options.carried_out import ON_N3, UNFENCED, A, Watched


@pytest.fixture(autouse=True)
def agents_name_targets(monkeypatch):
    monkeypatch.setattr("lab.simulator.nodes.agents.AgentExited", partial(AgentExited, watch_lines=("nothing",)))


def set_meta(stage, name, value):
    pair = f'<meta_attributes id="m"><nvpair id="m1" name="{name}" value="{value}"/></meta_attributes>'
    stage.change(Request("modify", section="resources", xml=f'<primitive id="a">{pair}</primitive>'.encode()))
    stage.run(500)
    stage.settle()


def recorded(stage):
    entry = stage.controller("n1").document.root.find(".//node_state[@uname='n3']//lrm_rsc_op[@id='a_monitor_10000']")
    return entry.get("immediate-monitor").partition(":")[2], entry.get("op-digest")


@pytest.mark.parametrize("name", ["immediate-monitor", "is-managed"])
def test_change_replaces_only_the_monitor(name):
    stage = Watched(f"{UNFENCED}; {A}; {ON_N3}").up()
    _, digest = recorded(stage)
    for value in ("false", "true"):
        set_meta(stage, name, value)
        assert recorded(stage) == (value, digest)
    assert (stage.times("stop a"), len(stage.times("monitor a"))) == ([], 3)


def test_monitor_that_an_earlier_release_requested_is_replaced(monkeypatch):
    stage = Watched(f"{UNFENCED}; {A}; {ON_N3}")
    with monkeypatch.context() as released:
        released.setattr("crmd.recorded.transition_actions.ENABLED_META", "CRM_meta_other")
        released.setattr("pengine.transition.recurring_operations._apply_immediate_setting", lambda *_: None)
        assert recorded(stage.up())[0] == "false"
    stage.kill_controller("n1")
    stage.run(3000)
    stage.settle()
    assert (recorded(stage)[0], stage.times("stop a")) == ("true", [])
