"""Remote nodes: until they are connected, until their services run, and the loss of the member that connects to them.

usage: python -m bench.remote_nodes [--remotes N] [--services N] [--runs N] [--agents ours|debian] [--only ours|peer]

Three members with a power switch. All connections prefer one member that is not the DC, and Dummy services run on
remote nodes only. Each step ends when all is in its place and nothing is left to do.

Debian's pacemaker-remote can't be installed beside pacemaker. Unpack it (`apt-get download pacemaker-remote`,
`dpkg -x`) below /tmp, which the lab's nodes see, and name its daemon with --peer-remoted.
"""

import argparse
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

import msgspec
from lxml import etree

from bench import service
from bench.figures import cell, clean_up_on_sigterm, machine, ratio, say, table
from bench.many import LIMIT_MS, LOOK_S, PROVIDERS, QUIET_S
from bench.ours import Ours
from bench.peer import TOOLS, Peer, missing, versions
from cib.document import Document
from cib.requests import Request
from crmd.client import Client
from crmd.remote_access.machines import CERTIFICATE_ATTRIBUTE
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError
from lab.namespaces.remote_machines import add_machine
from lab.observer import placements
from lab.probe import boottime_ms

MEMBERS = ("node1", "node2", "node3")
CONNECTION = 'class="ocf" provider="pacemaker" type="remote"'

Placed = Callable[[dict[str, str]], bool]
"""Whether all is in its place, by the node of each active resource."""


class Run(msgspec.Struct, frozen=True):
    """One cluster's life; times in milliseconds."""

    connected: int
    started: int
    after_cut: int
    after_loss: int
    restarted: int


ROWS = {
    "connected": "connections added, until all stand, ms",
    "started": "services added, until all run, ms",
    "after_cut": "power cut of the member, until all stand again, ms",
    "after_loss": "the same from the known loss, ms",
    "restarted": "services started anew for it",
}


class OurSite:
    """Pacekeeper on members and remote machines."""

    def __init__(self, lab: Lab, remotes: list[str]) -> None:
        self.cluster = Ours(lab)
        machines = [add_machine(lab, name) for name in remotes]
        entries = "".join(
            f'<node id="{name}" uname="{name}" type="remote"><instance_attributes id="{name}-attributes">'
            f'<nvpair id="{name}-certificate" name="{CERTIFICATE_ATTRIBUTE}" value="{each.fingerprint}"/>'
            "</instance_attributes></node>"
            for name, each in zip(remotes, machines, strict=True)
        )
        for each in machines:
            each.boot()
            each.start()
        _start_members(self.cluster, _document(lab).replace("</nodes>", f"{entries}</nodes>"))

    def load(self, member: str, section: str, xml: str) -> None:
        """Replace a section of the configuration."""
        with Client.connect(self.cluster.lab[member].directories()) as client:
            client.apply([Request("replace", section=section, xml=xml.encode())])

    def document(self, member: str) -> bytes:
        """The whole CIB."""
        with Client.connect(self.cluster.lab[member].directories()) as client:
            return client.query()

    def rested_at(self, member: str, since_ms: int, placed: Placed) -> int | None:
        """When nothing was left to do; None while not all is in its place."""
        with Client.connect(self.cluster.lab[member].directories()) as client:
            client.wait_idle(since_ms + LIMIT_MS - boottime_ms())
            at = boottime_ms()
            return at if placed(placements(Document.from_bytes(client.query()))) and client.state().idle else None


class PeerSite:
    """Pacemaker on members, pacemaker-remoted on the machines."""

    def __init__(self, lab: Lab, remotes: list[str], daemon: Path) -> None:
        self.cluster = Peer(lab)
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

    def load(self, member: str, section: str, xml: str) -> None:
        """Replace a section of the configuration."""
        self.cluster.load(member, section, xml)

    def document(self, member: str) -> bytes:
        """The whole CIB."""
        return self.cluster.tool(member, "cibadmin", "--query").encode()

    def rested_at(self, member: str, since_ms: int, placed: Placed) -> int | None:
        """The same, as its log says: its tools, which take part of the processor, are asked only once it was idle."""
        if self.cluster.idle_at(since_ms) is None or not placed(self.cluster.status(member)[1]):
            return None
        self.cluster.tool(member, "crm_resource", "--wait")
        return self.cluster.idle_at(since_ms)


def main() -> int:
    """Measure and print; 1 when a cluster does not do what it should."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.remote_nodes", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--remotes", type=int, default=10)
    parser.add_argument("--services", type=int, default=100)
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--agents", choices=PROVIDERS, default="debian", help="whose Dummy Pacekeeper runs")
    parser.add_argument("--only", choices=("ours", "peer"))
    parser.add_argument("--peer-remoted", type=Path, default=Path(TOOLS, "pacemaker-remoted"), metavar="FILE")
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available():
        say(f"left out: {reason}")
        return 0
    say(f"{machine()}\n{options.services} services on {options.remotes} remote nodes, {len(MEMBERS)} members")
    reason = missing() or ("" if options.peer_remoted.is_file() else f"{options.peer_remoted} not found (see --help)")
    if options.only != "ours":
        say(f"left out: Pacemaker and Corosync: {reason}" if reason else versions())
    remotes = [f"remote{number}" for number in range(1, options.remotes + 1)]
    ours: list[Run] = []
    peer: list[Run] = []
    try:
        for _ in range(options.runs):
            if options.only != "peer":
                with Lab.create(MEMBERS) as lab:
                    ours.append(_measure(OurSite(lab, remotes), remotes, options.services, PROVIDERS[options.agents]))
            if options.only != "ours" and not reason:
                with Lab.create(MEMBERS) as lab:
                    site = PeerSite(lab, remotes, options.peer_remoted.resolve())
                    peer.append(_measure(site, remotes, options.services, PROVIDERS["debian"]))
    except KeyboardInterrupt:
        return 130
    except LabError as error:
        sys.stderr.write(f"remote_nodes: {error}\n")
        return 1
    rows = [("", "Pacekeeper", "Pacemaker", "Pacemaker takes")]
    for field, title in ROWS.items():
        one, other = ([getattr(run, field) for run in runs] for runs in (ours, peer))
        rows.append((title, cell(one), cell(other), "" if field == "restarted" else ratio(one, other)))
    say("\n" + table(rows))
    return 0


def _measure(site: OurSite | PeerSite, remotes: list[str], count: int, provider: str) -> Run:
    lab, dc = site.cluster.lab, site.cluster.coordinator(MEMBERS[0])
    holder = next(name for name in MEMBERS if name != dc)
    services = [f"service{number}" for number in range(count)]
    resources = _power(lab)
    site.load(dc, "constraints", _constraints(dc, holder))

    def add(more: str, placed: Placed) -> int:
        nonlocal resources
        resources += more
        time.sleep(QUIET_S)
        begun = boottime_ms()
        site.load(dc, "resources", f"<resources>{resources}</resources>")
        return _rest(site, dc, begun, placed) - begun

    def all_run(where: dict[str, str]) -> bool:
        return all(where.get(name) in remotes for name in services)

    connections = "".join(service.primitive(name, CONNECTION, "10s", server=lab[name].address) for name in remotes)
    connected = add(connections, lambda where: all(where.get(name) == holder for name in remotes))
    dummy = f'class="ocf" provider="{provider}" type="Dummy"'
    started = add("".join(service.primitive(name, dummy, "10s") for name in services), all_run)

    time.sleep(QUIET_S)
    starts, cut = _starts(site.document(dc)), boottime_ms()
    lab.power_cut(holder)
    while (lost := site.cluster.lost_at(dc, cut)) is None:
        _pause(cut, f"{dc} does not miss {holder}", 0.02)
    end = _rest(site, dc, lost, lambda where: all_run(where) and all(where.get(n, holder) != holder for n in remotes))
    return Run(connected, started, end - cut, end - lost, len(_starts(site.document(dc)) - starts))


def _rest(site: OurSite | PeerSite, member: str, since_ms: int, placed: Placed) -> int:
    while (at := site.rested_at(member, since_ms, placed)) is None:
        _pause(since_ms, "connections or services do not come to their places", LOOK_S)
    return at


def _pause(since_ms: int, failure: str, seconds: float) -> None:
    if boottime_ms() > since_ms + LIMIT_MS:
        raise LabError(failure)
    time.sleep(seconds)


def _starts(document: bytes) -> set[str]:
    """The keys of the services' last starts."""
    entries = etree.fromstring(document).iterfind(".//lrm_resource[@type='Dummy']/lrm_rsc_op[@operation='start']")
    return {entry.get("transition-key", "") for entry in entries}


def _start_members(cluster: Ours | Peer, document: str) -> None:
    for name in MEMBERS:
        cluster.boot(name, document)
    cluster.start(MEMBERS)
    cluster.settle(MEMBERS[0], online=len(MEMBERS))


def _document(lab: Lab) -> str:
    ids = {str(number): name for number, name in enumerate(MEMBERS, 1)}
    return service.document(ids=ids, body=f"<resources>{_power(lab)}</resources>", fencing=True)


def _power(lab: Lab) -> str:
    socket, hosts = str(lab.directory / "power"), " ".join(lab.nodes)
    return service.primitive("power", 'class="stonith" type="fence_lab"', "600s", socket=socket, pcmk_host_list=hosts)


def _constraints(dc: str, holder: str) -> str:
    return (
        f'<constraints><rsc_location id="held" rsc-pattern="^remote" node="{holder}" score="1000"/>'
        f'<rsc_location id="powered" rsc="power" node="{dc}" score="INFINITY"/>'
        '<rsc_location id="far" rsc-pattern="^service"><rule id="far-rule" score="-INFINITY">'
        '<expression id="far-kind" attribute="#kind" operation="ne" value="remote"/></rule></rsc_location>'
        "</constraints>"
    )


if __name__ == "__main__":
    sys.exit(main())
