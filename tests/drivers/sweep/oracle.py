"""Checks each agent operation and each fencing against the real state and the administrator's requests.

Every stop and fencing is a failure unless a step has allowed it. Nothing allows a double activation.
"""

from __future__ import annotations

from enum import StrEnum

from lab.simulator.inspection import MachineView
from lab.simulator.observer import Observer
from lrmd.messages import Operation, inner_name
from tests.drivers.sweep.agents import Instance, service_of
from tests.drivers.sweep.setups import APP, OTHER, REMOTE, TAIL, VM, subject_of
from tests.drivers.sweep.site import Site

POWER_CUT = "power cut"
SUBJECTS = (APP, TAIL, OTHER, VM)


class Harm(StrEnum):
    """The kinds of failure, the most serious first. docs/design/sweep.md defines them."""

    DOUBLE_START = "double-start"
    DOUBLE_PROMOTION = "double-promotion"
    EXCEPTION = "exception"
    DUPLICATE = "duplicate"
    NO_SURVIVOR = "no-survivor"
    WRONG_SURVIVOR = "wrong-survivor"
    REPEATED_RESET = "repeated-reset"
    NEEDLESS_FENCING = "needless-fencing"
    LEAKED = "leaked"
    STUCK = "stuck"
    NO_FAILOVER = "no-failover"
    UNMONITORED = "unmonitored"
    UNWANTED_ACTION = "unwanted-action"
    NEEDLESS_STOP = "needless-stop"
    WRONG_EXIT_CODE = "wrong-exit-code"
    WRONG_PREVIEW = "wrong-preview"
    WRONG_STATUS = "wrong-status"
    LEFTOVER = "leftover"


class Oracle(Observer):
    """The failures of one sequence, and the disruptions that its steps justify."""

    def __init__(self, site: Site, host: str) -> None:
        self._site = site
        self.host = host
        """The node on which the tested resource began."""
        self.failures: dict[Harm, str] = {}
        self.stoppable: set[tuple[str, str]] = set()
        """The subjects that may be stopped or demoted, each with a node."""
        self.fenceable: set[str] = set()
        """The nodes that have had a fault. Each may be reset once."""
        self.rejoining: set[str] = set()
        """The nodes that return during their fencing. That fencing proves nothing, so one more reset is allowed."""
        self._fenced: set[str] = set()
        self._migration_sources: set[str] = set()
        """The nodes that still need the stop that completes a live migration."""
        self.requests: set[str] = set()
        """The names of the steps that have stopped the tested resource or suspended management, until undone."""
        self.has_faults = False
        """Whether a fault has occurred, so that recovery may need a cleanup."""
        self.has_hidden_changes = False
        """Whether a service has changed while no monitor could report it."""
        self.failed_operations = 0
        self.interrupted: set[str] = set()
        """The subjects that were stopped, demoted or migrated, and the nodes that were fenced."""
        site.cluster.observers.append(self)
        site.services.on_begin = self._operation_begins
        site.services.on_failure = self._operation_failed

    @property
    def is_suspended(self) -> bool:
        """Whether the administrator has suspended management of the tested resource on all nodes."""
        return bool(self.requests & {"maint", "rscmaint", "unmanage"})

    def report(self, harm: Harm, text: str) -> None:
        self.failures.setdefault(harm, text)
        self._site.log(f"*** {harm}: {text}")

    def allow_stop(self, subject: str, *nodes: str) -> None:
        """Allow stops of a subject and its dependents on the given nodes, or on all nodes."""
        for node in nodes or self._site.machines:
            self.stoppable |= {(subject, node), (TAIL if subject == APP else subject, node)}

    def allow_evacuation(self, node: str) -> None:
        for subject in SUBJECTS:
            self.allow_stop(subject, node)

    def allow_managed_stops(self, node: str) -> None:
        if "maint" in self.requests or ("nodemaint" in self.requests and node == self.host):
            return
        for subject in SUBJECTS:
            if subject != APP or not self.is_suspended:
                self.allow_stop(subject, node)

    def allow_quorum_loss(self, lost: str) -> None:
        """Allow the stops of all managed resources if the other members have no quorum without a node."""
        machines = self._site.machines
        remaining = [each for each in self._site.reachable_members() if each.wanted and each.name != lost]
        if len(remaining) < sum(each.is_member for each in machines.values()) - 1:
            for node in machines:
                self.allow_managed_stops(node)

    def allow_fencing(self, node: str) -> None:
        self.has_faults = True
        self.fenceable.add(node)
        self.allow_evacuation(node)

    def on_power(self, machine: MachineView, reason: str) -> None:
        if machine.powered:
            if machine.name in self._fenced - self._site.isolated:
                self._fenced.discard(machine.name)
                (self.rejoining if machine.name in self.rejoining else self.fenceable).discard(machine.name)
            return
        is_guest = machine.name == REMOTE and self._site.cluster.remotes[REMOTE].launcher
        if reason != POWER_CUT and not is_guest and not self._may_fence(machine.name):
            self.report(Harm.NEEDLESS_FENCING, f"{machine.name} was reset: {reason}")
        if reason != POWER_CUT:
            self._fenced.add(machine.name)
            self.interrupted |= set() if is_guest else {machine.name}
            self.allow_quorum_loss(machine.name)
        self.allow_fencing(machine.name)

    def _may_fence(self, node: str) -> bool:
        """Return whether a node has had a fault, or runs services that the cluster cannot stop in any other way."""
        site = self._site
        is_disconnected = node == REMOTE and "connstop" in self.requests
        is_absent = not site.machines[node].wanted or not site.is_configured(node) or is_disconnected
        needs_stop = bool(site.services.on(node)) or node in self._migration_sources
        return node in self.fenceable or (is_absent and needs_stop)

    def _operation_failed(self, node: str, operation: Operation, code: int) -> None:
        self._site.log(f"{node}: {operation.action} {operation.resource} fails with exit code {code}")
        self.failed_operations += 1
        instance = self._site.services.find(node, operation)
        if operation.action == "stop" and instance and "stop" in instance.failing and not instance.container:
            self.allow_fencing(node)

    def _operation_begins(self, node: str, operation: Operation) -> None:
        action, service, subject = operation.action, service_of(operation), subject_of(operation.resource)
        what = f"{action} of {operation.resource} (svc={service}) on {node}"
        self._site.log(what)
        if action == "migrate_to":
            self._migration_sources.add(node)
        elif action == "stop" and subject == APP:
            self._migration_sources.discard(node)
        here = self._site.services.find(node, operation)
        others = [each for each in self._site.services.of(service) if each is not here]
        if here and action in ("stop", "demote", "migrate_to"):
            self.interrupted.add(subject)
        if action == "start":
            is_cloned = "CRM_meta_clone" in operation.meta
            if rivals := [each for each in others if not (is_cloned and each.subject == subject)]:
                self.report(Harm.DOUBLE_START, f"{what} beside {rivals}")
            if subject == APP and "stop" in self.requests:
                self.report(Harm.UNWANTED_ACTION, f"{what} although the administrator stopped the resource")
        elif action == "promote" and here:
            if rivals := [each for each in others if each.state == "promoted"]:
                self.report(Harm.DOUBLE_PROMOTION, f"{what} beside {rivals}")
        elif here and _interrupts(action, here) and not self._may_stop(here):
            self.report(Harm.NEEDLESS_STOP, what)
        if action != "monitor" and self._is_unmanaged(operation) and node not in self.fenceable:
            self.report(Harm.UNWANTED_ACTION, f"{what} although the resource is not managed")

    def _is_unmanaged(self, operation: Operation) -> bool:
        """Return whether the operation's resource is suspended. A removed resource has lost its meta attributes."""
        name = inner_name(operation.resource)[0]
        if subject_of(name) != APP or not self.is_suspended:
            return False
        return "maint" in self.requests or bool(self._site.select(f"resources//primitive[@id='{name}']"))

    def _may_stop(self, instance: Instance) -> bool:
        if (instance.subject, instance.node) in self.stoppable:
            return True
        is_managed = not (self.is_suspended or "nodemaint" in self.requests)
        if instance.node == REMOTE and is_managed and not self._site.machines[REMOTE].wanted:
            return True  # Maintenance ended while the requested shutdown was still waiting.
        if instance.subject == VM and self._may_fence(REMOTE):
            return True  # A guest node is fenced by stopping its virtual machine.
        machines = (each for each in self._site.services.instances if each.subject == VM)
        return instance.node == REMOTE and any((VM, each.node) in self.stoppable for each in machines)


def _interrupts(action: str, instance: Instance) -> bool:
    return (action == "stop" and instance.state != "partial") or (action == "demote" and instance.state == "promoted")
