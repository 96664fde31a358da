"""Failed fencing attempts are summarised per node and cleared by a successful attempt."""

from __future__ import annotations

from manage.health.findings.health import findings
from manage.health.findings.health_finding import WRONG
from manage.state.status.display_options import ShowOptions
from manage.state.status.fencing_attempts import failed_attempts
from manage.state.status.fencing_text import fencing_blocks
from manage.state.status.model import FencingView
from manage.state.status.reader import read_status
from stonith.messages import FencingState

CIB = b"""<cib><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"""


def action(state: str, when: int, target: str = "beta", kind: str = "reboot") -> FencingView:
    return FencingView(target, kind, FencingState(state), "alpha", "alpha", "crmd", "ipmi", "", when)


def told(*records: FencingView) -> tuple[list[str], list[str]]:
    """The lines of the status, and what health says is wrong with fencing."""
    status = read_status(CIB)
    status.fencing = list(records)
    blocks = fencing_blocks(status, ShowOptions())
    wrong = [each.text for each in findings(status, [], []) if each.level == WRONG and "fencing of" in each.text]
    return [item.text for block in blocks for item in block.items], wrong


def test_attempts_that_failed_are_one_line_and_one_finding() -> None:
    lines, wrong = told(action("failed", 30), action("failed", 20, "Beta"), action("failed", 10))
    assert len(lines) == 1
    assert "reboot of beta failed" in lines[0]
    assert "(3 times since '" in lines[0]
    assert wrong == ["fencing of beta has failed 3 times (no reason was reported)"]


def test_successful_fencing_clears_the_finding() -> None:
    lines, wrong = told(action("success", 40, kind="off"), action("failed", 30), action("failed", 10, "gamma"))
    assert lines[0].endswith("(a later attempt succeeded)")
    assert wrong == ["fencing of gamma has failed (no reason was reported)"]


def test_later_failure_counts_and_power_on_is_not_fencing() -> None:
    records = [action("success", 40, kind="on"), action("failed", 30), action("success", 20)]
    assert [attempts.overcome for attempts in failed_attempts(records)] == [False]


def test_a_cancelled_attempt_is_no_failure() -> None:
    record = action("failed", 30)
    record.cancelled = True
    assert told(record) == ([], [])
