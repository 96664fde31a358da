"""Watchdog fencing: lost nodes reset themselves, and the majority waits for the reset even if the DC changes."""

from __future__ import annotations

from cib.configuration import cluster_options
from cib.requests import Request
from crmd.events import FromHeartbeat
from crmd.member.membership import KnownMembership
from crmd.messages import ApplyCib
from heartbeat.messages import Member, Quorum, SelfReset, SelfResets, View, ViewInstalled
from ipc.time_units import Milliseconds
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, cib, everything_runs_once, option

WATCHDOG_MS = 3000
NODES = ("n1", "n2", "n3", "n4", "n5")


def relying(*names: str, promises: tuple[str, ...]) -> Stage:
    """A cluster whose nodes have no fence device; these have promised to reset themselves."""
    on = option("stonith-watchdog-timeout", "-1")
    document = cib(*STACK, options=on).replace('"stonith-enabled" value="false"', '"stonith-enabled" value="true"')
    cluster = Stage(*names, cib=document)
    cluster.boot(*names)
    cluster.run(20)
    cluster.install(*names)
    cluster.settle()
    assert cluster.where("a") == [], "nothing starts where nothing fences"
    promise(cluster, promises)
    return cluster


def promise(cluster: Stage, names: tuple[str, ...]) -> None:
    lives = tuple(SelfReset(name, cluster.messaging(name).generation, WATCHDOG_MS) for name in names)
    for name in cluster.names:
        cluster.give(name, FromHeartbeat(SelfResets(lives)))
    cluster.run(500)
    cluster.settle()


def test_resources_start_with_armed_watchdogs_and_fail_over_after_twice_the_timeout() -> None:
    cluster = relying("n1", "n2", "n3", promises=("n1", "n2", "n3"))
    everything_runs_once(cluster)
    (victim,) = cluster.where("a")
    cluster.crash_and_view(victim)
    cluster.run(1000 + 2 * WATCHDOG_MS - 100)
    assert cluster.where("a") == []
    cluster.run(2000)
    cluster.settle()
    everything_runs_once(cluster)


def test_watchdogs_are_ignored_once_the_option_is_disabled() -> None:
    cluster = relying("n1", "n2", "n3", promises=("n1", "n2", "n3"))
    assert cluster_options(cluster.controller("n1").document).values["have-watchdog"] == "true"
    off = Request("delete", xpath="//nvpair[@name='stonith-watchdog-timeout']")
    cluster.ask("n1", ApplyCib(1, (off,)))
    cluster.run(500)
    cluster.settle()
    assert cluster_options(cluster.controller("n1").document).values["have-watchdog"] == "false"


def test_new_dc_does_not_restart_the_wait() -> None:
    cluster = relying(*NODES, promises=NODES)
    victim = next(name for name in cluster.names if name != cluster.acting_dc())
    for name in cluster.where("a"):
        victim = name
    cluster.crash_and_view(victim)
    cluster.run(1000 + WATCHDOG_MS)
    cluster.kill_controller(cluster.acting_dc())
    cluster.run(WATCHDOG_MS + 2000)
    everything_runs_once(cluster)


def test_node_without_a_reported_watchdog_is_never_assumed_fenced() -> None:
    """Its watchdog is not armed, or it is of a release that does not say so."""
    cluster = relying("n1", "n2", "n3", promises=("n1", "n2", "n3"))
    (victim,) = cluster.where("a")
    promise(cluster, tuple(name for name in cluster.names if name != victim))
    cluster.crash_and_view(victim)
    cluster.run(60_000)
    assert cluster.where("a") == []
    assert any("it has not reported an active watchdog" in text for text in cluster.told("fence.failed"))


def view(number: int, *names: str) -> View:
    return View(number, names[0], tuple(Member(name, 1) for name in names))


def quorum(votes: int, expected: int = 3) -> Quorum:
    majority = 2 * votes > expected
    return Quorum(majority, "majority" if majority else "none", votes, expected, config_writes=majority)


def test_wait_accumulates_while_the_same_majority_persists() -> None:
    seen = KnownMembership()

    def install(at: int, votes: int, view: View, *lost: str, expected: int = 5) -> None:
        message = ViewInstalled(view, quorum(votes, expected), (), lost, Milliseconds(0))
        seen.installed(message, Milliseconds(at), fencing=True)

    install(1, 5, view(1, "a", "b", "c", "d", "e"))
    assert seen.excluded_since("e") is None
    install(100, 4, view(2, "a", "b", "c", "d"), "e")
    install(200, 3, view(3, "a", "b", "c"), "d")
    assert (seen.excluded_since("e"), seen.excluded_since("d")) == (100, 200)
    install(300, 3, view(4, "a", "b", "c"), "c")
    assert seen.excluded_since("e") == 300, "c was elsewhere in between, perhaps with e"
    install(400, 2, view(5, "a", "b"), "c")
    assert seen.excluded_since("e") is None, "no majority"
    seen.lost(Milliseconds(0))
    assert seen.excluded_since("e") is None


def test_two_node_cluster_never_relies_on_watchdog_fencing() -> None:
    seen = KnownMembership()
    seen.installed(
        ViewInstalled(view(1, "a", "b"), quorum(2, 2), (), (), Milliseconds(0)), Milliseconds(1), fencing=True
    )
    alone = Quorum(True, "two_node", 1, 2, config_writes=True)
    seen.installed(ViewInstalled(view(2, "a"), alone, (), ("b",), Milliseconds(0)), Milliseconds(2), fencing=True)
    assert seen.excluded_since("b") is None
