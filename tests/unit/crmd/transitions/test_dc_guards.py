"""The DC acts only on confirmed stops, confirmed fencing and membership that all members have recorded."""

from cib.configuration import node_id
from cib.typed_views.status_view import node_states, resource_history
from crmd.messages import UpdateAttribute
from crmd.peer_messages import NO_TERM, FencerEnvelope, ForwardAnswer, JoinRequest, Offer, Order, Term, decode, encode
from heartbeat.messages import Transmit
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, cib, dummy, everything_runs_once, group, running_cluster, three


def intercept(cluster, kind, *, deliver=True):
    """Return a list that collects the controller messages of one type."""
    seen, transmit = [], cluster.transmit

    def inspect(sender, to, message):
        decoded = decode(message.payload)
        if isinstance(decoded, kind):
            seen.append(decoded)
        if deliver or not isinstance(decoded, kind):
            transmit(sender, to, message)

    cluster.transmit = inspect
    return seen


def standby(cluster, node):
    cluster.ask("n1", UpdateAttribute(1, node, "standby", "on", "forever"))


def test_offer_of_a_later_round_is_answered():
    cluster = three()
    requests = intercept(cluster, JoinRequest, deliver=False)
    term = Term(1, 50, "n2")

    cluster.transmit("n2", ("n3",), Transmit(("n3",), term.view, encode(Offer(term, 1, NO_TERM))))
    cluster.run(50)

    assert [request.term for request in requests] == [term]


def test_nothing_starts_until_every_member_has_recorded_the_membership():
    cluster = Stage("n1", "n2", "n3", cib=cib(*STACK))
    confirmations = intercept(cluster, ForwardAnswer, deliver=False)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)

    cluster.run(500)

    assert confirmations
    assert cluster.started("a") == 0


def test_refused_stop_does_not_allow_a_start_elsewhere():
    cluster = three()
    (node,) = cluster.where("b")
    cluster.executor_alone_hears_of_view(node, 9)

    standby(cluster, node)
    cluster.run(200)

    assert cluster.told("transition.action_failed")
    assert (cluster.where("b"), cluster.violations) == ([node], [])


def test_stop_is_not_complete_when_its_controller_dies():
    cluster = three()
    (node,) = cluster.where("b")
    cluster.results[node, "b", "stop"] = (-1, 5000)
    standby(cluster, node)
    cluster.run(100)

    cluster.kill_controller(node)
    cluster.run(4000)
    assert cluster.where("b") == [node]

    cluster.settle()
    everything_runs_once(cluster)


def test_lost_node_without_resources_is_fenced_and_recorded_as_down():
    cluster = three(stonith=True)
    standby(cluster, "n3")
    cluster.run(1000)

    cluster.crash_and_view("n3")
    cluster.run(5000)

    assert [target for _, target in cluster.fence_log] == ["n3"]
    (state,) = (each for each in node_states(cluster.controller("n1").document) if each.uname == "n3")
    assert state.expected == "down"


def test_nothing_restarts_while_a_returned_node_with_resources_awaits_its_reset():
    """The node cannot be probed until the reset is over, so any resource may be running there."""
    cluster = three(stonith=True)
    assert (cluster.where("a"), cluster.where("b")) == (["n2"], ["n3"])
    cluster.fence_ms = 30_000
    cluster.install("n1", "n2", lost=("n3",))
    cluster.run(500)
    cluster.install(*cluster.names)
    cluster.run(500)
    assert cluster.told("join.held")
    assert cluster.where("b") == ["n3"]

    cluster.process_dies("n2", "a")
    cluster.run(20_000)
    assert cluster.where("a") == []

    cluster.run(20_000)
    everything_runs_once(cluster)


def test_a_held_member_that_survives_its_fencing_gets_no_actions(monkeypatch):
    cluster = three(stonith=True)
    cluster.fence_ms = 3000
    monkeypatch.setattr(cluster.power, "_switch", lambda *_: True)  # The device succeeds, but the node keeps running.
    intercept(cluster, FencerEnvelope, deliver=False)
    standby(cluster, "n3")
    cluster.run(1000)
    cluster.install("n1", "n2", lost=("n3",))
    cluster.run(500)
    cluster.install(*cluster.names)
    cluster.run(500)
    cluster.ask("n1", UpdateAttribute(1, "n3", "standby", "off", "forever"))
    assert cluster.told("join.held")

    cluster.run(5000)

    assert cluster.fence_log
    assert [name for name in ("a", "b") if "n3" in cluster.where(name)] == []
    everything_runs_once(cluster)


def test_action_request_is_logged_under_its_own_transition():
    """The second member of a group starts after a newer transition has begun for another resource."""
    cluster = Stage("n1", "n2", cib=cib(dummy("slow"), group("g", dummy("b", interval="1s"), dummy("c"))))
    orders = intercept(cluster, Order)
    for node in cluster.names:
        cluster.results[node, "slow", "start"] = (-1, 5000)
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.run(1000)
    (node,) = cluster.where("b")
    cluster.results[node, "b", "start"] = (-1, 8000)

    cluster.process_dies(node, "b")
    cluster.run(15_000)

    order = [each for each in orders if (each.operation.resource, each.operation.action) == ("c", "start")][-1]
    note = [note for _, _, note in cluster.notes if note.event == "order" and note.text.startswith("c_start")][-1]
    assert note.fields["transition"] == int(order.operation.transition_key.split(":")[1]) < order.stamp.transition


def test_every_start_and_stop_is_recorded_in_the_cib():
    cluster = running_cluster("n1", cib=cib(dummy("a")))
    for value, operation in [("on", "stop"), ("off", "start")] * 7:
        cluster.ask("n1", UpdateAttribute(1, "n1", "standby", value, "forever"))
        cluster.run(1000)

        document = cluster.controller("n1").document
        history = resource_history(document, node_id(document, "n1"), "a")
        assert [each.operation for each in history if not each.interval_ms] == [operation]
