"""The state of a service that does not run claims no more than the CIB shows."""

import pytest

from manage.state.status.service_text import summary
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


def told(root, position=0):
    state = unpack_element(root, as_run=True)
    outcome = schedule(state, NOW)
    return services(read_cluster(state, NOW), lambda: (outcome.cluster, outcome.graph))[position]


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


FIRST_START = """
option stonith-enabled=false
node n1
primitive db ocf:heartbeat:pgsql
clone dbs db meta promotable=true
primitive ip ocf:heartbeat:Dummy
colocation tie INFINITY ip dbs with-rsc-role=Promoted
history n1 db start 0
history n1 ip monitor 7
"""


@pytest.mark.parametrize("position", [0, 1], ids=["clone", "dependent"])
@pytest.mark.parametrize(
    ("situation", "ending"),
    [
        ("attribute n1 master-db=-INFINITY", "agent has not allowed a promotion so far"),
        ("attribute n1 master-db=5\nlocation ban dbs -INFINITY n1 role=Promoted", "needs attention"),
    ],
)
def test_waiting_for_the_agent_is_not_said_to_need_attention(position, situation, ending) -> None:
    assert told(read(FIRST_START + situation).root, position).text.endswith(ending)


def test_downtime_from_the_operation_history_is_a_lower_bound() -> None:
    root = read("option stonith-enabled=false\nnode n1\nprimitive web ocf:heartbeat:Dummy\nhistory n1 web start 1").root
    for entry in root.iter("lrm_rsc_op"):
        entry.set("last-rc-change", str(NOW - 8))
    assert summary(told(root), NOW).endswith("for at least 8 s now")


SLOW_RESTART = """
option stonith-enabled=false
node n1
primitive db ocf:heartbeat:pgsql meta failure-timeout=60s
clone dbs db meta promotable=true
attribute n1 master-db=10
history n1 db monitor=1000 8 expected=8
history n1 db monitor=1000 9 expected=8
history n1 db start 193 pending
attribute n1 fail-count-db#monitor_1000=1
attribute n1 last-failure-db#monitor_1000={failed}
"""


@pytest.mark.parametrize("age", [30, 90], ids=["within failure-timeout", "after failure-timeout"])
def test_a_failed_primary_stays_down_while_it_is_starting(age) -> None:
    root = read(SLOW_RESTART.format(failed=NOW - age)).root
    for entry in root.iter("lrm_rsc_op"):
        entry.set("last-rc-change", str(NOW - age))
    service = told(root)
    assert (service.is_served, service.actual.condition, service.actual.promoted) == (False, "starting", ())
