"""Incremental scheduler runs match full runs under a placement strategy.

The generated clusters have resources that can be skipped, and roughly the capacity that they need.
"""

from __future__ import annotations

from random import Random

import pytest
from lxml import etree

from bench.generated import mixed
from cib.document import Document
from cib.errors import CibError
from manage.state.simulation.status_updates import write_changes
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.scheduler import schedule
from pengine.simulation.graph_execution import simulate
from pengine.unpack import LiveDocument, unpack
from tests.differential.generate import generate
from tests.property.pengine.clones import add_clones
from tests.property.pengine.test_incremental import NOW, versioned
from tests.property.pengine.test_settled_resources import calm, decision, disturb
from tests.property.pengine.test_successive import move_node, patch_to, told
from tests.seeds import try_seeds

CLUSTERS = 40
STEPS = 12


def put(element, tag, **values):
    holder = etree.SubElement(element, tag, id=f"room-{element.get('id', element.tag)}-{len(element)}")
    for name, value in values.items():
        etree.SubElement(holder, "nvpair", id=f"{holder.get('id')}-{name}", name=name, value=str(value))
    return holder


def large(chance: Random) -> Document:
    """In small, with more ties and preferences."""
    document = versioned(mixed(chance.randint(2, 4), chance.randint(6, 20), fencing=chance.random() < 0.7).encode())
    root = document.root
    root.find(".//nvpair[@name='resource-stickiness']").set("value", chance.choice(("0", "1", "100", "1000", "1000")))
    names = [each.get("id") for each in root.iterfind("configuration/resources/*")]
    nodes = [each.get("uname") for each in root.iterfind("configuration/nodes/node")]
    constraints = root.find("configuration/constraints")
    every = root.xpath("configuration/resources//*[self::primitive or self::group][not(ancestor::clone)]/@id")
    for number in range(chance.randrange(5)):
        one, other = chance.sample(every, 2)
        etree.SubElement(
            constraints, "rsc_colocation", {"id": f"with{number}", "rsc": one, "with-rsc": other, "score": "INFINITY"}
        )
    for number in range(chance.randrange(6)):
        score = chance.choice(("1", "100", "1000", "2000", "INFINITY", "-INFINITY"))
        etree.SubElement(
            constraints,
            "rsc_location",
            id=f"at{number}",
            rsc=chance.choice(names),
            node=chance.choice(nodes),
            score=score,
        )
    for each in root.findall("configuration/resources/*"):
        if chance.randrange(6) == 0:
            each.insert(0, put(each, "meta_attributes", **chance.choice(({"priority": 5}, {"allow-migrate": "true"}))))
    return document


def with_room(seed: int, chance: Random) -> Document:
    if seed % 3:
        document = large(chance)
    else:
        document = versioned(generate(seed, basic=seed % 2 == 0))
        add_clones(document, chance)
        calm(document, fencing=chance.random() < 0.5)
    root = document.root
    strategy = chance.choice(("utilization", "balanced", "minimal"))
    put(root.find("configuration/crm_config"), "cluster_property_set", **{"placement-strategy": strategy})
    nodes, needed = root.findall("configuration/nodes/node"), 0
    for each in root.findall("configuration/resources//primitive"):
        if chance.randrange(5):
            memory = chance.randrange(4) if chance.randrange(200) else -2
            put(each, "utilization", memory=memory, **({"cpu": 1} if chance.randrange(3) == 0 else {}))
            needed += memory * (len(nodes) if each.xpath("ancestor::clone") else 1)
    for each in nodes:
        put(
            each,
            "utilization",
            memory=int(needed / len(nodes) * chance.choice((1, 1.3, 1.6, 3))),
            cpu=chance.choice((4, 30, 30)),
        )
    return document


def follow(seed: int) -> int:
    """Compare the decisions about a random cluster while it lives; return how many resources were left out."""
    chance = Random(seed)
    document = with_room(seed, chance)
    live, decisions, shorter = LiveDocument(Document.from_bytes(document.to_bytes())), IncrementalScheduler(), 0
    for number in range(STEPS):
        try:
            state = unpack(Document.from_bytes(document.to_bytes()))
            whole = schedule(state, NOW, complete=True)
        except CibError:
            return shorter
        assert decision(schedule(state, NOW)) == decision(whole), f"seed {seed}, step {number}"
        outcome = decisions.decide(live.state(), NOW)
        shorter += len(whole.cluster.by_id) - len(outcome.cluster.by_id)
        names = outcome.placements.keys()
        assert told(outcome, names) == told(whole, names), f"seed {seed}, step {number}"
        assert [each.utilization.get("memory", 0) for each in outcome.cluster.nodes] == [
            each.utilization.get("memory", 0) for each in whole.cluster.nodes
        ], f"seed {seed}, step {number}"
        after = document.copy()
        if number % 3 != 2:
            write_changes(after.root, simulate(whole.cluster, whole.graph).changes)
        elif chance.randrange(4):
            move_node(after, chance)
        else:
            disturb(after, chance, number)
        try:
            live.update(patch_to(document, after))
        except CibError:
            return shorter
        document = after
    return shorter


@pytest.mark.long(
    seconds=25,
    watches=("pengine/incremental", "pengine/working_set/skipped_resources.py", "pengine/placement/utilization.py"),
)
def test_incremental_run_with_utilization_matches_a_full_run() -> None:
    follow(136)  # an instance that leaves had its promotion score as the priority of its stop
    assert try_seeds(follow, CLUSTERS) > 10 * CLUSTERS
