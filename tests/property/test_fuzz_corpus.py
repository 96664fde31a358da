"""Replays the fuzz seeds and regression inputs against their targets."""

import socket
import subprocess

import pytest

from manage.resources.agents.metadata import read_metadata
from tests.fuzz.mutation import deepened
from tests.fuzz.target import CORPUS, sandbox
from tests.fuzz.targets import TARGETS

EXAMPLES_MAX = 6
CORPUS_BYTES_MAX = 100_000
LONG = {
    "console": pytest.mark.long(seconds=5, watches=("console/web/", "tests/fuzz/")),
    "controller": pytest.mark.long(seconds=5, watches=("crmd/serving/", "pyproject.toml", "tests/fuzz/")),
}


@pytest.fixture(autouse=True)
def _agents_are_asked_anew():
    """No agent answers in the sandbox, and that would be remembered for the tests after these."""
    yield
    read_metadata.cache_clear()


@pytest.mark.parametrize("name", [pytest.param(name, marks=LONG.get(name, ())) for name in TARGETS])
def test_corpus_causes_no_failure(name, tmp_path):
    target = TARGETS[name]
    examples = target.examples()
    inputs = [*target.kept(), *examples[:: len(examples) // EXAMPLES_MAX + 1]]
    assert inputs
    for data in inputs:
        target.give(data, tmp_path)


def test_the_corpus_is_small_and_all_of_it_is_replayed():
    assert {path.name for path in CORPUS.iterdir()} <= set(TARGETS)
    assert sum(path.stat().st_size for path in CORPUS.glob("*/*")) < CORPUS_BYTES_MAX


@pytest.mark.parametrize("name", ["login", "joining", "local-sockets", "privileged", "datagram", "stored-state"])
def test_deeply_nested_field_is_rejected(name, tmp_path):
    TARGETS[name].give(deepened(TARGETS[name].examples()[-1], 3000), tmp_path)


def test_input_cannot_escape_the_scratch_directory(tmp_path):
    scratch, beside = tmp_path / "a", tmp_path / "ab"
    scratch.mkdir()
    beside.write_text("kept")
    with sandbox(scratch):
        (scratch / "own").write_text("new")
        for deed in (
            beside.read_text,
            beside.unlink,
            lambda: (scratch / "own").rename(beside),
            lambda: list(tmp_path.iterdir()),
            lambda: subprocess.run(["true"], check=False),
            lambda: socket.gethostbyname("localhost"),
        ):
            with pytest.raises((PermissionError, FileNotFoundError)):
                deed()
    assert beside.read_text() == "kept"


def test_an_input_with_many_blank_lines_can_be_deepened():
    data = b"a\n\n" * 3000
    assert deepened(data, 40) == data
