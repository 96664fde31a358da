"""Has resources probed again when the cluster's knowledge of them may be outdated, as after maintenance."""

from __future__ import annotations

from collections.abc import Callable, Collection

from cib.requests import Request
from cib.status import copy_history_entry
from cib.typed_views.claims import ClaimKey
from cib.typed_views.status_view import recorded_agent, remote_states
from cib.values.attribute_names import base_name, failures_of
from crmd.claims import storage
from crmd.claims.evidence import needs_claims
from crmd.claims.ledger import Ledger
from crmd.dc.claim_upkeep import ClaimUpkeep
from crmd.dc.outbox import DcOutbox, Upkeep
from crmd.dc.remote.action_routing import Routes
from crmd.peer_messages import ForgetOrder
from crmd.recorded import shutdown_locks
from crmd.recorded.cib_view import CibView
from crmd.recorded.configured_primitives import filesystems
from crmd.recorded.inconclusive_probes import is_tolerated
from crmd.recorded.live_migrations import may_arrive
from crmd.recorded.operation_history import ends_with_failure
from lrmd.messages import AgentName, Finished, OcfExit, OrderStamp
from pengine.graph import Busy, Suspended

_KEY = "reprobe"


class Reprobing:
    """Erases operation histories so that the scheduler probes their resources. Claims remain."""

    def __init__(
        self,
        outbox: DcOutbox,
        cib: CibView,
        routes: Routes,
        ledger: Ledger,
        upkeep: ClaimUpkeep,
        stamp: Callable[[], OrderStamp],
    ) -> None:
        self._outbox = outbox
        self._cib = cib
        self._routes = routes
        self._ledger = ledger
        self._upkeep = upkeep
        self._stamp = stamp
        self._suspended: Suspended | None = None
        """The unmanaged resources and nodes in the last scheduler result of this term."""
        self._blocked: frozenset[str] = frozenset()
        self._due: dict[str, dict[str, None]] = {}
        """By node, the resources to probe as soon as the node accepts requests."""
        self._failures: dict[ClaimKey, list[Request]] = {}
        """The requests that restore the last failures of stopped resources after their probes."""
        self._repeated: set[ClaimKey] = set()
        self._cleaned_up: set[ClaimKey] = set()
        self._disabled_disks: set[str] = set()
        self._disks_version: tuple[int, ...] = ()

    def request(self, node: str, resource: str) -> None:
        """Have a resource probed on a node in the next transition."""
        self._due.setdefault(node, {})[resource] = None

    def is_repeated(self, key: ClaimKey) -> bool:
        """Return whether the DC has erased a history, and still waits for the probe's answer."""
        return key in self._repeated

    def follows_cleanup(self, key: ClaimKey) -> bool:
        """Return whether an administrator has erased a history, and the probe has not answered yet."""
        return key in self._cleaned_up

    def is_due(self, node: str) -> bool:
        """Return whether probes are waiting for a node to accept requests."""
        return node in self._due

    def management_resumed(self, suspended: Suspended, blocked: frozenset[str]) -> bool:
        """Request probes for everything that was unmanaged and is not in `suspended`. Return whether there is any.

        Filesystems that were disabled count too. `blocked` names the primitives that wait for a cleanup.
        """
        self._blocked = blocked
        has_enabled_disk = self._probe_enabled_disks()
        stored = self._upkeep.suspended
        before, self._suspended = self._suspended or stored, suspended
        self._upkeep.set_suspended(Suspended(stored.resources | suspended.resources, stored.nodes | suspended.nodes))
        nodes, primitives = before.nodes - suspended.nodes, set(before.resources - suspended.resources)
        if not nodes and not primitives:
            return has_enabled_disk
        for claim in (each for node in nodes for each in self._ledger.on_node(node)):
            primitives.update(each.primitive for each in (claim, *self._ledger.inside(claim.resource)))
        for node in (*self._cib.node_rows(), *(each.name for each in remote_states(self._cib.document))):
            for name in dict.fromkeys(each.resource for each in self._cib.history(node)):
                primitive = base_name(name)
                if (node in nodes or primitive in primitives) and self._ledger.configured.is_configured(primitive):
                    self.request(node, name)
        self._outbox.note("notice", "management.resumed", "probing the resources that are managed again")
        return True

    def _probe_enabled_disks(self) -> bool:
        """Request probes for the filesystems that were disabled until now. Return whether there is any.

        An administrator may have mounted the disk on any node meanwhile, for example to repair or copy its data.
        """
        document, before = self._cib.document, self._disabled_disks
        if self._disks_version == document.version.configuration:
            return False
        self._disks_version = document.version.configuration
        disks = filesystems(document)
        self._disabled_disks = {each.id for each in disks if each.is_disabled}
        enabled = [each.id for each in disks if each.id in before and each.id not in self._disabled_disks]
        if not enabled:
            return False
        nodes = (*self._cib.node_rows(), *(each.name for each in remote_states(document)))
        due = [
            (node, name)
            for node in nodes
            for name in enabled
            if self._routes.accepts_requests(node) and self._cib.history(node, name)
            if self._ledger.get(node, name) is None
        ]
        for node, name in due:
            self.request(node, name)
        return bool(due)

    def idle(self) -> None:
        """Record that the probes have finished, so that the next DC does not repeat them."""
        if self._suspended is not None:
            self._upkeep.set_suspended(self._suspended)

    def erase_due(self, busy: Collection[Busy]) -> bool:
        """Erase the requested histories on the nodes that can be probed, and return whether there were any."""
        requests: list[Request] = []
        for node in [each for each in self._due if self._routes.accepts_requests(each)]:
            for name in self._due.pop(node):
                if Busy(name, node) in busy:
                    self.request(node, name)
                elif not self._awaits_cleanup(node, name):
                    requests += self._erase(node, name)
        if requests:
            self._outbox.write(Upkeep("erase outdated histories"), requests)
        return bool(requests)

    def _awaits_cleanup(self, node: str, name: str) -> bool:
        """Return whether a history ends with a failure that blocks the resource, or may block it once it is managed."""
        primitive = base_name(name)
        suspended = self._suspended or self._upkeep.suspended
        may_block = primitive in self._blocked or primitive in suspended.resources or node in suspended.nodes
        return may_block and ends_with_failure(self._cib.history(node, name))

    def _erase(self, node: str, name: str) -> list[Request]:
        cib, claim = self._cib, self._ledger.get(node, name)
        history, agent = cib.history(node, name), recorded_agent(cib.document, cib.id_of(node), name)
        if agent is None or not history or may_arrive(history) or not needs_claims(AgentName(*agent)):
            return []
        self._repeated.add((node, name))
        entry = f"{name}_last_failure_0"
        has_failed = any(each.entry == entry and (each.operation != "monitor" or each.interval_ms) for each in history)
        if has_failed and claim is None:
            self._failures[node, name] = copy_history_entry(cib.document, cib.id_of(node), name, entry)
        elif claim is None or not claim.doubtful:
            self._routes.send(node, ForgetOrder(self._stamp(), _KEY, name))
        return [
            *cib.delete_resource_history(node, name),
            *storage.placeholder(cib.id_of(node), claim),
            *shutdown_locks.kept(cib, node, name),
        ]

    def settle_erased_failure(self, node: str, result: Finished) -> list[Request]:
        """Return the requests that restore the failure of a resource that is still stopped, or clear its fail count.

        If the resource is running, an administrator has repaired and started it. Its fail count would stop it again.
        """
        if is_tolerated(result):
            return []
        key = (node, result.operation.resource)
        self._repeated.discard(key)
        self._cleaned_up.discard(key)
        requests = self._failures.pop(key, [])
        if requests and result.answered(OcfExit.OK, OcfExit.RUNNING_PROMOTED):
            self.request(*key)  # The executor must forget the failure too, or it would report it to the next DC.
            return self._cib.delete_transient(node, failures_of(self._cib.transient(node), key[1]))
        return requests if result.says_stopped else []

    def cleaned_up(self, node: str, resource: str) -> None:
        """Drop an erased failure that an administrator has cleaned up before the probe."""
        self._failures.pop((node, resource), None)
        self._cleaned_up.add((node, resource))
