"""Delays the first use of remote nodes, guests and bundles until no older member could become DC unaware of them.

All members must support them, and the configuration must declare their use (`crmd.recorded.remote_feature_set`). In a
two-node cluster, either node may continue alone with the CIB on its disk. A remote node survives the fencing of the
other member, so both members must have stored the declaration.

The reasons in `NOT_YET_USED` are stored in the CIB and compared, so their text must not change.
"""

from __future__ import annotations

from cib.configuration import has_bundles
from cib.requests import Request
from cib.typed_views.status_view import remote_states
from crmd.dc.join import Join
from crmd.peer_messages import REMOTE_NODES
from crmd.recorded import remote_feature_set
from crmd.recorded.cib_view import CibView
from heartbeat.messages import Quorum

NOT_ALL = "not all members are of a version that runs remote nodes"
TOO_FEW = "its first use waits until more than half of the nodes are up"
NOT_YET_USED = (NOT_ALL, TOO_FEW)


class FirstUse:
    """Maintains a CIB flag that shows that the cluster uses remote nodes, guest nodes or bundles.

    The flag prevents a node with an older release, which does not support them, from becoming DC. It must therefore be
    stored before the first of them is started.
    """

    def __init__(self, cib: CibView, join: Join) -> None:
        self._cib = cib
        self._join = join
        self._asked_at: object = None
        """The configuration version of the last attempted write, so that a rejected write is not repeated."""

    def upkeep(self, quorum: Quorum) -> list[Request]:
        """Return the CIB updates that set or clear the flag that declares remote nodes to be in use.

        They must be stored before the next scheduler run.
        """
        cib = self._cib
        is_declared, version = remote_feature_set.is_declared(cib), cib.document.version.configuration
        if not quorum.config_writes or version == self._asked_at or is_declared == self._is_configured():
            return []
        is_wanted = self._is_up() or not (is_declared or self._obstacle())
        if is_wanted == is_declared:
            return []
        self._asked_at = version
        return remote_feature_set.declare(in_use=is_wanted)

    @property
    def why_not(self) -> str:
        """The reason why remote nodes and bundles cannot be started yet, or an empty string."""
        if remote_feature_set.is_declared(self._cib) or not self._is_configured():
            return ""
        return self._obstacle() or TOO_FEW

    @property
    def advice(self) -> tuple[str, ...]:
        """Status notices about blocked bundles and about members that do not support remote nodes."""
        if not remote_feature_set.is_declared(self._cib):
            return (f"Bundles cannot be started: {self.why_not}.",) if has_bundles(self._cib.document) else ()
        names = (each.member.name for each in self._join.members)
        return tuple(
            f"{name} runs a version that does not support remote nodes, guest nodes or bundles. It "
            f"cannot host them, and cannot manage the cluster if the other nodes fail. Upgrade {name}."
            for name in names
            if self._join.lacks(name, REMOTE_NODES)
        )

    def _is_configured(self) -> bool:
        return bool(self._cib.remote_nodes()) or has_bundles(self._cib.document)

    def _is_up(self) -> bool:
        return any(each.in_ccm for each in remote_states(self._cib.document))

    def _obstacle(self) -> str:
        if self._join.some_lack(REMOTE_NODES):
            return NOT_ALL
        nodes = self._cib.node_names()
        has_machines = not all(each.launcher for each in self._cib.remote_nodes().values())
        return TOO_FEW if has_machines and 2 * sum(map(self._join.joined, nodes)) <= len(nodes) else ""
