"""Describe a native-stack cluster in Corosync's terms, with node ids and numbered links."""

from __future__ import annotations

import time
from collections.abc import Iterator

from msgspec import Struct

from cib.configuration import DEFAULT_CLUSTER_NAME
from crmd.client import Client
from crmsh.invocation.cib_selection import acting_user
from crmsh.invocation.tool_runner import need_own_process
from crmsh.tools.heartbeat_status import ask_heartbeat
from crmsh.tools.xpath_queries import elements_at
from heartbeat.messages import Status
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.health.node_checks.link_status import Ring, rings

POLL_S = 0.5
"""The polling interval of tools that watch the cluster."""


class StackSnapshot(Struct, frozen=True):
    """A snapshot of the membership, quorum and links as seen from this node."""

    status: Status
    ids: dict[str, str]
    """The ids of the cluster nodes by name, in configuration order."""
    name: str
    rings: list[Ring]

    @property
    def own_id(self) -> str:
        """This node's id, or "0" if it is not in the configuration yet."""
        return self.ids.get(self.status.node, "0")

    @property
    def members(self) -> list[str]:
        """The names of the members, sorted by node id."""
        names = self.status.view.names if self.status.view else ()
        return sorted(names, key=lambda name: (len(self.ids.get(name, "")), self.ids.get(name, "")))

    def addresses(self, name: str) -> list[str]:
        """Return a node's known addresses in link order."""
        return [ring.addresses[name] for ring in self.rings if name in ring.addresses]

    def name_of(self, identity: str) -> str:
        """Return the name of the node with this id. Raise Failure if there is none."""
        for name, own in self.ids.items():
            if own == identity:
                return name
        raise Failure(exit_codes.ERROR, f"no node has the id '{identity}'; known ids: {', '.join(self.ids.values())}")


def query_stack() -> StackSnapshot:
    """Query the local daemons for the current membership, quorum and link states.

    Raise Failure or ClientError if they are unreachable.
    """
    status = ask_heartbeat(exit_codes.ERROR)
    if status is None:
        raise Failure(exit_codes.ERROR, "heartbeat is not running on this machine, or does not respond")
    return StackSnapshot(status, *_configured(), rings(status))


def changes() -> Iterator[StackSnapshot]:
    """Yield the current membership, quorum and link states, and again after each change, until a query fails."""
    need_own_process()
    before = None
    while True:
        if (seen := query_stack()) != before:
            yield seen
        before = seen
        time.sleep(POLL_S)


def _configured() -> tuple[dict[str, str], str]:
    with Client.connect(user=acting_user()) as client:
        nodes = elements_at(client, "/cib/configuration/nodes/node[not(@type='remote')]", "node", no_children=True)
        names = elements_at(client, "/cib/configuration/crm_config//nvpair[@name='cluster-name']", "nvpair")
    name = next((pair.get("value") for pair in names), None) or DEFAULT_CLUSTER_NAME
    return {node.get("uname", ""): node.get("id", "") for node in nodes}, name
