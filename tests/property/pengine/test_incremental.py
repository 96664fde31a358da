"""Applying patches gives the same scheduler state and transition as parsing the patched CIB."""

from __future__ import annotations

import re
from random import Random

import pytest

from cib.document import Document
from cib.errors import CibError, SchemaError
from cib.patchset import Modify, Patch, diff
from pengine.document.cluster_state import ClusterState
from pengine.scheduler import schedule
from pengine.transition.graph_xml import graph_to_xml
from pengine.unpack import LiveDocument, unpack
from tests.differential.generate import generate
from tests.differential.odd import spoil
from tests.property.pengine.edits import Editor
from tests.seeds import BULK, try_seeds

SEQUENCES = 600 if BULK else 40
PATCHES = 12
NOW = 1_700_000_000


def versioned(data: bytes) -> Document:
    """The document of some bytes, with a version that patches can start from."""
    document = Document.from_bytes(data)
    for name, number in (("admin_epoch", "0"), ("epoch", "1"), ("num_updates", "0")):
        document.root.set(name, number)
    return document


def spoiled(before: Document, chance: Random) -> Document | None:
    """An odd document; None where it is too odd to be read."""
    try:
        return Document.from_bytes(spoil(before.to_bytes(), chance.randrange(1_000_000)))
    except CibError:
        return None


def edited(before: Document, chance: Random, number: int) -> Patch:
    """A patch of one or a few random changes; it has gone over the wire."""
    after = spoiled(before, chance) if chance.randrange(30) == 0 else None
    if after is None:
        after = before.copy()
        editor = Editor(after.root, chance, number)
        for _ in range(chance.choice((1, 1, 1, 2, 4))):
            if chance.randrange(100) < 55:
                editor.edit_status()
            else:
                editor.edit_configuration()
    version = before.version
    after.root.set("admin_epoch", "0")
    after.root.set("epoch", str(version.epoch + 1))
    after.root.set("num_updates", "0")
    if not diff(before, after).changes_configuration:
        after.root.set("epoch", str(version.epoch))
        after.root.set("num_updates", str(version.num_updates + 1))
    return Patch.from_xml(diff(before, after).to_xml())


def decided(state: ClusterState, now: int) -> tuple[object, ...]:
    """All that a decision says: graph, scores, notes, placements; or why there is none."""
    try:
        outcome = schedule(state, now)
    except CibError as error:
        return (str(error),)
    places = [(item.resource, item.current, item.role, item.node) for item in outcome.placements.values()]
    return graph_to_xml(outcome.graph), outcome.scores, outcome.notes, outcome.plans, places, outcome.graph.recheck_at


def differences(followed: ClusterState, read: ClusterState) -> list[str]:
    """The fields in which two states differ."""
    names = [name for name in read.__struct_fields__ if name != "source"]
    return [name for name in names if getattr(followed, name) != getattr(read, name)]


def follow(seed: int) -> int:
    """Let a document change by random patches while time goes on; return how many patches it took."""
    chance = Random(seed)
    document = versioned(generate(chance.randrange(1_000_000), basic=chance.randrange(3) == 0))
    live = LiveDocument(document)
    now, taken = NOW, 0
    for number in range(PATCHES):
        if not number or chance.randrange(4):
            # Else several patches arrive before the next decision.
            where = f"seed {seed}, after {number} patches"
            try:
                fresh = unpack(Document.from_bytes(document.to_bytes()))
            except SchemaError as error:  # an old document that is invalid by now can't be brought to its present form
                with pytest.raises(SchemaError, match=re.escape(error.text)):
                    live.state()
            else:
                state = live.state()
                assert differences(state, fresh) == [], where
                assert decided(state, now) == decided(fresh, now), where
        patch = edited(document, chance, number)
        try:
            live.update(patch)
            taken += 1
        except CibError:
            pass  # odd documents have alike elements, which a path can't tell from each other; nothing has changed then
        now += chance.choice((0, 1, 60, 200, 4000))
    return taken


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_incremental_state_and_transition_match_a_full_parse() -> None:
    assert try_seeds(follow, SEQUENCES) > SEQUENCES * PATCHES * 0.9


FIELDS = ("options", "nodes", "resources", "constraints", "tags", "tickets", "node_status", "attributes")


def parts(state: ClusterState) -> list[object]:
    """The fields of a state, and the definitions and histories in them."""
    fields: list[object] = [getattr(state, name) for name in FIELDS]
    histories = [history for status in state.node_status for history in status.resources]
    children = [child for definition in state.resources for child in definition.children]
    return [*fields, *state.nodes, *state.resources, *state.constraints, *children, *histories]


def test_unchanged_objects_are_reused() -> None:
    compared = 0
    for seed in range(20):
        chance = Random(seed)
        document = versioned(generate(seed))
        document.root.set("validate-with", "pacemaker-3.9")  # older ones must stay valid
        live = LiveDocument(document)
        before = parts(live.state())
        for number in range(PATCHES):
            patch = edited(document, chance, number)
            live.update(patch)
            after = parts(live.state())
            if all(isinstance(change, Modify) for change in patch.changes):
                # Nothing came or went, so that the same places have the same elements.
                compared += 1
                assert [old is new for old, new in zip(before, after, strict=True)] == [
                    old == new for old, new in zip(before, after, strict=True)
                ], f"seed {seed}, patch {number}"
            before = after
    assert compared > 20
