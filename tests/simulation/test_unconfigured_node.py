"""The configuration that a new node writes by itself, and the uniqueness of node entries."""

import pytest

from cib.configuration import nodes
from cib.property_requests import set_property
from cib.requests import Request
from cib.typed_views.empty_cib import empty_document, is_unconfigured
from crmd.messages import ApplyCib
from tests.drivers.simulator.scripted_cluster import Stage

pytestmark = pytest.mark.simulation


def test_a_lone_dc_is_unconfigured_until_an_administrator_changes_something():
    stage = Stage("a", cib=empty_document().to_bytes().decode())
    stage.boot("a")
    stage.run(10)
    stage.install("a")
    stage.settle()
    assert b"dc-version" in stage.controller("a").document.to_bytes()
    assert is_unconfigured(stage.controller("a").document)

    stage.ask("a", ApplyCib(1, (set_property("maintenance-mode", "true"),)))
    stage.run(1000)
    assert not is_unconfigured(stage.controller("a").document)


def test_unacknowledged_writes_of_a_lone_dc_do_not_reach_the_cluster_that_it_joins():
    empty = empty_document().to_bytes().decode()
    listed = '<nodes><node id="x" uname="a"/><node id="y" uname="b"/><node id="z" uname="c"/></nodes>'
    stage = Stage("a", "b", "c", cib=empty.replace("<nodes/>", listed))
    stage.boot("a", "b")
    stage.run(10)
    stage.install("a", "b")
    stage.settle()
    stage.ask("a", ApplyCib(1, (set_property("maintenance-mode", "true"),)))
    stage.run(1000)

    stage.machines["c"].disk.write_first_cib(empty.encode())
    stage.tempo.fsync = (500, 500)
    stage.boot("c")
    stage.run(10)
    stage.install("c")
    stage.run_until(lambda: bool(nodes(stage.controller("c").document)))
    stage.install("a", "b", "c")
    stage.settle()
    assert [node.id for node in nodes(stage.controller("a").document)] == ["x", "y", "z"]


def test_a_second_entry_for_a_node_is_rejected():
    stage = Stage("a", "b", cib=empty_document().to_bytes().decode())
    stage.boot("a", "b")
    stage.run(10)
    stage.install("a", "b")
    stage.settle()
    stage.ask("a", ApplyCib(1, (Request("create", "nodes", xml=b'<node id="77" uname="b"/>'),)))
    stage.run(1000)
    assert "more than one node named 'b'" in stage.answers[-1][2].text
    assert [node.uname for node in nodes(stage.controller("a").document)] == ["a", "b"]
