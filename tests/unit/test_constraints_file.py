"""constraints.txt pins every direct and indirect dependency to a version that pyproject.toml allows."""

from importlib.metadata import requires
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

LINES = (Path(__file__).parents[2] / "constraints.txt").read_text().splitlines()
PINS = {canonicalize_name(line.split("==")[0]): line.split("==")[1] for line in LINES if not line.startswith("#")}


def dependencies(parent):
    for each in map(Requirement, requires(parent.name) or ()):
        if each.marker is None or any(each.marker.evaluate({"extra": extra}) for extra in parent.extras or [""]):
            yield each
            yield from dependencies(each)


def test_every_dependency_is_pinned_within_its_range():
    needed = [each for each in dependencies(Requirement("pacekeeper[dev]")) if each.name != "pacekeeper"]

    assert {"cffi", "uvicorn", "ruff"} <= {each.name for each in needed}
    assert [each.name for each in needed if canonicalize_name(each.name) not in PINS] == []
    assert [str(each) for each in needed if PINS[canonicalize_name(each.name)] not in each.specifier] == []
