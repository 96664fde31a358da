"""What is known of the resources of this node, and the order in which they were started; both outlive the process."""

import msgspec

from ipc.note import Note
from lrmd.actions import RELOADS, STARTS, STONITH, announces_migration, is_probe, may_be_active, says_active
from lrmd.as_started import ExecutionStep, begun_with, from_history
from lrmd.events import (
    DropResource,
    Effect,
    Recovered,
    SavedHead,
    SavedResource,
    SaveHead,
    SaveOrder,
    SaveResource,
)
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus, OrderStamp, ResourceTable
from lrmd.outcome import ExecutionOutcome
from lrmd.resource import QueuedOperation, ResourceQueue


class Registry:
    """Owns the rule that whatever may be active here is in the order of start, in memory and on disk.

    `out` is the executor's list of effects; saves are appended there at the moment of the change, so that they come
    before what relies on them.
    """

    def __init__(self, out: list[Effect]) -> None:
        self._out = out
        self._resources: dict[str, ResourceQueue] = {}
        self.active: list[str] = []
        """Resources that may be active here, oldest start first."""
        self.generation = 0
        self._next_call_id = 1
        self._nested = False
        """Whether any resource was ever in a container: other nodes do not search at each stop."""

    def get(self, name: str) -> ResourceQueue | None:
        """The resource of this name, if it is known."""
        return self._resources.get(name)

    def all(self) -> list[ResourceQueue]:
        """Every resource, in the order in which they became known."""
        return list(self._resources.values())

    def require(self, operation: Operation) -> ResourceQueue:
        """The resource that an operation is for, made known where it was not."""
        resource = self._resources.get(operation.resource)
        if resource is None:
            resource = self._resources[operation.resource] = ResourceQueue(operation.resource, operation.agent)
        resource.learn(operation)
        self._nested = self._nested or bool(resource.container)
        return resource

    def inside(self, container: str) -> list[ResourceQueue]:
        """The resources that run in another."""
        return [each for each in self._resources.values() if each.container == container] if self._nested else []

    def is_active(self, name: str) -> bool:
        """Whether it may be active here."""
        return name in self.active

    def is_idle(self, but: frozenset[str]) -> bool:
        """Whether nothing runs and no agent is at work, `but` for these resources and what hangs for them."""
        if any(name not in but for name in self.active):
            return False
        return not any(each.busy and not (each.name in but and each.is_stuck) for each in self._resources.values())

    def is_device(self, name: str) -> bool:
        """Whether this is a fence device: nothing runs for one, so nothing could go on without the executor."""
        resource = self._resources.get(name)
        return resource is not None and resource.agent.standard == STONITH

    def doubt(self, name: str) -> None:
        """Only a probe can tell what this one does."""
        resource = self._resources.get(name)
        if resource is not None:
            resource.unknown = True
            self.save(resource)

    def new_call_id(self, newest: OrderStamp | None) -> int:
        """The next call id; it is never given again, in no later life of the executor either."""
        call_id = self._next_call_id
        self._next_call_id += 1
        self.save_head(newest)
        return call_id

    def mark_active(self, name: str, *, again: bool) -> None:
        """It may be active from now on; `again` moves it to the end of the order (a new start)."""
        if name in self.active:
            if not again or self.active[-1] == name:
                return
            self.active.remove(name)
        self.active.append(name)
        self._out.append(SaveOrder(tuple(self.active)))

    def begins(self, resource: ResourceQueue, operation: Operation, call_id: int) -> None:
        """An operation is about to run that may make the resource active."""
        self.mark_active(resource.name, again=operation.action == "start")
        if operation.action in STARTS or resource.started is None:
            resource.started = begun_with(operation, call_id, has_run=False)
            self.save(resource)

    def track(self, resource: ResourceQueue, job: QueuedOperation, outcome: ExecutionOutcome) -> None:
        """Keep the order of start, and what resources run with, true to what a result says."""
        operation = job.operation
        good = says_active(outcome.exit_code, outcome.status)
        if operation.action == "stop":
            if outcome.status is OperationStatus.DONE and outcome.exit_code == OcfExit.OK:
                self._mark_inactive(resource)
            elif resource.started is not None:
                resource.started = msgspec.structs.replace(resource.started, stop_failed=True)
        elif is_probe(operation):
            active = may_be_active(outcome.exit_code, outcome.status)
            if active:
                if job.step is not ExecutionStep.STARTED:
                    resource.started = begun_with(operation, job.call_id, has_run=True) if good else None
                self.mark_active(resource.name, again=False)
            elif active is False:
                self._mark_inactive(resource)
                if announces_migration(operation):
                    self.mark_active(resource.name, again=True)  # it may come at any moment, and unseen
            if good:
                resource.unknown = False
        elif operation.action in STARTS and good:
            if resource.started is not None:
                resource.started = msgspec.structs.replace(resource.started, has_run=True)
            resource.unknown = resource.unknown and operation.action != "start"
        elif operation.action in RELOADS and good:
            resource.started = begun_with(operation, job.call_id, has_run=True)

    def lost(self, resource: ResourceQueue, operation: Operation) -> None:
        """An operation has no result: only a probe can tell what the resource does now.

        A fence device has no process that could tell; it counts as not started, so that it is started anew.
        """
        if operation.agent.standard == STONITH:
            self._mark_inactive(resource)
        resource.unknown = True

    def forget(self, resource: ResourceQueue, *, orderer_gone: bool, for_good: bool) -> None:
        """Drop the history. A resource that may be active stays known, because a self-stop must find it.

        `for_good`: not even that; the log says what may be left running.
        Where the controller that ordered this is gone, reports that it may never have got are kept for the next one.
        """
        resource.history.clear()
        if for_good and self.is_active(resource.name):
            agent = resource.started.agent if resource.started is not None else resource.agent
            text = f"{resource.name} ({agent}) is forgotten for good and may still run here: nobody will stop it"
            self._out.append(Note("warning", "registry.abandoned", text, {"resource": resource.name}))
            self._mark_inactive(resource)
        if resource.started is not None and resource.started.stop_failed:
            resource.started = msgspec.structs.replace(resource.started, ordered_next=True)
        if not orderer_gone:
            resource.unacknowledged.clear()
        resource.unknown = self.is_active(resource.name)
        self._save_or_drop(resource)

    def ended_with_container(self, resource: ResourceQueue) -> None:
        """Nothing of it is left, and its history says nothing of the next container."""
        self._mark_inactive(resource)
        resource.history.clear()
        self._save_or_drop(resource)

    def acknowledge(self, call_id: int) -> None:
        """The oldest report of this call is in the CIB."""
        for resource in self._resources.values():
            if call_id in resource.unacknowledged:
                resource.acknowledge(call_id)
                self._save_or_drop(resource)
                return

    def is_doubtful(self, resource: ResourceQueue) -> bool:
        """Whether it may be active, and only a probe can tell."""
        return resource.unknown and resource.name in self.active

    def doubtful(self) -> list[str]:
        """The names of all such resources."""
        return [name for name in self.active if name in self._resources and self._resources[name].unknown]

    def new_generation(self) -> None:
        """This node was out of the cluster in between: nothing that is remembered of that time before counts.

        What was stopped may have been started by hand or by a package, as well as the other way round. Without a
        history every resource is probed. One with a report that waits is `unknown`, or that would become its history.
        """
        for resource in self.all():
            resource.outdate()
            # A resource in a stopped container cannot be active, and no probe would ever clear the flag.
            may_run = not resource.container or self.is_active(resource.container)
            has_report = may_run and bool(resource.unacknowledged)
            resource.unknown = resource.unknown or self.is_active(resource.name) or has_report
            self._save_or_drop(resource)

    def restore(self, event: Recovered) -> list[tuple[ResourceQueue, SavedResource]]:
        """Take over what an earlier executor wrote; every resource with its record."""
        if event.head is not None:
            self._next_call_id = event.head.next_call_id
            self.generation = event.head.generation
        restored = [(ResourceQueue.restored(record), record) for record in event.resources]
        for resource, record in restored:
            if resource.name not in event.active_order:
                resource.started = None
            elif resource.started is None:
                resource.started = from_history(record)
        self._resources = {resource.name: resource for resource, _ in restored}
        self._nested = any(record.container for record in event.resources)
        for name in event.active_order:
            if name in self._resources:
                self.active.append(name)
            else:
                text = f"{name} may be active here, but its record is lost; it can't be stopped without an order"
                self._out.append(Note("critical", "registry.lost", text, {"resource": name}))
        return restored

    def table(self, newest: OrderStamp | None) -> ResourceTable:
        """Everything known here, for a controller that attaches."""
        return ResourceTable(
            resources=tuple(resource.state() for resource in self._resources.values()),
            active_order=tuple(self.active),
            newest_stamp=newest,
        )

    def unacknowledged(self) -> list[Finished]:
        """Reports that may not be in the CIB, by call id."""
        waiting = [
            result
            for resource in self._resources.values()
            for results in resource.unacknowledged.values()
            for result in results
        ]
        return sorted(waiting, key=lambda result: result.call_id)

    def save(self, resource: ResourceQueue) -> None:
        """Write the record of one resource."""
        self._out.append(SaveResource(resource.saved()))

    def save_head(self, newest: OrderStamp | None) -> None:
        """Write the common record."""
        self._out.append(SaveHead(SavedHead(self._next_call_id, newest, self.generation)))

    def _save_or_drop(self, resource: ResourceQueue) -> None:
        if resource.is_over():
            del self._resources[resource.name]
            self._out.append(DropResource(resource.name))
        else:
            self.save(resource)

    def _mark_inactive(self, resource: ResourceQueue) -> None:
        resource.unknown = False
        resource.started = None
        if resource.name in self.active:
            self.active.remove(resource.name)
            self._out.append(SaveOrder(tuple(self.active)))
