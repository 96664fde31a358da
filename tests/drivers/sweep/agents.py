"""Simulated agents that identify a service by the parameter `svc`, as real agents do by an address or a device."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

from cib.values.attribute_names import base_name
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.agents import AgentFault, AgentRun, SimulatedResources
from lab.simulator.nodes.machine import SimulatedMachine
from lrmd.agent_metadata import NEED_TRAITS, describe
from lrmd.events import AgentExited, AgentNotRun
from lrmd.messages import OcfExit, Operation, inner_name
from tests.drivers.sweep.setups import APP, REMOTE, VM, subject_of

PROVIDER = "sweep"
METADATA = """<?xml version="1.0"?>
<resource-agent name="sweep"><version>1.1</version>
<parameters>
<parameter name="svc" unique="1" unique-group="service" required="1"><content type="string"/></parameter>
<parameter name="note" unique="0"><content type="string"/></parameter>
</parameters>
<actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/>
<action name="promote" timeout="20s"/><action name="demote" timeout="20s"/><action name="meta-data" timeout="5s"/>
<action name="migrate_to" timeout="20s"/><action name="migrate_from" timeout="20s"/>
</actions>
</resource-agent>"""
_TRAITS = describe(METADATA).traits
_MONITOR_MS, _ACTION_MS = 30, 200
_MONITOR_CODES = {"partial": OcfExit.GENERIC, "started": OcfExit.OK, "promoted": OcfExit.RUNNING_PROMOTED}


@dataclass(eq=False)
class Instance:
    """A service that is really active, from the beginning of its start until the end of its stop."""

    service: str
    node: str
    container: str
    subject: str
    """The resource that started the service. See `subject_of`."""
    resources: set[str] = field(default_factory=set, kw_only=True)
    """The IDs of the resources that have started the service or have found it. A later edit does not change them."""
    state: Literal["partial", "started", "promoted"] = "partial"
    monitored_at: int = -1
    failing: set[str] = field(default_factory=set)
    """The actions that fail on this instance."""

    def __repr__(self) -> str:
        return f"{self.service} ({self.state}) on {self.node}"


class Services:
    """The real state of all services, which the cluster can learn only through the agents."""

    def __init__(self, cluster: Infrastructure) -> None:
        self._cluster = cluster
        self.instances: list[Instance] = []
        self.slow: dict[str, int] = {}
        """The duration of the tested resource's next execution of an action."""
        self.failing_starts: set[tuple[str, str]] = set()
        """The subjects that fail to start, each with a node."""
        self.failing_promotions: set[str] = set()
        """The nodes on which the next promotion fails."""
        self.on_begin: Callable[[str, Operation], None] = lambda _node, _operation: None
        self.on_failure: Callable[[str, Operation, int], None] = lambda _node, _operation, _code: None

    def of(self, service: str) -> list[Instance]:
        return [each for each in self.instances if each.service == service]

    def on(self, node: str) -> list[Instance]:
        return [each for each in self.instances if each.node == node]

    def find(self, node: str, operation: Operation) -> Instance | None:
        """Return the instance that an agent finds with an operation's parameters."""
        found = self.of(service_of(operation))
        return next((each for each in found if (each.node, each.container) == (node, operation.container)), None)

    def end(self, instance: Instance) -> None:
        """End an instance. The end of a container or virtual machine also ends everything inside."""
        gone = [instance, *(each for each in self.on(instance.node) if each.container == instance.service)]
        self.instances = [each for each in self.instances if each not in gone]
        if instance.subject == VM:
            guest = self._cluster.remotes[REMOTE]
            guest.host = None
            guest.power_off("its virtual machine ended")

    def complete_start(self, instance: Instance) -> None:
        if instance.state == "partial":
            instance.state = "started"
        if instance.subject == VM:
            guest = self._cluster.remotes[REMOTE]
            guest.host = self._cluster.all_machines[instance.node]
            guest.power_on()

    def migrate(self, instance: Instance, node: str) -> bool:
        """Move an instance as a hypervisor does, and return whether that was possible."""
        target = self._cluster.all_machines[node]
        is_reachable = target.powered and not target.paused
        if instance.state != "started" or not is_reachable or any(e.node == node for e in self.of(instance.service)):
            return False
        instance.node = node
        return True


def service_of(operation: Operation) -> str:
    """Return the service that an operation controls. A container is identified by its resource ID."""
    return operation.parameters.get("svc", "") if operation.agent.provider == PROVIDER else operation.resource


class Agents(SimulatedResources):
    """The agents of one machine. They report the true state, and reject a call that lacks `svc`."""

    def __init__(self, machine: SimulatedMachine, services: Services) -> None:
        super().__init__(machine, machine.cluster)
        self._node = machine.name
        self._real = services

    def power_off(self) -> None:
        super().power_off()
        for instance in self._real.on(self._node):
            self._real.end(instance)

    def spawn(self, run_id: int, operation: Operation, report: Callable[[AgentExited | AgentNotRun], None]) -> None:
        if operation.agent.standard == "stonith":
            super().spawn(run_id, operation, report)
            return
        run = self.executions[run_id] = AgentRun(run_id, operation, self._world.now, report)
        duration = _MONITOR_MS if operation.action == "monitor" else _ACTION_MS
        if operation.resource and not operation.interval_ms:
            self._begin(operation)
            if _is_tested(operation):
                duration = self._real.slow.pop(operation.action, duration)
        self._world.after(duration, lambda: self._end(run))

    def _begin(self, operation: Operation) -> None:
        if self._lacks_container(operation):
            return
        self._real.on_begin(self._node, operation)
        instance, service = self._real.find(self._node, operation), service_of(operation)
        if operation.action == "start" and instance is None and service:
            instance = Instance(service, self._node, operation.container, subject_of(operation.resource))
            instance.resources.add(_primitive_of(operation))
            self._real.instances.append(instance)
            if operation.agent.provider == PROVIDER and (instance.subject, self._node) in self._real.failing_starts:
                instance.failing.add("start")
        elif operation.action == "promote" and instance is not None:
            instance.state = "promoted"
            if self._node in self._real.failing_promotions:
                self._real.failing_promotions.remove(self._node)
                instance.failing.add("promote")

    def _lacks_container(self, operation: Operation) -> bool:
        return bool(operation.container) and all(each.node != self._node for each in self._real.of(operation.container))

    def _perform(self, operation: Operation, fault: AgentFault | None) -> int:
        if operation.agent.standard == "stonith":
            return super()._perform(operation, fault)
        code = self._complete(operation) if operation.resource else OcfExit.OK
        if code not in (OcfExit.OK, OcfExit.NOT_RUNNING, OcfExit.RUNNING_PROMOTED):
            self._real.on_failure(self._node, operation, code)
        return code

    def _complete(self, operation: Operation) -> int:
        instance, action = self._real.find(self._node, operation), operation.action
        if not service_of(operation):
            return OcfExit.NOT_CONFIGURED
        if instance is None:
            return OcfExit.OK if action in ("stop", "notify") else OcfExit.NOT_RUNNING
        if action in instance.failing:
            return OcfExit.GENERIC
        match action:
            case "start":
                self._real.complete_start(instance)
            case "stop":
                self._real.end(instance)
            case "demote" if instance.state == "promoted":
                instance.state = "started"
            case "migrate_to":
                if not self._real.migrate(instance, operation.meta["CRM_meta_migrate_target"]):
                    return OcfExit.GENERIC
            case "monitor" | "migrate_from":
                instance.resources.add(_primitive_of(operation))
                if operation.interval_ms:
                    instance.monitored_at = self._world.now
                return _MONITOR_CODES[instance.state]
        return OcfExit.OK

    def _exit(self, execution: AgentRun, code: int, *, signal: int = 0, output: str = "") -> None:
        """Report a result with the agent's parsed metadata, for the same actions as the executor's daemon."""
        action, is_ours = execution.operation.action, execution.operation.agent.provider == PROVIDER
        self.traits = _TRAITS if is_ours and action in NEED_TRAITS else None
        super()._exit(execution, code, signal=signal, output=METADATA if is_ours and action == "meta-data" else output)


def _primitive_of(operation: Operation) -> str:
    return base_name(inner_name(operation.resource)[0])


def _is_tested(operation: Operation) -> bool:
    return operation.agent.provider == PROVIDER and subject_of(operation.resource) == APP
