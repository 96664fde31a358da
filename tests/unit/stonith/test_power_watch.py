"""The fencer polls the power status, bars devices that are wrong, and recognises a node that is switched off."""

import pytest

from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from stonith.device import Device, TopologyLevel
from stonith.events import (
    AgentRan,
    DevicesChanged,
    FencedAlive,
    FenceRequested,
    FencerMembers,
    FencingDone,
    KillAgent,
    PeerSaid,
    PowerTested,
    RunAgent,
    SendFencer,
    SilenceChanged,
    TargetDown,
)
from stonith.fencer import Fencer
from stonith.messages import ForwardRequest, PowerState
from stonith.power_answers import PowerAnswers
from stonith.power_watch import RECENT_MS
from tests.unit.stonith.bench import METADATA, WALL, Largest

ON, OFF, FAILS, HANGS = 0, 2, 1, None


def device(name, agent="fence_apc", hosts="n2", **parameters):
    return Device(name, agent, {"pcmk_host_list": hosts, **parameters} if hosts else parameters)


def levels(*names):
    return tuple(TopologyLevel("n2", index, tuple(each.split(","))) for index, each in enumerate(names, 1))


class Site:
    """Connected fencers whose agents take 100 ms. `says` has each device's exit code for `status`."""

    def __init__(self, *devices, levels=(), count=3, metadata=METADATA, says=()):
        self.now = 1000
        self.fencers = {f"n{number}": Fencer(f"n{number}", Largest()) for number in range(1, count + 1)}
        self.lives = dict.fromkeys(self.fencers, 1)
        self.says = dict(says)
        self.broken = set()
        """The devices whose power commands fail."""
        self.dead = set()
        self.log = []
        self._metadata = metadata
        self._due = {}
        self.view(*self.fencers)
        self.configure(*devices, levels=levels)
        self.run(5000)

    def configure(self, *devices, levels=()):
        self.tell_all(DevicesChanged(devices, levels, watches_power=True))

    def view(self, *members):
        self.tell_all(FencerMembers(members, tuple(self.lives.items())))

    def silence(self, *names):
        self.dead = set(names)
        self.tell_all(SilenceChanged(names))

    def fence(self, node="n1", action="off"):
        """Request the fencing of n2, and return the devices and actions that follow within a second."""
        self.log.clear()
        self.give(node, FenceRequested(1, "n2", action, 60_000, "crmd", WALL))
        self.run(1000)
        return [(each.device, each.action) for each in self.seen(RunAgent) if each.action != "status"]

    def seen(self, kind, node=""):
        return [each for name, each in self.log if isinstance(each, kind) and node in ("", name)]

    def barred(self, node="n1"):
        return [(bar.device, bar.target) for bar in self.fencers[node].bars]

    def tell_all(self, event):
        for name in self.fencers:
            self.give(name, event)

    def give(self, node, event):
        if node in self.dead:
            return
        for effect in self.fencers[node].handle(event, Milliseconds(self.now)):
            self.log.append((node, effect))
            match effect:
                case SetTimer(name, at):
                    self._due[node, name] = (at, TimerFired(name))
                case CancelTimer(key) | KillAgent(key):
                    self._due.pop((node, key), None)
                case RunAgent(run) if (result := self._result(effect)) is not None:
                    self._due[node, run] = (self.now + 100, result)
                case SendFencer(to, message):
                    for name in to or [each for each in self.fencers if each != node]:
                        self._due[name, object()] = (self.now + 1, PeerSaid(node, message))

    def _result(self, run):
        status = self.says.get(run.device, ON)
        if run.action == "metadata":
            return AgentRan(run.run, 0, self._metadata, "", WALL)
        if status is HANGS:
            return None
        code = status if run.action == "status" else int(run.device in self.broken)
        return AgentRan(run.run, code, "n2,\n", "", WALL)

    def run(self, duration_ms):
        end = self.now + duration_ms
        while self._due and self._due[key := min(self._due, key=lambda each: self._due[each][0])][0] <= end:
            self.now, event = self._due.pop(key)
            self.give(key[0], event)
        self.now = end


def switched_off(site, *devices, after_ms=3000):
    """Switch n2 off, and return the nodes that report it as down."""
    site.says |= dict.fromkeys(devices, OFF)
    site.silence("n2")
    site.run(after_ms)
    return [name for name in site.fencers if site.seen(TargetDown, name) == [TargetDown("n2", site.lives["n2"])]]


# Polls


def test_one_member_polls_each_device_once_a_minute():
    names = [f"n{number}" for number in range(1, 21)]
    site = Site(*(device(name, hosts=name) for name in names), count=20)
    site.run(20_000)
    site.log.clear()
    site.run(120_000)
    assert sorted(each.device for each in site.seen(RunAgent)) == sorted(2 * names)
    assert not any(isinstance(each, RunAgent) and each.device == node for node, each in site.log)


@pytest.mark.parametrize(
    ("unsuitable", "metadata"),
    [
        (device("d", "fence_sbd"), METADATA),
        (device("d", "fence_kdump"), METADATA),
        (Device("d", "fence_apc", {}, provides="unfencing"), METADATA),
        (device("d", "fence_scsi"), METADATA.replace('"on"', '"on" automatic="1"')),
        (device("d"), METADATA.replace('<action name="status"/>', "")),
    ],
)
def test_devices_that_report_no_power_are_neither_polled_nor_barred(unsuitable, metadata):
    site = Site(unsuitable, metadata=metadata, says={"d": OFF})
    site.give("n1", PowerTested(unsuitable, "n2", 1, is_on=False))
    assert (switched_off(site, "d"), site.barred()) == ([], [])
    assert {each.action for each in site.seen(RunAgent)} == {"metadata"}


def test_a_device_is_asked_only_about_the_nodes_that_it_lists():
    site = Site(device("pdu", hosts=""))
    assert [each.parameters["port"] for each in site.seen(RunAgent) if each.action == "status"] == ["n2"]


@pytest.mark.parametrize("fencer", ["n1", "n3"])
def test_a_poll_is_killed_when_any_member_fences(fencer):
    site = Site(device("pdu"), says={"pdu": HANGS})
    site.says.clear()
    assert site.fence(fencer) == [("pdu", "off")]
    assert len(site.seen(KillAgent, "n3")) == 1


def test_an_isolated_node_does_not_query_the_whole_cluster():
    names = [f"n{number}" for number in range(1, 9)]
    site = Site(*(device(name, hosts=name) for name in names), count=8)
    site.log.clear()
    site.silence(*names[1:])
    site.run(10_000)
    assert not site.seen(RunAgent)


# Bars


def test_a_wrong_device_is_barred_on_all_members_until_it_says_on():
    site = Site(device("pdu"), says={"pdu": OFF})
    assert [site.barred(name) for name in site.fencers] == 3 * [[("pdu", "n2")]]
    assert site.fence() == []
    (done,) = site.seen(FencingDone)
    assert not done.ok
    assert "pdu is not used to fence n2, because it reported n2 as off while n2 was running" in done.reason
    assert site.fence(action="on") == [("pdu", "on")]
    site.says.clear()
    site.run(11_000)
    assert site.fence() == [("pdu", "off")]


def test_a_bar_can_end_while_its_target_is_lost():
    site = Site(device("pdu"), says={"pdu": OFF})
    site.silence("n2")
    site.view("n1", "n3")
    site.run(100_000)
    assert site.barred() == [("pdu", "n2")]
    site.says.clear()
    site.run(11_000)
    assert site.barred() == []


def test_a_barred_device_leaves_the_next_level():
    site = Site(device("a"), device("b"), device("c"), levels=levels("a,b", "c"), says={"b": OFF})
    assert site.fence() == [("c", "off")]


def test_a_node_that_has_just_died_bars_nothing():
    site = Site(device("pdu"))
    site.dead = {"n2"}
    site.says["pdu"] = OFF
    site.run(100_000)
    assert (site.barred(), site.fence()) == ([], [("pdu", "off")])


@pytest.mark.parametrize(("life", "barred"), [(2, [("pdu", "n2")]), (1, [])])
def test_a_device_test_bars_only_for_the_running_incarnation(life, barred):
    site = Site(device("pdu"))
    site.lives["n2"] = 2
    site.view(*site.fencers)
    site.give("n1", PowerTested(device("pdu"), "n2", life, is_on=False))
    site.run(10)
    assert site.barred("n3") == barred


@pytest.mark.parametrize(("parameters", "barred"), [({"ip": "new"}, []), ({"pcmk_delay_base": "5"}, [("pdu", "n2")])])
def test_a_bar_outlasts_changes_that_leave_the_query_the_same(parameters, barred):
    site = Site(device("pdu"), says={"pdu": OFF})
    site.configure(device("pdu", **parameters))
    assert site.barred() == barred


def test_a_new_member_learns_the_bars_of_a_lost_node():
    site = Site(device("pdu"), says={"pdu": OFF})
    site.silence("n2")
    site.fencers["n4"] = Fencer("n4", Largest())
    site.configure(device("pdu"))
    site.tell_all(FencerMembers(("n1", "n3", "n4"), asks=False))
    site.run(10)
    assert site.barred("n4") == [("pdu", "n2")]


def test_a_request_is_forwarded_only_to_members_that_have_the_bar():
    site = Site(device("pdu"), count=4)
    site.dead = {"n4"}  # Like release 1.2, n4 confirms no bar.
    site.says["pdu"] = OFF
    site.run(61_000)
    site.fence()
    assert [each.to for each in site.seen(SendFencer) if isinstance(each.message, ForwardRequest)] == [("n3",)]


def test_a_supply_that_a_failed_fencing_switched_off_is_not_barred():
    site = Site(device("a"), device("b"), levels=levels("a,b"), count=2)
    site.broken = {"b"}
    site.fence()
    site.says["a"] = OFF
    site.broken.clear()
    site.run(100_000)
    assert site.fence() == [("a", "off"), ("b", "off")]


# Evidence that a node is off


def test_two_answers_end_the_wait_on_all_members():
    assert switched_off(Site(device("pdu")), "pdu", after_ms=800) == []
    assert switched_off(Site(device("pdu")), "pdu", after_ms=1000) == ["n1", "n3"]


@pytest.mark.parametrize("answer", [ON, FAILS, HANGS])
def test_silence_is_no_proof(answer):
    site = Site(device("pdu"))
    site.says["pdu"] = answer
    assert switched_off(site, after_ms=60_000) == []


@pytest.mark.parametrize("agent", ["fence_virsh", "fence_vbox", "fence_xvm", "external/libvirt", "fence_unknown"])
def test_an_agent_that_may_see_one_hypervisor_is_no_proof(agent):
    assert switched_off(Site(device("vm", agent)), "vm") == []


def test_an_agent_can_declare_its_status_authoritative():
    metadata = METADATA.replace('"status"', '"status" authoritative="1"')
    assert switched_off(Site(device("own", "fence_own"), metadata=metadata), "own") == ["n1", "n3"]


def test_one_of_two_power_supplies_is_no_proof():
    site = Site(device("a"), device("b"), levels=levels("a,b"))
    assert switched_off(site, "a") == []
    assert switched_off(site, "b") == ["n1", "n3"]


def test_a_barred_device_is_no_proof():
    site = Site(device("pdu"))
    site.says["pdu"] = OFF
    site.run(61_000)
    assert switched_off(site, "pdu") == []


@pytest.mark.parametrize("change", ["time", "incarnation", "device"])
def test_an_outdated_on_makes_off_no_proof(change):
    site = Site(device("pdu"))
    site.says["pdu"] = FAILS
    site.lives["n2"] += change == "incarnation"
    site.view(*site.fencers)
    site.configure(device("pdu", ip="new") if change == "device" else device("pdu"))
    site.run(RECENT_MS if change == "time" else 5000)
    assert switched_off(site, "pdu") == []


def test_answers_from_an_earlier_silence_do_not_count():
    site = Site(device("pdu"))
    switched_off(site, "pdu", after_ms=600)
    site.silence()
    assert switched_off(site, "pdu", after_ms=600) == []


def test_a_fenced_member_is_down_once_it_is_silent():
    site = Site(device("vm", "fence_virsh"))
    site.fence()
    assert not site.seen(TargetDown)
    assert switched_off(site, after_ms=0) == ["n1", "n3"]


def test_the_fencing_of_an_earlier_incarnation_is_no_proof():
    site = Site(device("vm", "fence_virsh"))
    site.fence()
    site.lives["n2"] = 2
    site.view(*site.fencers)
    assert switched_off(site) == []


# The order of the levels


@pytest.mark.parametrize("answer", [HANGS, FAILS])
@pytest.mark.parametrize("hosts", ["n2", ""])
def test_a_silent_level_is_tried_last(answer, hosts):
    site = Site(device("bmc", hosts=hosts), device("vm", "fence_virsh"), levels=levels("bmc", "vm"))
    site.says["bmc"] = answer
    site.broken = {"vm"}
    switched_off(site, after_ms=10_000)
    site.view("n1", "n3")
    assert site.fence()[:3] == [("vm", "off"), ("vm", "off"), ("bmc", "off")]


@pytest.mark.parametrize(
    ("order", "says", "first"),
    [
        (("kdump", "pdu"), {}, "kdump"),
        (("kdump", "pdu"), {"pdu": OFF}, "pdu"),
        (("kdump,bmc", "pdu"), {"bmc": HANGS}, "kdump"),
    ],
)
def test_the_wait_for_a_crash_dump_is_skipped_only_for_a_node_that_is_off(order, says, first):
    site = Site(device("kdump", "fence_kdump"), device("bmc"), device("pdu"), levels=levels(*order))
    site.says |= says
    switched_off(site)
    assert site.fence()[0] == (first, "off")


# Answers


def test_a_series_of_answers_ends_with_a_failure_or_an_overdue_answer():
    answers, pdu = PowerAnswers(), device("pdu")

    def since_after(state, at):
        answers.record("pdu", "n2", state, 100, Milliseconds(at))
        return answers.answering_since(pdu, "n2", Milliseconds(at))

    states = [PowerState.ASKED, PowerState.ON, PowerState.OFF, PowerState.FAILED, PowerState.ON]
    assert [since_after(state, 1000 * at) for at, state in enumerate(states)] == [None, 1000, 1000, None, 4000]
    assert answers.answering_since(pdu, "n2", Milliseconds(9000)) is None
    assert since_after(PowerState.OFF, 9000) == 9000
    assert [answers.is_off(pdu, "n2", Milliseconds(at)) for at in (10_000, 15_000)] == [True, False]


@pytest.mark.parametrize(("durations", "longest"), [([], None), ([300, 100], 300), ([100, 9000, 200], 200)])
def test_the_status_time_ignores_one_outlier(durations, longest):
    answers = PowerAnswers()
    for each in durations:
        answers.record_duration("pdu", each)
    assert answers.status_ms(device("pdu")) == longest


@pytest.mark.parametrize(
    ("count", "now_off", "gives_up"),
    [
        (2, ("bmc-n1",), True),
        (3, ("bmc-n1",), True),
        (2, (), False),
        (2, ("bmc-n1", "bmc-n2"), False),
    ],
)
def test_an_isolated_node_gives_up_if_its_own_bmc_says_off(count, now_off, gives_up):
    names = [f"n{number}" for number in range(1, count + 1)]
    site = Site(*(device(f"bmc-{name}", "fence_ipmilan", name) for name in names), count=count)
    site.log.clear()
    site.says |= dict.fromkeys(now_off, OFF)
    site.silence(*names[1:])
    site.run(200)
    assert len(site.seen(FencedAlive)) == gives_up
    site.run(10_000)
    assert [each.device for each in site.seen(RunAgent, "n1")].count("bmc-n1") == 1


def test_an_isolated_node_ignores_its_barred_bmc():
    site = Site(*(device(f"bmc-{name}", "fence_ipmilan", name) for name in ("n1", "n2")), count=2, says={"bmc-n1": OFF})
    switched_off(site)
    assert not site.seen(FencedAlive)


def test_an_sbd_device_is_not_used_while_the_target_does_not_watch_its_disks():
    disk = device("disk", "fence_sbd", devices="/dev/one")
    site = Site(disk)
    site.give("n1", PowerTested(disk, "n2", 1, False))
    assert not site.barred()
    site.give("n2", PowerTested(disk, "n2", 1, False))
    site.run(100)
    assert site.fence() == []
    (done,) = site.seen(FencingDone)
    assert not done.ok
    assert "sbd on n2 does not watch the device's disks" in done.reason
    site.give("n1", PowerTested(disk, "n2", 1, True))
    assert site.barred() == [("disk", "n2")]
    site.give("n2", PowerTested(disk, "n2", 1, True))
    site.run(100)
    assert site.fence() == [("disk", "off")]
