"""Injects faults into a cluster of either product, and divides the client's downtime into phases."""

import os
import re
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from lxml import etree

from bench.downtime.bmcs import Bmcs
from bench.downtime.products import GROUP, MONITOR_S, SERVER
from bench.failover import CLOSED_PORT
from bench.service import ADDRESS
from lab.namespaces.node import LabError
from lab.outage import AnswerGap, Kind, Recording, outage_after
from lab.probe import boottime_ms
from tests.lab.debian_site import Site

Phases = dict[str, int]
"""The duration of each phase in milliseconds. Their sum is the downtime."""
_NODE_LOST = r"\[peer\.lost |Members left: "
_NODE_FENCED = r"\[fence\.done |was terminated \(reboot\)"
_MONITOR_FAILED = rf"\[result\.(failed|unexpected) |Result of monitor operation for {SERVER} .*[Nn]ot running"
_STABLE_ANSWERS = 50
"""The number of consecutive successful requests that ends a measurement."""


class Experiment:
    """A running cluster. Each fault hits the DC while it runs the service, which is the worst case."""

    def __init__(self, site: Site, bmcs: Bmcs) -> None:
        self._site = site
        self._bmcs = bmcs
        self._nodes = list(bmcs.addresses)

    def power_cut(self, position: float) -> Phases:
        return self._lose_node(self._bmcs.cut_power, position)

    def hang(self, position: float) -> Phases:
        """Silence a node that still has power, as a kernel lockup does."""

        def freeze(node: str) -> None:
            self._site[node].unplug()
            self._site[node].pause()

        return self._lose_node(freeze, position)

    def kill_service(self, position: float) -> Phases:
        with self._serving(position) as (node, client):
            processes = self._site[node].processes()
            pids = [pid for pid, command in processes if command and command[0].startswith("nginx:")]
            start = boottime_ms()
            for pid in pids:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            page = self._outage(client, "page", start)
        self._check_reboots(start, expected=set())
        ends = {"detection": self._logged_at([node], _MONITOR_FAILED, start), "restart": page.first_good}
        return _phases(page, ends)

    def move(self, position: float) -> Phases:
        with self._serving(position) as (node, client):
            start = boottime_ms()
            self._site.do(f"crm_resource --move -r {GROUP} --node {self._others(node)[0]}")
            page, address = self._outage(client, "page", start), self._outage(client, "address", start)
        self._check_reboots(start, expected=set())
        return _phases(page, {"stop": address.last_good, "virtual IP": address.first_good, "nginx": page.first_good})

    def _lose_node(self, fault: Callable[[str], None], position: float) -> Phases:
        with self._serving(position) as (node, client):
            start = boottime_ms()
            fault(node)
            page, address = self._outage(client, "page", start), self._outage(client, "address", start)
        self._check_reboots(start, expected={node})
        ends = {
            "detection": self._logged_at(self._others(node), _NODE_LOST, start),
            "fencing": self._logged_at(self._others(node), _NODE_FENCED, start),
            "virtual IP": address.first_good,
            "nginx": page.first_good,
        }
        self._site.boot(node)
        return _phases(page, ends)

    def prepare(self) -> str:
        """Wait for all nodes, move the service to the DC, and return the DC's name."""
        site = self._site
        for name in self._nodes:
            site.wait_online(*self._nodes, on=name)
        site.do(f"crm_resource --clear -r {GROUP}; crm_resource --wait")
        node = etree.fromstring(site.do("crm_mon -1 --output-as=xml").encode()).xpath("string(//current_dc/@name)")
        if site.wait_running(SERVER) != node:
            site.do(f"crm_resource --move -r {GROUP} --node {node}; crm_resource --wait")
            site.do(f"crm_resource --clear -r {GROUP}")
        return str(node)

    @contextmanager
    def _serving(self, position: float) -> Iterator[tuple[str, Recording]]:
        """Yield the active node and a client when the fraction `position` of a monitor interval has passed."""
        site, node = self._site, self.prepare()
        with site.client(ADDRESS, closed_port=CLOSED_PORT) as client:
            site.do(f"crm_resource --refresh -r {SERVER}")  # Clears the fail count and restarts the monitor.
            due = time.monotonic() + position * MONITOR_S
            site.do("crm_resource --wait")
            site.wait("nginx answers", lambda: client.answering("page", 0, _STABLE_ANSWERS))
            time.sleep((due - time.monotonic()) % MONITOR_S)
            if not site[node].has_address(ADDRESS):
                raise LabError(f"the service did not stay on {node}")
            yield node, client

    def _outage(self, client: Recording, kind: Kind, start: int) -> AnswerGap:
        self._site.wait(
            f"the {kind} fails and recovers",
            lambda: client.answering(kind, start, _STABLE_ANSWERS) and outage_after(client.samples(), kind, start),
        )
        gap = outage_after(client.samples(), kind, start)
        assert gap is not None
        return gap

    def _others(self, node: str) -> list[str]:
        return [name for name in self._nodes if name != node]

    def _check_reboots(self, start: int, *, expected: set[str]) -> None:
        self._site.wait("the fenced node is powered on", lambda: self._bmcs.switched(start, "on") >= expected)
        if (fenced := self._bmcs.switched(start, "off", "on")) != expected:
            raise LabError(f"the cluster fenced {sorted(fenced)}, expected {sorted(expected)}")

    def _logged_at(self, nodes: list[str], pattern: str, start: int) -> int:
        """Return the first time after `start` at which one of the nodes logged a matching line."""
        offset_s = time.time() - boottime_ms() / 1000
        command = f"journalctl --quiet --output short-unix --since @{offset_s + start / 1000:.3f}"
        journal = "".join(self._site.everywhere(command, nodes))
        times = [float(line.split()[0]) for line in journal.splitlines() if re.search(pattern, line)]
        if not times:
            raise LabError(f"no log line matches '{pattern}':\n{journal}")
        return round((min(times) - offset_s) * 1000)


def _phases(outage: AnswerGap, ends: dict[str, int]) -> Phases:
    """Convert the end times of consecutive phases to durations. Sampling can put an end slightly out of order."""
    phases, previous = {}, outage.last_good
    for name, end in ends.items():
        phases[name] = max(0, min(end, outage.first_good) - previous)
        previous += phases[name]
    return phases


FAULTS = {
    "power-cut": Experiment.power_cut,
    "hang": Experiment.hang,
    "kill": Experiment.kill_service,
    "move": Experiment.move,
}
