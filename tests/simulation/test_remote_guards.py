"""Each test drives a cluster into the situation that one remote-node guard exists for."""

import pytest
from msgspec.structs import replace

from cib.requests import Request
from crmd.dc.remote.states import State
from crmd.dc.remote_lifecycle.joins import RemoteJoins
from crmd.messages import ApplyCib, Fence
from crmd.peer_messages import OfRemote, OrderDone, RemoteState, Results, Sought
from crmd.recorded.remote_connection_results import CONNECTION, ConnectionEnd, ConnectionOutcome
from lab.simulator.scenario import primitive
from lrmd.messages import OcfExit, Operation
from tests.simulation.remote_stage import assert_undisturbed, cluster, constrain, location, remote_nodes
from tests.simulation.test_remote_nodes import MEMBERS, fenced

pytestmark = pytest.mark.simulation

BUNDLE = f'<bundle id="box"><podman image="box"/>{primitive("app")}</bundle>'


@pytest.fixture
def relayed(monkeypatch):
    """The messages of r1 that members have relayed to the DC."""
    messages, receive = [], RemoteJoins.receive

    def recording(self, member, message, now):
        if message.node == "r1":
            messages.append(message.message)
        return receive(self, member, message, now)

    monkeypatch.setattr(RemoteJoins, "receive", recording)
    return messages


def relay(stage, member, message):
    """Deliver a delayed message of r1 to the DC."""
    return remote_nodes(stage).joins.receive(member, OfRemote("r1", message), stage.now)


def move_connection(stage, member):
    stage.clients.prefer("r1", member)
    stage.run(1000)
    assert stage.remotes["r1"].owner == member


def test_a_delayed_join_through_the_former_owner_is_ignored(relayed):
    stage = cluster()
    move_connection(stage, "c")

    relay(stage, "b", next(each for each in relayed if isinstance(each, RemoteState)))
    stage.clients.prefer("db", "r2")
    stage.run(2000)

    assert (stage.where("db"), stage.violations) == (["r2"], [])


def test_results_through_the_former_owner_are_ignored(relayed):
    stage = cluster()
    move_connection(stage, "c")
    results = (result for each in relayed if isinstance(each, Results) for result in each.results)
    not_running = next(result for result in results if result.exit_code == OcfExit.NOT_RUNNING)

    # Call ids restart with the executor, so an old result can have a higher one.
    relay(stage, "b", Results((replace(not_running, call_id=1000),)))
    stage.run(2000)

    assert_undisturbed(stage)


def test_only_the_owner_can_answer_an_action_request():
    stage, answer = cluster(), OrderDone("1:1:0:uuid", "done")

    assert [relay(stage, member, answer) for member in MEMBERS] == [None, answer, None]


def test_nothing_starts_on_a_rebooted_node_before_the_fence_device_answers():
    stage = cluster()
    stage.fence_report_ms = 8000

    stage.ask("a", Fence(1, "r1", "reboot"))
    stage.run(1000)
    stage.boot("r1")
    stage.run(6000)

    assert stage.where("db") == []
    stage.run_until(lambda: stage.where("db"))
    assert stage.violations == []


def test_no_lease_expires_while_another_partition_owns_the_node():
    stage = cluster(members=("a", "b"), fencing=False)
    stage.install("a")
    stage.install("b")
    stage.run_until(lambda: any("a: no connection to r1" in each for each in stage.told("remote.lost")))

    constrain(stage, location("r1", "a", "-INFINITY"))
    stage.run(50_000)

    assert_undisturbed(stage)


def test_a_connection_that_two_members_hold_is_not_moved():
    stage = cluster()

    relay(stage, "c", Sought())
    stage.clients.prefer("r1", "a")
    stage.run(2000)

    assert stage.remotes["r1"].owner == "b"
    stage.kill_controller("c")
    stage.run_until(lambda: stage.remotes["r1"].owner == "a")


@pytest.mark.parametrize("state", [State.RECONNECTING, State.STRANDED], ids=lambda state: state.name)
def test_a_start_without_a_result_is_not_repeated_elsewhere(state):
    stage = cluster()
    constrain(stage, location("db", "r2", 200))
    stage.run(1000)
    constrain(stage, location("db", "r2", 0))
    stage.run_until(lambda: stage.where("db") == ["r1"])

    stage.cut_links("r1")
    stage.kill_controller("b")
    bans = [location("r1", member, "-INFINITY") for member in MEMBERS if state is State.STRANDED]
    constrain(stage, location("db", "r2", 200), *bans)
    stage.run(1500)

    assert (remote_nodes(stage).states["r1"], stage.where("db")) == (state, ["r1"])
    stage.ask("a", Fence(1, "r1", "off"))
    stage.run_until(lambda: stage.where("db") == ["r2"])
    assert stage.violations == []


def test_a_resource_that_was_not_probed_yet_is_not_started_elsewhere(relayed):
    stage = cluster(fencing=False)
    stage.clients.set_maintenance(on=True)
    stage.run(2000)
    stage.remotes["r1"].stop_messaging()
    stage.run(1000)
    relayed.clear()
    stage.remotes["r1"].start_messaging()
    stage.run_until(lambda: any(isinstance(each, RemoteState) for each in relayed))

    stage.cut_links("r1")
    stage.kill_controller("b")
    stage.run(500)
    stage.clients.set_maintenance(on=False)
    stage.run(15_000)

    assert_undisturbed(stage)


def test_a_joined_node_is_not_fenced_for_a_failed_start_on_another_member():
    stage = cluster()
    start = Operation("r1", CONNECTION, "start", 0, 1000, {}, transition_key="1:1:0:other-partition")

    histories = stage.controller("c")._member.connections.histories  # noqa: SLF001
    histories.ended(start, OcfExit.GENERIC, stage.now, ConnectionOutcome(ConnectionEnd.UNREACHED))
    stage.run(5000)

    assert stage.told("result.unexpected")
    assert_undisturbed(stage)


def test_an_owner_without_quorum_leaves_bundles_to_the_majority():
    stage = cluster(location("box", "r1", 100), resources=BUNDLE, fencing=False)

    stage.install("b")
    stage.run(1000)

    assert stage.where("app@box-0") == ["r1"]


def test_a_bundle_node_that_the_cib_lacks_is_found_through_its_connection(monkeypatch):
    monkeypatch.setattr("crmd.dc.remote.action_routing.Routes.restore_erased", lambda _: [])
    stage = cluster(location("box", "r1", 100), resources=BUNDLE)
    stage.ask("a", ApplyCib(1, (Request("delete", xpath="/cib/status/node_state[@uname='box-0']"),)))
    stage.run(2)

    stage.kill_controller("a")
    stage.run(5000)
    stage.process_dies("r1", "app@box-0")
    stage.run(5000)

    assert (stage.where("app@box-0"), fenced(stage)) == (["r1"], [])
