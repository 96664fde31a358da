"""What happens to remote machines and their links; a kind of fault is a method, as in `faults.Injector`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cib.values.attribute_names import promotion_score_name
from lab.simulator import bundles
from lab.simulator.agents import AgentFault
from lab.simulator.scenario import LAUNCHER, REMOTES

if TYPE_CHECKING:
    import random
    from collections.abc import Iterable

    from lab.simulator.cluster import SimulatedCluster
    from lab.simulator.machine import SimulatedMachine
    from lab.simulator.remote_machine import SimulatedRemote

SPARING_MS = 12_000
"""Nothing lasts longer where one fault is to be over before the next."""


class RemoteFaults:
    """Carries them out on a cluster."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self._world = cluster.world

    def _remote(self, rng: random.Random) -> SimulatedRemote:
        return self._cluster.remotes[rng.choice(self._cluster.scenario.remotes)]

    def _owner(self, rng: random.Random, remote: SimulatedRemote | None = None) -> SimulatedMachine:
        anybody = rng.choice(self._cluster.scenario.nodes)
        return self._cluster.machines[(remote or self._remote(rng)).owner or anybody]

    def _lasts(self, rng: random.Random) -> int:
        """Shorter than a search, than a lease, or longer than all that the DC waits for."""
        longest = SPARING_MS if self._cluster.scenario.spares_remotes else rng.choice((3_000, 12_000, 50_000))
        return rng.randint(300, longest)

    def _cut(self, rng: random.Random, pairs: Iterable[tuple[str, str]]) -> str:
        senders, duration = rng.choice(((0, 1), (0, 1), (0,), (1,))), self._lasts(rng)
        ways = [(pair[first], pair[1 - first]) for pair in pairs for first in senders]
        for way in ways:
            self._cluster.network.cut(*way)
        self._world.after(duration, lambda: self._cluster.network.mend(ways))
        return f"{' '.join('>'.join(way) for way in ways)} {duration} ms"

    # -- the connecting member -------------------------------------------------------------------------------------

    def owner_dies(self, rng: random.Random) -> str:
        """It loses its power, and comes back."""
        owner = self._owner(rng)
        owner.power_off("power cut")
        self._cluster.boot_later(owner, rng.randint(1_500, SPARING_MS))
        return owner.name

    def dc_dies(self, rng: random.Random) -> str:
        """The same of the DC."""
        dc = self._cluster.dc() or self._owner(rng)
        dc.power_off("power cut")
        self._cluster.boot_later(dc, rng.randint(1_500, SPARING_MS))
        return dc.name

    def owners_controller_dies(self, rng: random.Random) -> str:
        """SIGKILL: its links end, and the history of its connections."""
        owner = self._owner(rng)
        if owner.controller is not None:
            owner.controller.die("SIGKILL")
        return owner.name

    def owners_controller_stalls(self, rng: random.Random) -> str:
        """Its links stand, and are silent."""
        owner, duration = self._owner(rng), rng.randint(200, SPARING_MS)
        if owner.controller is not None:
            owner.controller.stall()
            self._world.after(duration, owner.controller.go_on)
        return f"{owner.name} {duration} ms"

    def owner_stops(self, rng: random.Random) -> str:
        """`heartbeat stop`, and a start later."""
        owner = self._owner(rng)
        owner.stop_messaging()
        self._world.after(rng.randint(5_000, SPARING_MS), owner.start_messaging)
        return owner.name

    def owner_in_standby(self, rng: random.Random) -> str:
        """And back."""
        return self._standby(rng, self._owner(rng).name)

    def owner_split_off(self, rng: random.Random) -> str:
        """It is in the smaller half, and both halves reach the machines."""
        owner, nodes, duration = self._owner(rng).name, self._cluster.scenario.nodes, self._lasts(rng)
        half = [owner, *rng.sample([name for name in nodes if name != owner], len(nodes) // 2 - 1)]
        ways = [(one, other) for one in nodes for other in nodes if (one in half) != (other in half)]
        for way in ways:
            self._cluster.network.cut(*way)
        self._world.after(duration, lambda: self._cluster.network.mend(ways))
        return f"{half} {duration} ms"

    def connection_moves(self, rng: random.Random) -> str:
        """An administrator prefers another member for it."""
        name, member = self._remote(rng).name, rng.choice(self._cluster.scenario.nodes)
        self._cluster.clients.prefer(name, member)
        return f"{name} {member}"

    # -- links -----------------------------------------------------------------------------------------------------

    def cut_from_owner(self, rng: random.Random) -> str:
        """The other members reach the machine."""
        remote = self._remote(rng)
        return self._cut(rng, [(self._owner(rng, remote).name, remote.name)])

    def cut_from_some(self, rng: random.Random) -> str:
        """One member reaches the machine."""
        name, nodes = self._remote(rng).name, self._cluster.scenario.nodes
        return self._cut(rng, [(member, name) for member in rng.sample(nodes, len(nodes) - 1)])

    def cut_from_all(self, rng: random.Random) -> str:
        """It runs on, and nobody reaches it."""
        name = self._remote(rng).name
        return self._cut(rng, [(member, name) for member in self._cluster.scenario.nodes])

    def split_off_with_owner(self, rng: random.Random) -> str:
        """A machine and its owner reach only each other."""
        remote = self._remote(rng)
        side = (remote.name, self._owner(rng, remote).name)
        return self._cut(
            rng, [(one, other) for one in side for other in self._cluster.all_machines if other not in side]
        )

    # -- machines --------------------------------------------------------------------------------------------------

    def remote_dies(self, rng: random.Random) -> str:
        """It loses its power, and is back before or after it is missed."""
        remote, duration = self._remote(rng), self._lasts(rng)
        remote.power_off("power cut")
        self._cluster.boot_later(remote, duration)
        return f"{remote.name} {duration} ms"

    def remote_pauses(self, rng: random.Random) -> str:
        """Nothing runs there for a while."""
        remote, duration = self._remote(rng), self._lasts(rng)
        remote.pause()
        self._world.after(duration, remote.resume)
        return f"{remote.name} {duration} ms"

    def kill_remoted(self, rng: random.Random) -> str:
        """SIGKILL: its executor stops everything."""
        remote = self._remote(rng)
        if remote.daemon is not None:
            remote.daemon.die("SIGKILL")
        return remote.name

    def kill_remote_lrmd(self, rng: random.Random) -> str:
        """SIGKILL; agents go on."""
        remote = self._remote(rng)
        if remote.executor is not None:
            remote.executor.die("SIGKILL")
        return remote.name

    def kill_both_remote_processes(self, rng: random.Random) -> str:
        """SIGKILL to the daemon and its executor at once, as `systemctl kill` sends it."""
        remote = self._remote(rng)
        kill_both(remote)
        return remote.name

    def remoted_stalls(self, rng: random.Random) -> str:
        """The daemon hangs, while its executor and the agents go on."""
        remote, duration = self._remote(rng), self._lasts(rng)
        if remote.daemon is not None:
            remote.daemon.stall()
            self._world.after(duration, remote.daemon.go_on)
        return f"{remote.name} {duration} ms"

    def remote_stops(self, rng: random.Random) -> str:
        """`systemctl stop`, and a start later."""
        remote, duration = self._remote(rng), rng.randint(1_000, 30_000)
        remote.stop_messaging()
        self._world.after(duration, remote.start_messaging)
        return f"{remote.name} {duration} ms"

    def remote_updated(self, rng: random.Random) -> str:
        """Its software is stopped and started in maintenance."""
        remote, clients = self._remote(rng), self._cluster.clients
        stop = rng.randint(1_000, 3_000)
        back = stop + rng.randint(500, 15_000)
        end = back + rng.randint(-400, 8_000)
        clients.set_maintenance(on=True)
        self._world.after(stop, remote.stop_messaging)
        self._world.after(back, remote.start_messaging)
        self._world.after(end, lambda: clients.set_maintenance(on=False))
        return f"{remote.name}, until {end} ms"

    def remote_in_standby(self, rng: random.Random) -> str:
        """And back."""
        return self._standby(rng, self._remote(rng).name)

    def launcher_crashes(self, _rng: random.Random) -> str:
        """What a guest runs in ends by itself."""
        return " ".join(name for name, each in self._cluster.machines.items() if each.resources.crash(LAUNCHER))

    def launcher_moves(self, rng: random.Random) -> str:
        """An administrator prefers another host for it."""
        member = rng.choice(self._cluster.scenario.nodes)
        self._cluster.clients.prefer(LAUNCHER, member)
        return member

    # -- bundles and clones ----------------------------------------------------------------------------------------

    def _host(self, rng: random.Random, resource: str) -> SimulatedMachine:
        machines = list(self._cluster.all_machines.values())
        return rng.choice([each for each in machines if resource in each.resources.active] or machines)

    def _crash(self, rng: random.Random, name: str) -> str:
        host = self._host(rng, name)
        return f"{name} on {host.name}" if host.resources.crash(name) else f"{name} (runs nowhere)"

    def container_dies(self, rng: random.Random) -> str:
        """With all that is in it."""
        return self._crash(rng, rng.choice(bundles.CONTAINERS))

    def instance_dies(self, rng: random.Random) -> str:
        """One of a clone, or what runs in a container."""
        return self._crash(rng, rng.choice((*bundles.CLONED, *bundles.INSIDE)))

    def instance_fails(self, rng: random.Random) -> str:
        """The next operation of a kind fails, hangs or takes long; soon there is a reason for it."""
        name, action = rng.choice(bundles.ALL), rng.choice(("start", "stop", "stop", "promote", "demote", "monitor"))
        host, kind = self._host(rng, name), rng.choice(("fail", "hang", "slow"))
        host.resources.faults[name, action] = AgentFault(kind, 1)
        self._world.after(rng.randint(0, 3_000), lambda: self._world.trace("fault", self.instance_dies(rng)))
        return f"{name} {action} on {host.name}: {kind}"

    def bundle_moves(self, rng: random.Random) -> str:
        """An administrator bans it from one of its hosts for a while."""
        name, clients = rng.choice(bundles.BUNDLES), self._cluster.clients
        host = self._host(rng, f"{name}-podman-0").name
        clients.ban(name, host)
        self._world.after(rng.randint(500, SPARING_MS), lambda: clients.end_ban(name))
        return f"{name} from {host}"

    def promotion_moves(self, rng: random.Random) -> str:
        """Another node gets the best score."""
        name = rng.choice(bundles.PROMOTABLE)
        host = rng.choice(REMOTES) if name in bundles.CLONED else self._host(rng, rng.choice(bundles.INSIDE[2:])).name
        self._cluster.clients.set_attribute(host, promotion_score_name(name), str(self._world.now))
        return f"{name} to {host}"

    def host_is_hit(self, rng: random.Random) -> str:
        """The host of a container loses its power, its executor or its controller, often amid the container's end."""
        name = rng.choice(bundles.CONTAINERS)
        host, delay_ms = self._host(rng, name), rng.choice((0, rng.randint(1, 1_500)))
        what = rng.choice(("power", "executor", "controller"))

        def hit() -> None:
            if what == "power":
                host.power_off("power cut")
                self._cluster.boot_later(host, rng.randint(1_500, SPARING_MS))
            elif (process := host.executor if what == "executor" else host.controller) is not None:
                process.die("SIGKILL")

        if delay_ms:
            host.resources.crash(name)
        self._world.after(delay_ms, hit)
        return f"{what} of {host.name}, which has {name}, after {delay_ms} ms"

    def _standby(self, rng: random.Random, name: str) -> str:
        clients = self._cluster.clients
        clients.set_standby(name, on=True)
        self._world.after(rng.randint(3_000, SPARING_MS), lambda: clients.set_standby(name, on=False))
        return name


def kill_both(remote: SimulatedRemote) -> None:
    """Kill the daemon and the executor of a remote node in the same instant."""
    for process in remote.processes():
        process.die("SIGKILL")
