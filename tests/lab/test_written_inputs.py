"""Compare the scheduler with the installed Pacemaker on the inputs that other lab tests saved. This runs last."""

import sys
from pathlib import Path

import pytest

from tests.lab.kept_inputs import KeptInputs, compare
from tests.pacemaker import needs_peer
from tests.seeds import BULK, FULL

pytestmark = pytest.mark.lab
MOST = None if BULK else 750 if FULL else 250
"""How many to compare: the inputs of many tests are alike, and only distinct ones are kept."""


@needs_peer
def test_pacemaker_computes_the_same_transition_for_each_saved_input(
    kept_inputs: KeptInputs, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kept = len(kept_inputs.documents())
    if not kept:
        pytest.skip("no cluster ran before this")
    monkeypatch.setenv("TZ", "UTC")
    compared, differences = compare(kept_inputs, tmp_path, MOST)
    sys.stderr.write(f"{kept} distinct inputs, {compared} compared\n")
    assert not differences, "\n".join(differences)
    assert compared > 0
