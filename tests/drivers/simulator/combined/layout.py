"""The configuration of a combined seed, and the instances that must be active under it.

Each feature adds as few resources as possible, because the cost of a fault grows with the size of the CIB.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from cib.document import Document
from lab.simulator import bundles
from lab.simulator.bundles import BUNDLED, CLONED
from lab.simulator.checks.resources import promotion_of
from lab.simulator.scenario import GUEST, LAUNCHER, MOVABLE, Scenario, connection, document, movable, primitive
from lrmd.messages import outer_name

GROUP, MIGRANT = "service", "guest"
CLONE, BUNDLE = "stores", "base"
RENAMED = "new-"
"""A rename adds this prefix to an id, or removes it."""
DEPENDENTS = {
    "ip": (MOVABLE, RENAMED + MOVABLE),
    promotion_of(CLONED): ("vip",),
    promotion_of(BUNDLED): ("front",),
    LAUNCHER: ("cinder",),
}
"""The resources that must stop when a resource or a promoted role does."""
HOMES = {"nova": "r1", "cinder": GUEST}
"""The services that prefer a remote or guest node. They may run elsewhere, so that a double start is possible."""
STICKINESS = 100


def hosts(scenario: Scenario) -> list[str]:
    """Return the nodes that may run any service."""
    return [name for name in (*scenario.nodes, *scenario.remotes) if name != GUEST]


def configuration(scenario: Scenario) -> bytes:
    """Return the first cib.xml."""
    features = scenario.features
    assert features is not None
    tops = {GROUP: f'<group id="{GROUP}">{primitive("ip")}{movable("1")}</group>'}
    tops |= {name: primitive(name) for name in scenario.services[2:]}
    constraints = [_location(name, home, "1000") for name, home in HOMES.items() if name in tops]
    notify = {"notify": "true"} if features.notify else {}
    if features.migration:
        tops[MIGRANT] = _machine(MIGRANT, {"allow-migrate": "true"})
    if features.promotable:
        meta = bundles.meta(CLONE, {"clone-max": 2, "promotable": "true", **notify})
        tops[CLONE] = f'<clone id="{CLONE}">{meta}{_promotable(CLONED)}</clone>'
        constraints += (
            _after_promotion(CLONE, "vip"),
            f'<rsc_colocation id="vip-with" rsc="vip" with-rsc="{CLONE}" with-rsc-role="Promoted" score="INFINITY"/>',
        )
    if features.bundle:
        tops[BUNDLE] = (
            f'<bundle id="{BUNDLE}">{bundles.meta(BUNDLE, {"container-attribute-target": "host", **notify})}'
            f'<podman image="base" replicas="2" promoted-max="1"/>{_promotable(BUNDLED)}</bundle>'
        )
        constraints.append(_after_promotion(BUNDLE, "front"))
    if GUEST in scenario.remotes:
        constraints += (_location(name, GUEST, "-INFINITY") for name in tops if HOMES.get(name) != GUEST)
        live = str(features.migration).lower()
        tops[LAUNCHER] = _machine(LAUNCHER, {"remote-node": GUEST, "allow-migrate": live, "remote-allow-migrate": live})
    tops |= {name: connection(name) for name in scenario.remotes if name != GUEST}
    nodes = "".join(
        f'<node id="{name}" uname="{name}" type="{"member" if name in scenario.nodes else "remote"}">'
        f"{bundles.scores(name) if features.bundle or features.promotable else ''}</node>"
        for name in hosts(scenario)
        if not (features.join and name == scenario.nodes[-1])
    )
    return document(scenario, nodes, "".join(tops.values()), "".join(constraints), STICKINESS)


def expected(cib: Document) -> Counter[str]:
    """Return how often each resource and promoted role must be active, under the executors' names."""
    found: Counter[str] = Counter()
    for top in cib.root.iterfind("configuration/resources/*"):
        if top.tag == "clone":
            found.update({CLONED: copies(cib, CLONED), promotion_of(CLONED): 1})
        elif top.tag == "bundle":
            found[promotion_of(BUNDLED)] = 1
            for number in range(copies(cib, BUNDLED)):
                found.update(replica(top.get("id", ""), number))
        else:
            found.update(each.get("id", "") for each in top.iter("primitive") if each.get("type") != "remote")
    return found


_SIZES = {CLONED: ("nvpair[@name='clone-max']", "value"), BUNDLED: ("podman", "replicas")}
"""The element and the attribute that hold the number of instances."""


def copies(cib: Document, name: str) -> int:
    """Return the configured number of instances of `CLONED` or `BUNDLED`."""
    path, attribute = _SIZES[name]
    return int(next(cib.root.iterfind(f"configuration/resources//{path}")).get(attribute, ""))


def current_id(cib: Document, name: str) -> str:
    """Return the id that a resource has after any renames, or an empty string if it was deleted."""
    ids = (name, RENAMED + name)
    return next((each for each in ids if cib.root.find(f"configuration/resources//*[@id='{each}']") is not None), "")


def replica(bundle: str, number: int) -> tuple[str, str]:
    """Return the executor's names of a replica's container and of the instance inside."""
    return f"{bundle}-podman-{number}", outer_name(BUNDLED, f"{bundle}-{number}")


def _location(name: str, node: str, score: str) -> str:
    return f'<rsc_location id="{name}-{node}" rsc="{name}" node="{node}" score="{score}"/>'


def _after_promotion(first: str, then: str) -> str:
    return f'<rsc_order id="{then}-after" first="{first}" first-action="promote" then="{then}" then-action="start"/>'


def _machine(name: str, meta: dict[str, object]) -> str:
    return primitive(name, bundles.meta(name, meta), _timeouts(name, ("migrate_to", "migrate_from"), "15s"))


def _promotable(name: str) -> str:
    monitor = f'<op id="{name}-promoted" name="monitor" interval="3s" timeout="3s" role="Promoted"/>'
    return primitive(name, "", monitor + _timeouts(name, ("promote", "demote"), "5s"))


def _timeouts(name: str, actions: Iterable[str], timeout: str) -> str:
    return "".join(f'<op id="{name}-{each}" name="{each}" interval="0" timeout="{timeout}"/>' for each in actions)
