"""node-action-limit includes all actions in flight on a node, whichever DC requested them."""

from tests.unit.options.carried_out import AGENT, TRUE, UNFENCED, Watched


def test_action_from_a_previous_dc_counts_until_it_completes() -> None:
    lines = [f"primitive {name} {AGENT}; location l{name} {name} 50 n3" for name in "abc"]
    cluster = Watched("; ".join((f"{UNFENCED} node-action-limit=1", *lines)))
    cluster.results = {("n3", name, "start"): (TRUE, 6000) for name in "abc"}
    cluster.up()
    cluster.kill_controller(cluster.acting_dc())
    cluster.run(20_000)
    assert cluster.times("start") == [0, 6, 12]
    assert cluster.is_settled()
