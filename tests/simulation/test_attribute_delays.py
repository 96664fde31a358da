"""`attrd_updater --update-delay` stores the dampening delay of an attribute."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from crmd.messages import UpdateAttribute
from crmsh.tools import attrd_updater
from tests.simulation.remote_stage import cluster
from tests.unit.crmd.stack import attributes_of

pytestmark = pytest.mark.simulation


@pytest.fixture
def stage():
    return cluster()


@pytest.fixture
def updater(stage, monkeypatch):
    """A function that runs the tool on a node, and returns the node's value in the CIB half a second later."""

    def run(local, arguments):
        def update(name, value, node="", **options):
            stage.ask("c", UpdateAttribute(1, node or local, name, value, **options))
            stage.run(500)

        client = SimpleNamespace(update_attribute=update)
        monkeypatch.setattr(attrd_updater.Client, "connect", lambda **_: nullcontext(client))
        assert attrd_updater.main(["-n", "load", *arguments.split()]) == 0
        return attributes_of(stage, local).get("load")

    return run


def test_delay_applies_to_all_nodes_and_survives_the_dc(stage, updater):
    assert updater("a", "-U 1") == updater("a", "-Y -d 3s") == "1"
    stage.kill_controller("a")
    stage.run(3000)
    assert updater("b", "-U 2") is None
    stage.run(3000)
    assert attributes_of(stage, "b")["load"] == "2"


def test_only_a_changed_delay_writes_the_waiting_value(updater):
    assert updater("b", "-B 1 -d 60") is None
    assert updater("b", "-Y -d 60") is None
    assert updater("b", "-Y -d 0") == "1"
    assert updater("b", "-U 2 -d 60") == "2"


def test_remote_node_delays_only_its_own_values(updater):
    updater("r1", "-Y -d 60")
    assert [updater(node, "-U 1") for node in ("r1", "b")] == [None, "1"]


def test_delay_is_required():
    assert attrd_updater.main(["-n", "load", "-Y"]) == 64
