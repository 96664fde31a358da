"""Measure how the processors spend their time. See proc_stat(5)."""

import time
from pathlib import Path
from typing import Literal

from ocf.agent import Call, Exit, Parameter, fail
from ocf.lib.durations import seconds

_STAT = Path("/proc/stat")
_STATES = ("user", "nice", "system", "idle", "iowait", "irq", "softirq", "steal")
"""The first columns of /proc/stat. The guest times that follow are already included in user and nice."""
_SAMPLE_S = 3.0


def percentage(call: Call, state: Literal["idle", "iowait"]) -> int:
    """Observe all processors for a few seconds, and return the share of a state, rounded down."""
    before = _ticks()
    time.sleep(min(_SAMPLE_S, call.limit_s / 3))
    spent = {name: max(0, ticks - before[name]) for name, ticks in _ticks().items()}  # iowait can decrease
    if not any(spent.values()):
        fail(Exit.GENERIC, f"cannot measure the CPU usage: the counters in {_STAT} do not advance")
    return 100 * spent[state] // sum(spent.values())


def _ticks() -> dict[str, int]:
    with _STAT.open(encoding="ascii") as file:
        return dict(zip(_STATES, map(int, file.readline().split()[1:]), strict=False))


def limit_parameter(colour: str, condition: str, default: str) -> Parameter:
    """Return the parameter with the limit for a colour. `condition` is a phrase such as "idle time below"."""
    text = f"The percentage of {condition} which the node is {colour}."
    return Parameter(f"{colour}_limit", f"Limit for {colour}", text, "integer", default, reloadable=True)


def validate(call: Call) -> None:
    """Check the parameters that HealthCPU and HealthIOWait share."""
    seconds(call, "dampening")
    for name in ("yellow_limit", "red_limit"):
        if not 0 <= call.number(name) <= 100:
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {call.text(name)!r} is not a percentage from 0 to 100")
