"""The names of the health checks, and the result of each check."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

from manage.health.findings.health_finding import LEVELS, RISK, UNSEEN, WELL, WRONG, Finding

Result = Literal["fail", "warn", "not-run", "pass"]
RESULTS: dict[str, Result] = {WRONG: "fail", RISK: "warn", UNSEEN: "not-run", WELL: "pass"}
CHECKS = (
    "nodes", "quorum", "resources", "failures", "fencing", "configuration", "constraints", "machines", "surroundings",
)  # fmt: skip
"""The checks that apply to every cluster. Others, such as `replication`, are listed only if they have a finding."""


class CheckResult(Struct, frozen=True):
    """The result of one health check."""

    name: str
    result: Result
    checked_at: int
    """The time of its oldest evidence, in seconds since the epoch. 0 if it uses only the current cluster state."""


def by_severity(findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings with the most severe first."""
    return sorted(findings, key=lambda finding: LEVELS.index(finding.level))


def failure_summary(findings: Iterable[Finding]) -> str:
    """Summarize the `wrong` findings. Return "" if there are none, in which case the health check succeeds."""
    wrong = [each for each in findings if each.level == WRONG]
    count = sum(not each.is_mending for each in wrong)
    if not count:
        return "some services are unavailable; the cluster is recovering them" if wrong else ""
    verb = "needs" if count == 1 else "need"
    if count < len(wrong):
        return f"{count} of {len(wrong)} problems {verb} attention; the cluster is recovering from the rest"
    return f"{count} problem{'s' * (count > 1)} {verb} attention"


def check_results(findings: Iterable[Finding]) -> list[CheckResult]:
    """Return the most severe result of each health check.

    A check counts as passed only if it produced an explicit "passed" finding. Having no findings is not enough.
    """
    by_check: dict[str, list[Finding]] = {name: [] for name in CHECKS}
    for finding in by_severity(findings):
        by_check.setdefault(finding.check, []).append(finding)
    return [
        CheckResult(
            name,
            RESULTS[found[0].level if found else UNSEEN],
            min((each.checked_at for each in found if each.checked_at), default=0),
        )
        for name, found in by_check.items()
    ]
