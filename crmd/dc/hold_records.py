"""Records the holds, which allow a restart in place before a lost node is fenced. See docs/design/transitions.md."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from msgspec import Struct

from cib.configuration import uses_dlm
from cib.requests import Request
from cib.status import tag
from cib.typed_views.claims import HOLDS_PATH, ClaimKey
from cib.values.attribute_names import base_name
from crmd.claims.evidence import needs_claims, proven_hold
from crmd.claims.holders import Holders
from crmd.claims.ledger import Ledger
from crmd.dc.claim_upkeep import ClaimUpkeep
from crmd.dc.join import Join
from crmd.dc.outbox import DcOutbox, Upkeep
from crmd.dc.remote.action_routing import Routes
from crmd.recorded.cib_view import CibView
from lrmd.messages import ResourceTable


class InheritedHolders(Struct, frozen=True):
    """The last holders that a DC passes to its next term, provided that it joins no other DC in between."""

    holders: Holders = {}
    followers: frozenset[str] = frozenset()
    """The members of the earlier term. The DC knows every action that they have received."""


class HoldRecords:
    """Writes one record of holds into the operation history of each lost node.

    The node's fencing or next join deletes the record together with that history.
    """

    def __init__(
        self, outbox: DcOutbox, cib: CibView, join: Join, routes: Routes, ledger: Ledger, claims: ClaimUpkeep
    ) -> None:
        self._outbox = outbox
        self._cib = cib
        self._join = join
        self._routes = routes
        self._ledger = ledger
        self._claims = claims
        self._followers: frozenset[str] = frozenset()
        self._proven: dict[str, dict[str, bool]] = {}
        """By node, the holds that its executor's history proves, each with whether it includes the promoted role."""
        self._last_attempt: list[Request] = []
        """The requests of the last review. They are not repeated if the CIB has rejected them."""

    def inherit(self, earlier: InheritedHolders) -> None:
        """Take over the last holders from this DC's previous term."""
        self._ledger.holders.known = {name: dict(nodes) for name, nodes in earlier.holders.items()}
        self._followers = earlier.followers

    def for_next_term(self, followers: Collection[str]) -> InheritedHolders:
        """Return the last holders of the configured resources."""
        known, configured = self._ledger.holders.known, self._ledger.configured
        kept = {name: nodes for name, nodes in known.items() if configured.is_configured(base_name(name))}
        return InheritedHolders(kept, frozenset(followers))

    def reported(self, node: str, table: ResourceTable, view: int) -> None:
        """Derive the holds of a joining node, for use if the CIB has no history of a lost node."""
        found = ((each.resource, proven_hold(each, view)) for each in table.resources if needs_claims(each.agent))
        self._proven[node] = {name: promoted for name, promoted in found if promoted is not None}

    def review(self, fencing_targets: Collection[str]) -> bool:
        """Write the missing records and delete invalid holds. Return whether the scheduler must wait for a write."""
        requests = [*self._deletions(), *self._additions(fencing_targets)]
        is_new, self._last_attempt = requests != self._last_attempt, requests
        if requests and is_new:
            self._outbox.write(Upkeep("record the resources that may restart before a fencing"), requests)
        return bool(requests) and is_new

    def _additions(self, fencing_targets: Collection[str]) -> Iterator[Request]:
        cib, options = self._cib, self._cib.options()
        absent = [name for name in cib.node_names() if self._join.find(name) is None]
        remotes = [name for name in fencing_targets if cib.is_remote(name) and not self._routes.accepts_requests(name)]
        # DLM blocks until the fencing, so a stop could time out and cause the fencing of a second node.
        if not options.stonith_enabled or not (absent or remotes) or uses_dlm(cib.document):
            return
        rows = cib.node_rows()
        for node in (*(name for name in absent if name in rows and rows[name].expected_member), *remotes):
            record = cib.document.find(_path(cib.id_of(node)))
            if record is None:
                yield self._record(node, self._holds_against(node))
            elif late := self._proven_except({each.get("node", "") for each in record}):
                yield self._record(node, late)
        for node in absent if options.startup_fencing and self._ledger.was_missing else ():
            if node not in rows and (proven := self._proven_except(())):
                # The status section was lost with the last controller, although resources are still running.
                yield self._record(node, proven, (("uname", node), ("expected", "member")))

    def _deletions(self) -> list[Request]:
        """Return the requests that delete the records of returned nodes, and the holds of members that were away."""
        requests = []
        for state in self._cib.document.root.iterfind(f"{HOLDS_PATH}/../.."):
            path = _path(state.get("id", ""))
            if self._routes.accepts_requests(state.get("uname", "")):
                requests.append(Request("delete", xpath=path))
                continue
            for hold in state.iterfind("lrm/holds/hold"):
                entry = self._join.find(hold.get("member", ""))
                if entry is None or str(entry.member.generation) != hold.get("generation"):
                    requests.append(Request("delete", xpath=f"{path}/hold[@id='{hold.get('id')}']"))
        return requests

    def _proven_except(self, recorded: Collection[str]) -> dict[str, dict[str, bool]]:
        """Return the proven holds of the nodes that a record lacks, such as remote nodes that have reconnected."""
        found = ((node, roles) for node, roles in self._proven.items() if roles and node not in recorded)
        return {node: roles for node, roles in found if self._routes.accepts_requests(node)}

    def _holds_against(self, lost: str) -> dict[str, dict[str, bool]]:
        history = self._cib.document.find(f"{_history_path(self._cib.id_of(lost))}/lrm_resources")
        if history is None and not self._cib.is_remote(lost):
            # The node never reported its resources, so a claim may be a second instance.
            return self._proven_except(())
        hosts = self._routes.hosts()
        is_follower = (
            lost in self._followers or self._cib.is_remote(lost)
        ) and lost not in self._claims.suspended.nodes

        def may_inherit(key: ClaimKey) -> bool:
            # A resource in a container is never probed on other nodes, and cannot start without its container.
            return is_follower and (key[0] in hosts or self._cib.has_single_result(lost, key[1]))

        live = [(each.key, each.promoted) for each in self._ledger if not (each.doubtful or each.abandoned)]
        by_node: dict[str, dict[str, bool]] = {}
        for (node, resource), promoted in (*live, *self._ledger.holders.find(may_inherit)):
            roles = by_node.setdefault(node, {})
            roles[resource] = promoted or roles.get(resource, False)
        return by_node

    def _record(self, lost: str, by_node: dict[str, dict[str, bool]], state: Iterable[tuple[str, str]] = ()) -> Request:
        """Return the request that adds to a record, and sets the attributes `state` of the lost node's `node_state`."""
        hosts, node_id = self._routes.hosts(), self._cib.id_of(lost)
        holds = "".join(self._element(lost, node, hosts.get(node, node), roles) for node, roles in by_node.items())
        inside = f"{tag('lrm', [('id', node_id)])}><holds>{holds}</holds></lrm>"
        xml = f"<status>{tag('node_state', [('id', node_id), *state])}>{inside}</node_state></status>"
        return Request("modify", section="status", xml=xml.encode(), allow_create=True)

    def _element(self, lost: str, node: str, host: str, roles: dict[str, bool]) -> str:
        """Return the holds of a node, tied to the incarnation of the member through which the DC reaches it."""
        entry = self._join.find(self._routes.session(host).owner or host)
        if entry is None or not self._routes.accepts_requests(host):
            return ""
        values = [
            ("id", f"hold-{self._cib.id_of(lost)}-{self._cib.id_of(node)}"),
            ("node", node),
            ("member", entry.member.name),
            ("generation", str(entry.member.generation)),
            ("started", " ".join(sorted(roles))),
            ("promoted", " ".join(sorted(name for name, promoted in roles.items() if promoted))),
        ]
        return f"{tag('hold', values)}/>"


def _history_path(node_id: str) -> str:
    return f"/cib/status/node_state[@id='{node_id}']/lrm[@id='{node_id}']"


def _path(node_id: str) -> str:
    return f"{_history_path(node_id)}/holds"
