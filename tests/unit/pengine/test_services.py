"""The state that a partition without quorum reports for a service that it does not run."""

import pytest

from pengine.explain.service_availability import services
from pengine.scheduler import schedule
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, read

MINORITY = """
option stonith-enabled=false
quorum no
node n1
node n2 {others}
node n3 {others}
primitive web ocf:heartbeat:Dummy
history n1 web monitor 7
"""


def told(root):
    state = unpack_element(root, as_run=True)
    outcome = schedule(state, NOW)
    (service,) = services(read_cluster(state, NOW), lambda: (outcome.cluster, outcome.graph))
    return service


@pytest.mark.parametrize(("others", "state"), [("lost", "unknown"), ("offline", "waits")])
def test_state_is_known_only_if_the_other_nodes_left_cleanly(others, state) -> None:
    assert told(read(MINORITY.format(others=others)).root).state == state


def test_state_is_unknown_after_a_controller_restart() -> None:
    root = read(MINORITY.format(others="")).root
    for state in root.xpath("status/node_state[@uname!='n1']"):
        state.getparent().remove(state)
    service = told(root)
    assert service.state == "unknown"
    assert "n2 and n3 may be running resources" in service.cause
