"""Compares virtual IP failover time and false alarms with keepalived, using minimal timeouts.

usage: python -m bench.shortest [--runs N] [--calm MINUTES [--burners N]]

Both products use real-time scheduling and tolerate 300 ms of silence. keepalived uses `advert_int 0.1` and priority
254, which gives three intervals and a negligible skew (keepalived.conf(5)). Pacekeeper uses that deadtime, both with
the same heartbeat interval and with the keepalive that `crm cluster timing` sets. Failover is timed from the power cut
until a client that connects every 2 ms gets a response.

With --calm, no fault is injected. Both products run on the same two nodes while other processes saturate the CPUs.
"""

import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from bench import service
from bench.failover import ANSWER_S, NODES, SETTLE_S, client_of, first_answer
from bench.pacekeeper_cluster import EXAMPLE, LOG, Ours, ha_cf
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, table
from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from lab.probe import boottime_ms

SILENCE_MS = 300
ADVERT_MS = 100
SHORTEST_MS = 150
"""The shortest deadtime that `crm cluster timing` proposes."""
OTHER_ADDRESS = "172.16.20.101"
KEEPALIVED_LOG = "/var/log/keepalived-lab.log"
KEEPALIVED_CONF = """\
global_defs {{
    vrrp_version 3
    vrrp_rt_priority 50
    vrrp_no_swap
}}
vrrp_instance address {{
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id 20
    priority 254
    advert_int 0.1
    virtual_ipaddress {{
        {address}/16
    }}
}}
"""

Start = Callable[[list[str]], None]
"""A function that starts the daemons on booted nodes and waits until they are ready for a failover."""


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.shortest", description=__doc__)
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--calm", type=float, metavar="MINUTES", help="count false alarms for this long")
    parser.add_argument("--burners", type=int, default=os.cpu_count(), help="number of CPU-bound processes for --calm")
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(machine())
    program = shutil.which("keepalived")
    if program is None:
        print_line("skipped: keepalived is not found (Debian: keepalived)")
    try:
        print_line(calm(program, options.calm, options.burners) if options.calm else compare(program, options.runs))
    except KeyboardInterrupt:
        return 130
    except (LabError, TimeoutError) as error:
        sys.stderr.write(f"shortest: {error}\n")
        return 1
    return 0


def compare(program: str | None, runs: int) -> str:
    """Measure each product in its own lab and return the table."""
    makers: dict[str, Callable[[Lab], Start]] = {
        f"Pacekeeper, deadtime {SHORTEST_MS} ms": lambda lab: _ours(lab, SHORTEST_MS),
        f"Pacekeeper, deadtime {SILENCE_MS} ms": lambda lab: _ours(lab, SILENCE_MS),
        f"Pacekeeper, deadtime {SILENCE_MS} ms, keepalive {ADVERT_MS} ms": lambda lab: _ours(
            lab, SILENCE_MS, ADVERT_MS
        ),
    }
    if program is not None:
        makers["keepalived, advert_int 0.1"] = lambda lab: _keepalived(lab, program, service.ADDRESS)
    rows = [(title, cell(_cuts(make, runs))) for title, make in makers.items()]
    return table([("ms from the cut to the address", "median (min … max)"), *rows])


def _cuts(make: Callable[[Lab], Start], runs: int) -> list[int]:
    with ExitStack() as stack:
        lab = stack.enter_context(Lab.create(NODES))
        start = make(lab)
        lab.boot()
        lab.client.boot()
        start(list(NODES))
        probe = client_of(lab)
        stack.callback(probe.close)

        def answers() -> None:
            since = boottime_ms() + 100
            lab.wait_for("the address answers", lambda: probe.answering("address", since), ANSWER_S)
            time.sleep(SETTLE_S + random.random())  # Randomise the cut's position between two heartbeats.

        found = []
        for _ in range(runs):
            answers()
            (active,) = (name for name in NODES if lab[name].has_address(service.ADDRESS))
            cut = boottime_ms()
            lab.power_cut(active)
            answers()
            found.append(first_answer(probe, "address", cut))
            lab[active].boot()
            start([active])
        return found


def calm(program: str | None, minutes: float, burners: int) -> str:
    """Count how often each product wrongly declares a healthy peer lost."""
    with ExitStack() as stack:
        lab = stack.enter_context(Lab.create(NODES))
        starts = [_ours(lab, SILENCE_MS, ADVERT_MS)]
        signs = {"Pacekeeper": (LOG, "[peer.lost "), "Pacekeeper, 'nearly lost'": (LOG, "[node.long_pause ")}
        if program is not None:
            starts.append(_keepalived(lab, program, OTHER_ADDRESS))
            signs["keepalived"] = (KEEPALIVED_LOG, "Entering MASTER STATE")
        lab.boot()
        for start in starts:
            start(list(NODES))

        def counts() -> list[int]:
            return [sum(lab[name].file(log).read_text().count(sign) for name in NODES) for log, sign in signs.values()]

        for _ in range(burners):
            burner = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
            stack.callback(burner.kill)
        before, (idle, whole) = counts(), _ticks()
        time.sleep(minutes * 60)
        after, (idle_after, whole_after) = counts(), _ticks()
    busy = 1 - (idle_after - idle) / (whole_after - whole)
    rows = [(title, str(now - then)) for title, then, now in zip(signs, before, after, strict=True)]
    return table([(f"in {minutes:g} minutes, processors {busy:.0%} busy", "false alarms"), *rows])


def _ticks() -> tuple[int, int]:
    """Return the idle and total clock ticks of all CPUs."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def _ours(lab: Lab, deadtime_ms: int, keepalive_ms: int = 0) -> Start:
    cluster = Ours(lab)
    times = {"keepalive": keepalive_ms or deadtime_ms // 7, "warntime": deadtime_ms // 2, "deadtime": deadtime_ms}
    text = re.sub(
        rf"^({'|'.join(times)}) .*", lambda line: f"{line[1]} {times[line[1]]}ms", ha_cf(list(NODES)), flags=re.M
    )
    lab.write_cluster_files(text, (EXAMPLE / "authkeys").read_text())
    agent = 'class="ocf" provider="pacekeeper" type="IPaddr2"'
    address = service.primitive("address", agent, "5s", ip=service.ADDRESS, cidr_netmask="16", nic="eth0")
    ids = {str(number): name for number, name in enumerate(NODES, 1)}
    lab.write_cib(service.document(ids=ids, body=f"<resources>{address}</resources>", tail=service.defaults()))

    def start(names: list[str]) -> None:
        cluster.start(names)
        cluster.settle(names[0], online=len(NODES))

    return start


def _keepalived(lab: Lab, program: str, address: str) -> Start:
    for node in lab.nodes.values():
        node.file("/etc").mkdir(parents=True, exist_ok=True)
        node.file("/etc/keepalived-lab.conf").write_text(KEEPALIVED_CONF.format(address=address))
    line = f'"$0" --dont-fork --log-console --vrrp --use-file /etc/keepalived-lab.conf >{KEEPALIVED_LOG} 2>&1 &'

    def start(names: list[str]) -> None:
        for name in names:
            lab[name].run(["sh", "-c", line, program])
        logs = [lab[name].file(KEEPALIVED_LOG) for name in names]
        lab.wait_for(
            "keepalived listens", lambda: all(log.exists() and "BACKUP STATE" in log.read_text() for log in logs)
        )
        time.sleep(SETTLE_S)
        lab.wait_for("one node is master", lambda: sum(lab[name].has_address(address) for name in NODES) == 1)

    return start


if __name__ == "__main__":
    sys.exit(main())
