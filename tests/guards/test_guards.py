"""Each safety guard has a scripted test that fails when the guard is removed.

An entry of the TOML files in this folder names a `file`, the `right` text in it, a `wrong` replacement and a `test`.
An entry with only `test` refers to the mutation of the same name in tests/simulation/mutations.toml.
Set `without_gate` if the claim gate prevents the same harm. The test must then pass without the gate alone.
"""

import tomllib
from pathlib import Path

import pytest

from tests.guards.mutant import DETECTED, run_mutant
from tests.mutation_import import WITHOUT_GATE, mutated_code
from tests.run import ROOT

SIMULATED = tomllib.loads((ROOT / "tests/simulation/mutations.toml").read_text())
GUARDS = [
    pytest.param(SIMULATED.get(name, {}) | guard, id=f"{path.stem}: {name}")
    for path in sorted(Path(__file__).parent.glob("*.toml"))
    for name, guard in tomllib.loads(path.read_text()).items()
]


@pytest.mark.parametrize("guard", GUARDS)
def test_mutation_applies(guard):
    path = ROOT / guard["file"]
    assert mutated_code(path, guard["right"], guard["wrong"]) != mutated_code(path, guard["right"], guard["right"])


@pytest.mark.slow
@pytest.mark.parametrize("guard", GUARDS)
def test_mutation_is_detected(guard):
    gate = WITHOUT_GATE if guard.get("without_gate") else ()
    if gate:
        code, output = run_mutant(*gate, guard["test"])
        assert code == 0, output
    code, output = run_mutant(*gate, guard["file"], guard["right"], guard["wrong"], guard["test"])
    assert code == DETECTED, f"{guard['test']} does not detect the mutation:\n{output}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("wrong", "detected"), [("if False:", True), ("if len(others):", False), ("if misspelled:", False), ("if", False)]
)
def test_only_changed_behaviour_counts_as_detected(wrong, detected):
    code, output = run_mutant("tests/drivers/testbed/journal.py", "if others:", wrong, "tests/unit/lab/test_journal.py")
    assert (code == DETECTED) == detected, output
