"""Resolves the claims that blocked a transition's actions, or reports what the administrator must do."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from msgspec.structs import replace

from cib.requests import Request
from cib.typed_views.claims import LEFT, Claim, ClaimKey
from cib.values.attribute_names import base_name
from crmd.claims.ledger import Ledger
from crmd.dc.lost_node_stops import LostNodeStops
from crmd.dc.outbox import DcOutbox, Upkeep
from crmd.dc.remote.action_routing import Routes
from crmd.dc.reprobing import Reprobing
from crmd.recorded.cib_view import CibView
from crmd.recorded.missing_secrets import fail_skipped_probe
from crmd.recorded.operation_history import may_run, runs
from crmd.recorded.transition_actions import meta
from ipc.status_notices import CLAIM, Notices, Topic
from pengine.graph import Action


class BlockedActions:
    """The claims that still blocked actions when the last transition ended."""

    def __init__(
        self, outbox: DcOutbox, cib: CibView, routes: Routes, ledger: Ledger, reprobing: Reprobing, stops: LostNodeStops
    ) -> None:
        self._stops = stops
        self._outbox = outbox
        self._cib = cib
        self._routes = routes
        self._ledger = ledger
        self._reprobing = reprobing
        self._probed: set[ClaimKey] = set()
        """The blocking claims that have been probed once."""
        self._probed_without_secret: set[ClaimKey] = set()
        """Unlike `_probed`, this outlasts the transition in which the repeated probe fails and nothing is blocked."""
        self.claims: set[ClaimKey] = set()
        self.notices: Notices = {}
        self.awaits_stops = False
        """Whether an action waits for a lost node's stop timeouts, and so will run without an administrator."""

    def resolve(self, blocked: Iterable[tuple[Action, ClaimKey]], *, is_busy: bool) -> bool:
        """Request the probes that can release the blocking claims, and return whether the scheduler must run again.

        `is_busy` means that an earlier transition has operations in flight, which may lead to the missing stops.
        """
        self.claims, again = set(), False
        waiting: dict[str, list[tuple[str, Claim]]] = {}
        for action, key in blocked:
            name = action.resource.id if action.resource else key[1]  # A guest node's fencing has no resource.
            self.claims.add(key)
            claim, is_reachable = self._ledger.get(*key), self._routes.accepts_requests(key[0])
            if claim is not None and claim.doubtful and not meta(action, "migrate_target"):
                # The service is down, so the deferred probe must now answer or fail.
                self._ledger.put(replace(claim, doubtful=False))
                self._reprobing.request(*key)
                again = True
            elif claim is None or (is_reachable and self._probe(claim, name, is_busy=is_busy)):
                again = True
            elif not (is_reachable and is_busy):
                waiting.setdefault(claim.node, []).append((base_name(name), claim))
        self._probed &= self.claims
        self.awaits_stops = any(self._stops.wait_s(claim) for found in waiting.values() for _, claim in found)
        known, self.notices = self.notices, dict(self._notice(node, found) for node, found in waiting.items())
        for (text, topic), node in zip(self.notices.items(), waiting, strict=True):
            if text not in known:
                self._outbox.note("warning", "claim.blocks", text, node=node, resources=",".join(topic.subjects))
        return again

    def _probe(self, claim: Claim, successor: str, *, is_busy: bool) -> bool:
        """Have a claim verified if a probe can change the outcome, and return whether one was requested."""
        is_configured = self._ledger.configured.is_configured(claim.primitive)
        if claim.abandoned or not (is_configured or self._cib.options().stop_removed_resources):
            # The cluster never stops or probes this resource, so its successor inherits the claim.
            self._ledger.put(replace(claim, resource=successor, abandoned=False))
            if successor != claim.resource:
                self._ledger.release(claim.key)
            self._reprobing.request(claim.node, successor)
            return True
        history = self._cib.history(*claim.key)
        if requests := fail_skipped_probe(self._cib.id_of(claim.node), history):
            self._resolve_skipped_probe(claim, requests)
            return True
        if claim.key in self._probed or (may_run(history) and (is_busy or not (is_configured and runs(history)))):
            return False
        self._probed.add(claim.key)
        self._reprobing.request(*claim.key)
        return True

    def _resolve_skipped_probe(self, claim: Claim, fail_probe: list[Request]) -> None:
        """Repeat a probe that lacked a secret. If the secret is still missing, have the resource stopped there."""
        if claim.key not in self._probed_without_secret:
            self._probed_without_secret.add(claim.key)
            self._reprobing.request(claim.node, claim.resource)
            return
        self._probed_without_secret.remove(claim.key)
        text = f"stopping {claim.primitive} on {claim.node}, where a missing secret prevents its probe"
        self._outbox.note("warning", "secrets.unprobed", text, node=claim.node, resource=claim.primitive)
        self._outbox.write(Upkeep("fail a probe that lacked a secret"), fail_probe)

    def _notice(self, node: str, found: list[tuple[str, Claim]]) -> tuple[str, Topic]:
        blocked = tuple(dict.fromkeys(name for name, _ in found))
        claimed = dict.fromkeys(claim.primitive for _, claim in found)
        launchers = self._ledger.of_primitive(found[0][1].launcher)
        if launchers and node not in self._cib.remote_nodes():
            host = launchers[0].node
            node = node if self._routes.accepts_requests(host) else host
        active = f"{', '.join(claimed)} on {node}"
        text = f"{', '.join(blocked)} cannot be started or promoted because {active} may still be active."
        if found[0][1].saved == LEFT and node in self._cib.node_names():
            text += " The cluster software there was stopped or lost while resources were running."
        if wait_s := max(self._stops.wait_s(claim) for _, claim in found):
            text += f" Without fencing, the cluster gives {node} {wait_s} s from its loss to stop them."
        return f"{text} {self._remedy(node, claimed)}", Topic(CLAIM, blocked)

    def _remedy(self, node: str, claimed: Collection[str]) -> str:
        if self._routes.accepts_requests(node):
            name = next(iter(claimed))
            return (
                f"If {name} is unmanaged or in maintenance, resume its management so that the cluster can stop it. "
                "Otherwise stop it by hand, make sure that its agent is installed, and run "
                f"'crm resource refresh {name} {node}'."
            )
        if node in self._cib.node_names():
            first = f"Run 'crm cluster start' on {node}."
        elif node in self._cib.remote_nodes():
            first = f"Start pacekeeper-remoted on {node}, and run 'crm resource start {node}'."
        else:
            first = f"{node} was deleted from the configuration, so the cluster cannot fence it."
        return f"{first} Only if you have verified that the node is powered off, run 'stonith_admin --confirm={node}'."
