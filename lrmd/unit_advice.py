"""The advice of systemd units and scripts, which have no meta-data action.

A unit's effective timeouts depend on drop-ins and on systemd's defaults. Each operation on a unit therefore reads them
from systemd, and prints them on standard error for the executor.
"""

import re
from collections.abc import Iterable
from dataclasses import replace

from ipc.operation_advice import format_advice
from lrmd.classes.agent_class import Launch
from lrmd.exit_code_mapping import SCRIPTS

REQUEST_VARIABLE = "PACEKEEPER_REPORT_ADVICE"
MARGIN_S = 10
"""The time for systemd to report its own timeout, and to kill the remaining processes."""
UNLIMITED_S = 3600
"""The timeout that stands for `infinity`. Without any timeout, a hung service would never be recovered."""
MONITOR_S = 100
"""A monitor waits while the unit changes state, and repeats a failing service check."""
USUAL_UNIT_ADVICE = f"start={90 + MARGIN_S} stop={90 + MARGIN_S} monitor={MONITOR_S}"
"""An estimate for a unit that has not been probed."""
SCRIPT_ADVICE = "start=300 stop=300"
"""The time that systemd allows an init script."""

_PREFIX = "pacekeeper-advice:"
_LINE = re.compile(rf"^{_PREFIX}(.*)\n", re.MULTILINE)
_INFINITY_US = 2**64 - 1


def request_advice(launch: Launch) -> Launch:
    """Return the command with the variable that asks an operation on a unit for the advice."""
    is_unit = launch.standard == "systemd"
    return replace(launch, environment={**launch.environment, REQUEST_VARIABLE: "1"}) if is_unit else launch


def advice_line(limits: Iterable[tuple[int, int, int]]) -> str:
    """Return the line that reports the advice for a unit and its parts.

    Each item has a unit's start and stop timeouts in microseconds, and the number of stop phases. systemd applies the
    stop timeout to each phase separately.
    """
    start_s = stop_s = 0
    for start_us, stop_us, phases in limits:
        start_s, stop_s = max(start_s, _seconds(start_us, 1)), max(stop_s, _seconds(stop_us, phases))
    advice = {"start": start_s, "stop": stop_s, "monitor": MONITOR_S, "reload": start_s}
    return f"{_PREFIX}{format_advice(advice)}\n"


def split_advice(errors: str, standard: str) -> tuple[str, str | None]:
    """Return an operation's standard error without advice lines, and the advice of its unit or script, or None."""
    if standard in SCRIPTS:
        return errors, SCRIPT_ADVICE
    found = _LINE.findall(errors) if standard == "systemd" else []
    return (_LINE.sub("", errors), found[-1]) if found else (errors, None)


def _seconds(timeout_us: int, phases: int) -> int:
    return UNLIMITED_S if timeout_us in (0, _INFINITY_US) else -(-timeout_us // 1_000_000) * phases + MARGIN_S
