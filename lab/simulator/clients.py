"""Simulates administrators' commands, such as configuration changes, standby and cleanup."""

from __future__ import annotations

from collections.abc import Callable

from cib.property_requests import set_property
from cib.requests import Request
from crmd.messages import ApplyCib, CibApplied, CleanupResource, ClientReply, ClientRequest, Done, UpdateAttribute
from crmd.peer_messages import Term
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.nodes.machine import MachineCluster, SimulatedMachine
from lab.simulator.observer import Observer
from lab.simulator.scenario import MARK, MOVABLE, movable


class Administrators(Observer):
    """Sends client requests to random controllers and records which changes were acknowledged."""

    def __init__(self, cluster: MachineCluster) -> None:
        self._cluster = cluster
        self._world = cluster.world
        self._requests = 0
        self._waiting: dict[int, Callable[[ClientReply], None]] = {}

    def expected_resources(self) -> tuple[str, ...]:
        """Return the resources that must run in a healthy cluster."""
        return self._cluster.scenario.primitives + self._cluster.scenario.fence_devices

    def on_reply(self, node: str, client: int, reply: ClientReply) -> None:
        """Pass a controller's reply to the callback of its request."""
        done = self._waiting.pop(reply.id, None)
        if done is not None:
            done(reply)

    def ask(
        self,
        make: Callable[[int], ClientRequest],
        done: Callable[[ClientReply], None] | None = None,
        at: SimulatedMachine | None = None,
    ) -> str:
        """Send a request to the controller on `at`, or to a random one.

        Return the node's name, or an empty string if no such controller is running.
        """
        machines = self._cluster.machines.values() if at is None else (at,)
        running = [machine for machine in machines if machine.controller is not None]
        if not running:
            return ""
        machine = self._world.rng.choice(running)
        assert machine.controller is not None
        self._requests += 1
        request = make(self._requests)
        if done is not None:
            self._waiting[self._requests] = done
        self._world.trace("client", f"asks {machine.name}: {type(request).__name__}")
        machine.controller.client_asks(request)
        return machine.name

    def apply(self, *requests: Request) -> None:
        """Change the configuration in one transaction, on any node."""
        self.ask(lambda number: ApplyCib(number, requests))

    def write_mark(self, number: int) -> None:
        """Add a numbered marker option to the configuration. Once acknowledged, it must never be lost."""
        name = f"{MARK}{number}"
        served = self._served()

        def done(reply: ClientReply) -> None:
            if isinstance(reply, CibApplied):
                all_served = len(served) == len(self._cluster.machines) and served == self._served()
                disks = sum(machine.disk.has_in_cib(name) for machine in self._cluster.machines.values())
                self._cluster.invariants.cib.acknowledged(name, reply.kept_on, disks, all_served=all_served)
                self._world.trace("client", f"{name} is acknowledged, kept on {reply.kept_on}")
            else:
                self._world.reached["refused changes"] += 1
                self._world.trace("client", f"{name}: {reply}")

        self.ask(lambda number: ApplyCib(number, (_new_option(name),)), done)

    def force_change(self, number: int, at: SimulatedMachine) -> None:
        """Force a configuration change, as `crm --force configure` does.

        The change is not tracked as a marker, because a minority's configuration may later be replaced.
        """
        name, before = f"forced-{number}", self._serving_with(at)

        def done(reply: ClientReply) -> None:
            is_minority = 0 < 2 * len(before) < len(self._cluster.machines)
            if isinstance(reply, CibApplied) and is_minority and before == self._serving_with(at):
                lacking = [each.machine.name for each, _ in before if not each.machine.disk.has_in_cib(name)]
                self._cluster.invariants.cib.forced(name, lacking)

        self.ask(lambda number: ApplyCib(number, (_new_option(name),), force=True), done, at)

    def _serving_with(self, machine: SimulatedMachine) -> list[tuple[ControllerProcess, Term]]:
        """Return the controllers in a node's view with their terms, or an empty list unless all follow one DC."""
        own = machine.controller
        if own is None:
            return []
        running = (self._cluster.machines[name].controller for name in own.generations())
        serving = [(each, each.term()) for each in running if each and each.core.dc and each.term() == own.term()]
        return serving if len(serving) == len(own.generations()) else []

    def _served(self) -> list[object]:
        """Return all controllers that follow a DC with their terms, or an empty list if the terms differ."""
        running = (machine.controller for machine in self._cluster.machines.values())
        serving = [(each, each.term()) for each in running if each is not None and each.core.dc]
        return list(serving) if len({term for _, term in serving}) == 1 else []

    def prefer(self, resource: str, node: str) -> None:
        """Move a resource by adding a location constraint that prefers `node`."""
        xml = f'<rsc_location id="cli-prefer-{resource}" rsc="{resource}" node="{node}" score="500"/>'
        request = Request(op="modify", section="constraints", xml=xml.encode(), allow_create=True)
        self.apply(request)

    def ban(self, resource: str, node: str) -> None:
        """Ban a resource from a node, replacing any earlier ban."""
        xml = f'<rsc_location id="cli-ban-{resource}" rsc="{resource}" node="{node}" score="-INFINITY"/>'
        request = Request(op="modify", section="constraints", xml=xml.encode(), allow_create=True)
        self.apply(request)

    def end_ban(self, resource: str) -> None:
        """Remove a resource's ban."""
        request = Request(op="delete", xpath=f"/cib/configuration/constraints/rsc_location[@id='cli-ban-{resource}']")
        self.apply(request)

    def refresh(self, resource: str, node: str = "", at: SimulatedMachine | None = None) -> None:
        """Simulate `crm resource refresh` on one node or on all nodes."""
        self.ask(lambda number: CleanupResource(number, resource, node, refresh=True), at=at)

    def set_standby(self, node: str, *, on: bool) -> None:
        """Put a node in standby or bring it back online."""
        self.ask(lambda number: UpdateAttribute(number, node, "standby", "on" if on else "off", "forever"))

    def set_attribute(self, node: str, name: str, value: str) -> None:
        """Set a permanent node attribute."""
        self.ask(lambda number: UpdateAttribute(number, node, name, value, "forever"))

    def set_maintenance(self, *, on: bool) -> None:
        """Turn cluster-wide maintenance mode on or off."""
        request = set_property("maintenance-mode", "true" if on else "false")
        self.apply(request)

    def put_at(self, place: str) -> None:
        """Set the `place` parameter of the `MOVABLE` resource, recreating the resource if it was deleted."""
        request = Request(op="modify", section="resources", xml=movable(place).encode(), allow_create=True)
        self.apply(request)

    def delete_movable(self) -> None:
        """Delete the `MOVABLE` resource without stopping it first."""
        request = Request(op="delete", xpath=f"/cib/configuration/resources/primitive[@id='{MOVABLE}']")
        self.apply(request)

    def end_standby(self) -> None:
        """Bring all nodes back online and end maintenance mode."""
        if self._cluster.scenario.maintenance:
            self.set_maintenance(on=False)
        for name in self._cluster.all_machines:
            self.set_standby(name, on=False)

    def cleanup(self) -> None:
        """Clean up the failures of all resources."""
        self.ask(lambda number: CleanupResource(number), lambda reply: self._cleaned(reply))

    def _cleaned(self, reply: ClientReply) -> None:
        if isinstance(reply, Done):
            self._world.reached["cleanups"] += 1


def _new_option(name: str) -> Request:
    pair = f'<nvpair id="{name}" name="{name}" value="1"/>'
    xml = f'<cluster_property_set id="{name}-set">{pair}</cluster_property_set>'
    return Request(op="modify", section="crm_config", xml=xml.encode(), allow_create=True)
