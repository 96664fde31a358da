"""The rounds of a combined soak: an administrator's command, and faults on any node while the cluster executes it."""

import contextlib
import random
from dataclasses import replace

from lab.namespaces.node import Node
from tests.drivers.soak.combined import BUNDLE, GUEST, REMOTE, CombinedSite
from tests.drivers.soak.rounds import ASKS_S, Round, RoundRunner, SoakFault
from tests.drivers.testbed.fault_scheduling import GONE, weighted
from tests.drivers.testbed.machine_faults import MACHINE_FAULTS
from tests.drivers.testbed.remote_nodes import DAEMON

MEMBERS_ONLY = ("restart", "by_hand", *MACHINE_FAULTS)


class CombinedRoundRunner(RoundRunner):
    """Runs a round in which the "active node" is the host of any service, or the remote node."""

    def __init__(self, site: CombinedSite, planned: Round, seed: int) -> None:
        super().__init__(site, planned)
        rng = random.Random(f"{seed}, combined round {planned.number}")
        source, primary = site.host(GUEST), site.host(BUNDLE)
        target = rng.choice([node for node in site.lab.nodes.values() if node is not source])
        self._command = weighted(
            rng,
            (
                (f"crm resource move {GUEST} {target.name}", 6),
                (f"crm_resource --ban --promoted -r {BUNDLE} -N {primary.name}", 2),
                ("crm resource cleanup", 1),
                ("crm resource refresh", 1),
            ),
        )
        database = site.lab[site.active() or site.members[0]]
        self._active = rng.choice((database, source, target, primary, site.lab[REMOTE]))
        self._other = rng.choice([site.lab[name] for name in site.members if name != self._active.name])
        self._round = replace(planned, faults=tuple(self._adapted(fault, rng) for fault in planned.faults))

    def _adapted(self, fault: SoakFault, rng: random.Random) -> SoakFault:
        """Return the fault with a daemon that exists on its node. A fault that needs a member hits the other node."""
        if fault.on_active and self._active.name == REMOTE:
            if fault.kind in MEMBERS_ONLY:
                return replace(fault, on_active=False)
            return replace(fault, daemons=rng.choice(((DAEMON,), ("lrmd",), (DAEMON, "lrmd"))))
        if self._lab.engine == "corosync" and rng.random() < 0.2:
            return replace(fault, daemons=("corosync",))
        return fault

    def __str__(self) -> str:
        return f"{self._command}; {self._round} (active: {self._active.name}, other: {self._other.name})"

    def inject_faults(self) -> None:
        with contextlib.suppress(*GONE):
            self._commands.append(self._other.spawn(["timeout", ASKS_S, *self._command.split()]))
        super().inject_faults()

    def end(self) -> None:
        super().end()
        for service in (GUEST, BUNDLE):
            self._clear(service)

    def _nodes(self, fault: SoakFault) -> tuple[Node, Node]:
        return (self._active, self._other) if fault.on_active else (self._other, self._active)
