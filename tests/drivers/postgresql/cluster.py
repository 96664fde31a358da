"""A lab cluster with fencing, and a replicated PostgreSQL database on it.

with cluster(2) as lab, closing(Database(lab)) as database:
    database.create()
    lab.power_cut(database.wait_until_redundant())
    database.wait_until_redundant()
    assert not database.violations()
"""

import shutil
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from crmd.client import Client, ClientError
from heartbeat.config.initial_timeouts import FAST, InitialTimeouts
from heartbeat.messages import Engine
from lab.namespaces.lab import Lab, available, boottime
from lab.namespaces.node import COMMANDS, HANGS_S, INTERFACE, PREFIX, Node
from manage.nodes.joining import initial_config
from manage.nodes.joining.messages import Interface
from tests.drivers.postgresql.clients import HBA_RULE, UNAVAILABLE, Clients
from tests.drivers.soak.cluster import ADDRESS, KEYS
from tests.drivers.testbed.fault_scheduling import GONE

RESOURCE = "db"
CLONE = "dbs"
POLL_S = 0.3
IN_SYNC_SCORE = 100


def missing() -> str:
    """Return the reason why this host cannot run the cluster, or an empty string if it can."""
    if not (any(Path("/etc/postgresql").glob("*/main")) and shutil.which("nft")):
        return "needs Debian's postgresql and nftables"
    return available()


@contextmanager
def cluster(
    count: int,
    engine: Engine | None = None,
    *,
    start_delay_s: float = 0.0,
    timeouts: InitialTimeouts = FAST,
    commands: Path = COMMANDS,
) -> Iterator[Lab]:
    """Yield a running cluster with a fence device and the given timeouts.

    The nodes have no systemd. Their cluster software starts `start_delay_s` after each reboot.
    """
    with Lab.create([f"node{number}" for number in range(1, count + 1)], engine=engine) as lab:
        lab.write_cluster_files(_ha_cf(lab, timeouts), KEYS)
        for node in lab.nodes.values():
            node.commands = commands
        lab.boot()
        lab.start()
        for node in lab.nodes.values():
            node.after_boot.append(partial(_start_later, node, start_delay_s))
        lab.wait_for("all nodes have joined", lambda: is_idle(lab, "node1"))
        parameters = [f"socket={lab.directory}/power", f"pcmk_host_list={','.join(lab.nodes)}"]
        lab["node1"].run(["crm", "configure", "primitive", "power", "stonith:fence_lab", *parameters])
        yield lab


def _ha_cf(lab: Lab, timeouts: InitialTimeouts) -> str:
    first, *others = lab.nodes.values()
    text = initial_config.ha_cf(first.name, [Interface(INTERFACE, first.address, PREFIX, mtu=1500)], timeouts=timeouts)
    text += "".join(f"ucast {INTERFACE} {node.address}\nnode {node.name}\n" for node in others)
    return f"{text}logfile /var/log/ha-log\n"


def _start_later(node: Node, delay_s: float) -> None:
    init = node.pid

    def start() -> None:
        time.sleep(delay_s)
        with suppress(*GONE):
            with node.power_lock:  # Waits for the remaining steps of the boot.
                if node.pid != init:
                    return
            node.start()

    threading.Thread(target=start, daemon=True).start()


def is_idle(lab: Lab, name: str) -> bool:
    """Return whether a node reports that all nodes are members and that the DC is idle."""
    with suppress(ClientError, *GONE), Client.connect(lab[name].directories()) as client:
        state = client.state()
        return state.idle and len(state.members) == len(lab.nodes)
    return False


class Database:
    """A replicated database on all nodes of a running lab cluster, and its clients."""

    def __init__(self, lab: Lab, pause_s: float = 0.2) -> None:
        self.lab = lab
        self.lost_rows: set[int] = set()
        """The acknowledged rows that an instance lacked after any `wait_until_redundant`."""
        self.clients = Clients(lab, ADDRESS, pause_s)

    def close(self) -> None:
        """Stop the clients."""
        self.clients.close()

    def create(self, mode: str = "sync", settings: str = "") -> None:
        """Create a new database with the wizard. Its first primary is node1."""
        self.run_wizard(f"mode={mode}", f"hba={HBA_RULE}", f"settings={settings}")

    def run_wizard(self, *answers: str) -> None:
        """Run the wizard with node1 as the first primary."""
        self.lab["node1"].run(
            ["crm", "script", "run", "postgresql-ha", "node=node1", f"virtual-ip:ip={ADDRESS}", *answers]
        )

    def switch_over(self, primary: str, target: str) -> None:
        """Run `crm resource move` on the primary, wait for its result, and remove its constraint."""
        self.lab[primary].run(["crm", "--wait", "resource", "move", CLONE, target])
        self.lab[primary].run(["crm", "resource", "clear", CLONE])

    def wait_until_redundant(self, timeout_s: float = HANGS_S) -> str:
        """Wait until the virtual IP accepts writes, and all standbys replicate them and can be promoted.

        Return the primary and update `lost_rows`. Raises WaitTimeout.
        """
        primary = ""

        def is_redundant() -> bool:
            nonlocal primary
            time.sleep(POLL_S)
            primary = self.clients.primary()
            with suppress(ClientError, *UNAVAILABLE, *GONE):
                return bool(primary) and self._has_all_standbys(primary) and self._compare_rows(primary)
            return False

        self.lab.wait_for("the database is writable and replicated to all nodes", is_redundant, timeout_s)
        return primary

    def violations(self) -> list[str]:
        """Describe the lost rows and the simultaneous primaries that have been found."""
        found = [f"{names} were primaries at the same time" for names in sorted(self.clients.double_primaries)]
        if self.lost_rows:
            found.append(f"{len(self.lost_rows)} acknowledged rows were lost, starting with {min(self.lost_rows)}")
        return found

    def _has_all_standbys(self, primary: str) -> bool:
        if len(self.clients.standbys(primary)) < len(self.lab.nodes) - 1 or not is_idle(self.lab, primary):
            return False
        with Client.connect(self.lab[primary].directories()) as client:
            scores = client.query(f"//node_state//nvpair[@name='master-{RESOURCE}'][@value>={IN_SYNC_SCORE}]")
        return scores.count(b"<nvpair ") == len(self.lab.nodes)

    def _compare_rows(self, primary: str) -> bool:
        """Update `lost_rows`. Return False instead if commits are blocked, or if a standby lags behind."""
        since = boottime()
        ((position,),) = self.clients.query(primary, "select pg_current_wal_flush_lsn()")
        time.sleep(2 * POLL_S)
        has_replayed = f"select pg_last_wal_replay_lsn() >= '{position}'"
        standbys = self.lab.nodes.keys() - {primary}
        if not self.clients.commit_times(since) or any(
            self.clients.query(name, has_replayed) != [["t"]] for name in standbys
        ):
            return False
        for name in self.lab.nodes:
            self.lost_rows |= self.clients.missing_rows(name, since)
        return True
