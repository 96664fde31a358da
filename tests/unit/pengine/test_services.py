"""What a part of the cluster without quorum says of a service that does not run in it."""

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
def test_it_is_known_to_wait_only_if_the_others_have_left(others, state) -> None:
    assert told(read(MINORITY.format(others=others)).root).state == state


def test_a_controller_that_has_begun_anew_does_not_know_what_the_others_do() -> None:
    root = read(MINORITY.format(others="")).root
    for state in root.xpath("status/node_state[@uname!='n1']"):
        state.getparent().remove(state)
    service = told(root)
    assert service.state == "unknown"
    assert "n2 and n3 may be running resources" in service.cause
