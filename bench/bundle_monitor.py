"""Measures the monitor latency of a small shell agent inside a Podman bundle.

usage: python -m bench.bundle_monitor [--monitors N] [--only ours|peer] [--peer-remoted FILE]

Both products run on one node with the same image and configuration. Two values are measured:

- The `exec-time` in the CIB, in whole milliseconds. Only a monitor's first result is recorded, so each sample uses a
  different interval.
- The period of a monitor with a 1 ms interval, timed externally through a pipe. It includes the executor's overhead and
  the pause, which is 1 ms for Pacemaker and lasts until the next whole millisecond for Pacekeeper.

Debian's pacemaker-remote package conflicts with pacemaker, so it is downloaded and unpacked into the image. If that
fails, only Pacekeeper is measured.
"""

import argparse
import os
import select
import sys
import time
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from lxml import etree

from bench import service
from bench.pacekeeper_cluster import Ours
from bench.pacemaker_cluster import Peer, versions
from bench.peer_remoted import peer_remoted
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from lab.namespaces import containers
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError

NODE = "node1"
FIRST_INTERVAL_S = 600
POLL_S = 0.5
"""The polling interval. It lets a monitor finish before a query competes for the CPU."""
LIMIT_S = 40
ROUNDS = 500
AGENT = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="Small"><parameters/><actions/></resource-agent>' ;;
start) touch /tmp/runs ;;
stop) rm -f /tmp/runs ;;
monitor) [ -e /tmp/runs ] || exit 7; echo >/seen/runs ;;
esac
"""


class Figures(NamedTuple):
    """The recorded execution times and the observed monitor periods, in milliseconds."""

    recorded: list[float]
    whole: list[float]


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.bundle_monitor", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--monitors", type=int, default=20)
    parser.add_argument("--only", choices=("ours", "peer"))
    parser.add_argument("--peer-remoted", type=Path, metavar="FILE", help="use this pacemaker-remoted binary")
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available() or containers.missing():
        print_line(f"skipped: {reason}")
        return 0
    print_line(f"{machine()}\n{options.monitors} monitors")
    with peer_remoted(options.peer_remoted) as daemon:
        reason = daemon if isinstance(daemon, str) else ""
        image = _image(None if reason else Path(daemon))
    if options.only != "ours":
        print_line(f"skipped: Pacemaker and Corosync: {reason}" if reason else versions())
    ours = peer = Figures([], [])
    try:
        if options.only != "peer":
            with Lab.create([NODE]) as lab:
                ours = _measure(Ours(lab), image, options.monitors)
        if options.only != "ours" and not reason:
            with Lab.create([NODE]) as lab:
                lab[NODE].file("/etc/pacemaker").mkdir(parents=True, exist_ok=True)
                lab[NODE].file("/etc/pacemaker/authkey").write_bytes(os.urandom(256))
                peer = _measure(Peer(lab), image, options.monitors)
    except KeyboardInterrupt:
        return 130
    except LabError as error:
        sys.stderr.write(f"bundle_monitor: {error}\n")
        return 1
    names = ("exec-time of a monitor, ms", "monitor period, ms")
    rows = [(name, cell(we), cell(they), ratio(we, they)) for name, we, they in zip(names, ours, peer, strict=True)]
    print_line("\n" + table([("", "Pacekeeper", "Pacemaker", "Pacemaker / Pacekeeper"), *rows]))
    return 0


def _image(remoted: Path | None) -> bytes:
    more = {name[1:]: Path(name).read_bytes() for name in ("/etc/passwd", "/etc/group")}
    if remoted is not None:
        more |= {"usr/sbin/pacemaker-remoted": remoted.read_bytes(), **containers.libraries(str(remoted))}
    return containers.busybox({"usr/lib/ocf/resource.d/lab/Small": AGENT}, more)


def _measure(cluster: Ours | Peer, image: bytes, count: int) -> Figures:
    node = cluster.lab[NODE]
    cluster.boot(NODE, service.document(ids={"1": NODE}))
    containers.set_up(node)
    containers.add_image(node, containers.IMAGE, image)
    cluster.start([NODE])
    cluster.settle(NODE, online=1)
    seen = cluster.lab.shared_directory()
    os.mkfifo(seen / "runs")
    with open(seen / "runs", "r+b", buffering=0) as runs:
        times: list[float] = []
        for interval_s in range(FIRST_INTERVAL_S, FIRST_INTERVAL_S + count + 1):
            _configure(cluster, f"{interval_s}s", seen)
            times.append(_exec_time(cluster, interval_s))
        _configure(cluster, "1ms", seen)
        return Figures(times[1:], _rounds(runs.fileno()))  # The first monitor competes with the container's start.


def _rounds(runs: int) -> list[float]:
    moments: list[float] = []
    while len(moments) <= ROUNDS + ROUNDS // 4:
        if not select.select([runs], [], [], LIMIT_S)[0]:
            raise LabError("the monitor in the bundle does not recur")
        moments.append(time.monotonic())
        os.read(runs, 4096)
    return [(later - earlier) * 1000 for earlier, later in pairwise(moments)][-ROUNDS:]


def _exec_time(cluster: Ours | Peer, interval_s: int) -> int:
    path = f".//lrm_resource[@id='small']/lrm_rsc_op[@interval='{interval_s * 1000}'][@rc-code='0'][@op-status='0']"
    deadline = time.monotonic() + LIMIT_S
    while time.monotonic() < deadline:
        time.sleep(POLL_S)
        entry = etree.fromstring(_cibadmin(cluster, "--query").encode()).find(path)
        if entry is not None:
            return int(entry.attrib["exec-time"])
    status = ("crm_mon", "-1", "--inactive")
    seen = cluster.tool(NODE, *status) if isinstance(cluster, Peer) else cluster.lab[NODE].run(status).stdout
    raise LabError(f"no monitor succeeded in the bundle:\n{seen}")


def _cibadmin(cluster: Ours | Peer, *arguments: str) -> str:
    if isinstance(cluster, Peer):
        return cluster.tool(NODE, "cibadmin", *arguments)
    return cluster.lab[NODE].run(["cibadmin", *arguments]).stdout


def _configure(cluster: Ours | Peer, interval: str, seen: Path) -> None:
    inside = service.primitive("small", 'class="ocf" provider="lab" type="Small"', interval)
    resources = (
        f'<resources><bundle id="b"><podman image="{containers.IMAGE}"/>'
        f'<network ip-range-start="{service.ADDRESS}" host-netmask="16" host-interface="eth0"/>'
        f'<storage><storage-mapping id="seen" source-dir="{seen}" target-dir="/seen"/></storage>'
        f"{inside}</bundle></resources>"
    )
    _cibadmin(cluster, "--replace", "--scope", "resources", "--xml-text", resources)


if __name__ == "__main__":
    sys.exit(main())
