"""Schema validation agrees with the installed crm_verify on random valid and invalid CIBs."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path
from random import Random

import pytest

from cib.document import Document
from cib.schema import validate
from cib.tree.schema_versions import schema_names
from cib.tree.xml import Element, parse_cib, serialise
from cib.values.validation_reports import Report
from tests.differential.schema_documents import has_deep_rules, mutant, valid_document
from tests.seeds import BULK, first_seed

PEER = shutil.which("crm_verify")
GRAMMARS = Path(os.environ.get("PCMK_schema_directory", "/usr/share/pacemaker"))  # noqa: SIM112 - Pacemaker's name
MUTANTS = 2500 if BULK else 120
VERSIONS = [name for name in schema_names() if name != "none" and (GRAMMARS / f"{name}.rng").is_file()]
"""Those that the installed Pacemaker knows."""
PATIENCE_S = 60
MUTANTS_OF_ONE = 8

pytestmark = pytest.mark.skipif(PEER is None or not VERSIONS, reason="Pacemaker's crm_verify is not installed")


def peer_accepts(root: Element, path: Path) -> bool:
    """What crm_verify says of the form; its exit status is about the meaning too, which these documents do not have."""
    path.write_bytes(serialise(root))
    assert PEER is not None
    try:
        output = subprocess.run([PEER, "-x", str(path)], capture_output=True, timeout=PATIENCE_S, check=False).stderr
    except subprocess.TimeoutExpired as error:
        output = error.stderr or b""  # After the validation, Pacemaker's scheduler hangs on a few valid documents.
    return b"validity error" not in output


def errors(root: Element) -> list[Report]:
    return [report for report in validate(Document(parse_cib(serialise(root)))) if report.severity == "error"]


def check(root: Element, path: Path, what: str) -> bool:
    """Compare the verdicts; returns them."""
    theirs, ours = peer_accepts(root, path), errors(root)
    said = ours[0].sentence() if ours else "valid"
    assert theirs == (not ours), f"{what}: crm_verify says {'valid' if theirs else 'invalid'}, we say {said}"
    return theirs


@pytest.mark.parametrize("version", VERSIONS)
def test_generated_documents_are_valid_for_pacemaker(version: str, tmp_path: Path) -> None:
    chance = Random(version)
    for _ in range(3):
        assert check(valid_document(version, chance), tmp_path / "cib.xml", version)


@pytest.mark.slow
@pytest.mark.timeout(0 if BULK else 1200)
def test_mutated_documents_get_the_same_verdict(tmp_path: Path) -> None:
    verdicts, seed = Counter[bool](), first_seed("mutants")
    while verdicts.total() < MUTANTS:
        chance = Random(seed)
        document = valid_document(chance.choice(VERSIONS), chance)
        for number in range(MUTANTS_OF_ONE):
            changed, what = mutant(document, chance)
            if not has_deep_rules(changed):
                place = f"seed {seed}, mutant {number} ({document.get('validate-with')}, {what})"
                verdicts[check(changed, tmp_path / "cib.xml", place)] += 1
        seed += 1
    sys.stderr.write(f"{verdicts[True]} valid and {verdicts[False]} invalid mutants\n")
    assert min(verdicts[True], verdicts[False]) > verdicts.total() / 10, "both kinds are there"
