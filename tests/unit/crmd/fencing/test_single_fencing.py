"""A lost node is fenced exactly once, regardless of the requester, DC changes and device delays."""

import pytest

from cib.property_requests import set_property
from cib.typed_views.status_view import node_states
from crmd.messages import ApplyCib, Done, Fence, FenceHistory, UpdateAttribute
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage
from tests.unit.crmd.stack import STACK, cib, everything_runs_once, running_cluster, three, two


def make_dc(cluster: Stage) -> None:
    """Let n2 be DC, where `a` runs. Its reset will be asked of n1, since nobody fences himself."""
    cluster.run(2000)
    cluster.kill_controller("n1")
    cluster.run(1000)
    cluster.settle()
    assert (cluster.acting_dc(), cluster.where("a")) == ("n2", ["n2"])


@pytest.mark.parametrize("successor", ["n1", "n3"])
@pytest.mark.parametrize("report_ms", [0, 1000, 1004, 1010, 1100, 4000])
def test_the_dc_is_fenced_once_for_a_stop_that_failed_on_it(report_ms: int, successor: str) -> None:
    """The answer comes before the loss is seen, while the others elect a DC, while that one decides, or after it; and
    the next DC is the one that fences, or the other."""
    cluster = three(stonith=True)
    cluster.fence_report_ms = report_ms
    make_dc(cluster)
    if successor == "n3":
        # It will have run for a minute, and the controller of n1 will not.
        cluster.run(59_000 - cluster.now)
    cluster.results["n2", "a", "stop"] = (1, 20)
    cluster.ask("n2", UpdateAttribute(1, "n2", "standby", "on", "forever"))
    cluster.run(10_000)
    cluster.settle()

    assert cluster.acting_dc() == successor
    assert [target for _, target in cluster.fence_log] == ["n2"]
    everything_runs_once(cluster)
    cluster.ask(successor, FenceHistory(1), client=9)
    (history,) = [reply.records for _, client, reply in cluster.answers if client == 9]  # type: ignore[union-attr]
    assert [(each.target, each.state, each.executed_by) for each in history] == [("n2", "success", "n1")]


def test_fencing_is_recorded_for_a_node_that_left_cleanly_meanwhile() -> None:
    """Its executor has stopped everything with no controller to tell of it, so its history says that it runs."""
    cluster = three(stonith=True)
    assert cluster.where("a") == ["n2"]
    cluster.fence_ms = 3000
    cluster.kill_controller("n2", restart_ms=None)
    cluster.run(100)
    cluster.tell_peers("n2", "gone")
    cluster.run(1000)
    cluster.power_cut("n3")
    cluster.install("n1", left=("n2", "n3"))
    cluster.run(10_000)
    cluster.boot("n3")
    cluster.install("n1", "n3")
    cluster.run(10_000)

    assert [target for _, target in cluster.fence_log] == ["n2"]
    everything_runs_once(cluster)


def come_back(cluster: Stage, name: str) -> None:
    cluster.boot(name)
    cluster.install(*cluster.names)


def boots_by_itself(cluster: Stage, name: str, after_ms: int = 2000) -> None:
    """From now on the node comes back whenever it has lost its power."""

    def look() -> None:
        machine = cluster.machines[name]
        if not machine.powered:
            cluster.at(after_ms, lambda: None if machine.powered else come_back(cluster, name))
            cluster.at(after_ms + 10, look)
        else:
            cluster.at(100, look)

    look()


def join_of(cluster: Stage, name: str) -> str:
    controller = cluster.controller(cluster.acting_dc())
    return next(state.join for state in node_states(controller.document) if state.uname == name)


def test_nothing_starts_on_a_node_during_manual_fencing() -> None:
    cluster = three(stonith=True)
    cluster.fence_ms = 5000
    (victim,) = cluster.where("a")
    cluster.ask("n1", Fence(1, victim, "reboot"))
    cluster.run(100)
    assert join_of(cluster, victim) == "pending"
    for other in (name for name in cluster.names if name != victim):
        cluster.ask("n1", UpdateAttribute(2, other, "standby", "on", "forever"))
    cluster.run(4000)
    assert cluster.where("a") == [victim]
    assert cluster.where("b") != [victim]

    boots_by_itself(cluster, victim)
    cluster.run(10_000)
    cluster.settle()
    assert [target for _, target in cluster.fence_log] == [victim]
    assert join_of(cluster, victim) == "member"
    assert cluster.where("b") == [victim]
    everything_runs_once(cluster)


@pytest.mark.parametrize("nodes", [2, 3])
def test_node_that_rejoins_before_a_slow_reset_is_fenced_once(nodes: int) -> None:
    """The reset kills the new life, which was given nothing, and so is no reason for another."""
    cluster = two(stonith=True) if nodes == 2 else three(stonith=True)
    cluster.fence_ms = 8000
    victim = cluster.where("a" if nodes == 2 else "b")[0]  # the first of two equal ones has the other reset at once
    boots_by_itself(cluster, victim)
    cluster.crash_and_view(victim)
    cluster.run(4000)

    assert join_of(cluster, victim) == "pending"
    assert (
        f"{victim} cannot start resources until its pending fencing has finished."
        in cluster.state(cluster.acting_dc()).advice
    )
    assert cluster.where("a" if nodes == 2 else "b") == [], "it may run there by hand, and nobody has looked"
    assert cluster.fence_log == []

    cluster.run(60_000)
    cluster.settle()
    assert [target for _, target in cluster.fence_log] == [victim]
    assert join_of(cluster, victim) == "member"
    assert not [text for text in cluster.state(cluster.acting_dc()).advice if "pending fencing" in text]
    everything_runs_once(cluster)


@pytest.mark.parametrize("device_works", [True, False])
def test_starts_wait_for_fencing_of_a_node_that_is_lost_again(device_works: bool) -> None:
    cluster = three(stonith=True)
    cluster.fence_ms, cluster.fence_ok = 8000, device_works
    (victim,) = cluster.where("b")
    cluster.crash_and_view(victim)
    cluster.run(2000)
    come_back(cluster, victim)
    cluster.run(2000)
    assert join_of(cluster, victim) == "pending"
    cluster.crash_and_view(victim)
    cluster.run(2000)
    assert cluster.where("b") == []

    cluster.run(60_000)
    assert len(cluster.where("b")) == 1


def test_node_is_admitted_if_its_fencing_ends_during_another_join() -> None:
    """The word of it comes between the other one's request and its confirmation, a few milliseconds later."""
    endings = []
    for before_ms in range(900, 914, 2):
        cluster = three(stonith=True)
        cluster.fence_ms, cluster.fence_report_ms = 3000, 6000
        coordinator = cluster.acting_dc()
        victim, other = (name for name in cluster.names if name != coordinator)
        boots_by_itself(cluster, victim)
        cluster.crash_and_view(victim)
        cluster.run(9000 + before_ms)
        cluster.kill_controller(other)
        cluster.run(20_000)
        cluster.settle()
        assert join_of(cluster, victim) == "member"
        told = next(number for number, line in enumerate(cluster.trace) if "fence.done" in line)
        endings.append("I_REQUESTS_IN" in [line for line in cluster.trace[:told] if " fsa: " in line][-1])
    assert any(endings), "the case is not met: other times are needed"


def test_node_is_admitted_when_the_controller_that_fenced_it_is_gone() -> None:
    """The nodes did not hear each other for a while, and the device has not answered."""
    cluster = two(stonith=True)
    cluster.fence_ok, cluster.power.hangs = False, True
    cluster.install("n1", lost=("n2",))
    cluster.install("n2", lost=("n1",))
    cluster.run(115_000)
    cluster.install("n1", "n2")
    cluster.run(1000)
    assert (cluster.acting_dc(), join_of(cluster, "n1")) == ("n1", "pending")

    cluster.kill_controller("n2")
    cluster.run(5000)
    cluster.settle()
    assert (cluster.acting_dc(), join_of(cluster, "n1")) == ("n1", "member")


def test_delayed_fencing_is_cancelled_when_the_node_rejoins() -> None:
    delayed = cib(*STACK, stonith=True).replace(
        '<nvpair id="fence-h"', '<nvpair id="fence-d" name="pcmk_delay_base" value="8s"/><nvpair id="fence-h"'
    )
    cluster = running_cluster("n1", "n2", cib=delayed)
    cluster.install("n1", lost=("n2",))
    cluster.install("n2", lost=("n1",))
    cluster.run(5000)
    assert any("fence.asked" in line for line in cluster.trace)
    cluster.install("n1", "n2")
    cluster.run(30_000)
    cluster.settle()

    assert cluster.fence_log == []
    everything_runs_once(cluster)


def test_quickly_reset_node_is_used_after_the_device_confirms() -> None:
    cluster = three(stonith=True)
    cluster.fence_report_ms = 8000
    victim = cluster.where("b")[0]
    boots_by_itself(cluster, victim)
    cluster.crash_and_view(victim)
    cluster.run(5000)
    assert join_of(cluster, victim) == "pending"
    assert cluster.where("b") == []

    cluster.run(6000)
    cluster.settle()
    assert join_of(cluster, victim) == "member"
    assert [target for _, target in cluster.fence_log] == [victim]
    everything_runs_once(cluster)


def test_node_with_resources_left_running_is_fenced_once() -> None:
    """Its own goodbye said that it is down, so only the mark tells that the reset matters."""
    cluster = three(stonith=True)
    (node,) = cluster.where("b")
    others = [name for name in cluster.names if name != node]
    cluster.ask(node, ApplyCib(1, (set_property("maintenance-mode", "true"),)))
    cluster.run(300)
    cluster.settle()
    cluster.stop_node(node)
    cluster.run(2000)
    cluster.settle()
    cluster.fence_ms = 2000
    cluster.ask(others[0], ApplyCib(2, (set_property("maintenance-mode", "false"),)))
    cluster.run(1000)
    for name in others:
        cluster.lose_view(name)
    cluster.run(3000)
    assert [target for _, target in cluster.fence_log] == [node]
    cluster.install(*others)
    cluster.run(10_000)
    cluster.settle()
    assert [target for _, target in cluster.fence_log] == [node]
    assert cluster.where("b") != [node]
    everything_runs_once(cluster)


def test_fencing_survives_the_controller_that_received_the_request() -> None:
    """The DC can't fence itself, and nothing in the view tells it that the other one has forgotten its request."""
    cluster = two(stonith=True)
    make_dc(cluster)
    cluster.results["n2", "a", "stop"] = (1, 20)
    cluster.stall_controller("n1")
    cluster.ask("n2", UpdateAttribute(1, "n2", "standby", "on", "forever"))
    cluster.run_until(lambda: bool(cluster.told("fence.asked")))
    cluster.run(200)
    cluster.kill_controller("n1")
    cluster.run(15_000)
    cluster.settle()
    assert {target for _, target in cluster.fence_log} == {"n2"}
    everything_runs_once(cluster)


def test_requester_gets_the_result_even_if_the_loss_is_detected_first() -> None:
    cluster = three(stonith=True)
    cluster.fence_report_ms = 3000
    dc = cluster.acting_dc()
    asker, victim = [name for name in cluster.names if name != dc]
    cluster.ask(asker, Fence(1, victim, "off"))
    cluster.run(2000)
    assert victim not in cluster.state(dc).members
    cluster.run(8000)
    cluster.settle()
    assert [reply.text for _, _, reply in cluster.answers] == [f"{victim} was fenced (off) by {DEVICE}"]


@pytest.mark.parametrize("after_ms", [0, 1, 2, 3, 5, 20, 500])
def test_requester_gets_one_reply_across_membership_changes(after_ms: int) -> None:
    cluster = three(stonith=True)
    cluster.fence_ms = 400
    dc = cluster.acting_dc()
    asker, victim = [name for name in cluster.names if name != dc]
    cluster.ask(asker, Fence(1, victim, "off"))
    cluster.run(after_ms)
    cluster.install(*(name for name in cluster.names if cluster.machines[name].powered))
    cluster.run(10_000)
    cluster.settle()
    ((_, _, reply),) = cluster.answers
    assert isinstance(reply, Done) == (victim in [target for _, target in cluster.fence_log]), reply
