"""`crm_node --state` and `--carriers`: facts about other nodes, for agents that depend on them."""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import TYPE_CHECKING
lazy from concurrent.futures import ThreadPoolExecutor

import msgspec

from cib.editing.replication_records import stored_records
from cib.tree.xml import Element
from cib.values.scalars import is_false
from crmd.client import Client, ClientError
from crmsh.tools.xpath_queries import elements_at, literal
from ipc import exit_codes
from ocf.lib.cluster_state import ClusterState, NodeState
from ocf.postgres.records import record_name

if TYPE_CHECKING:
    from ocf.lib.carriers import Carriers

_FENCING_OPTIONS = ("fencing-enabled", "stonith-enabled")
_CARRIER_S = 4.0
"""How long a member has to answer. A member behind a failed switch remains listed until `deadtime` has passed."""
_ASKED_MAX = 8
"""In a larger cluster, an even sample of the members is asked, because every monitor of every address asks again."""


def read_state(client: Client, names: Collection[str]) -> ClusterState:
    """Return the membership, and the node attributes and cluster properties with the given names."""
    before = client.state()
    (options,) = elements_at(client, "/cib/configuration/crm_config", "crm_config")
    configured = {each.get("uname", ""): each for each in elements_at(client, "/cib/configuration/nodes/node", "node")}
    rows = elements_at(client, "/cib/status/node_state", "node_state", no_children=True)
    statuses = {each.get("uname", ""): dict(each.items()) for each in rows}
    sets = elements_at(client, "/cib/status/node_state/transient_attributes", "transient_attributes")
    transient = {each.get("id"): each for each in sets}
    nodes = {}
    for name in sorted({*configured, *statuses, *before.members}):
        entry, status = configured.get(name), statuses.get(name, {})
        is_remote = status.get("remote_node") == "true" or (entry is not None and entry.get("type") == "remote")
        is_up = not is_false(status.get("in_ccm", "0"))
        is_present = is_up if is_remote else name in before.members
        nodes[name] = NodeState(
            is_present=is_present,
            has_joined=is_present and (is_remote or status.get("join") == "member"),
            is_down=not is_present and not is_up and status.get("expected") == "down",
            is_remote=is_remote,
            attributes=_values(entry, names) | _values(transient.get(status.get("id")), names),
        )
    records = {resource: each.text for resource, each in stored_records(options).items()}
    fencing = _values(options, _FENCING_OPTIONS).values()
    return ClusterState(
        view=before.view if client.state().view == before.view else 0,
        is_quorate=before.quorate,
        accepts_changes=before.config_writes,
        has_fencing=not fencing or not all(map(is_false, fencing)),
        nodes=nodes,
        properties=_values(options, names),
        records=records,
        orphans={} if any(record_name(each) in names for each in records) else _orphans(client, records),
    )


def read_carriers(client: Client, address: str) -> Carriers:
    """Ask the other members whether they have a carrier for an address, and omit those that do not answer."""
    state, carriers = client.state(), dict[str, bool | None]()

    def ask(node: str) -> None:
        try:
            with Client.connect(timeout_s=_CARRIER_S) as own:
                output = own.inspect_node(node, "carrier", address.encode())
        except ClientError as error:
            if error.rc == exit_codes.INSUFFICIENT_PRIVILEGES:
                raise
            return
        if output.code != exit_codes.TRY_AGAIN:
            carriers[node] = None if output.code else msgspec.json.decode(output.out, type=bool)

    others = [name for name in state.members if name != state.node]
    with ThreadPoolExecutor(_ASKED_MAX) as pool:
        list(pool.map(ask, others[:: math.ceil(len(others) / _ASKED_MAX) or 1]))
    return carriers


def _orphans(client: Client, records: dict[str, str]) -> dict[str, str]:
    path = "/cib/configuration/resources//primitive[@id={}]"
    return {
        resource: text
        for resource, text in records.items()
        if not elements_at(client, path.format(literal(resource)), "primitive", no_children=True)
    }


def _values(holder: Element | None, names: Collection[str]) -> dict[str, str]:
    pairs = () if holder is None else holder.iter("nvpair")
    return {name: pair.get("value", "") for pair in pairs if (name := pair.get("name", "")) in names}
