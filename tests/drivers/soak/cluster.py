"""The soak test's cluster: PostgreSQL with a shared disk and a virtual IP, on nodes that restart automatically."""

import contextlib
import shutil
import subprocess
import sys
import threading
from pathlib import Path

from heartbeat.messages import Engine
from lab.namespaces.lab import Lab, available, boottime
from lab.namespaces.node import LabError, Node
from tests.drivers.soak.client import read_acknowledged
from tests.drivers.soak.report import Writes
from tests.drivers.testbed.journal import double_starts, read
from tests.drivers.testbed.machine_faults import MachineFaults

ADDRESS = "172.16.20.100"
SERVICE = "service"
PLACE = "/var/lib/soak"
AGENT = Path("/usr/lib/ocf/resource.d/heartbeat/pgsql")
MARKERS = ("marker", "other", "third")
"""The resources whose agent writes the lab's journal. The first is in the database's group."""

MARKER_S = 2.0
"""The duration of each start and stop of a marker."""
LOOK_S = 0.05
START_S = 90.0
KEYS = "auth 1\n1 sha256 a-secret-of-the-lab\n"
HA_CF = """logfile /var/log/ha-log
keepalive 200ms
warntime 500ms
deadtime 1
initdead 4
udpport 694
bcast eth0
auto_failback on
node {names}
"""
SETTINGS = f"""listen_addresses = '*'
unix_socket_directories = '/run/postgresql'
max_wal_size = 32MB
min_wal_size = 16MB
shared_buffers = 16MB
max_connections = 40
data_directory = '{PLACE}/data'
"""
CONFIGURATION = """
property stonith-enabled=true
rsc_defaults resource-stickiness=10 migration-threshold=5 failure-timeout=60s
primitive power stonith:fence_lab params socket={lab}/power pcmk_host_list="{names}"
primitive fs Filesystem params device={device} directory={place} fstype=ext4 \\
    op monitor interval=5s timeout=10s op start interval=0 timeout=20s op stop interval=0 timeout=20s
primitive db ocf:heartbeat:pgsql params pgctl={binaries}/pg_ctl psql={binaries}/psql pgdata={place}/data \\
    logfile=/var/log/postgresql.log socketdir=/run/postgresql \\
    op monitor interval=3s timeout=15s op start interval=0 timeout=40s op stop interval=0 timeout=30s
primitive ip IPaddr2 params ip={address} cidr_netmask=16 nic=eth0 \\
    op monitor interval=3s timeout=10s op start interval=0 timeout=10s op stop interval=0 timeout=10s
"""
MARKER = """primitive {name} ocf:lab:Logged params lab={lab} op monitor interval=2s timeout=5s \\
    op start interval=0 timeout=10s op stop interval=0 timeout=8s
"""


def binaries() -> Path | None:
    """Return the directory of the newest installed PostgreSQL programs on Debian, if any."""
    found = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: float(path.parent.name))
    return found[-1] if found else None


def lacking() -> str:
    """Return the reason why this host cannot run the soak test, or an empty string if it can."""
    if reason := available():
        return reason
    if binaries() is None:
        return "PostgreSQL is missing (Debian: apt-get install postgresql)"
    if not AGENT.exists():
        return f"the agent {AGENT} is missing (Debian: apt-get install resource-agents)"
    missing = [tool for tool in ("mkfs.ext4", "losetup", "runuser", "nft") if shutil.which(tool) is None]
    return f"missing commands: {', '.join(missing)} (Debian: e2fsprogs, mount, util-linux, nftables)" if missing else ""


class Site:
    """A running soak cluster. Nodes that are off or have no heartbeat daemon are restarted until `close` is called."""

    def __init__(self, count: int, engine: Engine | None = None) -> None:
        """Build and start a cluster with `count` members. Raises LabError."""
        self.members = [f"node{number}" for number in range(1, count + 1)]
        self.lab = Lab.create(self.members, engine=engine)
        self.boot_s = 1.5
        """The delay before a stopped node is restarted."""
        self.kept_down: set[str] = set()
        """The nodes whose cluster services are currently not restarted."""
        self.double_addresses: list[str] = []
        self.acknowledged = self.lab.directory / "acknowledged"
        self._closing = threading.Event()
        self._threads: list[threading.Thread] = []
        self._clients: list[subprocess.Popen[str]] = []
        try:
            self._set_up()
        except BaseException:
            self.close()
            raise

    def _set_up(self) -> None:
        lab = self.lab
        self._write_files()
        device = lab.shared_disk(256)
        lab.boot()
        lab.client.boot()
        lab.slow_down_agents(MARKER_S)
        self.machines = MachineFaults(lab, self.members)
        self._make_database(lab["node1"], device)
        self._start()
        text = self._configuration()
        load = ["crm", "-F", "configure", "load", "update", "-"]
        lab.wait_for(
            "the configuration is accepted", lambda: not lab["node1"].run(load, stdin=text, check=False).returncode
        )
        self.acknowledged.touch()
        self._clients.append(lab.client.spawn(self._client_command("insert")))
        for work in (self._watch_address, *(lambda node=node: self._keep_up(node) for node in lab.nodes.values())):
            thread = threading.Thread(target=work, daemon=True)
            thread.start()
            self._threads.append(thread)

    def _write_files(self) -> None:
        self.lab.write_cluster_files(HA_CF.format(names=" ".join(self.members)), KEYS)
        for node in self.lab.nodes.values():
            node.extra_directories = (*node.extra_directories, PLACE)

    def _start(self) -> None:
        self.lab.start(self.members)

    def _configuration(self) -> str:
        lab, names = self.lab, " ".join(self.lab.nodes)
        text = CONFIGURATION.format(
            lab=lab.directory, names=names, device=lab.devices[0], place=PLACE, binaries=binaries(), address=ADDRESS
        )
        text += "".join(MARKER.format(name=name, lab=lab.directory) for name in MARKERS)
        return text + f"group {SERVICE} fs db {MARKERS[0]} ip\nlocation prefer {SERVICE} 5: node1\n"

    def _make_database(self, node: Node, device: str) -> None:
        node.run(["mount", device, PLACE])
        node.run(["install", "-d", "-o", "postgres", "-g", "postgres", "-m", "700", f"{PLACE}/data"])
        make = [f"{binaries()}/initdb", "-D", f"{PLACE}/data", "-A", "trust", "-E", "UTF8", "--locale=C"]
        node.run(["runuser", "-u", "postgres", "--", *make, "--wal-segsize=4"], timeout=120)
        node.run(["tee", "-a", f"{PLACE}/data/postgresql.conf"], stdin=SETTINGS)
        node.run(["tee", "-a", f"{PLACE}/data/pg_hba.conf"], stdin="host all all 172.16.0.0/16 trust\n")
        node.run(["umount", PLACE])

    def close(self) -> None:
        """Power everything off and remove it."""
        self._closing.set()
        for thread in self._threads:
            thread.join(timeout=START_S)
        self.lab.close()
        for client in self._clients:
            client.communicate()

    # Background threads

    def _keep_up(self, node: Node) -> None:
        """Reboot a node and restart its cluster services whenever they stop, as firmware and init would."""
        while not self._closing.wait(LOOK_S * 4):
            with contextlib.suppress(LabError, OSError, subprocess.TimeoutExpired):
                if node.is_on and self._software_runs(node):
                    continue
                if self._closing.wait(self.boot_s):
                    return
                node.ensure_on()
                if node.name not in self.kept_down:
                    self._start_software(node)

    def _software_runs(self, node: Node) -> bool:
        return bool(node.daemon_pids("heartbeat"))

    def _start_software(self, node: Node) -> None:
        node.run(["heartbeat", "start"], check=False, timeout=START_S)

    def _watch_address(self) -> None:
        while not self._closing.wait(LOOK_S):
            with contextlib.suppress(LabError, OSError):
                holders = self.lab.at_once(lambda node: node.has_address(ADDRESS))
                if len(holders) > 1:
                    self.double_addresses.append(f"{boottime():.2f} {ADDRESS} is on {' and '.join(holders)}")

    # Queries

    @property
    def python(self) -> list[str]:
        """The Python command that runs the lab's modules on the client. They are in the checkout, not installed."""
        return ["env", f"PYTHONPATH={Path(__file__).parents[3]}", sys.executable]

    def _client_command(self, what: str) -> list[str]:
        return [*self.python, "-m", "tests.drivers.soak.client", what, ADDRESS, str(self.acknowledged)]

    def lost_rows(self) -> list[int]:
        """Return the acknowledged rows that the database lacks. Raises LabError if it does not respond."""
        return [int(line) for line in self.lab.client.run(self._client_command("missing"), timeout=120).stdout.split()]

    def rows(self) -> list[tuple[int, float]]:
        """Return the number and time of each acknowledged row."""
        return read_acknowledged(self.acknowledged)

    def writes(self) -> dict[str, Writes]:
        """Return the acknowledged and lost writes of each service other than the database."""
        return {}

    def twice(self) -> list[str]:
        """Describe each occasion on which a resource, mount or address was active on two nodes."""
        return [*double_starts(read(self.lab.journal)), *self.lab.double_mounts, *self.double_addresses]

    def active(self) -> str:
        """Return the node that has the database's disk mounted, or an empty string."""
        for name, node in self.lab.nodes.items():
            if node.is_on and node.mounted(self.lab.devices[0]):
                return name
        return ""

    def trouble(self) -> str:
        """Describe the problem unless the disk, the virtual IP and the marker resource are on one node."""
        lab, device = self.lab, self.lab.devices[0]
        marker = f"/run/Logged-{MARKERS[0]}"
        places = {
            "the disk": lab.at_once(lambda node: node.mounted(device)),
            "the address": lab.at_once(lambda node: node.has_address(ADDRESS)),
            "the marker": lab.at_once(lambda node: Path(f"/proc/{node.pid}/root{marker}").exists()),
        }
        if len({tuple(names) for names in places.values()}) == 1 and len(places["the disk"]) == 1:
            return ""
        return "; ".join(f"{what} is on {' and '.join(names) or 'no node'}" for what, names in places.items())
