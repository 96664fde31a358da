"""Compares schema validation with Pacemaker's, on real and randomly corrupted CIBs.

Skipped if the test data or Pacemaker's schemas are missing.
"""

from __future__ import annotations

import copy
import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from cib.document import Document
from cib.schema import validate
from cib.tree.xml import Element, elements, name_of, serialise
from tests.conformance.recordings import SCHEDULER_INPUTS, needs_scheduler_cases
from tests.pacemaker import PEER, needs_peer

pytestmark = [
    pytest.mark.conformance,
    needs_scheduler_cases,
]


def documents() -> list[Path]:
    return sorted(SCHEDULER_INPUTS.glob("*.xml"))


def is_accepted(document: Document) -> bool:
    return not any(report.severity == "error" for report in validate(document))


def verdict_of_pacemaker(document: Document) -> bool | None:
    """What the grammar that the document claims says; None where that grammar is not installed."""
    path = PEER.schemas / f"{document.root.get('validate-with')}.rng"
    if not path.is_file():
        return None
    return PEER.validates(serialise(document.root))


def test_every_real_document_is_accepted() -> None:
    refused = [path.name for path in documents() if not is_accepted(Document.from_bytes(path.read_bytes(), path.name))]
    assert refused == []
    assert len(documents()) > 500


class Mutant:
    """A real document with one mistake."""

    def __init__(self, path: Path, chance: random.Random) -> None:
        self.document = Document.from_bytes(path.read_bytes(), path.name)
        self.what: tuple[str, str] = ("", "")
        configuration = self.document.root.find("configuration")
        assert configuration is not None
        self._change(list(configuration.iter("*")), chance)

    def _change(self, nodes: list[Element], chance: random.Random) -> None:
        element = chance.choice(nodes)
        names = [str(name) for name in element.attrib]
        name = chance.choice(names) if names else ""
        kind = chance.choice(["drop", "value", "extra", "rename", "twice", "move"])
        self.what = (name_of(element), name if kind == "drop" else "")
        if kind == "drop" and name:
            del element.attrib[name]
        elif kind == "value" and name:
            element.set(name, chance.choice(["", "x y", "-5", "INFINITY", "true", "Started", "9z"]))
        elif kind == "extra":
            element.set(chance.choice(["score", "role", "rsc", "name", "bogus", "kind"]), "1")
        elif kind == "rename":
            element.tag = chance.choice(["group", "primitive", "rule", "nvpair", "op", "node"])
        elif kind == "twice" and (parent := element.getparent()) is not None:
            parent.append(copy.deepcopy(element))
        else:
            target = chance.choice(nodes)
            if target is not element and element not in target.iterancestors():
                target.append(element)


def mutants(count: int, seed: int) -> Iterator[Mutant]:
    chance = random.Random(seed)
    small = [path for path in documents() if path.stat().st_size < 30_000]
    for _ in range(count):
        yield Mutant(chance.choice(small), chance)


@needs_peer
def test_corrupted_documents_get_the_same_verdict_as_in_pacemaker() -> None:
    judged = {True: 0, False: 0}
    for mutant in mutants(600, seed=4):
        theirs = verdict_of_pacemaker(mutant.document)
        if theirs is None or not list(elements(mutant.document.root)):
            continue
        ours = is_accepted(mutant.document)
        judged[theirs] += 1
        assert ours == theirs, f"{mutant.what}: {[report.sentence() for report in validate(mutant.document)]}"
    assert judged[True] > 50
    assert judged[False] > 200
