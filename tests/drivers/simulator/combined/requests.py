"""Administrators' requests in combined seeds, and the instances that each request may interrupt.

The permitted interruptions are derived from the request and the real resource state, never from the scheduler.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from cib.document import Document
from cib.requests import Request
from cib.tree.xml import serialise
from cib.values.attribute_names import promotion_score_name
from crmd.messages import CleanupResource, Fence
from lab.simulator import bundles
from lab.simulator.bundles import BUNDLED, CLONED
from lab.simulator.checks.interruption import Instance
from lab.simulator.checks.invariant import Invariant
from lab.simulator.checks.resources import promotion_of
from lab.simulator.delays import Tempo
from lab.simulator.scenario import GUEST, LAUNCHER, MOVABLE, movable
from lrmd.messages import inner_name
from tests.drivers.simulator.combined import layout
from tests.drivers.simulator.combined.layout import BUNDLE, CLONE, GROUP, MIGRANT, RENAMED
from tests.drivers.simulator.fault_storm import StormCluster

Step = Callable[[], object]


@dataclass(frozen=True)
class Procedure:
    """An administrator's request, including any steps that undo it so that all resources can run again."""

    text: str
    steps: Sequence[Step]
    interrupts: Collection[Instance] = ()
    """The instances that must stop. Their dependents may stop as well."""
    loses: str = ""
    """The node that goes down."""
    invariant: Invariant = Invariant.NO_NEEDLESS_INTERRUPTION


class NodeListChanges(Protocol):
    """The requests that change or reload the cluster stack's node list."""

    def join(self) -> None: ...
    def reload(self) -> None: ...


class Requests:
    """Draws one procedure for the cluster's present state. Each kind is a method."""

    def __init__(self, cluster: StormCluster, node_list: NodeListChanges, cib: Document, rng: random.Random) -> None:
        assert cluster.scenario.features is not None
        self._node_list = node_list
        self._cluster, self._cib, self._rng = cluster, cib, rng
        self._clients, self._scenario, self._features = cluster.clients, cluster.scenario, cluster.scenario.features
        self._instances = cluster.instances()
        self._promotable = [CLONED] * self._features.promotable + [BUNDLED] * self._features.bundle
        self._live = (MIGRANT, LAUNCHER) if self._features.migration else ()

    def kinds(self) -> list[str]:
        """Return the applicable kinds of request, each repeated according to its weight."""
        kinds = ["cleanup", "refresh", "reload", "move", "standby", "restart_in_maintenance"]
        kinds += ["change", "rename", "delete"] if layout.current_id(self._cib, MOVABLE) else ["create"]
        kinds += ["fence"] * self._scenario.fencing + ["move_connection"] * bool(self._scenario.remotes)
        kinds += ["resize", "resize", "switchover", "refresh"] * len(self._promotable)
        return kinds + ["rename_bundle"] * self._features.bundle + ["migrate"] * 3 * self._features.migration

    def protected(self, procedure: Procedure) -> tuple[set[Instance], set[str]]:
        """Return the instances and nodes that a procedure must not interrupt."""
        ended = set(procedure.interrupts)
        ended |= {(node, promotion_of(name)) for node, name in ended}.intersection(self._instances)
        ended.update(self._named(*(each for _, name in ended for each in layout.DEPENDENTS.get(name, ()))))
        ended.update(self._named(*self._scenario.fence_devices))  # a device serves no client
        lost = {procedure.loses, *(GUEST for _, name in ended if name == LAUNCHER)}
        return set(self._instances) - ended, set(self._cluster.all_machines) - lost

    # -- requests that interrupt nothing ---------------------------------------------------------------------------

    def cleanup(self) -> Procedure:
        """`crm resource cleanup`, of one resource or of all."""
        name = self._any_resource()
        return Procedure(f"cleanup {name}", [partial(self._clients.ask, lambda number: CleanupResource(number, name))])

    def refresh(self) -> Procedure:
        """`crm resource refresh`, then a cleanup of the history that its probes leave."""
        name, node = self._any_resource(), self._rng.choice(("", self._any_host()))
        steps: list[Step] = [partial(self._clients.refresh, name, node), self._clients.cleanup]
        return Procedure(f"refresh {name or 'all'} on {node or 'all nodes'}, cleanup", steps)

    def reload(self) -> Procedure:
        """`heartbeat reload` on every member."""
        return Procedure("reload", [self._node_list.reload])

    def join(self) -> Procedure:
        """`crm cluster join` of the last member."""
        node = self._scenario.nodes[-1]
        xml = f'<node id="{node}" uname="{node}">{bundles.scores(node)}</node>'
        give_vote = self._apply(Request("modify", "nodes", xml=xml.encode(), allow_create=True))
        return Procedure(f"join {node}", [self._node_list.join, give_vote])

    def restart_in_maintenance(self) -> Procedure:
        """Restart the cluster software of one node under its running services."""
        machine, maintenance = self._cluster.all_machines[self._any_host()], self._clients.set_maintenance
        steps: list[Step] = [partial(maintenance, on=True), machine.stop_messaging, machine.start_messaging]
        return Procedure(f"restart {machine.name} in maintenance", [*steps, partial(maintenance, on=False)])

    def move_connection(self) -> Procedure:
        """`crm resource move` of a remote node's connection, or of the resource that runs a guest node."""
        name, member = self._rng.choice(self._scenario.remotes), self._rng.choice(self._scenario.nodes)
        name = LAUNCHER if name == GUEST else name
        cold = [each for each in self._named(name) if each[0] != member and name not in self._live]
        return Procedure(f"move {name} to {member}", [partial(self._clients.prefer, name, member)], cold)

    def migrate(self) -> Procedure:
        """Move a virtual machine live. The connections of its hosts may move at about the same time."""
        rng, world = self._rng, self._cluster.world
        sources = [node for node, _ in self._named(MIGRANT)][:1]
        target = rng.choice([each for each in layout.hosts(self._scenario) if each not in sources])
        moves = [(MIGRANT, target)]
        for remote in (self._cluster.remotes.get(each) for each in (*sources, target)):
            if remote is not None and rng.random() < 0.7:
                others = [each for each in self._scenario.nodes if each != remote.owner]
                moves.append((remote.name, rng.choice(others)))

        def move() -> None:
            if len(moves) > 1:  # over slow links the steps of the moves interleave
                self._cluster.tempo.link = (20, 60)
                world.after(2_000, partial(setattr, self._cluster.tempo, "link", Tempo().link))
            spread_ms = rng.choice((100, 100, 1_000))
            for name, node in moves:
                world.after(rng.randint(0, spread_ms), partial(self._clients.prefer, name, node))

        return Procedure(", ".join(f"move {name} to {node}" for name, node in moves), [move])

    def create(self) -> Procedure:
        """Add the deleted resource to its group again."""
        xml = f'<group id="{GROUP}">{movable("1")}</group>'
        absent = Request(op="query", xpath=f"//group[@id='{GROUP}'][count(primitive)=1]", no_children=True)
        return Procedure(f"create {MOVABLE}", [self._apply(absent, Request("modify", "resources", xml=xml.encode()))])

    # -- requests that interrupt some instances --------------------------------------------------------------------

    def move(self) -> Procedure:
        """`crm resource move` of the group."""
        node = self._any_host()
        moved = [each for each in self._named("ip") if each[0] != node]
        return Procedure(f"move {GROUP} to {node}", [partial(self._clients.prefer, GROUP, node)], moved)

    def standby(self) -> Procedure:
        """`crm node standby`, then `online`."""
        node = self._rng.choice(list(self._cluster.all_machines))
        steps = [partial(self._clients.set_standby, node, on=on) for on in (True, False)]
        return Procedure(f"standby {node}", steps, [each for each in self._on(node) if each[1] not in self._live])

    def fence(self) -> Procedure:
        """`crm node fence`."""
        node = self._any_host()
        asked = self._rng.choice([each for each in self._cluster.machines.values() if each.name != node])
        step = partial(self._clients.ask, lambda number: Fence(number, node, "reboot"), at=asked)
        interrupts = self._instances if self._quorum_needs(node) else [*self._on(node), *self._displaced_by(node)]
        return Procedure(f"fence {node}", [step] * self._cluster.all_machines[node].powered, interrupts, node)

    def switchover(self) -> Procedure:
        """Give the host of an unpromoted instance the best promotion score."""
        name = self._rng.choice(self._promotable)
        promoted = self._named(promotion_of(name))
        others = [node for node, _ in self._named(name) if (node, promotion_of(name)) not in promoted][:1]
        steps = [self._score(node, name, self._cluster.world.now) for node in others]
        return Procedure(f"promote {name} on {others}", steps, promoted)

    def change(self) -> Procedure:
        """Change a parameter of a running resource."""
        place = self._rng.randint(2, 9)
        request = Request("modify", "resources", xml=f'<nvpair id="{MOVABLE}-place" value="{place}"/>'.encode())
        return Procedure(f"set place={place}", [self._apply(request)], self._named(MOVABLE, RENAMED + MOVABLE))

    def delete(self) -> Procedure:
        """Delete a running member of the group."""
        name = layout.current_id(self._cib, MOVABLE)
        self._cluster.invariants.isolation.untie(name)
        request = Request(op="delete", xpath=f"//primitive[@id='{name}']")
        return Procedure(f"delete {name}", [self._apply(request)], self._named(name))

    def resize(self) -> Procedure:
        """Change `clone-max` or `replicas` from two to one, or back."""
        name = self._rng.choice(self._promotable)
        size = 3 - layout.copies(self._cib, name)
        if name == BUNDLED:
            request = Request("modify", xpath="//podman", xml=f'<podman replicas="{size}"/>'.encode())
            removed = layout.replica(layout.current_id(self._cib, BUNDLE), 1)
            self._cluster.invariants.isolation.untie(*removed)
            ended = self._named(*removed)
        else:
            request = Request("modify", "resources", xml=f'<nvpair id="{CLONE}-clone-max" value="{size}"/>'.encode())
            ended = [each for each in self._named(name) if (each[0], promotion_of(name)) not in self._instances]
        if size == 2:  # the new instance is to be promoted if its host has a better score than the primary's
            best = max(self._score_of(node, name) for node in layout.hosts(self._scenario))
            ended = [each for each in self._named(promotion_of(name)) if self._score_of(each[0], name) < best]
        return Procedure(f"run {size} instances of {name}", [self._apply(request)], ended)

    def rename(self) -> Procedure:
        """Rename a running member of the group, as `cibadmin` permits."""
        name = layout.current_id(self._cib, MOVABLE)
        return self._renaming(name, [name])

    def rename_bundle(self) -> Procedure:
        """Rename the running bundle. The resource inside keeps its name and its data."""
        name = layout.current_id(self._cib, BUNDLE)
        return self._renaming(name, [*layout.replica(name, 0), *layout.replica(name, 1)])

    # -- a single fault that must spare the remote nodes -----------------------------------------------------------

    def lose_owner(self) -> Procedure:
        """Inflict one fault on a connecting member, while other members with quorum reach every remote node."""
        kinds = ("owner_dies", "dc_dies", "owners_controller_dies", "owners_controller_stalls", "owner_stops")
        kind = self._rng.choice((*kinds, "owner_split_off", "cut_from_owner", "cut_from_some"))
        on_members = [each for each in self._instances if each[0] in self._scenario.nodes]
        step = partial(self._cluster.inflict, kind)
        return Procedure(kind, [step], on_members, invariant=Invariant.CONNECTION_FAILOVER)

    # ----------------------------------------------------------------------------------------------------------------

    def _displaced_by(self, node: str) -> list[Instance]:
        """Return the unpromoted instances that a returning primary may displace, because its score exceeds stickiness.

        Its replacement may have been promoted meanwhile. The scheduler then keeps that one, and stops the other.
        """
        is_primary = (node, promotion_of(CLONED)) in self._instances
        return self._named(CLONED) if is_primary and self._score_of(node, CLONED) > layout.STICKINESS else []

    def _quorum_needs(self, node: str) -> bool:
        """Return whether the node is the `auto_tie_breaker` of two, so that the other has no quorum without it."""
        conf, nodes = self._scenario.corosync, self._scenario.nodes
        if conf is None or not conf.auto_tie_breaker or len(nodes) != 2:
            return False
        return node == nodes[conf.node_ids.index(min(conf.node_ids))]

    def _renaming(self, old: str, parts: list[str]) -> Procedure:
        new = old.removeprefix(RENAMED) if old.startswith(RENAMED) else RENAMED + old
        self._cluster.invariants.isolation.untie(*parts)
        requests = [
            Request("replace", section, xml=serialise(element).replace(f'"{old}"'.encode(), f'"{new}"'.encode()))
            for section in ("resources", "constraints")
            for element in self._cib.root.iterfind(f"configuration/{section}")
        ]
        return Procedure(f"rename {old} to {new}", [self._apply(*requests)], self._named(*parts))

    def _apply(self, *requests: Request) -> Step:
        return partial(self._clients.apply, *requests)

    def _score(self, node: str, name: str, score: int) -> Step:
        return partial(self._clients.set_attribute, node, promotion_score_name(name), str(score))

    def _score_of(self, node: str, name: str) -> int:
        path = f"configuration/nodes/node[@uname='{node}']/*/nvpair[@name='{promotion_score_name(name)}']"
        return next((int(pair.get("value", "")) for pair in self._cib.root.iterfind(path)), 0)

    def _named(self, *names: str) -> list[Instance]:
        return [(node, name) for node, name in self._instances if name in names or inner_name(name)[0] in names]

    def _on(self, node: str) -> list[Instance]:
        return [each for each in self._instances if each[0] == node]

    def _any_host(self) -> str:
        return self._rng.choice(layout.hosts(self._scenario))

    def _any_resource(self) -> str:
        """Return the id of a resource, or an empty string for all."""
        ids = [each.get("id", "") for each in self._cib.root.iterfind("configuration/resources/*")]
        return self._rng.choice(["", "", *ids, *(each for each in ids if each.endswith((CLONE, BUNDLE)))])
