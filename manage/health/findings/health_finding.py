"""One result of a health check."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from manage.common.durations import human_duration
from manage.common.suggested_fix import Remedy
from manage.state.status.service_text import clock
from pengine.local_timezone import process_zone

WRONG, RISK, UNSEEN, WELL = "wrong", "risk", "?", "well"
"""The check failed, warns, was not run, or passed."""
LEVELS = (WRONG, RISK, UNSEEN, WELL)
"""All levels, the most severe first."""
SEVERITIES = {WRONG: "critical", RISK: "warning", UNSEEN: "not checked", WELL: "OK"}
"""The word for each level in text output. JSON has the level itself."""
_SEVERITY_WIDTH = max(map(len, SEVERITIES.values()))
REMEMBERED_S = 24 * 3600
"""How long a past event, such as a fencing or the crash of a daemon, is reported."""
PARTLY_CHECKED, NEVER_RESET = "failover.partly-checked", "fence-targets.never-reset"
NOT_MEASURED = "fence-targets.not-measured"
BMC_ONLY = "power-loss.bmc-only"

Fact = str | int | bool | tuple[str, ...]


class Finding(Struct, frozen=True):
    """One result of a health check. Create it with `Finding.of`.

    `text`, `summary` and `cause` are for display only. To act on a finding, use `code`, `resources`, `node` and
    `facts`.
    """

    level: str
    text: str
    """The complete description. `summary` and `cause` give the same information as a heading and a paragraph."""
    remedy: Remedy | None = None
    last: int = 0
    """The time of the last occurrence, in seconds since the epoch. 0 if it is unknown, or for a current state."""
    resources: tuple[str, ...] = ()
    """The affected resources, beginning with the one that causes the problem."""
    node: str = ""
    is_mending: bool = False
    """Whether the cluster is recovering without help."""
    well_at: int = 0
    """The time of the oldest monitor result that a passed check relies on, or 0."""
    deed: str = ""
    """The configuration change that caused the finding, as `config_change_summary` names it, if any."""
    code: str = ""
    """A stable identifier of the form CHECK.RESULT, such as `nodes.standby`."""
    summary: str = ""
    cause: str = ""
    facts: dict[str, Fact] = {}
    """Further values. The keys depend on the code."""
    checked_at: int = 0
    """When the evidence was collected, in seconds since the epoch. 0 if it is the current cluster state."""

    @classmethod
    def of(
        cls,
        level: str,
        code: str,
        summary: str,
        cause: str = "",
        *,
        remedy: Remedy | None = None,
        resources: tuple[str, ...] = (),
        node: str = "",
        facts: Mapping[str, Fact] | None = None,
        last: int = 0,
        is_mending: bool = False,
        deed: str = "",
    ) -> Finding:
        """Return a finding whose text is `SUMMARY: CAUSE`."""
        text = f"{summary}: {cause}" if cause else summary
        return cls(
            level, text, remedy, last, resources, node, is_mending, 0, deed, code, summary, cause, dict(facts or {})
        )

    @property
    def check(self) -> str:
        """The name of the check that produced the finding."""
        return self.code.partition(".")[0]

    @property
    def is_notable(self) -> bool:
        """Whether quiet output and alerts include the finding.

        They omit passed checks, and the limits of read-only checks and of fence devices, which a healthy cluster can
        have permanently.
        """
        return self.level != WELL and self.code not in (PARTLY_CHECKED, NEVER_RESET, NOT_MEASURED, BMC_ONLY)

    def line(self, now: int) -> str:
        """Return the finding as one line for the shell. It begins with the severity."""
        text = self.text
        if self.well_at:
            text += f" (confirmed at {clock(self.well_at, now, process_zone())} or later)"
        elif self.last:
            text += f", most recently {human_duration(max(0, now - self.last))} ago"
        if self.checked_at:
            text += f" (checked {human_duration(max(0, now - self.checked_at))} ago)"
        severity = SEVERITIES[self.level].upper().ljust(_SEVERITY_WIDTH)
        return f"{severity}  {self.remedy.after(text) if self.remedy is not None else text}"
