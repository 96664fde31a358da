"""Incremental scheduler runs give the same transitions as full runs."""

from __future__ import annotations

from collections.abc import Collection
from functools import partial
from random import Random

import pytest
from lxml import etree

from cib.document import Document
from cib.errors import CibError
from cib.patchset import Patch, diff
from cib.values.attribute_names import NOT_READY
from manage.state.simulation.status_updates import write_changes
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.scheduler import Outcome, schedule
from pengine.simulation.graph_execution import simulate
from pengine.unpack import LiveDocument, unpack
from tests.differential.generate import generate
from tests.property.pengine.clones import add_clones
from tests.property.pengine.test_incremental import NOW, versioned
from tests.property.pengine.test_settled_resources import LEFT, LOST, MEMBER, calm, disturb, synapses
from tests.seeds import BULK, try_seeds

CLUSTERS = 2000 if BULK else 60
STEPS = 12


def told(outcome: Outcome, names: Collection[str]) -> dict[str, object]:
    """What a decision says to those who carry it out, and where the resources with some names are."""
    return {
        "graph": synapses(outcome.graph),
        "recheck": outcome.graph.recheck_at,
        "notes": sorted(outcome.notes),
        "plans": sorted(outcome.plans),
        "placements": {
            name: (item.current, item.role, item.node, item.next_role)
            for name, item in outcome.placements.items()
            if name in names
        },
    }


def changed(document: Document, outcome: Outcome, chance: Random, number: int, cloned: bool) -> Document:
    """What becomes of a document: the decision is carried out, or something else happens."""
    after = document.copy()
    if number % 3 != 2 and not (cloned and number > 2 and chance.randrange(3) == 0):
        write_changes(after.root, simulate(outcome.cluster, outcome.graph).changes)
    elif cloned and chance.randrange(3):
        move_node(after, chance)
    else:
        disturb(after, chance, number)
    return after


def move_node(document: Document, chance: Random) -> None:
    """Let a node go or come, in one of the ways in which nodes do."""
    states = list(document.root.iterfind("status/node_state"))
    if not states:
        return
    state = chance.choice(states)
    way = chance.randrange(4)
    if way < 3:
        state.attrib.update((LOST, LEFT, MEMBER)[way])
        return
    node = document.root.find(f"configuration/nodes/node[@id='{state.get('id')}']")
    if node is not None and node.find("instance_attributes[@id='put-aside']") is None:
        attributes = etree.SubElement(node, "instance_attributes", {"id": "put-aside"})
        etree.SubElement(attributes, "nvpair", {"id": "put-aside-standby", "name": "standby", "value": "true"})


def list_as_not_ready(document: Document, chance: Random) -> None:
    """Give a node new entries in its attribute `not-ready`."""
    names = [each.get("id", "") for each in document.root.iterfind("configuration/resources/*")]
    if states := list(document.root.iterfind("status/node_state")):
        value = " ".join(name for name in names if chance.randrange(2))
        state = chance.choice(states)
        for tag in ("transient_attributes", "instance_attributes", "nvpair"):
            identifier = f"{state.get('id')}-{tag}"
            found = state.find(f"{tag}[@name='{NOT_READY}']" if tag == "nvpair" else tag)
            state = found if found is not None else etree.SubElement(state, tag, id=identifier)
        state.attrib.update({"name": NOT_READY, "value": value})


def patch_to(before: Document, after: Document) -> Patch:
    """The patch from one document to another, with the version that it leads to."""
    version = before.version
    for name, value in (("admin_epoch", 0), ("epoch", version.epoch + 1), ("num_updates", 0)):
        after.root.set(name, str(value))
    return Patch.from_xml(diff(before, after).to_xml())


def follow(seed: int, *, cloned: bool = False, unready: bool = False) -> int:
    """Compare the decisions about a random cluster while it lives; return how often something was left out.

    With `cloned` it has clones on all nodes, and nodes come and go more often. With `unready`, the nodes' readiness
    changes in every step.
    """
    chance = Random(seed)
    document = versioned(generate(seed, basic=cloned or seed % 2 == 0))
    if cloned:
        add_clones(document, chance)
    if seed % 5:
        calm(document, fencing=seed % 5 < 3)
    live, decisions = LiveDocument(Document.from_bytes(document.to_bytes())), IncrementalScheduler()
    now, shorter = NOW, 0
    for number in range(STEPS):
        try:
            whole = schedule(unpack(Document.from_bytes(document.to_bytes())), now)
        except CibError:
            return shorter
        outcome = decisions.decide(live.state(), now)
        shorter += len(outcome.cluster.by_id) < len(whole.cluster.by_id)
        names = outcome.placements.keys()
        assert told(outcome, names) == told(whole, names), f"seed {seed}, step {number}"
        after = changed(document, whole, chance, number, cloned)
        if unready:
            list_as_not_ready(after, chance)
        try:
            live.update(patch_to(document, after))
        except CibError:
            return shorter  # alike elements, which a path can't tell from each other
        document = after
        now += chance.choice((0, 1, 60, 200, 4000))
    return shorter


@pytest.mark.parametrize("seed", [101327, 300305, 700000522, 700001415, 627934403, 827053205])
def test_regression_clusters(seed: int) -> None:
    """A clone on a node that has left and may have to be fenced; a guest that comes up and has to be probed.

    A node that comes in standby; what is left of a resource whose name a clone's has now.
    The loss of a migration's target; `load_stopped` actions for a skipped resource.
    """
    follow(seed)


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_clones_that_lose_a_node_match_a_full_run() -> None:
    assert try_seeds(partial(follow, cloned=True), CLUSTERS) > CLUSTERS


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_skipping_unchanged_resources_matches_a_full_run() -> None:
    assert try_seeds(follow, CLUSTERS) > CLUSTERS


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_changes_of_readiness_match_a_full_run() -> None:
    assert try_seeds(partial(follow, unready=True), CLUSTERS) > CLUSTERS // 2
