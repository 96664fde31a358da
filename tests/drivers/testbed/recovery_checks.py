"""Checks that a lab cluster has recovered: one DC, identical CIBs, each resource active once, and stable daemons."""

import hashlib
import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from cib.document import Document
from cib.errors import CibError
from crmd.client import Client, ClientError
from crmd.messages import ClusterState
from ipc.system.waiting import wait_for
from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from lab.status_recorder import placements
from tests.drivers.testbed import remote_nodes
from tests.drivers.testbed.journal import double_starts, read

LOG = "/var/log/ha-log"
POLL_S = 0.2
QUIET_S = 2.5
"""How long the daemons are watched to detect a crash loop."""

ALARMS = re.compile(
    r"Traceback|AssertionError|\[(defect|client\.defect|shell\.mistake)\]|exit code (?!0\b).*\[process\.died process="
)
"""Matches log lines that report an internal error, or a supervised daemon that exited with a non-zero status."""


@dataclass(frozen=True, slots=True)
class NodeReport:
    """The cluster state and CIB that one node reports."""

    state: ClusterState
    xml: bytes

    @property
    def digest(self) -> str:
        """The SHA-256 digest of the node's CIB."""
        return hashlib.sha256(self.xml).hexdigest()


class NotSettled(AssertionError):
    """Raised if the cluster fails a recovery check."""


class RecoveryChecker:
    """Checks a lab cluster from outside. Each check raises `NotSettled` if it fails."""

    def __init__(
        self, lab: Lab, resources: tuple[str, ...], operator: Callable[[], None], members: Sequence[str] = ()
    ) -> None:
        """`operator` is called repeatedly during each wait, to restart nodes that were fenced."""
        self._lab = lab
        self._members = list(members or lab.nodes)
        """The names of the cluster members. The lab's other nodes are remote nodes."""
        self._operator = operator
        self._resources = resources
        self._log_read = dict.fromkeys(lab.nodes, 0)

    def await_cluster(self, timeout_s: float) -> float:
        """Wait until all members share one view, one idle DC and the same CIB. Return the elapsed seconds."""
        return self._await(self._cluster_trouble, timeout_s)

    def await_resources(self, timeout_s: float) -> float:
        """Wait until each resource runs on exactly one node and the CIB agrees. Return the elapsed seconds."""
        return self._await(lambda: self._cluster_trouble() or self._resource_trouble(), timeout_s)

    def check_quiet(self) -> None:
        """Check that no daemon restarts within `QUIET_S`."""
        before = self._daemons()
        time.sleep(QUIET_S)
        after = self._daemons()
        if before != after:
            raise NotSettled(f"daemons restarted without a fault: their pids changed from {before} to {after}")

    def log_file(self, name: str) -> Path:
        """Return the log of a member or a remote node."""
        return self._lab[name].file(LOG if name in self._members else remote_nodes.LOG)

    def check_logs(self) -> None:
        """Check that no traceback, internal error or daemon crash has been logged since the previous call."""
        found = []
        for name in self._lab.nodes:
            path = self.log_file(name)
            text = path.read_text(errors="replace") if path.exists() else ""
            new, self._log_read[name] = text[self._log_read[name] :], len(text)
            found += [f"{name}: {line}" for line in new.splitlines() if ALARMS.search(line)]
        if found:
            raise NotSettled("\n".join(["the logs contain internal errors:", *found]))

    def check_journal(self) -> None:
        """Check that no resource was active on two nodes and no disk was mounted twice."""
        found = double_starts(read(self._lab.journal)) + self._lab.double_mounts
        if found:
            raise NotSettled("\n".join(found))

    def check_options(self, names: list[str]) -> None:
        """Check that the CIB contains the cluster options whose changes were acknowledged."""
        _, replica = next(iter(self._replicas().items()))
        missing = [name for name in names if f'name="{name}"'.encode() not in replica.xml]
        if missing:
            raise NotSettled(f"acknowledged changes were lost: {', '.join(missing)}")

    def _await(self, trouble: Callable[[], str], timeout_s: float) -> float:
        begun = time.monotonic()
        what = ""

        def has_recovered() -> bool:
            nonlocal what
            if what := trouble():
                self._operator()
            return not what

        if not wait_for(has_recovered, timeout_s, POLL_S):
            raise NotSettled(f"the cluster did not recover within {timeout_s:.0f} s: {what}")
        return time.monotonic() - begun

    def _replicas(self) -> dict[str, NodeReport]:
        found = {}
        for name in self._members:
            with Client.connect(self._lab[name].directories()) as client:
                state = client.state()
                found[name] = NodeReport(state, client.query())
        return found

    def _cluster_trouble(self) -> str:
        try:
            replicas = self._replicas()
        except (ClientError, LabError, OSError) as error:
            return f"a node is not responding: {error}"
        states = [replica.state for replica in replicas.values()]
        told = ", ".join(
            f"{each.node}: {each.fsa_state} view {each.view} {'+'.join(each.members)} dc {each.dc or 'none'} "
            f"{'idle' if each.idle else 'busy'} cib {'.'.join(map(str, each.cib_version))}"
            for each in states
        )
        if any(set(each.members) != set(self._members) for each in states):
            return f"the membership is incomplete: {told}"
        if len({(each.dc, each.view) for each in states}) != 1 or not states[0].dc:
            return f"the nodes do not agree on a DC: {told}"
        if not all(each.idle and each.quorate for each in states):
            return f"a node is busy or has no quorum: {told}"
        if len({replica.digest for replica in replicas.values()}) != 1:
            return f"the CIB replicas differ: {told}"
        return ""

    def _resource_trouble(self) -> str:
        try:
            replica = next(iter(self._replicas().values()))
            recorded = placements(Document.from_bytes(replica.xml))
        except (ClientError, CibError, LabError, OSError) as error:
            return f"a node is not responding: {error}"
        for resource in self._resources:
            holders = [
                name
                for name, node in self._lab.nodes.items()
                if node.run(["test", "-e", f"/run/Logged-{resource}"], check=False).returncode == 0
            ]
            if len(holders) != 1 or recorded.get(resource) != holders[0]:
                where = " and ".join(holders) or "nowhere"
                return f"{resource} is active on {where}, and the CIB lists it on {recorded.get(resource) or 'no node'}"
        return ""

    def _daemons(self) -> dict[str, dict[str, list[int]]]:
        return {
            name: {daemon: node.daemon_pids(daemon)[:1] for daemon in ("heartbeat", "crmd", "lrmd", "pengine")}
            for name, node in self._lab.nodes.items()
        }
