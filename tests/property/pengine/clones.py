"""Generates clones typical of large clusters for random scheduler inputs."""

from __future__ import annotations

from random import Random

from lxml import etree

from cib.document import Document


def add_clones(document: Document, chance: Random) -> None:
    """Add what most large clusters have: clones with an instance on every node, tied to nothing."""
    section = document.root.find("configuration/resources")
    assert section is not None
    for number in range(chance.randint(1, 4)):
        clone = etree.SubElement(section, "clone", {"id": f"spread{number}"})
        if chance.randrange(2) == 0:
            name, value = chance.choice(_CLONE_SETTINGS)
            _set(clone, f"spread{number}-meta", name, value)
            if name == "promotable":
                _prefer_promoted(document, number, chance)
                if chance.randrange(4) == 0:
                    _set(clone, f"spread{number}-more", "promoted-max", "2")
        parent, members = clone, 1
        if chance.randrange(4) == 0:
            parent, members = etree.SubElement(clone, "group", {"id": f"spread{number}-group"}), 2
        for member in range(members):
            name = f"everywhere{number}-{member}"
            primitive = {"id": name, "class": "ocf", "provider": "pacemaker", "type": "Stateful"}
            element = etree.SubElement(parent, "primitive", primitive)
            if chance.randrange(3):
                operations = etree.SubElement(element, "operations")
                monitor = {"id": f"{name}-monitor", "name": "monitor", "interval": "10s"}
                etree.SubElement(operations, "op", monitor)
                if chance.randrange(2):
                    etree.SubElement(operations, "op", monitor, id=f"{name}-role", interval="11s", role="Promoted")


_CLONE_SETTINGS = (
    ("promotable", "true"),
    ("promotable", "true"),
    ("promotable", "true"),
    ("promotable", "true"),
    ("ordered", "true"),
    ("notify", "true"),
    ("clone-max", "2"),
    ("interleave", "true"),
)


def _set(element: etree._Element, identifier: str, name: str, value: str, tag: str = "meta_attributes") -> None:
    attributes = etree.SubElement(element, tag, {"id": identifier})
    etree.SubElement(attributes, "nvpair", {"id": f"{identifier}-{name}", "name": name, "value": value})


def _prefer_promoted(document: Document, number: int, chance: Random) -> None:
    """Let a clone's instances be promoted on some nodes, rather there than here: by constraints or by their agents."""
    constraints = document.root.find("configuration/constraints")
    assert constraints is not None
    by_agents = chance.randrange(2)
    for node in document.root.iterfind("configuration/nodes/node"):
        if not chance.randrange(4):
            continue
        score, identifier = chance.choice(("50", "50", "7", "0")), f"spread{number}-{node.get('id')}"
        if by_agents:
            _set(node, identifier, f"master-everywhere{number}-0", score, "instance_attributes")
        else:
            place = {"node": str(node.get("uname")), "role": "Promoted", "score": score}
            etree.SubElement(constraints, "rsc_location", place, id=identifier, rsc=f"spread{number}")
