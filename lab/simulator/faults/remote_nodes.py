"""Faults of remote nodes, their connections, and the members that run those connections."""

from __future__ import annotations

import random
from collections.abc import Iterable

from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.remote_node import SimulatedRemote
from lab.simulator.scenario import LAUNCHER

OWNER_AWAY_MS = 12_000
"""The longest time for which a connecting member is off, stopped or stalled."""


class RemoteFaults:
    """Injects faults that concern remote nodes. Each public method is one kind of fault."""

    def __init__(self, cluster: Infrastructure) -> None:
        self._cluster = cluster
        self._world = cluster.world

    def _remote(self, rng: random.Random) -> SimulatedRemote:
        return self._cluster.remotes[rng.choice(self._cluster.scenario.remotes)]

    def _owner(self, rng: random.Random, remote: SimulatedRemote | None = None) -> SimulatedMachine:
        anybody = rng.choice(self._cluster.scenario.nodes)
        return self._cluster.machines[(remote or self._remote(rng)).owner or anybody]

    def _lasts(self, rng: random.Random) -> int:
        """Draw a duration that is shorter than a reconnection attempt or a lease, or longer than all the DC's
        timeouts.
        """
        longest = rng.choice((3_000, 12_000, 50_000))
        return rng.randint(300, longest)

    def _cut(self, rng: random.Random, pairs: Iterable[tuple[str, str]]) -> str:
        senders, duration = rng.choice(((0, 1), (0, 1), (0,), (1,))), self._lasts(rng)
        ways = [(pair[first], pair[1 - first]) for pair in pairs for first in senders]
        for way in ways:
            self._cluster.network.cut(*way)
        self._world.after(duration, lambda: self._cluster.network.restore_paths(ways))
        return f"{' '.join('>'.join(way) for way in ways)} {duration} ms"

    # -- the connecting member -------------------------------------------------------------------------------------

    def owner_dies(self, rng: random.Random) -> str:
        """Cut the power of the member that connects to a remote node, and restore it later."""
        owner = self._owner(rng)
        owner.power_off("power cut")
        self._cluster.boot_later(owner, rng.randint(1_500, OWNER_AWAY_MS))
        return owner.name

    def dc_dies(self, rng: random.Random) -> str:
        """Cut the DC's power and restore it later."""
        dc = self._cluster.dc() or self._owner(rng)
        dc.power_off("power cut")
        self._cluster.boot_later(dc, rng.randint(1_500, OWNER_AWAY_MS))
        return dc.name

    def owners_controller_dies(self, rng: random.Random) -> str:
        """Kill the controller that connects to a remote node, which loses its connections and their history."""
        owner = self._owner(rng)
        if owner.controller is not None:
            owner.controller.die("SIGKILL")
        return owner.name

    def owners_controller_stalls(self, rng: random.Random) -> str:
        """Stall the controller that connects to a remote node. Its connections stay open but silent."""
        owner, duration = self._owner(rng), rng.randint(200, OWNER_AWAY_MS)
        if owner.controller is not None:
            owner.controller.stall()
            self._world.after(duration, owner.controller.go_on)
        return f"{owner.name} {duration} ms"

    def owner_stops(self, rng: random.Random) -> str:
        """Cleanly stop the member that connects to a remote node, and start it again later."""
        owner = self._owner(rng)
        owner.stop_messaging()
        self._world.after(rng.randint(5_000, OWNER_AWAY_MS), owner.start_messaging)
        return owner.name

    def owner_split_off(self, rng: random.Random) -> str:
        """Put a remote node's owner in the smaller of two partitions. Both partitions can reach the remote node."""
        owner, nodes, duration = self._owner(rng).name, self._cluster.scenario.nodes, self._lasts(rng)
        half = [owner, *rng.sample([name for name in nodes if name != owner], len(nodes) // 2 - 1)]
        ways = [(one, other) for one in nodes for other in nodes if (one in half) != (other in half)]
        for way in ways:
            self._cluster.network.cut(*way)
        self._world.after(duration, lambda: self._cluster.network.restore_paths(ways))
        return f"{half} {duration} ms"

    # -- links -----------------------------------------------------------------------------------------------------

    def cut_from_owner(self, rng: random.Random) -> str:
        """Cut the path between a remote node and its owner only."""
        remote = self._remote(rng)
        return self._cut(rng, [(self._owner(rng, remote).name, remote.name)])

    def cut_from_some(self, rng: random.Random) -> str:
        """Cut the paths between a remote node and all members except one."""
        name, nodes = self._remote(rng).name, self._cluster.scenario.nodes
        return self._cut(rng, [(member, name) for member in rng.sample(nodes, len(nodes) - 1)])

    def cut_from_all(self, rng: random.Random) -> str:
        """Cut the paths between a running remote node and all members."""
        name = self._remote(rng).name
        return self._cut(rng, [(member, name) for member in self._cluster.scenario.nodes])

    def split_off_with_owner(self, rng: random.Random) -> str:
        """Isolate a remote node and its owner together from all other nodes."""
        remote = self._remote(rng)
        side = (remote.name, self._owner(rng, remote).name)
        return self._cut(
            rng, [(one, other) for one in side for other in self._cluster.all_machines if other not in side]
        )

    # -- machines --------------------------------------------------------------------------------------------------

    def remote_dies(self, rng: random.Random) -> str:
        """Cut a remote node's power. It may return before or after the cluster detects the loss."""
        remote, duration = self._remote(rng), self._lasts(rng)
        remote.power_off("power cut")
        self._cluster.boot_later(remote, duration)
        return f"{remote.name} {duration} ms"

    def remote_pauses(self, rng: random.Random) -> str:
        """Pause a whole remote node for a while."""
        remote, duration = self._remote(rng), self._lasts(rng)
        remote.pause()
        self._world.after(duration, remote.resume)
        return f"{remote.name} {duration} ms"

    def kill_remoted(self, rng: random.Random) -> str:
        """Kill the daemon of a remote node."""
        remote = self._remote(rng)
        if remote.daemon is not None:
            remote.daemon.die("SIGKILL")
        return remote.name

    def kill_remote_lrmd(self, rng: random.Random) -> str:
        """Kill the executor of a remote node. Its agents keep running."""
        remote = self._remote(rng)
        if remote.executor is not None:
            remote.executor.die("SIGKILL")
        return remote.name

    def kill_both_remote_processes(self, rng: random.Random) -> str:
        """Kill a remote node's daemon and executor at the same time, as `systemctl kill` does."""
        remote = self._remote(rng)
        kill_both(remote)
        return remote.name

    def remoted_stalls(self, rng: random.Random) -> str:
        """Stall a remote node's daemon while its executor and agents keep running."""
        remote, duration = self._remote(rng), self._lasts(rng)
        if remote.daemon is not None:
            remote.daemon.stall()
            self._world.after(duration, remote.daemon.go_on)
        return f"{remote.name} {duration} ms"

    def remote_stops(self, rng: random.Random) -> str:
        """Stop a remote node's daemon cleanly and start it again later."""
        remote, duration = self._remote(rng), rng.randint(1_000, 30_000)
        remote.stop_messaging()
        self._world.after(duration, remote.start_messaging)
        return f"{remote.name} {duration} ms"

    def launcher_crashes(self, _rng: random.Random) -> str:
        """Crash the virtual machine that hosts the guest node."""
        return " ".join(name for name, each in self._cluster.machines.items() if each.resources.crash(LAUNCHER))


def kill_both(remote: SimulatedRemote) -> None:
    """Kill the daemon and the executor of a remote node in the same instant."""
    for process in remote.processes():
        process.die("SIGKILL")
