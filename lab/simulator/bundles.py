"""Bundles and clones in seeds with remote nodes: their configuration, and what has to run in the end."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from cib.values.attribute_names import promotion_score_name
from lrmd.messages import inner_name, outer_name

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from lab.simulator.machine import SimulatedMachine

COPIES = 2
CLONED = ("agent", "store")
"""They run on the remote nodes; the second is promotable."""
ON_REMOTES = (*CLONED, "shop-podman-0", "shop-podman-1", outer_name("cart", "shop-0"), outer_name("cart", "shop-1"))
"""By the executors' names, what runs on no member."""
CONTAINERS = (*ON_REMOTES[2:4], "base-podman-0", "base-podman-1", "plain-podman-0")
INSIDE = (*ON_REMOTES[4:], outer_name("pg", "base-0"), outer_name("pg", "base-1"))
PROMOTABLE = ("store", "pg")
BUNDLES = ("shop", "base", "plain")
ALL = (*CLONED, *CONTAINERS, *INSIDE, "plain-ip-192.0.2.1")


def resources(primitive: Callable[[str, str, str], str]) -> str:
    """Two clones, a bundle with a service, one with a promotable service, and one with an address alone."""

    def promotable(name: str) -> str:
        watched = f'<op id="{name}-promoted" name="monitor" interval="3s" timeout="3s" role="Promoted"/>'
        changes = (f'<op id="{name}-{op}" name="{op}" interval="0" timeout="5s"/>' for op in ("promote", "demote"))
        return primitive(name, "", watched + "".join(changes))

    copies: dict[str, object] = {"clone-max": COPIES}
    return (
        f'<clone id="agents">{meta("agents", copies)}{primitive("agent", "", "")}</clone>'
        f'<clone id="stores">{meta("stores", copies | {"promotable": "true"})}{promotable("store")}</clone>'
        f'<bundle id="shop"><podman image="shop" replicas="{COPIES}"/>{primitive("cart", "", "")}</bundle>'
        f'<bundle id="base">{meta("base", {"container-attribute-target": "host"})}'
        f'<podman image="base" replicas="{COPIES}" promoted-max="1"/>{promotable("pg")}</bundle>'
        '<bundle id="plain"><podman image="plain"/><network ip-range-start="192.0.2.1"/></bundle>'
    )


def meta(name: str, values: dict[str, object]) -> str:
    """Return the meta attributes of a resource."""
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in values.items())
    return f'<meta_attributes id="{name}-meta">{pairs}</meta_attributes>'


def constraints(members: Iterable[str]) -> str:
    """Where they may not be, and what waits for a promotion."""
    bans = (
        f'<rsc_location id="{name}-{node}" rsc="{name}" node="{node}" score="-INFINITY"/>'
        for name in ("agents", "stores", "shop")
        for node in members
    )
    order = '<rsc_order id="base-then-plain" first="base" first-action="promote" then="plain" then-action="start"/>'
    return "".join((*bans, order))


def scores(node: str) -> str:
    """The attributes by which a node may have a promoted instance."""
    pairs = (f'<nvpair id="{node}-{name}" name="{promotion_score_name(name)}" value="10"/>' for name in PROMOTABLE)
    return f'<instance_attributes id="nodes-{node}">{"".join(pairs)}</instance_attributes>'


def missing(machines: Iterable[SimulatedMachine]) -> str:
    """What is not active as often as it should be; empty where all is."""
    active, promoted = Counter[str](), Counter[str]()
    for machine in machines:
        active.update(machine.resources.active.keys())
        promoted.update(inner_name(name)[0] for name in machine.resources.promoted)
    wrong = [
        f"{name} is active {active[name]} times" for name in ALL if active[name] != (COPIES if name in CLONED else 1)
    ]
    wrong += [f"{name} is promoted {promoted[name]} times" for name in PROMOTABLE if promoted[name] != 1]
    return ", ".join(wrong)


def places(machines: Iterable[SimulatedMachine]) -> set[tuple[str, str]]:
    """Resource and node of all that is active of them, by the names of the CIB."""
    found = (
        (inner_name(name), machine.name) for machine in machines for name in ALL if name in machine.resources.active
    )
    return {(resource, inside or host) for (resource, inside), host in found}
