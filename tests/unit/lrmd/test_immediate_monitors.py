"""The executor runs a monitor ahead of its interval when a watched target disappears."""

import asyncio
import os
import subprocess

import pytest

from lrmd.events import TargetLost, WatchTargets
from lrmd.saved_state_files import process_start_time
from lrmd.target_watcher import TargetWatcher
from tests.unit.lrmd.node import Node, operation

INTERVAL = 60_000
OLD, NEW, POSTPONE = ("process 10 1",), ("process 11 2",), ("postpone",)
LOST = TargetLost("a", "process 10 has exited")


def monitor(node, interval=INTERVAL, expected=0, setting="true", **fields):
    meta = {"CRM_meta_immediate_monitor": setting} if setting else {}
    node.order(operation("a", "monitor", interval, transition_key=f"1:1:{expected}:x", meta=meta, **fields))
    node.end("a", expected, watch_lines=OLD)


def monitored(**options):
    node = Node.ready()
    node.run(operation("a", "start"))
    monitor(node, **options)
    node.reports.clear()
    node.begun.clear()
    return node


def watched(node):
    return [(), *(each.targets for each in node.effects if isinstance(each, WatchTargets))][-1]


@pytest.mark.parametrize(("healthy", "failed"), [(0, 7), (8, 9)])
def test_crash_counts_once_with_several_monitors(healthy, failed):
    node = monitored(expected=healthy)
    monitor(node, 2 * INTERVAL, healthy)
    node.give(LOST)
    node.give(LOST)
    node.end("a", failed)
    node.advance(INTERVAL)
    assert (node.told()[1:], node.running, watched(node)) == ([f"a monitor DONE {failed}"], {}, ())
    assert node.finished()[-1].operation.interval_ms == INTERVAL


def test_successor_is_watched_silently_and_after_an_executor_restart():
    node = monitored()
    node.give(LOST)
    node.end("a", watch_lines=NEW)
    assert (node.told(), watched(node), watched(Node.ready(node.directory))) == ([], NEW, NEW)


def test_run_that_began_before_the_event_is_repeated():
    node = monitored()
    node.advance(node.now + INTERVAL)
    node.give(LOST)
    node.end("a", watch_lines=OLD)
    node.end("a", 7)
    assert node.told() == ["a monitor DONE 7"]


@pytest.mark.parametrize("action", ["stop", "demote", "promote", "migrate_to", "reload-agent"])
def test_own_operations_end_the_watch(action):
    node = monitored()
    node.order(operation("a", action))
    node.give(LOST)
    node.end("a")
    assert (node.begun, watched(node)) == ([f"a {action}"], ())


def test_cancellation_ends_a_postponed_run():
    node = monitored()
    node.give(LOST)
    node.end("a", 1, watch_lines=POSTPONE)
    node.cancel("a", "monitor", INTERVAL)
    assert (node.timers, watched(node)) == ({}, ())


@pytest.mark.parametrize("options", [{"setting": "false"}, {"setting": ""}, {"expected": 7}])
def test_nothing_is_watched(options):
    assert watched(monitored(**options)) == ()


def test_postponement_does_not_delay_the_scheduled_run():
    node = monitored()
    due = node.now + INTERVAL
    node.advance(due - 10_000)
    node.give(LOST)
    while node.now < due - 4000:
        node.end("a", 1, watch_lines=POSTPONE)
        node.advance(min(node.timers.values()))
    node.advance(due)
    node.end("a", 1, watch_lines=POSTPONE)
    assert (node.told(), len(node.begun) < 20) == ([], True)
    assert ["CRM_meta_since_event" in each.meta for each in node.running.values()] == [False]
    node.end("a", 7)
    assert node.told() == ["a monitor DONE 7"]


def test_immediate_runs_use_no_tolerance():
    node = monitored(parameters={"tolerated-failures": "1"})
    node.give(LOST)
    node.end("a", 1)
    node.advance(node.now + INTERVAL)
    node.end("a", 1)
    node.give(LOST)
    assert (node.told(), node.running) == (["a monitor DONE 0"], {})


def test_event_storm_causes_few_runs():
    node = monitored()
    for _ in range(1000):
        node.give(LOST)
        node.advance(node.now + 10)
        if node.running:
            node.end("a", watch_lines=OLD)
    assert (len(node.begun), node.notes().count("monitor.immediate")) == (9, 1)


def crash_and_recover(node, interval):
    """Return the seconds until a crash is detected, and whether the failure is reported as early."""
    since = node.now
    node.give(LOST)
    while not node.running:
        node.advance(node.now + 100)
    node.end("a", 7)
    found = round((node.now - since) / 1000), bool(node.finished()[-1].is_early)
    node.run(operation("a", "stop"))
    node.run(operation("a", "start"))
    monitor(node, interval)
    return found


@pytest.mark.parametrize(
    ("interval", "later"), [(10_000, [(6, False), (10, False)]), (3_600_000, [(30, True), (30, True)])]
)
def test_later_crashes_back_off_but_never_beyond_the_former_schedule(interval, later):
    node = monitored(interval=interval)
    node.advance(node.now + 4000)
    assert [crash_and_recover(node, interval) for _ in range(3)] == [(0, True), *later]

    node.advance(node.now + min(interval, 30_000))
    if node.running:
        node.end("a", watch_lines=OLD)
    assert crash_and_recover(node, interval) == (0, True)


def test_watcher_reports_exits_and_reused_pids_and_releases_its_descriptors():
    async def watch(child):
        events, notes, before = asyncio.Queue(), [], len(os.listdir("/proc/self/fd"))
        watcher, started = TargetWatcher(events.put_nowait, notes.append), process_start_time(child.pid)
        watcher.watch("exits", [f"process {child.pid} {started}", "address 192.0.2.1"])
        watcher.watch("reused", [f"process {child.pid} {started - 1}"])
        watcher.watch("invalid", ["process x", f"process {'9' * 30} 1", "address 1", "interface"])
        assert ((await events.get()).resource, events.empty(), len(notes)) == ("reused", True, 4)
        child.kill()
        assert (await events.get()).resource == "exits"
        watcher.watch("exits", [])
        assert len(os.listdir("/proc/self/fd")) <= before

    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        asyncio.run(asyncio.wait_for(watch(child), 60))
