"""The scheduler reproduces Pacemaker's recorded graphs, scores, summaries and standard error."""

from pathlib import Path

import pytest

from tests.conformance.recordings import SCHEDULER, needs_scheduler_cases, scheduler_cases
from tests.conformance.scheduler_comparison import differences

MEANT = {
    "date-2": (["exp"], "the scheduler asks to run again when a date_spec rule can change"),
    "date-3": (["exp"], "as in date-2"),
    "migrate-fail-4": (
        ["summary", "exp"],
        "nothing but a clock could tell that the target's failed migrate_from and its stop belong to this journey and "
        "not to an earlier one: the guest is stopped on the target too before it is started",
    ),
    "migrate-fail-5": (["summary", "exp", "scores"], "as in migrate-fail-4, the guest is stopped on the target again"),
    "migrate-fail-7": (
        ["summary", "exp"],
        "migrate_to failed and only the source was stopped since: the record starts the guest without a stop on the "
        "target, which may have it",
    ),
}
"""Cases with the parts in which they differ, and why."""


@pytest.mark.conformance
@pytest.mark.timeout(900)
@needs_scheduler_cases
def test_results_match_the_recordings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")
    cases = scheduler_cases(SCHEDULER)
    assert cases
    unexpected = []
    for name, arguments in cases.items():
        try:
            found = differences(SCHEDULER, name, arguments, tmp_path)
        except Exception as error:
            found = {"error": repr(error)}
        if list(found) != (MEANT[name][0] if name in MEANT else []):
            unexpected += [f"{name}: {', '.join(found) or 'matches, but is listed in MEANT'}", *found.values()]
    assert not unexpected, "\n".join(unexpected)
