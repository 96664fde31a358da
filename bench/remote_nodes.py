"""Measures connecting to remote nodes, starting their services, and failing over their connections.

usage: python -m bench.remote_nodes [--remotes N] [--services N] [--light N] [--runs N] [--only ours|peer|light] ...

The cluster has three members and a power switch. All connections prefer one member other than the DC, and Dummy
services run only on remote nodes. Each step ends when the cluster is idle with all resources in place. Pacekeeper is
also measured with lightweight remote nodes (bench.light_machines) that run one service each.

Both products get the same configuration, with Pacemaker's load throttling disabled. Delayed TCP acknowledgements are
disabled too, because they add 44 ms to each of Pacemaker's sequential requests, or a third of a second per probe. With
--delayed-acks, 100 services need --limit 900. Each product keeps its default node-action-limit, because Pacekeeper's
value of 64 makes Pacemaker several times slower.

Debian's pacemaker-remote package conflicts with pacemaker, so it is downloaded and unpacked for the run.
"""

import argparse
import os
import sys
import time
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path

import msgspec
from lxml import etree

from bench import service
from bench.light_machines import READY
from bench.many import POLL_S, PROVIDERS, QUIET_S
from bench.pacekeeper_cluster import Ours
from bench.pacemaker_cluster import PACEMAKER_LOG, Peer, versions
from bench.peer_remoted import peer_remoted
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from cib.document import Document
from cib.requests import Request
from crmd.client import Client, ClientError
from crmd.remote_access.remote_node_certificates import CERTIFICATE_ATTRIBUTE
from lab.namespaces.lab import NETWORK, Lab, available
from lab.namespaces.node import INTERFACE, LabError
from lab.probe import boottime_ms
from lab.status_recorder import placements
from tests.drivers.testbed.remote_nodes import add_machine

MEMBERS = ("node1", "node2", "node3")
CONNECTION = 'class="ocf" provider="pacemaker" type="remote"'
OPTIONS = {"load-threshold": "10000%", "dc-deadtime": "5s"}
FIRST_PORT = 4000
ROOT = Path(__file__).parent.parent
_ON_REMOTES = (
    '<rsc_location id="far" rsc-pattern="^service"><rule id="far-rule" score="-INFINITY">'
    '<expression id="far-kind" attribute="#kind" operation="ne" value="remote"/></rule></rsc_location>'
)

Placed = Callable[[dict[str, str]], bool]
"""A test of whether all resources are in place, given the node of each active resource."""


class Run(msgspec.Struct, frozen=True):
    """The results of one run. Times are in milliseconds."""

    connected: int
    started: int
    after_cut: int
    after_loss: int
    restarted: int


ROWS = {
    "connected": "connecting to all remote nodes, ms",
    "started": "starting all services, ms",
    "after_cut": "power cut to reconnection, ms",
    "after_loss": "detection to reconnection, ms",
    "restarted": "services restarted by the failover",
}


class OurSite:
    """A Pacekeeper cluster with remote nodes."""

    def __init__(self, lab: Lab, remotes: list[str]) -> None:
        self.cluster = Ours(lab)
        self.remotes = remotes
        entries = "".join(
            f'<node id="{name}" uname="{name}" type="remote"><instance_attributes id="{name}-attributes">'
            f'<nvpair id="{name}-certificate" name="{CERTIFICATE_ATTRIBUTE}" value="{fingerprint}"/>'
            "</instance_attributes></node>"
            for name, fingerprint in zip(remotes, self._start_machines(lab), strict=True)
        )
        _start_members(self.cluster, _document(lab).replace("</nodes>", f"{entries}</nodes>"))

    def _start_machines(self, lab: Lab) -> list[str]:
        """Start the remote nodes and return their certificate fingerprints."""
        machines = [add_machine(lab, name) for name in self.remotes]
        for each in machines:
            each.boot()
            each.start()
        return [each.fingerprint for each in machines]

    def connection(self, name: str) -> str:
        """Return the XML of a remote node's connection resource."""
        return service.primitive(name, CONNECTION, "10s", server=self.cluster.lab[name].address)

    def load(self, member: str, section: str, xml: str) -> None:
        """Replace a section of the configuration."""
        with Client.connect(self.cluster.lab[member].directories()) as client:
            client.apply([Request("replace", section=section, xml=xml.encode())])

    def document(self, member: str) -> bytes:
        """Return the complete CIB."""
        with Client.connect(self.cluster.lab[member].directories()) as client:
            return client.query()

    def rested_at(self, member: str, since_ms: int, until_ms: int, placed: Placed) -> int | None:
        """Return the time at which the cluster became idle, or None if resources are not yet in place."""
        with Client.connect(self.cluster.lab[member].directories()) as client:
            client.wait_idle(max(1, until_ms - boottime_ms()))
            at = boottime_ms()
            return at if placed(placements(Document.from_bytes(client.query()))) and client.state().idle else None


class LightSite(OurSite):
    """A Pacekeeper cluster whose remote nodes share one process and one certificate."""

    def _start_machines(self, lab: Lab) -> list[str]:
        host = add_machine(lab, "machines")
        host.boot()
        command = [sys.executable, "-m", "bench.light_machines", str(FIRST_PORT), str(len(self.remotes))]
        host.node.run(["sh", "-c", 'cd "$0" && setsid -f "$@" >/var/log/light 2>&1', str(ROOT), *command])
        lab.wait_for("the machines listen", lambda: READY in host.node.file("/var/log/light").read_text())
        return [host.fingerprint] * len(self.remotes)

    def connection(self, name: str) -> str:
        """Return the XML of a remote node's connection resource."""
        address, port = self.cluster.lab["machines"].address, FIRST_PORT + self.remotes.index(name)
        return service.primitive(name, CONNECTION, "10s", server=address, port=str(port))


class PeerSite:
    """A Pacemaker cluster with remote nodes."""

    def __init__(self, lab: Lab, remotes: list[str], daemon: Path) -> None:
        self.cluster = Peer(lab)
        self.remotes = remotes
        for name in remotes:
            lab.add_node(name)
        key = os.urandom(256)
        for node in lab.nodes.values():
            node.file("/etc/pacemaker").mkdir(parents=True, exist_ok=True)
            node.file("/etc/pacemaker/authkey").write_bytes(key)
        for name in remotes:
            self.cluster.boot(name)
            self.cluster.start_remote(name, daemon)
        _start_members(self.cluster, _document(lab))

    def connection(self, name: str) -> str:
        """Return the XML of a remote node's connection resource."""
        return service.primitive(name, CONNECTION, "10s", server=self.cluster.lab[name].address)

    def load(self, member: str, section: str, xml: str) -> None:
        """Replace a section of the configuration."""
        self.cluster.load(member, section, xml)

    def document(self, member: str) -> bytes:
        """Return the complete CIB."""
        return self.cluster.tool(member, "cibadmin", "--query").encode()

    def rested_at(self, member: str, since_ms: int, until_ms: int, placed: Placed) -> int | None:
        """Return the logged time at which the cluster became idle, or None if resources are not yet in place.

        Pacemaker's tools run only once it is idle, because they would compete for the CPU.
        """
        if not self._was_idle(member) or self.cluster.idle_at(since_ms) is None:
            return None
        if not placed(self.cluster.status(member)[1]):
            return None
        self.cluster.tool(member, "crm_resource", "--wait", f"--timeout={max(1, until_ms - boottime_ms())}ms")
        return self.cluster.idle_at(since_ms)

    def _was_idle(self, dc: str) -> bool:
        """Return whether the DC's last logged state is idle, without parsing the whole log."""
        log = self.cluster.lab[dc].file(PACEMAKER_LOG).read_bytes()
        return b"-> S_IDLE" in log[log.rfind(b"State transition") :].partition(b"\n")[0]


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.remote_nodes", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--remotes", type=int, default=10)
    parser.add_argument("--services", type=int, default=100)
    parser.add_argument("--light", type=int, default=100, help="number of lightweight remote nodes (0 to skip)")
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--agents", choices=PROVIDERS, default="debian", help="the Dummy agent that Pacekeeper uses")
    parser.add_argument("--only", choices=("ours", "peer", "light"))
    parser.add_argument("--limit", type=int, default=300, metavar="SECONDS", help="timeout for each step")
    parser.add_argument("--delayed-acks", action="store_true")
    parser.add_argument("--peer-remoted", type=Path, metavar="FILE", help="use this pacemaker-remoted binary")
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available():
        print_line(f"skipped: {reason}")
        return 0
    print_line(f"{machine()}\n{options.services} services on {options.remotes} remote nodes, {len(MEMBERS)} members")
    runs: dict[str, list[Run]] = {"ours": [], "peer": [], "light": []}
    wanted = [options.only] if options.only else [side for side in runs if side != "light" or options.light]
    code = 0
    try:
        with peer_remoted(options.peer_remoted) if "peer" in wanted else nullcontext("") as daemon:
            if daemon:
                print_line(f"skipped: Pacemaker and Corosync: {daemon}" if isinstance(daemon, str) else versions())
            for side in wanted * options.runs:
                if side != "peer" or isinstance(daemon, Path):
                    runs[side].append(_run(side, options, Path(daemon)))
    except KeyboardInterrupt:
        return 130
    except (LabError, ClientError) as error:
        sys.stderr.write(f"remote_nodes: {error}\n")
        code = 1
    rows = [("", "Pacekeeper", "Pacemaker", "Pacemaker / Pacekeeper", f"Pacekeeper, {options.light} lightweight nodes")]
    for field, title in ROWS.items():
        ours, peer, light = ([getattr(run, field) for run in side] for side in runs.values())
        rows.append((title, cell(ours), cell(peer), "" if field == "restarted" else ratio(ours, peer), cell(light)))
    print_line("\n" + table(rows))
    return code


def _run(side: str, options: argparse.Namespace, daemon: Path) -> Run:
    print_line(f"{side}: starting the nodes")
    light = side == "light"
    remotes = [f"remote{number}" for number in range(options.light if light else options.remotes)]
    services = [f"service{number}" for number in range(options.light if light else options.services)]
    with Lab.create(MEMBERS) as lab:
        site = PeerSite(lab, remotes, daemon) if side == "peer" else (LightSite if light else OurSite)(lab, remotes)
        if not options.delayed_acks:
            for node in lab.nodes.values():
                node.run(["ip", "route", "replace", f"{NETWORK}0/24", "dev", INTERFACE, "quickack", "1"])
        provider = PROVIDERS["debian" if side == "peer" else options.agents]
        places = "".join(map(_only_on, services, remotes, strict=False)) if light else _ON_REMOTES
        return _measure(site, services, provider, places, options.limit * 1000)


def _measure(site: OurSite | PeerSite, services: list[str], provider: str, places: str, limit_ms: int) -> Run:
    lab, dc, remotes = site.cluster.lab, site.cluster.coordinator(MEMBERS[0]), site.remotes
    holder = next(name for name in MEMBERS if name != dc)
    resources = _power(lab)
    site.load(dc, "constraints", _constraints(dc, holder, places))

    def rest(what: str, since_ms: int, placed: Placed) -> int:
        """Wait until the resources are in place and return the elapsed milliseconds."""
        while (at := site.rested_at(dc, since_ms, since_ms + limit_ms, placed)) is None:
            _pause(since_ms + limit_ms, f"timed out after {limit_ms // 1000} s (--limit) waiting until {what}", POLL_S)
        print_line(f"  {what} after {at - since_ms} ms")
        return at - since_ms

    def add(what: str, more: str, placed: Placed) -> int:
        nonlocal resources
        resources += more
        time.sleep(QUIET_S)
        begun = boottime_ms()
        site.load(dc, "resources", f"<resources>{resources}</resources>")
        return rest(what, begun, placed)

    def all_held(where: dict[str, str]) -> bool:
        return all(where.get(name) == holder for name in remotes)

    def all_run(where: dict[str, str]) -> bool:
        return all(where.get(name) in remotes for name in services)

    def taken_up(where: dict[str, str]) -> bool:
        return all_run(where) and all(where.get(name, holder) != holder for name in remotes)

    connected = add("all remote nodes are connected", "".join(map(site.connection, remotes)), all_held)
    dummy = f'class="ocf" provider="{provider}" type="Dummy"'
    started = add("all services run", "".join(service.primitive(name, dummy, "10s") for name in services), all_run)

    time.sleep(QUIET_S)
    starts, cut = _starts(site.document(dc)), boottime_ms()
    lab.power_cut(holder)
    while (lost := site.cluster.lost_at(dc, cut)) is None:
        _pause(cut + limit_ms, f"{dc} did not detect the loss of {holder}", 0.02)
    after_loss = rest("all connections have failed over", lost, taken_up)
    return Run(connected, started, lost - cut + after_loss, after_loss, len(_starts(site.document(dc)) - starts))


def _pause(until_ms: int, failure: str, seconds: float) -> None:
    if boottime_ms() > until_ms:
        raise LabError(failure)
    time.sleep(seconds)


def _starts(document: bytes) -> set[str]:
    """Return the transition keys of the services' latest starts."""
    entries = etree.fromstring(document).iterfind(".//lrm_resource[@type='Dummy']/lrm_rsc_op[@operation='start']")
    return {entry.get("transition-key", "") for entry in entries}


def _start_members(cluster: Ours | Peer, document: str) -> None:
    for name in MEMBERS:
        cluster.boot(name, document)
    cluster.start(MEMBERS)
    cluster.settle(MEMBERS[0], online=len(MEMBERS))


def _document(lab: Lab) -> str:
    ids = {str(number): name for number, name in enumerate(MEMBERS, 1)}
    options = "".join(f'<nvpair id="option-{name}" name="{name}" value="{value}"/>' for name, value in OPTIONS.items())
    return service.document(ids=ids, body=f"<resources>{_power(lab)}</resources>", more_options=options, fencing=True)


def _power(lab: Lab) -> str:
    socket, hosts = str(lab.directory / "power"), " ".join(lab.nodes)
    return service.primitive("power", 'class="stonith" type="fence_lab"', "600s", socket=socket, pcmk_host_list=hosts)


def _constraints(dc: str, holder: str, places: str) -> str:
    return (
        f'<constraints><rsc_location id="held" rsc-pattern="^remote" node="{holder}" score="1000"/>'
        f'<rsc_location id="powered" rsc="power" node="{dc}" score="INFINITY"/>{places}</constraints>'
    )


def _only_on(name: str, node: str) -> str:
    where = f'node="{node}" score="INFINITY" resource-discovery="exclusive"'
    return f'<rsc_location id="{name}-there" rsc-pattern="^{name}$" {where}/>'


if __name__ == "__main__":
    sys.exit(main())
