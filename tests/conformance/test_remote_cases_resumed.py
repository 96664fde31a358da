"""Resumes the scheduler regression cases for remote nodes, guests and bundles on simulated controllers.

Every action in the case must be requested. Only a later transition may cause other stops, demotions or fencing. No
resource may have too many active instances, and the final CIB must match the actual state.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.conformance.recordings import SCHEDULER_INPUTS, needs_scheduler_cases
from tests.conformance.resumed_case import ResumedCase, decided, recorded, with_containers_as_recorded
from tests.conformance.test_remote_cases_carried_out import ALWAYS, others

_JOIN = "a guest that has booted joins without a history, and the decision after that takes another node of equal score"
_BACK = "the fenced machine comes back, and resources without stickiness are spread anew"
_PRIMARY = "a constraint on a host moves the bundle's primary; the case itself calls Pacemaker's result incorrect"
OTHERWISE = {
    "bundle-promoted-location-3": ({"base"}, _PRIMARY),
    "bundle-promoted-location-4": ({"base"}, _PRIMARY),
    "whitebox-move": ({"A"}, _JOIN),
    "whitebox-ms-ordering-move": ({"lxc-ms"}, _JOIN),
    "remote-fence-before-reconnect": ({"fake2", "fake3", "fake4", "fake5"}, _BACK),
    "remote-fence-unclean2": (
        {"", "fake", "rhel7-alt4"},
        "a member in standby connects to the remote node and stops its resources, so the node is not fenced",
    ),
    "remote-fence-unclean-3": (
        {""},
        "a new DC stops the failed connection before it fences, and the node has no resource that needs the fencing",
    ),
    "remote-recover-fail": (
        {"", "FAKE1", "FAKE2", "FAKE6", "rhel7-auto4"},
        "the lost remote node answers before it is fenced, so it reconnects and keeps its resources",
    ),
    "year-2038": (
        {"ip-10.0.0.110"},
        "the scheduler runs again during the fencing, and takes another node of equal score",
    ),
    "remote-orphaned": (
        {""},
        "a member that was lost while it left is fenced: its history may lack what was in flight",
    ),
}
"""Cases with the resources for which something else is done, and why."""
HARMS = ("stop", "demote", "stonith")
SHARES = 2

pytestmark = [
    pytest.mark.conformance,
    needs_scheduler_cases,
]


def resume(path: Path) -> None:
    root = recorded(path)
    with with_containers_as_recorded():
        stage = ResumedCase(root)
        stage.resume()
        stage.run(1500)
        stage.come_to_rest()
        done = stage.done()
        differences = (decided(root) - done) | {each for each in done - stage.pretended() if each[0] in HARMS}
        assert {resource for _, resource, _ in differences} == OTHERWISE.get(path.stem, (set(),))[0], differences
        assert stage.violations == []
        if stage.dc() is not None:
            assert stage.recorded_active() == {(resource, node) for resource, node, _ in stage.active()}


@pytest.mark.parametrize("name", ALWAYS)
def test_a_case_of_each_kind(name: str) -> None:
    resume(SCHEDULER_INPUTS / f"{name}.xml")


@pytest.mark.long(seconds=20, watches=("crmd/dc/remote/", "crmd/dc/remote_lifecycle/"))
@pytest.mark.parametrize("share", range(SHARES))
def test_all_other_cases(share: int) -> None:
    wrong = {}
    for path in others()[share::SHARES]:
        try:
            resume(path)
        except AssertionError as error:
            wrong[path.stem] = str(error)[:500]
    assert wrong == {}
