"""Checks that the CIB of an idle cluster contains every operation result (part of exactly-once)."""

from __future__ import annotations

from cib.configuration import node_id
from cib.typed_views.status_view import HistoryEntryView, node_history, node_states, remote_states
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.remote_node import SimulatedRemote
from lrmd.events import SavedResource
from lrmd.messages import Finished, OperationStatus, outer_name

IDLE_MS = 6_000
"""The idle time after which every lost message must have been resent."""
ORPHAN_PROBE_MS = 30_000
"""The time within which an executor probes a deleted resource whose state is unknown."""
_NOT_KEPT = ("notify", "meta-data", "validate-all")


class IdleWatch(Watch):
    """Compares the executors' records with the CIB of a DC that has been idle for a while."""

    def check(self, cluster: Infrastructure) -> None:
        """Check the nodes of every DC that has been idle for long enough."""
        for machine in cluster.machines.values():
            controller = machine.controller
            if (
                controller is None
                or controller.state is None
                or not controller.is_dc()
                or not self._is_long_idle(controller)
            ):
                continue
            self.world.reached["checks at rest"] += 1
            for name in controller.state.members:
                if not self._is_gone_unnoticed(cluster.machines[name], controller.state.view):
                    self._check_node(machine, cluster.machines[name], cluster.machines[name].controller)
            for remote in cluster.remotes.values():
                if remote.holder in controller.state.members and self._is_long_reached(cluster, remote):
                    self._check_node(machine, remote, cluster.machines[remote.holder].controller)

    def _is_gone_unnoticed(self, node: SimulatedMachine, view: int) -> bool:
        """Return whether a member has left the DC's view while the ring is still waiting for its quorum device."""
        conf, state = self.scenario.corosync, node.controller_state()
        return conf is not None and conf.device_ms > 0 and state is not None and state.view != view

    def _is_long_reached(self, cluster: Infrastructure, remote: SimulatedRemote) -> bool:
        return self.world.now - cluster.invariants.remotes.last_missed(remote.name) >= IDLE_MS

    def _check_node(self, dc: SimulatedMachine, node: SimulatedMachine, by: ControllerProcess | None) -> None:
        """Check that the DC's CIB has all of a node's results. `by` is the controller that forwards them."""
        if (
            node.executor is None
            or node.executor.stalled
            or node.cut_off  # A fabric-fenced node counts as empty, but runs until it resets itself.
            or by is None
            or not self._is_long_idle(by)
        ):
            return
        assert dc.controller is not None
        document = dc.controller.core.document
        if any(row.uname == node.name and row.join == "pending" for row in node_states(document)):
            return  # The node has not been admitted, so its probes are still to come.
        recorded: dict[str, list[HistoryEntryView]] = {}
        entries = [(each.resource, each) for each in node_history(document, node_id(document, node.name))]
        for inner in (each.name for each in remote_states(document) if each.host == node.name):
            entries += ((outer_name(each.resource, inner), each) for each in node_history(document, inner))
        for name, entry in entries:
            recorded.setdefault(name, []).append(entry)
            if entry.status == OperationStatus.PENDING:
                self.fail(
                    Invariant.EXACTLY_ONCE,
                    f"{dc.name} is idle, but its CIB has a pending {entry.operation} of {entry.resource} "
                    f"on {node.name}",
                )
        run = node.disk.run
        self._check_watched(dc, node, recorded)
        for record in run.resources.values():
            if _is_in_a_second_container(node, record):
                continue
            since = max(run.saved_at[record.resource], node.executor.born_at)
            if self.world.now - since < (ORPHAN_PROBE_MS if record.unknown else IDLE_MS):
                continue
            for result in _results_that_count(record):
                if not _is_recorded(result, recorded.get(record.resource, [])):
                    operation = result.operation
                    self.fail(
                        Invariant.EXACTLY_ONCE,
                        f"{node.name} has the result {result.exit_code} ({result.status.name}) of {operation.action} "
                        f"{operation.resource} [{operation.interval_ms}], call {result.call_id}, but the CIB of "
                        f"{dc.name}, which has been idle for {IDLE_MS} ms, does not",
                    )

    def _check_watched(
        self, dc: SimulatedMachine, node: SimulatedMachine, recorded: dict[str, list[HistoryEntryView]]
    ) -> None:
        """Check that every recurring monitor in the CIB is really running. Otherwise a failure would go undetected."""
        records = node.disk.run.resources
        for name, entries in recorded.items():
            newest = max((each.call_id for each in entries if not each.interval_ms), default=0)
            going_on = {
                (each.operation, each.interval_ms) for each in entries if _is_recurring(each) and each.call_id > newest
            }
            record = records.get(name)
            if (record and record.pending) or self.world.now - node.disk.run.saved_at.get(name, 0) < IDLE_MS:
                # A cleanup or local stop can cancel a monitor while the DC is idle, and the report may be in transit.
                continue
            known = (
                {(each.operation.action, each.operation.interval_ms) for each in record.recurring} if record else set()
            )
            if node.controller is not None and (watching := node.controller.connection_monitor(name)) is not None:
                known.add((watching.action, watching.interval_ms))
            if missing := sorted(going_on - known):
                self.fail(
                    Invariant.EXACTLY_ONCE,
                    f"the CIB of {dc.name} has {missing} of {name} on {node.name}, whose executor does not run it",
                )

    def _is_long_idle(self, controller: ControllerProcess) -> bool:
        since = controller.idle_since
        return since is not None and self.world.now - since >= IDLE_MS and not controller.stalled


def _is_recurring(entry: HistoryEntryView) -> bool:
    """Return whether a history entry represents a recurring operation rather than a recorded failure."""
    return bool(entry.interval_ms) and "last_failure" not in entry.entry


def _is_in_a_second_container(node: SimulatedMachine, record: SavedResource) -> bool:
    """Return whether a resource is in a duplicate container that failed to stop after split brain.

    A bundle node has only one history, so the duplicate's results are not recorded.
    """
    twice, active = node.cluster.invariants.resources.were_twice, node.resources.active
    return any(
        name in twice and active.get(name) == "dirty" for name in (r.operation.container for r in record.history)
    )


def _results_that_count(record: SavedResource) -> list[Finished]:
    """Return the latest non-recurring result and the latest result of each recurring operation."""
    if record.pending:
        return []
    single = [one for one in record.history if not one.operation.interval_ms and one.operation.action not in _NOT_KEPT]
    recurring = {(each.operation.action, each.operation.interval_ms): each for each in record.recurring}
    newest: list[Finished] = [max(single, key=lambda one: one.call_id)] if single else []
    for (action, interval_ms), each in recurring.items():
        newest += [
            one
            for one in record.history
            if (one.operation.action, one.operation.interval_ms) == (action, interval_ms)
            and (one.exit_code, one.status) == (each.last_exit_code, each.last_status)
            and one.call_id == each.call_id
        ]
    return newest


def _is_recorded(result: Finished, entries: list[HistoryEntryView]) -> bool:
    """Return whether the CIB contains this result or that of a later non-recurring operation."""
    same = any((entry.call_id, entry.rc) == (result.call_id, result.exit_code) for entry in entries)
    later = any(entry.call_id > result.call_id and not entry.interval_ms for entry in entries)
    return same or later
