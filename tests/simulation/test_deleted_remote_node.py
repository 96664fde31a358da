"""Deleting a remote node by hand causes fencing only if the node may still run resources."""

import pytest

from cib.requests import Request
from cib.status import delete_node_state
from crmd.messages import ApplyCib
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack_element
from tests.simulation.remote_stage import cluster
from tests.simulation.test_remote_nodes import fenced

pytestmark = [pytest.mark.simulation, pytest.mark.slow]

DELETION = (
    Request("replace", section="constraints", xml=b"<constraints/>"),
    Request("delete", section="resources", xml=b'<primitive id="r1"/>'),
)


def with_standby_member():
    stage = cluster()
    stage.clients.set_standby("c", on=True)
    stage.run(1000)
    return stage


def test_leftover_connection_history_causes_no_fencing():
    stage = with_standby_member()
    stage.ask("a", ApplyCib(1, DELETION))
    stage.run(4000)

    stage.ask("a", ApplyCib(1, (delete_node_state("r1"),)))
    stage.run(10_000)
    as_pacemaker = read_cluster(unpack_element(stage.controller("a").document.root), 0)
    stage.clients.set_standby("c", on=False)
    stage.run(10_000)

    assert (fenced(stage), len(stage.where("db"))) == ([], 1)
    assert as_pacemaker.node_by_name["r1"].unclean


@pytest.mark.parametrize("more", [(), (delete_node_state("r1"),)], ids=["status-kept", "status-deleted"])
def test_an_unreachable_node_is_fenced_although_it_was_deleted(more):
    stage = with_standby_member()
    stage.cut_links("r1")

    stage.ask("a", ApplyCib(1, (*DELETION, *more)))
    stage.run_until(lambda: stage.started("db") == 2)

    assert (fenced(stage), stage.violations) == (["r1"], [])
