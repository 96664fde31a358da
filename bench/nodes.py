"""Measures startup time, idle CPU use and recovery from a node loss in clusters with many members.

usage: python -m bench.nodes [--nodes N,N] [--gap S] [--seconds N] [--resources N [--pool N]] [--alone] [--logs DIR]
       python -m bench.nodes --simulated N

The cluster has a keepalive of 2 s and a deadtime of 10 s. It starts without resources, and startup is timed from the
end of the last start command. Then the resources are added and the DC is powered off. Recovery is timed from a member's
detection of the loss. For comparison, Corosync alone is timed until every node has the full membership. More than 64
nodes are started at intervals (--gap), with an initdead that waits for all.

Every node stores every node's probe results, so the memory of all nodes together grows with the square of their number.
With --pool, each resource is probed and can run only on one pool of nodes (resource-discovery=exclusive).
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
from bench.many import dummies, used_ms
from bench.pacekeeper_cluster import EXAMPLE, LOG, Ours
from bench.pacemaker_cluster import COROSYNC_LOG, TOOLS, Peer, missing, versions
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from cib.requests import Request
from crmd.client import Client
from ipc.system import syscalls
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError
from lab.probe import boottime_ms
from tests.drivers.simulator.large_cluster import DEADTIME_MS, EVENT_US, begin_and_lose_one

TOGETHER_MAX = 64
LIMIT_MS = 90_000
RESOURCES_LIMIT_MS = 900_000
"""The additional time that is allowed for starting the resources, and again for recovering them."""
START_S = 3.0
"""The startup time that is allowed per node."""
QUIET_S = 10.0
"""The delay before the idle measurement, which lets the daemons finish their startup work."""
HEADING = (
    "nodes",
    "s to idle",
    "idle CPU % per node",
    "s to start resources",
    "s from detection to idle",
    "Corosync: s to full membership",
)
NEVER = f"over {LIMIT_MS // 1000}"
_RUNNING = "//node_state[@join='member']//lrm_rsc_op[@operation='start'][@rc-code='0']"
_KILL_NODES = """
import contextlib, select, signal, sys
from ipc.system import syscalls
select.select([0], [], [], int(sys.argv[1]))
for descriptor in sys.argv[2:]:
    with contextlib.suppress(ProcessLookupError):
        syscalls.pidfd_send_signal(int(descriptor), signal.SIGKILL)
"""


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.nodes", description=__doc__)
    parser.add_argument("--nodes", default="16,32,48,64,100", help="comma-separated numbers of nodes")
    parser.add_argument("--gap", type=float, default=1.0, metavar="S", help="seconds between starts with over 64 nodes")
    parser.add_argument("--seconds", type=int, default=10, help="duration of the idle CPU measurement")
    parser.add_argument("--resources", type=int, default=0, help="number of resources to start")
    parser.add_argument("--pool", type=int, default=0, metavar="N", help="restrict each resource to N nodes")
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
            ours = _ours(names, gap_s, options.seconds, options.resources, options.pool, options.logs)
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
def _cut_in_time(lab: Lab, gap_s: float, limit_ms: int = LIMIT_MS) -> Iterator[None]:
    """Kill the nodes from a high-priority process on exit or after a time limit.

    Real-time nodes can starve the whole host, including this program. The nodes are signalled through descriptors,
    because the benchmark kills one of them and its process ID may be reused.
    """
    seconds = round(len(lab.nodes) * max(gap_s, START_S) + limit_ms / 1000)
    descriptors = [syscalls.pidfd_open(node.pid) for node in lab.nodes.values()]
    command = [sys.executable, "-c", _KILL_NODES, str(seconds), *map(str, descriptors)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=descriptors) as it:
        for descriptor in descriptors:
            os.close(descriptor)
        with suppress(PermissionError):
            os.sched_setscheduler(it.pid, os.SCHED_FIFO, os.sched_param(99))
        yield
    lab.wait_for("the nodes are off", lambda: not any(node.is_on for node in lab.nodes.values()))


def _ours(
    names: list[str], gap_s: float, seconds: int, resources: int, pool: int, logs: Path | None
) -> tuple[str, ...]:
    with Lab.create(names) as lab:
        cluster = Ours(lab)
        times = f"logfile {LOG}\nkeepalive 2\ndeadtime {DEADTIME_MS}ms\nmcast eth0 225.0.100.1 694 1 0\n"
        times += f"initdead {round(len(names) * max(gap_s, START_S)) if gap_s else 30}\n"
        lab.write_cluster_files(times + "".join(f"node {name}\n" for name in names), (EXAMPLE / "authkeys").read_text())
        for name in names:
            cluster.boot(name, service.document(ids={name: name for name in names}) if name == names[0] else "")
        try:
            with _cut_in_time(lab, gap_s, 2 * _limit_ms(resources)):
                return _measure(cluster, names, gap_s, seconds, resources, pool)
        finally:
            for name in names if logs is not None else ():
                assert logs is not None
                logs.mkdir(parents=True, exist_ok=True)
                if lab[name].file(LOG).exists():
                    shutil.copy(lab[name].file(LOG), logs / f"{name}.log")


def _limit_ms(resources: int) -> int:
    return LIMIT_MS + (RESOURCES_LIMIT_MS if resources else 0)


def _measure(cluster: Ours, names: list[str], gap_s: float, seconds: int, resources: int, pool: int) -> tuple[str, ...]:
    lab = cluster.lab
    begun = _start(names, gap_s, lambda name: lab[name].start())
    idle = _idle(cluster, names, begun)
    time.sleep(QUIET_S)
    before = used_ms(lab.nodes.values())
    time.sleep(seconds)
    share = (used_ms(lab.nodes.values()) - before).total() / 10 / seconds / len(names)
    print_line(f"  idle after {idle - begun} ms; each idle node uses {share:.2f}% of a core")
    added = started = boottime_ms()
    if resources:
        with Client.connect(lab[names[0]].directories()) as client:
            sections = {"resources": dummies(resources, "pacekeeper"), "constraints": _pools(names, resources, pool)}
            client.apply([Request("replace", section=name, xml=xml.encode()) for name, xml in sections.items()])
            client.wait_idle(RESOURCES_LIMIT_MS)
        started = _idle(cluster, names, added, resources)
        print_line(f"  {resources} resources started in {started - added} ms")
    dc = cluster.coordinator(names[0])
    survivors = [name for name in names if name != dc]
    cut = boottime_ms()
    lab[dc].kill()
    time.sleep(DEADTIME_MS / 2000)
    recovered = _idle(cluster, survivors, cut, resources)
    lost = cluster.lost_at(survivors[0], cut)
    if lost is None:
        raise LabError(f"{survivors[0]} did not log the loss of {dc}")
    to_idle, to_start, to_recover = (f"{ms / 1000:.1f}" for ms in (idle - begun, started - added, recovered - lost))
    return to_idle, f"{share:.2f}", to_start, to_recover


def _pools(names: list[str], resources: int, size: int) -> str:
    """Return a constraints section that distributes the resources over pools of `size` nodes, unless that is 0."""
    pools = min(resources, len(names) // size) if size else 0
    constraints = []
    for pool in range(pools):
        members = "".join(f'<resource_ref id="r{number}"/>' for number in range(pool, resources, pools))
        hosts = "".join(
            f'<expression id="on-{name}" attribute="#uname" operation="eq" value="{name}"/>'
            for name in names[pool * size : (pool + 1) * size]
        )
        constraints.append(
            f'<rsc_location id="pool{pool}" resource-discovery="exclusive">'
            f'<resource_set id="pool{pool}-set">{members}</resource_set>'
            f'<rule id="pool{pool}-rule" score="0" boolean-op="or">{hosts}</rule></rsc_location>'
        )
    return f"<constraints>{''.join(constraints)}</constraints>"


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


def _idle(cluster: Ours, names: list[str], since: int, resources: int = 0) -> int:
    """Wait until the cluster is idle, has the members `names` and runs the resources. Return that time."""
    while boottime_ms() < since + _limit_ms(resources):
        state, now = cluster.state(names[0]), boottime_ms()
        if state is not None and state.idle and len(state.members) == len(names):
            with Client.connect(cluster.lab[names[0]].directories()) as client:
                if not resources or client.query(_RUNNING).count(b"<lrm_rsc_op ") == resources:
                    return now
        time.sleep(0.1)
    raise LabError(f"{len(names)} nodes are not idle after {_limit_ms(resources) // 1000} s: {state}")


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
