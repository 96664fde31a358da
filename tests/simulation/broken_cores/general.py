"""Deliberate defects in the cores, which verify that the simulator detects invariant violations.

Each function returns a context manager that temporarily replaces part of a real core.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager

from msgspec.structs import replace

import cib.patches.apply
import cib.patches.user_supplied
import crmd.dc.coordinator
import pengine.worker
from cib.replica import Effect, Replica
from cib.replica_messages import Announce, Update
from cib.replication.configuration_cache import ConfigurationParts
from cib.replication.disk_write_scheduler import Persister, PersisterEffect
from cib.replication.version_history import HistoryPoint
from cib.requests import Request
from cib.values.version import CibVersion
from crmd.dc.fencing_requests import FencingRequests
from crmd.dc.join import JoinMember
from crmd.dc.transition import Transition
from crmd.member.dc_acceptance import AcceptedDc
from crmd.member.executor_requests import ExecutorRequests
from crmd.member.recorder import Recorder
from crmd.recorded.cib_view import CibView
from heartbeat.events import Persist
from heartbeat.messages import Quorum
from heartbeat.quorum.votes import QuorumCore
from heartbeat.views.durable_state import DurableStateTracker
from ipc.time_units import Milliseconds
from lrmd.executor import Executor
from lrmd.messages import Finished
from lrmd.stale_request_filter import RequestGate
from pengine.graph import Action, Synapse
from tests.simulation.patching import replaced


def no_quorum_check() -> AbstractContextManager[None]:
    """Give every view quorum."""

    def result(core: QuorumCore, *_: object) -> Quorum:
        return Quorum(True, "majority", len(core.nodes), len(core.nodes), config_writes=True)

    return replaced((QuorumCore, "result", result))


def start_before_fencing_is_confirmed() -> AbstractContextManager[None]:
    """Treat a node as down as soon as its fencing is requested."""
    real = FencingRequests.fire

    def fire(orders: FencingRequests, action: Action, now: Milliseconds) -> None:
        real(orders, action, now)
        for identity, entry in list(orders._requests.items()):  # noqa: SLF001
            orders.done(identity, True, "", orders._resets.last_seen(entry.target), now)  # noqa: SLF001

    return replaced((FencingRequests, "fire", fire))


def a_silent_node_counts_as_down() -> AbstractContextManager[None]:
    """Record a lost node as fenced."""

    def gone(view: CibView, name: str, *, clean: bool) -> list[Request]:
        return view.fenced(name)

    return replaced((CibView, "member_gone", gone))


def acknowledge_before_fsync() -> AbstractContextManager[None]:
    """Report a CIB write as durable before it reaches the disk."""
    real = Persister._write  # noqa: SLF001

    def write(persister: Persister, parts: ConfigurationParts, point: HistoryPoint) -> list[PersisterEffect]:
        effects = real(persister, parts, point)
        persister.kept = persister._writing  # noqa: SLF001
        return effects

    real_updated = Replica._updated  # noqa: SLF001

    def updated(replica: Replica, message: Update, now: Milliseconds) -> list[Effect]:
        return [*real_updated(replica, message, now), *replica._disk_changed(now)]  # noqa: SLF001

    return replaced((Persister, "_write", write), (Replica, "_updated", updated))


def reused_generation() -> AbstractContextManager[None]:
    """Give a new incarnation the generation of the previous one."""

    def begin(promises: DurableStateTracker, *_) -> Persist:
        asked = promises.asked
        again = replace(asked, generation=max(1, asked.generation), voted=asked.voted + 16)
        return promises._save(again)  # noqa: SLF001

    return replaced((DurableStateTracker, "allocate_generation", begin))


def vote_before_fsync() -> AbstractContextManager[None]:
    """Count a vote before it is on disk, so that a node can vote twice for one view number after a crash."""
    return replaced((DurableStateTracker, "covers", lambda _promises, _number: True))


def stale_orders_accepted() -> AbstractContextManager[None]:
    """Make members and executors accept action requests from any DC and term."""
    return replaced(
        (AcceptedDc, "obeys", lambda _accepted_dc, _term: True),
        (RequestGate, "refusal", lambda _gate, _stamp, *, stops: None),
    )


def operations_in_flight_forgotten() -> AbstractContextManager[None]:
    """Hide pending operations from a new DC, which then repeats them."""
    return replaced((ExecutorRequests, "in_flight", lambda _open_orders: ()))


def results_lost() -> AbstractContextManager[None]:
    """Discard every fifth operation result."""
    real = Recorder.keep

    def keep(recorder: Recorder, result: Finished, now: Milliseconds) -> None:
        if result.call_id % 5:
            real(recorder, result, now)

    return replaced((Recorder, "keep", keep))


def patches_without_a_version_check() -> AbstractContextManager[None]:
    """Make a replica assume that it is synchronised and apply every patch."""

    def announced(replica: Replica, _message: Announce, now: Milliseconds) -> list[Effect]:
        return replica._become_synchronised(replica.point, now)  # noqa: SLF001

    def check(_current: CibVersion, _source: CibVersion | None, _target: CibVersion | None) -> None:
        return

    return replaced(
        (cib.patches.apply, "check_versions", check),
        (cib.patches.user_supplied, "check_versions", check),
        (Replica, "_announced", announced),
    )


def the_dcs_own_cib_always_wins() -> AbstractContextManager[None]:
    """Make the DC keep its own CIB in a join, even if a member has a newer one."""

    def own(candidates: list[JoinMember], me: str) -> JoinMember:
        return next((one for one in candidates if one.member.name == me), candidates[0])

    return replaced((crmd.dc.coordinator, "chosen_member", own))


def actions_do_not_wait_for_their_inputs() -> AbstractContextManager[None]:
    """Execute the actions of a transition without waiting for their prerequisites."""
    real = Transition._read  # noqa: SLF001

    def read(transition: Transition, position: int, synapse: Synapse) -> None:
        real(transition, position, Synapse(synapse.id, synapse.priority, synapse.actions, ()))

    return replaced((Transition, "_read", read))


def leftovers_not_awaited() -> AbstractContextManager[None]:
    """Make a new executor ignore the agents that its predecessor left running."""
    return replaced((Executor, "_adopt", lambda _executor, _leftover, _saved: None))


def pending_operations_ignored_by_scheduler() -> AbstractContextManager[None]:
    """Schedule actions for resources that still depend on pending operations."""
    return replaced((pengine.worker, "without_in_flight_conflicts", lambda graph, _cluster, _components, _busy: graph))


CORES: dict[str, Callable[[], AbstractContextManager[None]]] = {
    make.__name__: make
    for make in (
        no_quorum_check,
        start_before_fencing_is_confirmed,
        a_silent_node_counts_as_down,
        acknowledge_before_fsync,
        reused_generation,
        vote_before_fsync,
        stale_orders_accepted,
        operations_in_flight_forgotten,
        results_lost,
        patches_without_a_version_check,
        the_dcs_own_cib_always_wins,
        actions_do_not_wait_for_their_inputs,
        leftovers_not_awaited,
        pending_operations_ignored_by_scheduler,
    )
}
