"""Draws the README's chart from the tables in docs/user/performance.md.

usage: .venv/bin/pip install matplotlib; .venv/bin/python docs/make_chart.py docs/comparison.svg
"""

import sys
from pathlib import Path

from matplotlib import rc_context
from matplotlib.figure import Figure

PAGE = Path(__file__).parent / "user/performance.md"
PANELS = {
    "Web service downtime after a power cut": "Power cut, two nodes",
    "Downtime after nginx is killed": "Killed nginx, two nodes",
    "Starting 100 resources": "Starting 100 new resources on three nodes, with Debian's agent",
    "CPU time of crm status": "CPU time of `crm status`",
    "Virtual IP failover, 300 ms timeout": "Failover with a timeout of 300 ms and a heartbeat every 100 ms",
    "Memory of an idle node": "Memory of an idle node",
}
"""The title of each panel, and the beginning of its measurement in the page."""
COLOURS = ("#1f6feb", "#8c959f")


def figures(measurement: str) -> dict[str, str]:
    """Return Pacekeeper's figure and the other product's, with their units."""
    heading: list[str] = []
    for line in PAGE.read_text().splitlines():
        cells = [cell.strip() for cell in line.strip("|").split("|")]
        if "Measurement" in cells:
            heading = cells
        elif line.startswith("|") and any(cell.startswith(measurement) for cell in cells):
            peer = next(name for name in heading if name.startswith(("Pacemaker", "keepalived")))
            return {name: cells[heading.index(name)] for name in ("Pacekeeper", peer)}
    sys.exit(f"{PAGE}: no table row begins with '{measurement}'")


def main(target: str) -> None:
    figure = Figure(figsize=(9, 3.6), layout="constrained")
    for axes, (title, measurement) in zip(figure.subplots(3, 2).flat, PANELS.items(), strict=True):
        found = figures(measurement)
        values = [float(text.split()[0].replace(",", "")) for text in found.values()]
        axes.bar_label(axes.barh(list(found), values, color=COLOURS), list(found.values()), padding=4)
        axes.set_title(title, loc="left", fontsize=10, fontweight="bold")
        axes.set(xlim=(0, max(values) * 1.25), xticks=[], frame_on=False)
        axes.tick_params(length=0)
        axes.invert_yaxis()
    figure.supxlabel("Shorter is better", fontsize=9)
    with rc_context({"svg.hashsalt": "pacekeeper"}):  # Equal figures produce an identical file.
        figure.savefig(target, metadata={"Date": None})


if __name__ == "__main__":
    main(sys.argv[1])
