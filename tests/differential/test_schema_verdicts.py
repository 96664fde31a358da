"""Schema validation agrees with Pacemaker's schemas on random valid and invalid CIBs."""

from __future__ import annotations

import sys
from collections import Counter
from random import Random

import pytest

from cib.document import Document
from cib.schema import validate
from cib.tree.schema_versions import schema_names
from cib.tree.xml import Element, parse_cib, serialise
from cib.values.validation_reports import Report
from tests.differential.schema_documents import has_deep_rules, mutant, valid_document
from tests.pacemaker import PEER, needs_peer
from tests.seeds import BULK, first_seed

MUTANTS = 2500 if BULK else 120
VERSIONS = [name for name in schema_names() if PEER and name != "none" and (PEER.schemas / f"{name}.rng").is_file()]
"""Those that the installed Pacemaker knows."""
MUTANTS_OF_ONE = 8

pytestmark = needs_peer


def errors(root: Element) -> list[Report]:
    return [report for report in validate(Document(parse_cib(serialise(root)))) if report.severity == "error"]


def check(root: Element, what: str) -> bool:
    """Compare the verdicts; returns them."""
    theirs, ours = PEER.validates(serialise(root)), errors(root)
    said = ours[0].sentence() if ours else "valid"
    assert theirs == (not ours), f"{what}: Pacemaker says {'valid' if theirs else 'invalid'}, we say {said}"
    return theirs


@pytest.mark.parametrize("version", VERSIONS)
def test_generated_documents_are_valid_for_pacemaker(version: str) -> None:
    chance = Random(version)
    for _ in range(3):
        assert check(valid_document(version, chance), version)


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_mutated_documents_get_the_same_verdict() -> None:
    verdicts, seed = Counter[bool](), first_seed("mutants")
    while verdicts.total() < MUTANTS:
        chance = Random(seed)
        document = valid_document(chance.choice(VERSIONS), chance)
        for number in range(MUTANTS_OF_ONE):
            changed, what = mutant(document, chance)
            if not has_deep_rules(changed):
                place = f"seed {seed}, mutant {number} ({document.get('validate-with')}, {what})"
                verdicts[check(changed, place)] += 1
        seed += 1
    sys.stderr.write(f"{verdicts[True]} valid and {verdicts[False]} invalid mutants\n")
    assert min(verdicts[True], verdicts[False]) > verdicts.total() / 10, "both kinds are there"
