"""A change has the same verdict, preview and result through every interface, and the cluster does what was previewed.

The interfaces differ by design in two ways:

- `apply` declares the whole configuration and has no version that the user saw. Its file therefore includes the other
  user's change, and it overwrites a conflicting change.
- The removal of a running resource needs consent. That is `delete --force` at the prompt, `crm -y` for an edit of
  cib.xml, `--stop-removed` for `apply`, and the typed name in the console and the REST API.
"""

import re
from pathlib import Path
from typing import NamedTuple

import pytest

from ipc.files.node_directories import NodeDirectories
from tests.property.changes.configurations import FENCE_DEVICE
from tests.property.changes.interfaces import INTERFACES, Attempt, apply_file
from tests.property.changes.scenarios import KINDS, Scenario, edited, scenario
from tests.property.changes.served_cluster import Action, served_cluster
from tests.seeds import BULK, first_seed

_NAME = r"(?P<name>[\w-]+)(?::\d+)?"
_MOVE = r"from (?P<stop>\w) to (?P<start>\w)"
_STEPS = (
    rf"\bstart {_NAME} on (?P<start>\w)",
    rf"\bstop {_NAME} on (?P<stop>\w)",
    rf"{_NAME} is stopped on (?P<stop>\w)",
    rf"\b(?:move|recover) {_NAME} {_MOVE}",
    rf"{_NAME} is down while it moves {_MOVE}",
    rf"\b(?:restart|recover) {_NAME} on (?P<stop>(?P<start>\w))",
    rf"{_NAME} is down while it restarts on (?P<stop>(?P<start>\w))",
)


class Preview(NamedTuple):
    """The content of a preview, without its wording."""

    actions: set[Action]
    stays_down: set[str]


def read_preview(text: str) -> Preview:
    steps = (found for pattern in _STEPS for found in re.finditer(rf"{pattern}\b(?! \(blocked)", text))
    actions = {
        (action, step["name"], node)
        for step in steps
        for action, node in step.groupdict().items()
        if action != "name" and step["name"] != FENCE_DEVICE
    }
    return Preview(actions, set(re.findall(rf"{_NAME} will stay down:", text)))


def attempt_through(interface, case: Scenario, directory: Path, monkeypatch) -> Preview | None:
    """Make the edit on a new cluster, check the outcome, and return the preview of an applied edit."""
    directories = NodeDirectories(*(directory / name for name in ("config", "state", "run", "log")))
    for each in (directories.config, directories.cib, directories.run):
        each.mkdir(parents=True)
    for name, value in directories.environment().items():
        monkeypatch.setenv(name, value)
    is_overwritten = interface is apply_file and case.verdict == "conflict"
    expected = "applied" if is_overwritten else case.verdict
    with served_cluster(directories) as cluster:
        cluster.install(case.seen)
        if case.crashed:
            cluster.crash(case.crashed)
        attempt = Attempt(cluster, case)
        try:
            verdict = interface(attempt)
            cluster.settle()
            assert verdict == expected
            if verdict != "applied":
                assert cluster.configuration() in (case.seen, edited(case.seen, case.concurrent))
                assert cluster.actions == []
                return None
            assert cluster.configuration() == case.merged
            preview = read_preview(attempt.preview)
            assert set(cluster.actions) == preview.actions
            assert preview.stays_down.isdisjoint(cluster.running())
        except Exception as error:
            error.add_note("\n".join((f"{interface.__name__}: {case.title}", *attempt.transcript)))
            raise
    return preview


@pytest.mark.parametrize("number", range(10 * KINDS if BULK else KINDS))
def test_every_interface_makes_the_same_change(number: int, tmp_path_factory, monkeypatch) -> None:
    seed = first_seed("this scenario") + number
    case, previews, errors = scenario(seed), {}, []
    for interface in INTERFACES:
        try:
            previews[interface.__name__] = attempt_through(interface, case, tmp_path_factory.mktemp("c"), monkeypatch)
        except AssertionError as error:
            errors.append(error)
    if errors:
        raise ExceptionGroup(f"seed {seed}: {case.title}", errors)
    shown = {name: preview for name, preview in previews.items() if preview is not None}
    for name, preview in shown.items():
        assert preview == next(iter(shown.values())), f"seed {seed}: {case.title}: the preview of {name} differs"
