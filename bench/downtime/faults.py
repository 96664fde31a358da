"""Injects faults into a cluster of either product, and measures the client's downtime and the resets."""

import os
import re
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from lxml import etree

from bench.downtime.products import GROUP, MONITOR_S, SERVER, Hardware
from bench.downtime.results import Outcome, Phases, phases_of_move, split_into_phases
from bench.service import ADDRESS
from lab.namespaces.node import LabError
from lab.outage import AnswerGap, Kind, Recording, outage_after, outages_after
from lab.probe import boottime_ms

_NODE_LOST = r"\[peer\.lost |Members left: "
_NODE_FENCED = r"\[fence\.done |was terminated \(reboot\)"
_MONITOR_FAILED = rf"\[result\.(failed|unexpected) |Result of monitor operation for {SERVER} .*[Nn]ot running"
_CLOSED_PORT = 9
_STABLE_ANSWERS = 50
"""The number of consecutive successful requests that ends a measurement."""
_REACTION_S = 7
"""The shortest observation after a temporary fault. Corosync can still expel a node within its consensus timeout."""
_RECOVERY_LIMIT_S = 150
"""Longer than the fencing delays that crmsh gives a pair."""
_BOOT_ATTEMPTS = 4
_UNFINISHED = "//nodes/node[@unclean='true' or @pending='true'] | //fence_event[@status='pending']"


class Experiment:
    """A running cluster. The DC runs the service, which is the worst case for a failover."""

    def __init__(self, hardware: Hardware, before_fault: Callable[[Hardware], None] | None = None) -> None:
        self._hardware = hardware
        self._before_fault = before_fault
        self._site = hardware.site
        self._bmcs = hardware.bmcs
        self._nodes = list(hardware.bmcs)

    def power_cut(self, position: float) -> Phases:
        return self._lose_node(self._site.power_cut, position)

    def power_loss(self, position: float, *, opens_relay: bool) -> Phases:
        """Cut the power of a node and its BMC, so that only the PDU can confirm the fencing."""
        pdu = self._hardware.pdu
        assert pdu is not None
        node, start, phases = self._fail_over(partial(pdu.cut_power, opens_relay=opens_relay), position)
        self._site.wait("the outlet is on again", lambda: pdu.actions(node, start / 1000) and pdu.is_on(node))
        if switched := [name for name in self._others(node) if pdu.actions(name, start / 1000)]:
            raise LabError(f"the cluster also fenced {', '.join(switched)}")
        self._check_reboots(start, expected=set())
        self._bmcs[node].start()
        self._site.boot(node)
        return phases

    def hang(self, position: float) -> Phases:
        """Silence a node that still has power, as a kernel lockup does."""

        def freeze(node: str) -> None:
            self._site[node].unplug()
            self._site[node].pause()

        return self._lose_node(freeze, position)

    def kill_service(self, position: float) -> Phases:
        with self._serving(position) as (node, client):
            pids = self._nginx_pids(node)
            start = boottime_ms()
            for pid in pids:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            page = self._outage(client, "page", start)
        self._check_reboots(start, expected=set())
        ends = {"detection": self._logged_at([node], _MONITOR_FAILED, start), "restart": page.first_good}
        time.sleep(MONITOR_S)  # Pacekeeper backs off if the next crash falls into the same monitor interval.
        return split_into_phases(page, ends)

    def move(self, position: float) -> Phases:
        site = self._site
        with self._serving(position) as (node, client):
            target = self._others(node)[0]
            start = boottime_ms()
            site.do(f"crm_resource --move -r {GROUP} --node {target}")
            site.wait(f"{target} has the virtual IP", lambda: site[target].has_address(ADDRESS))
            moved = boottime_ms()
            site.wait("nginx answers", lambda: client.answering("page", moved, _STABLE_ANSWERS))
        self._check_reboots(start, expected=set())
        return phases_of_move(client.samples(), start)

    def switch_outage(self, seconds: float, *, hides_bmcs: bool) -> Outcome:
        def drop_traffic(_: str) -> None:
            with self._site.lab.switch_outage(hides_fence_devices=hides_bmcs):
                time.sleep(seconds)

        return self._observe(drop_traffic)

    def stall(self, seconds: float, *, of_active_node: bool) -> Outcome:
        def stall_node(active: str) -> None:
            with self._site[active if of_active_node else self._others(active)[0]].stalled():
                time.sleep(seconds)

        return self._observe(stall_node)

    def _observe(self, temporary_fault: Callable[[str], None]) -> Outcome:
        """Call `temporary_fault` with the active node, wait for the cluster's reaction, and bring all nodes back."""
        with self._serving() as (node, client):
            pids = self._nginx_pids(node)
            start = boottime_ms()
            temporary_fault(node)
            self._wait_for_reaction(client)
            has_returned = client.answering("page", start)
        downtime_ms = sum(gap.milliseconds for gap in outages_after(client.samples(), "page", start))
        nodes_left_off = sum(not bmc.has_power for bmc in self._bmcs.values())
        was_restarted = pids.isdisjoint(self._nginx_pids(node))
        self._restore_nodes()
        resets = sum(bmc.actions(start / 1000).count("off") for bmc in self._bmcs.values())
        return Outcome(downtime_ms if has_returned else None, resets, nodes_left_off, was_restarted)

    def _restore_nodes(self) -> None:
        """Reboot the nodes whose cluster software is down, until all are online. A rejoin can cause another reset."""
        for _ in range(_BOOT_ATTEMPTS):
            down = [name for name in self._nodes if self._status(name) is None]
            if not down:
                return
            for name in down:
                self._site.power_cut(name)
            with suppress(LabError):
                self._site.boot()
                self._site.lab.wait_for("the nodes have rejoined", self._is_stable, _RECOVERY_LIMIT_S)
                self._site.do(f"crm_resource --wait --timeout {_RECOVERY_LIMIT_S}s")
        raise LabError(f"the cluster software did not stay up on {', '.join(down)}")

    def _wait_for_reaction(self, client: Recording) -> None:
        """Wait until the service and the membership are stable, all nodes are down, or the time limit has passed."""
        deadline = time.monotonic() + _RECOVERY_LIMIT_S
        time.sleep(_REACTION_S)
        while time.monotonic() < deadline:
            is_over = not self._running() or (client.answering("page", 0, _STABLE_ANSWERS) and self._is_stable())
            time.sleep(1)
            if is_over and (not self._running() or client.answering("page", 0)):
                return

    def _is_stable(self) -> bool:
        """Return whether the running nodes form one cluster, and no fencing is in progress."""
        running = self._running()
        for name in running:
            status = self._status(name)
            if status is None or status.xpath(_UNFINISHED):
                return False
            if {node.get("name") for node in status.findall("nodes/node[@online='true']")} != running:
                return False
        return all(bmc.has_power and not bmc.is_switching for bmc in self._bmcs.values())

    def _running(self) -> set[str]:
        return {name for name in self._nodes if self._site[name].is_on}

    def _status(self, node: str) -> etree._Element | None:
        """Return the XML output of a node's crm_mon, or None if the node or its cluster software is down."""
        try:
            return etree.fromstring(self._site.do("timeout 30 crm_mon -1 --output-as=xml", node).encode())
        except LabError:
            return None

    def _nginx_pids(self, node: str) -> set[int]:
        processes = self._site[node].processes() if self._site[node].is_on else ()
        return {pid for pid, command in processes if command and command[0].startswith("nginx:")}

    def _lose_node(self, fault: Callable[[str], None], position: float) -> Phases:
        node, start, phases = self._fail_over(fault, position)
        self._check_reboots(start, expected={node})
        self._site.boot(node)
        return phases

    def _fail_over(self, fault: Callable[[str], None], position: float) -> tuple[str, int, Phases]:
        """Call `fault` with the active node. Return that node, the time of the fault and the phases of the failover."""
        with self._serving(position) as (node, client):
            start = boottime_ms()
            fault(node)
            page, address = self._outage(client, "page", start), self._outage(client, "address", start)
        ends = {
            "detection": self._logged_at(self._others(node), _NODE_LOST, start),
            "fencing": self._logged_at(self._others(node), _NODE_FENCED, start),
            "virtual IP": address.first_good,
            "nginx": page.first_good,
        }
        return node, start, split_into_phases(page, ends)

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
    def _serving(self, position: float | None = None) -> Iterator[tuple[str, Recording]]:
        """Yield the active node and a client. With `position`, wait for that fraction of a monitor interval."""
        site, node = self._site, self.prepare()
        if self._before_fault is not None:
            self._before_fault(self._hardware)
        with site.client(ADDRESS, closed_port=_CLOSED_PORT) as client:
            site.do(f"crm_resource --refresh -r {SERVER}")  # Clears the fail count and restarts the monitor.
            due = time.monotonic() + (position or 0) * MONITOR_S
            site.do("crm_resource --wait")
            site.wait("nginx answers", lambda: client.answering("page", 0, _STABLE_ANSWERS))
            if position is not None:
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
        since_s = start / 1000
        self._site.wait("the fenced node is powered on", lambda: all(self._bmcs[name].has_power for name in expected))
        if (fenced := {name for name, bmc in self._bmcs.items() if bmc.actions(since_s)}) != expected:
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


PDU_FAULTS = {
    "pulled-cord": partial(Experiment.power_loss, opens_relay=False),
    "outlet-off": partial(Experiment.power_loss, opens_relay=True),
}
FAULTS: dict[str, Callable[[Experiment, float], Phases]] = {
    "power-cut": Experiment.power_cut,
    **PDU_FAULTS,
    "hang": Experiment.hang,
    "kill": Experiment.kill_service,
    "move": Experiment.move,
}
TEMPORARY_FAULTS = {
    "switch": partial(Experiment.switch_outage, hides_bmcs=True),
    "partition": partial(Experiment.switch_outage, hides_bmcs=False),
    "stall": partial(Experiment.stall, of_active_node=True),
    "stall-passive": partial(Experiment.stall, of_active_node=False),
}
