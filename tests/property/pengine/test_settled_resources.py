"""Skipping settled resources does not change the transition."""

from __future__ import annotations

from random import Random

import pytest
from lxml import etree

from cib.document import Document
from cib.errors import CibError
from manage.state.simulation.status_updates import write_changes
from pengine.graph import Graph, Synapse
from pengine.scheduler import Outcome, schedule
from pengine.simulation.graph_execution import simulate
from pengine.unpack import unpack
from tests.differential.generate import generate
from tests.property.pengine.clones import add_clones
from tests.property.pengine.edits import Editor
from tests.property.pengine.test_incremental import NOW, versioned
from tests.seeds import BULK, try_seeds

CLUSTERS = 2000 if BULK else 60
STEPS = 8


def synapses(graph: Graph) -> list[tuple[object, ...]]:
    """What a graph asks for; actions are numbered anew, since there are fewer where much is left out."""
    numbers = sorted({action.id for synapse in graph.synapses for action in synapse.actions})
    numbers += sorted({number for synapse in graph.synapses for number in synapse.inputs} - set(numbers))
    places = {number: place for place, number in enumerate(numbers)}
    # The `load_stopped` pseudo-actions are independent of each other, and any resource may be the first to need one.
    loads = [synapse for synapse in graph.synapses if synapse.actions[0].task_key.startswith("load_stopped_")]
    by_name = dict(zip(map(id, loads), sorted(loads, key=lambda synapse: synapse.actions[0].task_key), strict=True))
    places |= {by_name[id(synapse)].actions[0].id: places[synapse.actions[0].id] for synapse in loads}
    return [_plain(by_name.get(id(synapse), synapse), places) for synapse in graph.synapses]


def _plain(synapse: Synapse, places: dict[int, int]) -> tuple[object, ...]:
    (action,) = synapse.actions
    fields = {name: getattr(action, name) for name in action.__struct_fields__ if name != "id"}
    return places[action.id], synapse.priority, [places[number] for number in synapse.inputs], fields


def decision(outcome: Outcome) -> dict[str, object]:
    """All that a decision says."""
    places = [
        (item.resource, item.current, item.role, item.node, item.next_role) for item in outcome.placements.values()
    ]
    return {
        "graph": synapses(outcome.graph),
        "recheck": outcome.graph.recheck_at,
        "notes": outcome.notes,
        "plans": outcome.plans,
        "placements": places,
        "scores": outcome.scores,
    }


def calm(document: Document, *, fencing: bool) -> None:
    """Take away what keeps anything from resting: no quorum, nodes that are gone, and fencing without a device."""
    root = document.root
    root.set("have-quorum", "1")
    for state in root.iterfind("status/node_state"):
        state.attrib.update(MEMBER)
    for pair in list(root.iterfind("configuration/crm_config//nvpair")):
        parent = pair.getparent()
        if pair.get("name") in _NEVER_CALM and parent is not None:
            parent.remove(pair)
    if fencing:
        section = root.find("configuration/resources")
        device = {"id": "calm-device", "class": "stonith", "type": "fence_dummy"}
    else:
        section = root.find("configuration/crm_config")
        device = {}
    if section is not None and device:
        etree.SubElement(section, "primitive", device)
    elif section is not None:
        options = etree.SubElement(section, "cluster_property_set", {"id": "calm", "score": "1000"})
        etree.SubElement(options, "nvpair", {"id": "calm-fencing", "name": "stonith-enabled", "value": "false"})


_NEVER_CALM = ("fencing-enabled", "stonith-enabled", "stop-all-resources", "maintenance-mode", "placement-strategy")
MEMBER = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
LEFT = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"}
LOST = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "member"}


def disturb(document: Document, chance: Random, number: int) -> None:
    """Let something happen: a node comes or goes, an operation ends somehow, somebody changes the configuration."""
    states = list(document.root.iterfind("status/node_state"))
    if states and chance.randrange(4) == 0:
        chance.choice(states).attrib.update(chance.choice((MEMBER, LEFT, LOST, LOST)))
        return
    editor = Editor(document.root, chance, number)
    if chance.randrange(100) < 65:
        editor.edit_status()
    else:
        editor.edit_configuration()


def cluster(seed: int) -> Document:
    """A random cluster; of an odd seed it has clones on all nodes, which lose instances and get others."""
    document = versioned(generate(seed, basic=seed % 3 == 0))
    if seed % 2:
        add_clones(document, Random(seed))
    return document


def settle(document: Document, seed: int) -> int:
    """Let a random cluster come to rest, disturb it a little again and again; return how much rested in all."""
    chance = Random(seed)
    rested = 0
    if seed % 4:
        calm(document, fencing=seed % 4 == 1)
    for number in range(STEPS):
        try:
            state = unpack(Document.from_bytes(document.to_bytes()))
            whole = schedule(state, NOW, complete=True)
        except CibError:
            return rested
        short = schedule(state, NOW)
        rested += sum(resource.work.settled for resource in short.cluster.by_id.values())
        assert decision(short) == decision(whole), f"seed {seed}, step {number}"
        simulation = simulate(short.cluster, short.graph)
        write_changes(document.root, simulation.changes)
        if number % 2:
            for _ in range(chance.choice((1, 1, 2))):
                disturb(document, chance, number)
    return rested


@pytest.mark.parametrize("seed", [10063, 100219, 101317, 201256])
def test_regression_clusters(seed: int) -> None:
    """A guest to be fenced with its host; an instance on a node that is off; cleaning up after a stop; a node that is
    joining and can not be told anything yet."""
    settle(versioned(generate(seed, basic=seed % 3 == 0)), seed)


def test_an_instance_that_stays_promoted_could_be_demoted() -> None:
    """Whether a clone's demotions are possible is judged by all its instances, also by those that rest."""
    settle(cluster(9000787), 9000787)


def test_a_settled_unpromoted_group_lets_its_clone_complete_a_demotion() -> None:
    settle(cluster(640049411), 640049411)


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_skipping_settled_resources_matches_a_full_run() -> None:
    assert try_seeds(lambda seed: settle(cluster(seed), seed), CLUSTERS) > CLUSTERS * 3
