"""The executor tolerates only inconclusive results of a monitor that has succeeded before."""

import pytest

from tests.unit.lrmd.node import WALL, Node, operation

INTERVAL = 60_000


def monitored(expected=0, first=None, limit="2", action="monitor"):
    node = Node.ready()
    node.run(operation("a", "start"))
    key, parameters = f"1:1:{expected}:x", {"tolerated-failures": limit}
    node.order(operation("a", action, INTERVAL, transition_key=key, parameters=parameters))
    assert [each.parameters for each in node.running.values()] == [{}]
    node.end("a", expected if first is None else first)
    return node


def run(node, code, after_ms=0, **fields):
    """Complete the next run. Return the last reported exit code and number of consecutive tolerated failures."""
    node.advance(min(node.timers.values()) + after_ms)
    node.end("a", code, **fields)
    last = node.finished()[-1]
    return last.exit_code, last.tolerated.consecutive if last.tolerated else None


@pytest.mark.parametrize("healthy", [0, 8])
def test_only_consecutive_failures_count(healthy):
    node = monitored(healthy)
    reported = [run(node, code) for code in (1, 1, healthy, 1, 1, 1, 1)]
    assert reported == [*((healthy, count) for count in (1, 2, 0, 1, 2)), (1, None), (1, None)]
    assert node.notes().count("monitor.tolerated") == 4
    times = [each.changed_at for each in node.finished()[1:]]
    assert times == sorted(set(times))


def test_timeouts_signals_and_errors_share_the_count():
    node = monitored()
    assert [run(node, 0, after_ms=20_500), run(node, 0, signal=9), run(node, 1)] == [(0, 1), (0, 2), (1, None)]


@pytest.mark.parametrize(("healthy", "code"), [(8, 0), (8, 9), *((0, code) for code in (2, 3, 4, 5, 6, 7, 8, 9, 190))])
def test_conclusive_result_is_reported_at_once(healthy, code):
    node = monitored(healthy)
    assert [run(node, 1), run(node, code), run(node, 1)] == [(healthy, 1), (code, None), (1, None)]


@pytest.mark.parametrize(
    "case",
    [{"first": 1}, {"expected": 7}, {"action": "backup"}, *({"limit": each} for each in ("0", "-1", "101", "x"))],
)
def test_nothing_is_tolerated(case):
    assert run(monitored(**case), 1) == (1, None)


@pytest.mark.parametrize("action", ["monitor", "start", "stop", "promote"])
def test_single_operations_are_never_tolerated(action):
    node = monitored()
    node.run(operation("a", action, parameters={"tolerated-failures": "2"}, transition_key="1:1:0:x"), 1)
    if node.running:  # A probe is repeated with the changed parameters.
        node.end("a", 1)
    assert node.told()[-1] == f"a {action} DONE 1"


def test_unkillable_agent_is_not_tolerated():
    node = monitored()
    node.advance(node.now + INTERVAL + 30_000)
    assert node.told()[-1] == "a monitor TIMEOUT 1"


def test_count_and_last_success_survive_a_restart():
    node = monitored()
    run(node, 0, started_at=WALL + 60)
    run(node, 1, started_at=WALL + 120)
    node = Node.ready(node.directory)
    assert run(node, 1, started_at=WALL + 180) == (0, 2)
    assert node.finished()[-1].tolerated.last_success == WALL + 60
    assert run(node, 1) == (1, None)
