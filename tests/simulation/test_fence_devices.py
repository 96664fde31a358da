"""The simulated fence devices can fail in the ways that real ones do."""

import pytest

from lab.simulator.infrastructure import Infrastructure
from lab.simulator.sbd_disk import DISK
from lab.simulator.scenario import IPMI, SBD, Scenario, bmc_of
from lab.simulator.world import World
from lrmd.messages import AgentName, Operation

pytestmark = pytest.mark.simulation


class Pair(Infrastructure):
    """Two running machines without cluster software."""

    def __init__(self, devices=IPMI):
        super().__init__(World(1), Scenario(1, ("n1", "n2"), fencing=True, faults=(), devices=devices))
        self.power.delay_ms = (100, 100)
        self.power.latency_ms = (1000, 1000)
        self.exits = []
        for machine in self.machines.values():
            machine.start_messaging = lambda: None
            machine.power_on()

    def agent(self, node, action, target, **parameters):
        agent = AgentName("stonith", "", "fence_sbd" if self.scenario.devices == SBD else "fence_ipmilan")
        parameters |= {"nodename": target, "ip": bmc_of(target)}
        operation = Operation("", agent, action, interval_ms=0, timeout_ms=60_000, parameters=parameters)
        self.machines[node].resources.spawn(1, operation, lambda exited: self.exits.append(exited.exit_code))

    def up_at(self, time_ms):
        self.world.run(time_ms)
        return [name for name, machine in self.machines.items() if machine.powered]


def test_a_reboot_waits_for_the_agents_delay_and_switches_the_node_on_again():
    pair = Pair()
    pair.agent("n1", "reboot", "n2", delay="5")
    assert [pair.up_at(each) for each in (7000, 7300, 30_000)] == [["n1", "n2"], ["n1"], ["n1", "n2"]]
    assert pair.exits == [0]


def test_opposite_reboots_leave_both_nodes_off():
    pair = Pair()
    pair.agent("n1", "reboot", "n2")
    pair.world.run(500)
    pair.agent("n2", "reboot", "n1")
    assert pair.up_at(60_000) == []


@pytest.mark.parametrize(("cold_arp", "off_at"), [(0, 10_000), (1, 7000)])
def test_an_agent_reaches_a_returning_device_with_its_next_retransmission(cold_arp, off_at):
    pair = Pair()
    pair.power.cold_arp = cold_arp
    pair.network.cut_for(pair.power.paths("n1"), 6000)
    pair.agent("n1", "off", "n2")
    assert [pair.up_at(each) for each in (off_at, off_at + 300)] == [["n1", "n2"], ["n1"]]


@pytest.mark.parametrize("action", ["off", "status", "monitor", "list"])
def test_an_agent_gives_up_on_an_unreachable_device(action):
    pair = Pair()
    pair.network.cut_for(pair.power.paths("n1"), 20_000)
    pair.agent("n1", action, "n2")
    assert (pair.up_at(21_000), pair.exits) == (["n1", "n2"], [1])


@pytest.mark.parametrize(("killed_at", "up"), [(50, ["n1", "n2"]), (500, ["n1"])])
def test_only_a_command_that_was_sent_outlives_a_killed_agent(killed_at, up):
    pair = Pair()
    pair.agent("n1", "reboot", "n2")
    pair.world.run(killed_at)
    pair.machines["n1"].resources.signal(1)
    assert pair.up_at(60_000) == up


def test_an_agent_pauses_with_its_machine():
    pair = Pair()
    pair.agent("n1", "off", "n2")
    pair.machines["n1"].pause()
    assert pair.up_at(10_000) == ["n1", "n2"]
    pair.machines["n1"].resume()
    assert pair.up_at(12_000) == ["n1"]


def test_a_slow_status_query_precedes_the_command():
    pair = Pair()
    pair.power.status_ms = (5000, 5000)
    pair.agent("n1", "off", "n2")
    assert [pair.up_at(each) for each in (6000, 6300)] == [["n1", "n2"], ["n1"]]


@pytest.mark.parametrize(("parameters", "exits"), [({}, []), ({"power_wait": "0"}, [0])])
def test_an_agent_sleeps_for_power_wait_before_it_polls(parameters, exits):
    pair = Pair()
    pair.agent("n1", "off", "n2", **parameters)
    assert (pair.up_at(2000), pair.exits) == (["n1"], exits)


def test_the_power_drops_after_the_agent_has_given_up():
    pair = Pair()
    pair.power.latency_ms = (15_000, 15_000)
    pair.agent("n1", "off", "n2", power_timeout="5")
    assert (pair.up_at(10_000), pair.exits) == (["n1", "n2"], [1])
    assert pair.up_at(16_000) == ["n1"]


def test_a_stall_between_the_status_query_and_the_command_delays_the_command():
    pair = Pair()
    pair.power.stalls_before_command["n1"] = 8000
    pair.agent("n1", "off", "n2")
    assert [pair.up_at(each) for each in (9000, 9300)] == [["n1", "n2"], ["n1"]]


def test_a_wrong_off_status_makes_the_agent_succeed_without_a_command():
    pair = Pair()
    pair.power.wrongly_off.add("n2")
    pair.agent("n1", "off", "n2")
    assert (pair.up_at(30_000), pair.exits) == (["n1", "n2"], [0])


def test_a_bmc_is_silent_while_its_node_has_no_mains_power():
    pair = Pair()
    pair.power.cut_mains("n2")
    pair.agent("n1", "status", "n2")
    assert (pair.up_at(21_000), pair.exits) == (["n1"], [1])
    pair.power.restore_mains("n2")
    assert pair.up_at(40_000) == ["n1", "n2"]


@pytest.mark.parametrize(("pause_ms", "down_at"), [(0, 1200), (9000, 6000)])
def test_sbd_resets_its_target_before_it_reports_success(pause_ms, down_at):
    pair = Pair(SBD)
    pair.network.cut_for([("n2", DISK)], pause_ms)
    pair.agent("n1", "reboot", "n2")
    assert (pair.up_at(down_at), pair.exits) == (["n1"], [])
    pair.world.run(11_000)
    assert pair.exits == [0]
