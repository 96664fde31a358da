"""The simulator detects small mutations of the cores."""

import os
from pathlib import Path

import pytest

from tests.simulation.mutations import first_seen, fresh_processes, read

ROOT = Path(__file__).parents[2]
MUTATIONS = read(Path(__file__).with_name("mutations.toml"))

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("name", MUTATIONS)
def test_a_mutation_still_applies_to_the_code(name):
    for file, right, wrong in MUTATIONS[name].changes:
        text = (ROOT / file).read_text()
        assert text.count(right) == 1
        compile(text.replace(right, wrong), file, "exec")


def test_sixty_mutations_have_a_seed_and_the_others_a_reason():
    assert sum(each.seed is not None for each in MUTATIONS.values()) >= 60
    assert [name for name, each in MUTATIONS.items() if (each.seed is None) != bool(each.why)] == []


@pytest.mark.long(seconds=90, watches=("lab/simulator/",))
def test_a_mutation_is_still_detected_by_its_seed():
    """A change of the simulator gives seeds other meanings: then take them out of the file, and have others found."""
    with fresh_processes(os.cpu_count() or 2) as pool:
        seen = {name: pool.submit(first_seen, each, [each.seed]) for name, each in MUTATIONS.items() if each.seed}
    assert seen
    assert [name for name, found in seen.items() if found.result() is None] == []
