"""Measures startup time, idle CPU use and recovery from a node loss in clusters with many members.

usage: python -m bench.nodes [--nodes N,N] [--gap S] [--seconds N] [--alone] [--logs DIR] [--simulated N]

The cluster has no resources, a keepalive of 2 s and a deadtime of 10 s. Startup is timed from the end of the last start
command, and recovery from the DC's detection of the loss. For comparison, Corosync alone is timed until every node has
the full membership. More than 64 nodes are started at intervals (--gap), with an initdead that waits for all.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

from bench import service
from bench.many import used_ms
from bench.pacekeeper_cluster import EXAMPLE, LOG, Ours
from bench.pacemaker_cluster import COROSYNC_LOG, TOOLS, Peer, missing, versions
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError
from lab.probe import boottime_ms
from lab.simulator.large_cluster import DEADTIME_MS, EVENT_US, begin_and_lose_one

TOGETHER_MAX = 64
LIMIT_MS = 90_000
START_S = 2.5
"""The startup time that is allowed per node."""
QUIET_S = 10.0
"""The delay before the idle measurement, which lets the daemons finish their startup work."""
HEADING = (
    "nodes",
    "s to idle",
    "idle CPU % per node",
    "s from detection to idle",
    "Corosync: s to full membership",
)
NEVER = f"over {LIMIT_MS // 1000}"


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.nodes", description=__doc__)
    parser.add_argument("--nodes", default="16,32,48,64,100", help="comma-separated numbers of nodes")
    parser.add_argument("--gap", type=float, default=1.0, metavar="S", help="seconds between starts with over 64 nodes")
    parser.add_argument("--seconds", type=int, default=10, help="duration of the idle CPU measurement")
    parser.add_argument("--alone", action="store_true", help="measure only Pacekeeper")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="save Pacekeeper's logs in DIR")
    parser.add_argument("--simulated", type=int, metavar="N", help="simulate N nodes instead of running real ones")
    options = parser.parse_args()
    if options.simulated:
        course = begin_and_lose_one(options.simulated)
        print_line(f"idle {course.to_idle_ms} ms after the start, and {course.to_decision_ms} ms after a power cut")
        print_line(f"{course.elections} elections; each event takes {EVENT_US} µs of its node's processor")
        return 0
    clean_up_on_sigterm()
    if reason := available():
        print_line(f"skipped: {reason}")
        return 0
    print_line(machine())
    reason = "--alone was given" if options.alone else missing()
    print_line(f"skipped: Corosync: {reason}" if reason else versions())
    rows: list[tuple[str, ...]] = [HEADING]
    try:
        for count in (int(text) for text in options.nodes.split(",")):
            names = [f"node{number:03}" for number in range(1, count + 1)]
            gap_s = options.gap if count > TOGETHER_MAX else 0.0
            ours = _ours(names, gap_s, options.seconds, options.logs)
            rows.append((str(count), *ours, "" if reason else _corosync(names, gap_s)))
            print_line("  " + ", ".join(rows[-1]))
    except KeyboardInterrupt:
        return 130
    except LabError as error:
        sys.stderr.write(f"nodes: {error}\n")
        return 1
    print_line("\n" + table(rows))
    return 0


@contextmanager
def _cut_in_time(lab: Lab, gap_s: float) -> Iterator[None]:
    """Kill the nodes from a high-priority process on exit or after a time limit.

    Real-time nodes can starve the whole host, including this program. The last two nodes are excluded, because the
    benchmark may already have killed one of them.
    """
    seconds = round(len(lab.nodes) * max(gap_s, START_S) + LIMIT_MS / 1000)
    pids = [str(node.pid) for node in lab.nodes.values()][:-2]
    with subprocess.Popen(
        ["bash", "-c", f'read -t {seconds}; kill -KILL "$@"', "-", *pids], stdin=subprocess.PIPE
    ) as it:
        with suppress(PermissionError):
            os.sched_setscheduler(it.pid, os.SCHED_FIFO, os.sched_param(99))
        yield
    lab.wait_for("the nodes are off", lambda: not any(node.is_on for node in list(lab.nodes.values())[:-2]))


def _ours(names: list[str], gap_s: float, seconds: int, logs: Path | None) -> tuple[str, ...]:
    with Lab.create(names) as lab:
        cluster = Ours(lab)
        times = f"logfile {LOG}\nkeepalive 2\ndeadtime {DEADTIME_MS}ms\nmcast eth0 225.0.100.1 694 1 0\n"
        times += f"initdead {round(len(names) * gap_s) + LIMIT_MS // 1000 if gap_s else 30}\n"
        lab.write_cluster_files(times + "".join(f"node {name}\n" for name in names), (EXAMPLE / "authkeys").read_text())
        for name in names:
            cluster.boot(name, service.document(ids={name: name for name in names}) if name == names[0] else "")
        try:
            with _cut_in_time(lab, gap_s):
                return _measure(cluster, names, gap_s, seconds)
        finally:
            for name in names if logs is not None else ():
                assert logs is not None
                logs.mkdir(parents=True, exist_ok=True)
                if lab[name].file(LOG).exists():
                    shutil.copy(lab[name].file(LOG), logs / f"{name}.log")


def _measure(cluster: Ours, names: list[str], gap_s: float, seconds: int) -> tuple[str, ...]:
    lab = cluster.lab
    begun = _start(names, gap_s, lambda name: lab[name].start())
    idle = _idle(cluster, names, begun)
    time.sleep(QUIET_S)
    before = used_ms(lab.nodes.values())
    time.sleep(seconds)
    share = (used_ms(lab.nodes.values()) - before).total() / 10 / seconds / len(names)
    print_line(f"  idle after {idle - begun} ms; each idle node uses {share:.2f}% of a core")
    dc = cluster.coordinator(names[0])
    victim = next(name for name in reversed(names) if name != dc)
    cut = boottime_ms()
    lab[victim].kill()
    time.sleep(DEADTIME_MS / 2000)
    decided = _idle(cluster, [name for name in names if name != victim], cut)
    lost = cluster.lost_at(dc, cut)
    if lost is None:
        raise LabError(f"{dc} did not log the loss of {victim}")
    return f"{(idle - begun) / 1000:.1f}", f"{share:.2f}", f"{(decided - lost) / 1000:.2f}"


def _start(names: list[str], gap_s: float, start: Callable[[str], object]) -> int:
    """Start the nodes and return the time at which the last start command finished."""
    with ThreadPoolExecutor(len(names)) as pool:
        started = []
        first = time.monotonic()
        for place, name in enumerate(names):
            time.sleep(max(0.0, first + place * gap_s - time.monotonic()))
            started.append(pool.submit(start, name))
        for each in started:
            each.result()
    print_line(f"  the start commands took {time.monotonic() - first:.0f} s")
    return boottime_ms()


def _idle(cluster: Ours, names: list[str], since: int) -> int:
    """Wait until the first node reports an idle cluster with all of `names`, and return that time."""
    while boottime_ms() < since + LIMIT_MS:
        state = cluster.state(names[0])
        if state is not None and state.idle and len(state.members) == len(names):
            return boottime_ms()
        time.sleep(0.1)
    raise LabError(f"{len(names)} nodes are not idle after {LIMIT_MS // 1000} s: {state}")


def _corosync(names: list[str], gap_s: float) -> str:
    with Lab.create(names) as lab:
        cluster = Peer(lab, token_ms=3000)
        for name in names:
            cluster.boot(name)
        with _cut_in_time(lab, gap_s):
            begun = _start(names, gap_s, lambda name: lab[name].run([f"{TOOLS}/corosync"], check=False))
            return _until_whole([lab[name].file(COROSYNC_LOG) for name in names], begun)


def _until_whole(logs: list[Path], begun: int) -> str:
    whole, waiting = re.compile(rf"Members\[{len(logs)}\]"), list(logs)
    while waiting and boottime_ms() < begun + LIMIT_MS:
        time.sleep(0.2)
        while waiting and waiting[-1].exists() and whole.search(waiting[-1].read_text(errors="replace")):
            waiting.pop()
    return NEVER if waiting else f"{(boottime_ms() - begun) / 1000:.1f}"


if __name__ == "__main__":
    sys.exit(main())
