"""The faults, requests and harmless decoy changes of an incident test, each with its acceptable causes."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from cib.property_requests import set_property
from cib.requests import Request
from cib.values.attribute_names import promotion_score_name
from crmd.events import ClientAsked
from crmd.messages import ApplyCib, CleanupResource, ClientRequest, Fence, UpdateAttribute
from lab.simulator.bundles import BUNDLED, PROMOTABLE, meta
from lab.simulator.checks.resources import promotion_of
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.scenario import GUEST, LAUNCHER, MOVABLE
from lrmd.messages import inner_name
from tests.drivers.simulator.combined import layout
from tests.drivers.simulator.combined.cluster import CombinedCluster
from tests.drivers.simulator.incidents.services import CHECK, CHECKED, service_of

OF_NODES = ("power_loss", "dc_loss", "partition", "fence", "failed_stop", "standby", "shutdown")
OF_SERVICES = ("crash", "crash", "crash", "failed_check", "move", "parameter", "switchover", "restart")
STOPPED_MS = 3_000
Pattern = dict[str, str]
"""The fields that a cause must have."""


@dataclass(frozen=True, eq=False)
class Action:
    """A fault or request that the simulator applies to the cluster."""

    kind: str
    perform: Callable[[], object]
    causes: Sequence[Pattern]
    service: str = ""
    node: str = ""
    """The action may interrupt `service`, the services on `node`, and their dependents; or any if both are empty."""
    is_planned: bool = False
    repair: Action | None = None
    changes: str = ""
    """The top-level object of the configuration that it changes."""


class Actions:
    """Draws actions for the cluster's present state. Each kind is a method, which returns None if it does not apply."""

    def __init__(self, cluster: CombinedCluster, rng: random.Random) -> None:
        self._cluster, self._rng, self._scenario = cluster, rng, cluster.scenario
        self._count = 0

    def crash(self) -> Action:
        """Kill a service, a container or a virtual machine."""
        node, name = self._rng.choice(self._running())
        resource, inside = inner_name(name)
        places = [(resource, inside or node)]
        causes = [{"code": "node_lost", "node": GUEST}] if name == LAUNCHER else []
        if "-podman-" in name:  # the connection or the resource inside may be the first to fail
            guest = name.replace("-podman", "")
            places += [(guest, node), (BUNDLED, guest)]
        causes += [
            {"code": code, "resource": each, "node": where}
            for each, where in places
            for code in ("operation_failed", "not_running")
        ]
        kill = partial(self._cluster.all_machines[node].resources.crash, name)
        return Action("crash", kill, causes, service_of(name))

    def failed_check(self) -> Action:
        """Let a health check set the node attribute on which a location rule depends."""
        node = self._node_of(CHECKED)

        def setting(value: str) -> tuple[Callable[[], None], list[Pattern]]:
            cause = {"code": "attribute", "node": node, "attribute": CHECK, "value": value}
            return self._asking(UpdateAttribute(0, node, CHECK, value, "reboot"))[0], [cause]

        return Action("failed_check", *setting("0"), CHECKED, repair=Action("passed_check", *setting("1"), CHECKED))

    def move(self) -> Action:
        """`crm resource move` of the group."""
        node = self._rng.choice([each for each in layout.hosts(self._scenario) if each != self._node_of("ip")])
        xml = f'<rsc_location id="cli-prefer" rsc="{layout.GROUP}" node="{node}" score="500"/>'
        return self._configuring("move", "constraints", xml, layout.GROUP, "cli-prefer")

    def parameter(self) -> Action:
        """Change a parameter of a running resource."""
        xml = f'<nvpair id="{MOVABLE}-place" value="{self._cluster.world.now}"/>'
        return self._configuring("parameter", "resources", xml, layout.GROUP, layout.GROUP)

    def restart(self) -> Action:
        """`crm resource stop`, and `start` a few seconds later."""
        name = self._rng.choice(("mail", "dns"))
        stop, start = (
            self._configuring(
                "restart",
                "resources",
                f'<primitive id="{name}">{meta(f"{name}-role", {"target-role": role})}</primitive>',
                name,
                name,
            )
            for role in ("Stopped", "Started")
        )

        def perform() -> None:
            stop.perform()
            self._cluster.world.after(STOPPED_MS, start.perform)

        return replace(stop, perform=perform, causes=[*stop.causes, {"code": "restarted", "resource": name}])

    def switchover(self) -> Action | None:
        """Give the host of an unpromoted instance the best promotion score."""
        instances = [(node, inner_name(name)[0]) for node, name in self._cluster.instances()]
        found = [(n, name) for n, name in instances if name in PROMOTABLE and (n, promotion_of(name)) not in instances]
        if not found:
            return None
        node, name = self._rng.choice(found)
        xml = f'<nvpair id="{node}-{name}" name="{promotion_score_name(name)}" value="{self._cluster.world.now}"/>'
        return self._configuring("switchover", "nodes", xml, service_of(name), node)

    def standby(self) -> Action:
        """`crm node standby`, and later `online`."""
        node = self._rng.choice(self._running())[0]
        on, off = (partial(self._cluster.clients.set_standby, node, on=each) for each in (True, False))
        repair = Action("online", off, [{"code": "online", "node": node}], is_planned=True)
        return Action("standby", on, [{"code": "standby", "node": node}], node=node, is_planned=True, repair=repair)

    def shutdown(self) -> Action:
        """Stop the cluster software of a node cleanly."""
        node = self._host()
        stop, causes = self._cluster.all_machines[node].stop_messaging, [{"code": "shutdown", "node": node}]
        return Action("shutdown", stop, causes, node=node, is_planned=True, repair=self._return(node))

    def power_loss(self, node: str = "") -> Action:
        """Cut the power of a member or a remote node."""
        kind, node = "dc_loss" if node else "power_loss", node or self._host()
        cut = partial(self._cluster.all_machines[node].power_off, "power cut")
        return self._loss(kind, cut, node, {"code": "node_lost", "node": node})

    def dc_loss(self) -> Action | None:
        """Cut the power of the DC."""
        dc = self._cluster.dc()
        return self.power_loss(dc.name) if dc is not None else None

    def partition(self) -> Action | None:
        """Disconnect one node from the majority."""
        node, network = self._host(), self._cluster.network
        if len(self._scenario.nodes) < 3:
            return None

        def cut() -> None:
            for other in self._cluster.all_machines:
                if other != node:
                    network.cut(node, other)
                    network.cut(other, node)

        return self._loss("partition", cut, node, {"code": "node_lost", "node": node})

    def fence(self) -> Action:
        """`crm node fence`."""
        node = self._host()
        ask, _ = self._asking(Fence(0, node, "reboot"), not_at=node)
        return self._loss(
            "fence", ask, node, *({"code": each, "node": node} for each in ("fenced", "fencing_requested"))
        )

    def failed_stop(self) -> Action:
        """Let a monitor and the following stop fail, so that the node is fenced."""
        node = self._node_of(CHECKED)
        faults = {(CHECKED, task): AgentFault("fail", 1) for task in ("monitor", "stop")}
        inject = partial(self._cluster.all_machines[node].resources.faults.update, faults)
        return self._loss("failed_stop", inject, node, {"code": "operation_failed", "resource": CHECKED, "node": node})

    def cleanup(self) -> Action:
        """`crm resource cleanup`, after which services may return to their preferred nodes."""
        return Action("cleanup", self._asking(CleanupResource(0))[0], [{"code": "failures_cleared"}], is_planned=True)

    def decoy(self, unaffected: Sequence[str]) -> Callable[[], None]:
        """Return a change that interrupts nothing. It may refresh one of the given services."""
        node, value = self._rng.choice(self._scenario.nodes), str(self._count)
        xml = f'<rsc_location id="weak" rsc="{layout.GROUP}" node="{node}" score="0"/>'
        requests: list[ClientRequest] = [
            ApplyCib(0, (set_property("remark", value),)),
            ApplyCib(0, (Request("modify", "constraints", xml=xml.encode(), allow_create=True),)),
            UpdateAttribute(0, node, "load", value, "reboot"),
            UpdateAttribute(0, node, "rack", value, "forever"),
        ]
        if unaffected:
            requests.append(CleanupResource(0, self._rng.choice(unaffected), refresh=True))
        return self._asking(self._rng.choice(requests))[0]

    def _loss(self, kind: str, perform: Callable[[], object], node: str, *causes: Pattern) -> Action:
        return Action(kind, perform, causes, node=node, repair=self._return(node))

    def _return(self, node: str) -> Action:
        return Action("join", self._cluster.heal, [{"code": "node_joined", "node": node}], is_planned=True)

    def _configuring(self, kind: str, section: str, xml: str, service: str, changes: str) -> Action:
        request = Request("modify", section, xml=xml.encode(), allow_create=section == "constraints")
        ask, program = self._asking(ApplyCib(0, (request,)))
        return Action(
            kind, ask, [{"code": "configuration", "program": program}], service, is_planned=True, changes=changes
        )

    def _asking(self, request: ClientRequest, not_at: str = "") -> tuple[Callable[[], None], str]:
        """Return a function that sends a request, and the unique name of the program that it appears to come from."""
        self._count += 1
        event = ClientAsked(100 + self._count, request, program=f"tool{self._count}", asker="root")

        def ask() -> None:
            machines = (each for each in self._cluster.machines.values() if each.name != not_at)
            if running := [each.controller for each in machines if each.controller is not None]:
                self._cluster.world.trace("request", repr(event))
                self._rng.choice(running).post(event)

        return ask, event.program

    def _running(self) -> list[tuple[str, str]]:
        active = ((node, name) for node, each in self._cluster.all_machines.items() for name in each.resources.active)
        return [each for each in active if each[1] not in self._scenario.fence_devices]

    def _node_of(self, resource: str) -> str:
        return next(node for node, name in self._running() if name == resource)

    def _host(self) -> str:
        return self._rng.choice(layout.hosts(self._scenario))
