"""Writes the claim ledger to the CIB, and applies the rules for claims on absent nodes. See docs/design/claims.md."""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from cib.patches.patch import Patch
from cib.requests import Request
from cib.status import delete_history, update_cib_attributes
from cib.typed_views.claims import LEFT, UNREACHABLE, Claim, ClaimKey, claims, ledger_element
from cib.typed_views.status_view import erased_histories, node_states, without_results
from cib.values.version import ConfigurationVersion
from crmd.claims import storage
from crmd.claims.identity import with_unknown_parameters
from crmd.claims.ledger import Ledger
from crmd.dc.join import Join
from crmd.dc.lost_node_stops import LostNodeStops
from crmd.dc.outbox import ClaimsSaved, ClaimsWritten, DcOutbox, Upkeep
from crmd.dc.remote.action_routing import Routes
from crmd.peer_messages import Order
from crmd.recorded.cib_view import CibView
from crmd.recorded.left_running import claims_in_mark
from crmd.recorded.remote_node_states import state_of
from lrmd.messages import inner_name
from pengine.graph import Suspended


class ClaimUpkeep:
    """Keeps the stored copies of the ledger equal to the DC's copy."""

    def __init__(
        self, outbox: DcOutbox, me: str, cib: CibView, join: Join, routes: Routes, ledger: Ledger, stops: LostNodeStops
    ) -> None:
        self._stops = stops
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._join = join
        self._routes = routes
        self._ledger = ledger
        self._is_loaded = False
        self._needs_write = False
        self._needs_rewrite = False
        self._orders: list[tuple[str, Order]] = []
        self._released: dict[ClaimKey, None] = {}
        """The released claims whose placeholder may remain in a node's history."""
        self._may_write_configuration = False
        self._last_save: tuple[ConfigurationVersion, list[Request]] | None = None
        """The last attempt to save claims, which is not repeated if it was rejected."""
        self.suspended = Suspended()
        """The resources and nodes that must be probed when their management resumes."""

    def load(self) -> None:
        """Take over the ledger from the chosen CIB, before the DC first writes to it."""
        if self._is_loaded:
            return
        document = self._cib.document
        self._ledger.load()
        self._import_marks()
        self.suspended = storage.read_suspended(document)
        self._released = dict.fromkeys(erased_histories(document))
        self._is_loaded = self._needs_write = True
        self._needs_rewrite = ledger_element(document) is None

    # The status section

    def send_after_write(self, node: str, order: Order) -> None:
        """Hold an action request until its claim is in the CIB."""
        self._orders.append((node, order))

    def flush(self) -> None:
        """Add the ledger's changes to the DC's next CIB patch."""
        ledger = self._ledger
        if not (ledger.changed or self._orders or self._needs_write):
            return
        keys, ledger.changed = ledger.changed, {}
        document, dc_id = self._cib.document, self._cib.id_of(self._me)
        if self._needs_rewrite:
            requests = storage.rewrite(document, dc_id, ledger, self.suspended)
        else:
            requests = storage.update(document, dc_id, ledger, keys)
        if document.root.get("dc-uuid") != dc_id:
            requests.append(update_cib_attributes(dc_uuid=dc_id))
        self._outbox.write(ClaimsWritten(tuple(keys), tuple(self._orders)), requests)
        self._released.update((key, None) for key in keys if ledger.get(*key) is None)
        self._orders, self._needs_write, self._needs_rewrite = [], False, False

    def write_failed(self) -> None:
        """Make the next write store the whole ledger."""
        self._needs_rewrite = True

    def others_changed(self, patch: Patch) -> None:
        """Revert a client's change to the ledger."""
        document = self._cib.document
        if self._is_loaded and (
            ledger_element(document) is None or (storage.may_change_ledger(patch) and not self._is_stored())
        ):
            self._needs_write = self._needs_rewrite = True

    def _is_stored(self) -> bool:
        document = self._cib.document
        return set(claims(document)) == set(self._ledger) and storage.read_suspended(document) == self.suspended

    def set_suspended(self, suspended: Suspended) -> None:
        if suspended != self.suspended:
            self.suspended = suspended
            requests = storage.update_suspended(self._cib.document, self._cib.id_of(self._me), suspended)
            self._outbox.write(Upkeep("record the unmanaged resources"), requests)

    # Before a scheduler run

    def review(self, left: Collection[str], *, may_write_configuration: bool) -> bool:
        """Update the claims of absent nodes, the saved claims and the placeholders in the histories.

        `left` names the members that left cleanly. Return whether the scheduler must wait for a CIB write.
        """
        self._may_write_configuration = may_write_configuration
        self._import_marks()
        for node in self._ledger.nodes():
            if not self._routes.accepts_requests(node):
                self._review_absent(node, has_left=node in left)
        if self._ledger.changed:
            return True
        if requests := self._placeholders():
            self._outbox.write(Upkeep("show claims in erased histories"), requests)
        elif may_write_configuration and (requests := self._save()):
            self._outbox.write(ClaimsSaved(), requests)
        return bool(requests)

    def _import_marks(self) -> None:
        """Claim the resources that absent members have listed as left running."""
        ledger = self._ledger
        for mark in self._cib.left_running():
            if self._join.joined(mark.node) or self._cib.is_remote(mark.node):
                continue
            for listed in claims_in_mark(self._cib.document, mark):
                resource, bundle_node = inner_name(listed.resource)
                known = ledger.get(bundle_node or mark.node, resource) or with_unknown_parameters(listed)
                ledger.put(replace(known, saved=LEFT, promoted=known.promoted or listed.promoted))

    def _review_absent(self, node: str, *, has_left: bool) -> None:
        cib, ledger = self._cib, self._ledger
        is_remote = cib.is_remote(node)
        is_disconnected = is_remote and state_of(cib, node).in_ccm == 0
        is_deleted = node not in cib.remote_nodes() and node not in cib.node_names()
        has_left = has_left or any(row.expected == "down" and not row.crmd for row in node_states(cib.document, node))
        is_assumed_down = not is_remote and not cib.options().stonith_enabled
        for claim in ledger.on_node(node):
            if claim.launcher and not ledger.of_primitive(claim.launcher):
                ledger.release(claim.key)
            elif is_disconnected or (has_left and claim.abandoned):
                ledger.put(replace(claim, saved=LEFT))
            elif claim.launcher or claim.saved == LEFT:
                continue
            elif has_left:
                ledger.release(claim.key)
            elif is_assumed_down and self._may_keep_running(claim):
                ledger.put(replace(claim, saved=LEFT))
            elif is_assumed_down:
                if not self._stops.keeps(claim):
                    ledger.release(claim.key)
            elif is_deleted:
                ledger.put(replace(claim, saved=UNREACHABLE))

    def _may_keep_running(self, claim: Claim) -> bool:
        """Return whether a lost member is known not to stop a resource, because it is unmanaged or a stop failed."""
        is_suspended = claim.node in self.suspended.nodes or claim.primitive in self.suspended.resources
        return self._stops.has_failed(claim.node) or (is_suspended and not self._stops.is_drained(claim.node))

    def _placeholders(self) -> list[Request]:
        cib, ledger = self._cib, self._ledger
        requests: list[Request] = []
        for node in ledger.nodes():
            node_id, found = cib.id_of(node), {each.resource: each for each in ledger.on_node(node)}
            for name, role in without_results(cib.document, node_id, found).items():
                requests += storage.placeholder(node_id, found[name]) if role != found[name].role else ()
        for node, name in self._released:
            if ledger.get(node, name) is None and without_results(cib.document, cib.id_of(node), (name,)).get(name):
                requests.append(delete_history(cib.id_of(node), name))
        self._released.clear()
        return requests

    # The configuration

    def before_shutdown(self, member: str) -> list[Request]:
        """Return the requests that save the claims that would be forgotten if all members stopped.

        The write must be forced, because the last members have no quorum. Claims on other nodes alone do not justify
        that, since lost nodes may be a majority that continues with another configuration. The unmanaged resources of
        the remaining members are included, because `member` will not learn that those members left them running.
        """
        routes, ledger, suspended = self._routes, self._ledger, self.suspended
        hosts = routes.hosts()
        for node in ledger.nodes():
            host = hosts.get(node, node)
            is_leaving = member in (host, routes.session(host).owner)
            stops_nothing = not routes.accepts_requests(node) or not suspended.nodes.isdisjoint((node, host))
            for claim in ledger.on_node(node):
                stays_active = stops_nothing or claim.primitive in suspended.resources
                if is_leaving or (self._may_write_configuration and stays_active):
                    ledger.put(replace(claim, saved=claim.saved or UNREACHABLE))
        return self._save() if any(each.saved for each in ledger) else []

    def _save(self) -> list[Request]:
        document = self._cib.document
        wanted: list[Claim] = [each for each in self._ledger if each.saved]
        attempt = (document.version.configuration, storage.save(document, wanted))
        is_repeated, self._last_save = attempt == self._last_save, attempt
        return [] if is_repeated else attempt[1]
