"""Whether each outage lasted, for the client, at least and at most as long as `crm history` says. Times in seconds."""

from __future__ import annotations

import json
import time
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import pairwise

import msgspec

from crmd.incidents.records import Outage
from lab.soak.client import PATIENCE_S

CLIENT_S = PATIENCE_S + 1.0
"""The client may wait so long for an answer that will never come, while the database is back."""
MARGIN_S = 0.5
"""A row that was taken is noted a moment later; and the address stays for a moment when what it hangs on has failed."""
SLOW_S = 10.0
"""A shorter time without a row, and without anything that the cluster could notice, is a slow machine."""


def outages_in(told: str, service: str) -> list[Outage]:
    """Out of `crm history incidents --json`."""
    found = (outage for incident in json.loads(told)["incidents"] for outage in incident["outages"])
    return [msgspec.convert(each, Outage) for each in found if each["service"] == service]


def compare(rows: Sequence[float], outages: Sequence[Outage]) -> tuple[int, list[str]]:
    """Return how many outages fit, and a sentence for each that does not. `rows`: when each was acknowledged."""
    wrong = []
    for outage in outages:
        down, rising = outage.down_at / 1000 + MARGIN_S, outage.rising_at / 1000
        served = rows[bisect_right(rows, down) : bisect_left(rows, rising)] if outage.down_at else ()
        if served:
            wrong.append(f"{len(served)} rows were taken from {_clock(served[0])} on, when it was said to be down")
    for before, after in ((one, other) for one, other in pairwise(rows) if other - one > CLIENT_S):
        told = [each for each in outages if each.well_at / 1000 < after and each.back_at / 1000 > before]
        most = sum(each.back_at - each.well_at for each in told) / 1000
        if after - before > (most + CLIENT_S if told else SLOW_S):
            wrong.append(
                f"{after - before:.1f} s without a row from {_clock(before)} on, and at most {most:.1f} s told"
            )
    return max(0, len(outages) - len(wrong)), wrong


def _clock(at: float) -> str:
    return time.strftime("%H:%M:%S", time.localtime(at))
