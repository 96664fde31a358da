"""The review before a commit reports errors, interruptions and resulting actions."""

from __future__ import annotations

from pathlib import Path

import pytest

from manage.configuration.change.review import Review
from manage.configuration.checks.precommit_checks import problems
from manage.configuration.editing.working_copy import WorkingCopy
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.manage.test_restarting import Cluster


@pytest.fixture
def copy() -> WorkingCopy:
    return WorkingCopy.from_bytes(TWO_NODES.encode())


def test_removing_a_running_resource_is_reported_as_an_interruption(copy: WorkingCopy, tmp_path: Path) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    assert Review(copy, Cluster(path)).unconfirmed_removals == []
    copy.delete(["vip"], False)
    review = Review(copy, Cluster(path))
    assert review.unconfirmed_removals == ["vip"]
    assert "vip" in [step.subject for step in review.effects.interruptions]


def test_only_new_problems_are_errors(copy: WorkingCopy) -> None:
    copy.enter("order o Mandatory: db nowhere")
    new = [report.severity for report in problems(copy, since_base=True)]
    assert "error" in new
    old = WorkingCopy(copy.cib)
    assert "error" not in [report.severity for report in problems(old, since_base=True)]
    assert "error" in [report.severity for report in problems(old)]


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("property load-threshold=50%", "load-threshold"),
        ("primitive x ocf:pacekeeper:Dummy meta description=text", "description"),
        ("op_defaults enabled=false", "enabled"),
    ],
)
def test_ineffective_setting_is_reported_once(copy: WorkingCopy, line: str, name: str) -> None:
    copy.enter(line)
    (report,) = problems(copy, since_base=True)
    assert report.severity == "warning"
    assert f"{name} is accepted but has no effect: " in report.text
    assert problems(WorkingCopy(copy.cib), since_base=True) == []
