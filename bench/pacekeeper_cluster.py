"""Runs a Pacekeeper cluster in the lab, with the same interface as the Pacemaker cluster in
`bench.pacemaker_cluster`.
"""

import re
import time
from collections.abc import Iterable
from pathlib import Path

from cib.document import Document
from crmd.client import Client, ClientError
from crmd.messages import ClusterState
from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from lab.status_recorder import placements

EXAMPLE = Path(__file__).parent.parent / "examples/web-ha"
LOG = "/var/log/ha-log"
POLL_S = 0.05

_LOST = re.compile(r"\[peer\.lost peer=(\S+) last_heard_at=(\d+) silent_ms=(\d+)\]")


class Ours:
    """A Pacekeeper cluster on lab nodes that uses the example's ha.cf and authkeys."""

    def __init__(self, lab: Lab) -> None:
        """Write the configuration files. The nodes must be off."""
        self.lab = lab
        lab.write_cluster_files(ha_cf(list(lab.nodes)), (EXAMPLE / "authkeys").read_text())

    def boot(self, name: str, cib: str = "") -> None:
        """Power on a node, installing `cib` as its cib.xml if it has none."""
        if cib and not self.lab[name].file("/var/lib/pacekeeper/cib/cib.xml").exists():
            self.lab.write_cib(cib, [name])
        self.lab[name].boot()

    def start(self, names: Iterable[str]) -> None:
        """Start the daemons of several nodes at once. Raises CommandFailed."""
        self.lab.start(list(names))

    def settle(self, name: str, *, online: int, active: dict[str, str] | None = None, timeout_s: float = 60) -> None:
        """Wait until the cluster is idle with `online` members and with its resources on the nodes in `active`."""
        deadline = time.monotonic() + timeout_s
        while True:
            state = self.state(name)
            if state is not None and state.idle and len(state.members) == online:
                where = {} if active is None else self._placements(name)
                if active is None or where == active:
                    return
            if time.monotonic() > deadline:
                raise LabError(f"{name} did not become idle: {state}")
            time.sleep(POLL_S)

    def _placements(self, name: str) -> dict[str, str]:
        with Client.connect(self.lab[name].directories()) as client:
            return placements(Document.from_bytes(client.query()))

    def state(self, name: str) -> ClusterState | None:
        """Return the state that a node's controller reports, or None if it does not respond."""
        try:
            with Client.connect(self.lab[name].directories()) as client:
                return client.state()
        except ClientError:
            return None

    def coordinator(self, name: str) -> str:
        """Return the DC's name, or an empty string if there is none."""
        state = self.state(name)
        return state.dc if state else ""

    def lost_at(self, name: str, since_ms: int) -> int | None:
        """Return the first time after `since_ms` at which the node declared a peer lost."""
        for match in _LOST.finditer(self.lab[name].file(LOG).read_text(errors="replace")):
            at = int(match.group(2)) + int(match.group(3))
            if at >= since_ms:
                return at
        return None


def ha_cf(names: list[str]) -> str:
    """Return the example's ha.cf with its node list replaced by `names`."""
    lines = (EXAMPLE / "ha.cf").read_text().splitlines()
    kept = [line for line in lines if not line.startswith("node ")]
    return "\n".join([*kept, *(f"node {name}" for name in names)]) + "\n"
