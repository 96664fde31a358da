"""Formats benchmark results as medians, ranges, ratios and tables."""

import os
import platform
import signal
import statistics
import sys
from collections.abc import Sequence

import msgspec


class Spread(msgspec.Struct, frozen=True):
    """The median and range of repeated measurements."""

    median: float
    least: float
    most: float
    runs: int


def spread(values: Sequence[float]) -> Spread:
    """Summarise at least one measurement."""
    return Spread(statistics.median(values), min(values), max(values), len(values))


def cell(values: Sequence[float]) -> str:
    """Format values as `median (min … max)`, or as a dash if there are none."""
    if not values:
        return "-"
    one = spread(values)
    return f"{_short(one.median)} ({_short(one.least)} … {_short(one.most)})"


def ratio(measure: Sequence[float], what: Sequence[float]) -> str:
    """Format the median of `what` divided by the median of `measure`."""
    if not measure or not what or statistics.median(measure) == 0:
        return "-"
    return f"{statistics.median(what) / statistics.median(measure):.2f} x"


def table(rows: Sequence[Sequence[str]]) -> str:
    """Format rows as a table whose first column is left-aligned and whose other columns are right-aligned."""
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    lines = []
    for row in rows:
        first, *others = row
        cells = [first.ljust(widths[0])] + [text.rjust(width) for text, width in zip(others, widths[1:], strict=True)]
        lines.append("  ".join(cells).rstrip())
    return "\n".join(lines) + "\n"


def machine() -> str:
    """Describe the host and its current load."""
    load = os.getloadavg()[0]
    return (
        f"{os.cpu_count()} cores, {platform.system()} {platform.release()}, Python {platform.python_version()}, "
        f"load {load:.1f}"
    )


def print_line(text: str) -> None:
    """Print a line and flush it."""
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def clean_up_on_sigterm() -> None:
    """Treat SIGTERM like Ctrl-C, so that the lab is cleaned up. Forked children exit immediately."""
    mine = os.getpid()

    def interrupt(number: int, frame: object) -> None:
        if os.getpid() != mine:
            os._exit(128 + number)
        raise KeyboardInterrupt

    signal.signal(signal.SIGTERM, interrupt)


def _short(value: float) -> str:
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}"
