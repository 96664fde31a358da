"""The faults of the PostgreSQL soak test.

Each fault starts on a fully redundant database and returns a description of itself. The caller then restores power and
the network. No fault destroys the only copy of a commit, so the database must always recover without a command.
"""

import random
import signal
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress

from ipc.system.waiting import wait_for
from lab.namespaces.lab import boottime
from tests.drivers.postgresql import machines
from tests.drivers.postgresql.cluster import Database
from tests.drivers.testbed.fault_scheduling import GONE
from tests.drivers.testbed.recovery_checks import NotSettled

REACTION_S = 90.0
"""How long a fault waits for a reaction of the cluster."""


class Scenario:
    """The nodes that one round affects, which `rng` chooses."""

    def __init__(self, database: Database, firewall: machines.Firewall, primary: str, rng: random.Random) -> None:
        self._database = database
        self._lab = database.lab
        self._firewall = firewall
        self._rng = rng
        self._primary = primary
        self._standby = rng.choice(self._peers(primary))
        self._victim = rng.choice((primary, primary, self._standby))
        self._victim_text = f"the {'primary' if self._victim == primary else 'standby'} {self._victim}"
        self._earlier_fencings = len(self._lab.fencings)

    def _peers(self, name: str) -> list[str]:
        return [each for each in self._lab.nodes if each != name]


class Faults(Scenario):
    """Injects one fault."""

    def power_cut(self) -> str:
        """Cut a node's power. The database must accept writes without that node."""
        self._lab.power_cut(self._victim)
        self._firewall.isolate(self._victim, self._peers(self._victim))  # Fencing powers the node on again.
        self._expect_fencing()
        self._expect_writes()
        return f"power cut of {self._victim_text}"

    def partition(self) -> str:
        """Separate a node from its peers. The clients still reach both sides."""
        self._firewall.isolate(self._victim, self._peers(self._victim))
        self._expect_fencing()
        self._expect_writes()
        return f"partition around {self._victim_text}"

    def blocked_port(self) -> str:
        """Block a node's replication. The database must accept writes while the port is blocked."""
        self._block(self._victim)
        self._expect_writes()
        time.sleep(self._rng.uniform(0, 3))
        return f"blocked replication port of {self._victim_text}"

    def lag_and_power_cut(self) -> str:
        """Cut the primary's power while all standbys lack its latest WAL."""
        lag = self._let_standbys_lag(self._primary)
        self._lab.power_cut(self._primary)
        self._firewall.clear()
        self._firewall.isolate(self._primary, self._peers(self._primary))
        self._expect_fencing()
        self._writes_resume(8)  # Gives the cluster time to promote an outdated standby.
        return f"{lag}, then power cut of the primary {self._primary}"

    def lag_and_partition(self) -> str:
        """Separate the primary from its peers while at least one standby lacks its latest WAL."""
        lag = self._let_standbys_lag(self._rng.choice((self._primary, self._standby)))
        self._firewall.isolate(self._primary, self._peers(self._primary))
        self._expect_fencing()
        self._writes_resume(8)
        return f"{lag}, then partition around the primary {self._primary}"

    def interrupted_rewind(self) -> str:
        """Make the primary diverge from its successor, and inject a second fault while pg_rewind overwrites files."""
        former = self._lab[self._primary]
        self._block(former.name)
        time.sleep(0.5)
        self._lab.power_cut(former.name)
        self._firewall.clear()
        if not happens(lambda: machines.is_rewinding(former), REACTION_S, pause_s=0.01):
            return f"power cut of the diverged primary {former.name}; no rewind was observed"
        machines.send_signal(former, "pg_rewind", signal.SIGSTOP)
        target = self._rng.choice(("rewinding node", "new primary", "pg_rewind"))
        if target == "pg_rewind":
            machines.send_signal(former, "pg_rewind", signal.SIGKILL)
            return f"crash of pg_rewind during the rewind of {former.name}"
        if target == "new primary":
            self._lab.power_cut(self._database.clients.primary())
            machines.send_signal(former, "pg_rewind", signal.SIGCONT)
        else:
            self._lab.power_cut(former.name)
        return f"power cut of the {target} during the rewind of {former.name}"

    def site_power_loss(self) -> str:
        """Cut all power, in half of the cases while a standby is outdated. The nodes boot in random order."""
        lag = f"{self._let_standbys_lag(self._standby)}, then " if self._rng.random() < 0.5 else ""
        self._cut_all_power()
        self._firewall.clear()
        order = self._rng.sample(list(self._lab.nodes), len(self._lab.nodes))
        for name in order[:-1]:
            self._lab[name].ensure_on()
            time.sleep(self._rng.uniform(0, 6))
        return f"{lag}site power loss; boot order {' '.join(order)}"

    def restored_snapshot(self) -> str:
        """Roll a node back to a snapshot that lacks commits, in half of the cases while the whole site is off."""
        machines.delete_replaced_data(self._lab[self._victim])
        machines.take_snapshot(self._lab[self._victim])
        self._database.wait_until_redundant(2 * REACTION_S)
        if is_site_off := self._rng.random() < 0.5:
            self._cut_all_power()
        machines.restore_snapshot(self._lab, self._victim)
        return f"{self._victim_text} restored from a snapshot{' during a site power loss' if is_site_off else ''}"

    def server_crash(self) -> str:
        """Kill all PostgreSQL processes of a node."""
        machines.send_signal(self._lab[self._victim], "postgres", signal.SIGKILL)
        return f"crash of PostgreSQL on {self._victim_text}"

    def _block(self, name: str) -> None:
        self._firewall.block_replication(name, self._peers(name))

    def _let_standbys_lag(self, name: str) -> str:
        """Block a node's replication until the primary continues without it, or until a random earlier moment."""
        since = boottime()
        self._block(name)
        self._writes_resume(self._rng.choice((self._rng.uniform(1, 15), REACTION_S)))
        return f"replication port of {name} blocked for {boottime() - since:.0f} s"

    def _cut_all_power(self) -> None:
        with ExitStack() as locks:
            for node in self._lab.nodes.values():
                locks.enter_context(node.power_lock)
                node.unplug()
            for name in self._lab.nodes:
                self._lab.power_cut(name)

    def _writes_resume(self, timeout_s: float) -> bool:
        since = boottime()
        return happens(lambda: len(self._database.clients.commit_times(since)) > 1, timeout_s)

    def _expect_writes(self) -> None:
        if not self._writes_resume(REACTION_S):
            raise NotSettled(f"no commit for {REACTION_S:.0f} s during the fault of {self._victim_text}")

    def _expect_fencing(self) -> None:
        if not happens(lambda: len(self._lab.fencings) > self._earlier_fencings, REACTION_S):
            raise NotSettled(f"no node was fenced within {REACTION_S:.0f} s")


KINDS: dict[str, Callable[[Faults], str]] = {
    "power-cut": Faults.power_cut,
    "partition": Faults.partition,
    "blocked-port": Faults.blocked_port,
    "lag-and-power-cut": Faults.lag_and_power_cut,
    "lag-and-partition": Faults.lag_and_partition,
    "interrupted-rewind": Faults.interrupted_rewind,
    "site-power-loss": Faults.site_power_loss,
    "restored-snapshot": Faults.restored_snapshot,
    "server-crash": Faults.server_crash,
}


def happens(condition: Callable[[], bool], timeout_s: float, pause_s: float = 0.2) -> bool:
    """Return whether a condition becomes true in time. A node may go down while the condition is checked."""

    def holds() -> bool:
        with suppress(*GONE):
            return condition()
        return False

    return wait_for(holds, timeout_s, pause_s)
