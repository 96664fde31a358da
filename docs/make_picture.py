"""Renders the output of `./run demo` as the terminal image in README.md.

usage: ./run demo >demo.txt; .venv/bin/python docs/make_picture.py demo.txt docs/demo.svg

The image omits the repeated cluster summary of the second and third status snapshots.
"""

import io
import re
import sys
from pathlib import Path

from rich.console import Console
from rich.text import Text

from crmsh.tools.crm_mon import coloured

WIDTH = 100
MOMENT = re.compile(r"--- (.*?) -+$")
REPEATED_UNTIL = "Node List:"


def shown(lines: list[str]) -> list[str]:
    """Return the lines to show, with `…` in place of omitted lines."""
    kept = ["$ ./run demo"]
    moments = 0
    leaving_out = False
    for line in lines:
        if MOMENT.match(line):
            moments += 1
            kept.append(line)
            leaving_out = moments > 1
            kept += ["…"] if leaving_out else []
            continue
        leaving_out = leaving_out and not line.startswith(REPEATED_UNTIL)
        if not leaving_out:
            kept.append(line)
    return kept


def styled(line: str) -> Text:
    """Colour a line as a prompt, a heading, a result or crm_mon output."""
    if line.startswith("$ "):
        return Text(line, "bold")
    if MOMENT.match(line):
        return Text(line, "bold cyan")
    if re.match(r"node\d+ (killed|returned)", line):
        return Text(line, "bold yellow")
    return Text.from_ansi(coloured(line.expandtabs(8)))


def terminal_svg(lines: list[Text], width: int, title: str, identifier: str) -> str:
    """Return an SVG that uses only the viewer's local fonts."""
    console = Console(record=True, width=width, file=io.StringIO(), force_terminal=True, legacy_windows=False)
    for line in lines:
        console.print(line, soft_wrap=False)
    svg = console.export_svg(title=title, unique_id=identifier)
    return re.sub(r"@font-face \{.*?\}\s*", "", svg, flags=re.DOTALL).replace("Fira Code", "DejaVu Sans Mono")


def main() -> int:
    """Convert the saved demo output to an SVG file."""
    source, target = sys.argv[1:]
    lines = [styled(line) for line in shown(Path(source).read_text().splitlines())]
    Path(target).write_text(terminal_svg(lines, WIDTH, "Failover and failback", "demo"))
    return 0


if __name__ == "__main__":
    sys.exit(main())
