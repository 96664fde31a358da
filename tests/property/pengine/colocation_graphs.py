"""Generates clusters whose resources form chains, trees and loops of colocations."""

from random import Random

from lxml import etree

from bench.generated import SITUATIONS, mixed

_SCORES = ("INFINITY", "-INFINITY", "1", "-1", "100", "-1500", "400000", "-400000", "999999", "-999999")
_META = (("target-role", "Stopped"), ("critical", "false"), ("is-managed", "false"), ("priority", "5"))
_CHAINED = (
    *["primitive/@id | group/@id"] * 5,
    "primitive/@id | group/primitive[2]/@id",
    "primitive/@id | group/@id | group/primitive/@id",
    "*/@id",
)


def colocated_cluster(seed: int) -> bytes:
    """Return a CIB whose scores saturate and conflict, sometimes with clones, remote nodes and bundles."""
    chance = Random(seed)
    root = etree.fromstring(mixed(chance.randint(2, 4), chance.randint(6, 20), chance.choice(SITUATIONS)))
    nodes, resources, constraints = (root.find(f"configuration/{tag}") for tag in ("nodes", "resources", "constraints"))
    constraints.clear()
    for node in nodes:
        _set(node, "instance_attributes", "rack", chance.choice("ab"))
    places = [node.get("uname") for node in nodes]
    for each in resources.findall("primitive") + resources.findall("group"):
        if chance.random() < 0.15:
            _set(each, "meta_attributes", *chance.choice(_META))
    if chance.random() < 0.3:
        places += _add_remote_nodes(resources)
    if chance.random() < 0.1:
        _set(resources[1], "meta_attributes", "container-attribute-target", "host")
    names = resources.xpath(chance.choice(_CHAINED))
    chance.shuffle(names)

    def add(tag: str, **attributes: str) -> None:
        named = {name.replace("_", "-"): value for name, value in attributes.items()}
        etree.SubElement(constraints, tag, id=f"k{len(constraints)}", **named)

    usual, variety = chance.choice(("INFINITY", chance.choice(_SCORES))), chance.choice((0, 0.1, 0.5))
    pairs = [(name, names[max(0, at - chance.choice((0, 0, 0, 2)))]) for at, name in enumerate(names[1:])]
    for dependent, primary in pairs + [chance.sample(names, 2) for _ in range(chance.choice((0, 0, 0, 0, 1, 3)))]:
        score = chance.choice(_SCORES) if chance.random() < variety else usual
        attribute = "rack" if chance.random() < variety else "#uname"
        add("rsc_colocation", rsc=dependent, with_rsc=primary, score=score, node_attribute=attribute)
    for _ in range(chance.choice((0, 3, 10, 30))):
        add("rsc_location", rsc=chance.choice(names), node=chance.choice(places), score=chance.choice(_SCORES))
    return etree.tostring(root)


def _add_remote_nodes(resources: etree._Element) -> list[str]:
    _set(resources[0], "meta_attributes", "remote-node", "guest")
    for xml in (
        '<primitive id="far1" class="ocf" provider="pacemaker" type="remote"/>',
        '<primitive id="far2" class="ocf" provider="pacemaker" type="remote"/>',
        '<bundle id="b"><podman image="i" replicas="2"/><network control-port="3122"/>'
        '<primitive id="inside" class="ocf" provider="pacemaker" type="Dummy"/></bundle>',
    ):
        resources.append(etree.fromstring(xml))
    return ["guest", "far1", "far2"]


def _set(owner: etree._Element, tag: str, name: str, value: str) -> None:
    identifier = f"{owner.get('id')}-{name}"
    etree.SubElement(etree.SubElement(owner, tag, id=f"s{identifier}"), "nvpair", id=identifier, name=name, value=value)
