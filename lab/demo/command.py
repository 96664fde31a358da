"""The demo's command line: sets up a cluster, runs the scenario, prints the results and cleans up."""

import argparse
import sys
from collections.abc import Callable
from pathlib import Path

import msgspec

from lab.console import is_installed
from lab.demo.interrupts import Interrupts
from lab.demo.namespace_cluster import NamespaceDemo
from lab.demo.scenario import Demo, DemoSite, run_demo, short
from lab.loopback import LoopbackDemo
from lab.namespaces.lab import available
from lab.namespaces.node import LabError

LOG_TAIL = 3000
"""The number of characters of each node's log that are printed after an error."""


def main(interrupts: Interrupts) -> int:
    """Run the demo. Return 0 on success, 130 if interrupted, and 1 on failure."""
    options = _options()
    stage: DemoSite | None = None
    kept = False
    try:
        interrupts.check()
        stage = _create_site(options, _progress_printer(options))
        story = run_demo(stage, _progress_printer(options), interrupts.check)
        interrupts.check()
        sys.stdout.write(as_json(story) + "\n" if options.json else "\n" + as_text(story))
        sys.stdout.flush()
        if stage.double_mounts():
            raise LabError("the shared disk was mounted twice: " + stage.double_mounts()[0])
        if options.keep:
            kept = True
            (sys.stderr if options.json else sys.stdout).write("\n" + stage.keep() + _console(stage))
    except KeyboardInterrupt:
        return _interrupted()
    except Exception as error:
        if interrupts.received:  # The same Ctrl-C killed a child command.
            return _interrupted()
        if not isinstance(error, LabError | TimeoutError):
            raise
        sys.stderr.write(f"demo: {error}\n" + (_logs(stage) if stage is not None else ""))
        return 1
    finally:
        if stage is not None and not kept:
            stage.close()
    return 0


def _console(stage: DemoSite) -> str:
    """Return instructions for opening the web console, or the reason why it is unavailable."""
    if not is_installed():
        return "To use the web console, run: pip install 'pacekeeper[console]'\n"
    try:
        found = stage.console(stage.nodes[0])
    except LabError as error:
        return f"The web console is not responding: {error}\n"
    return (
        "\nTo use the web console, open this URL in a browser on this machine within one minute.\nFor a "
        f"new URL, run './run lab console node1'.\n  {found}\n"
    )


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./run demo", description="Demonstrate failover and failback with a two-node cluster on this machine."
    )
    parser.add_argument(
        "--json", action="store_true", help="print the results as one JSON object, without progress messages"
    )
    parser.add_argument(
        "--keep", action="store_true", help="leave the cluster running afterwards; manage it with './run lab'"
    )
    parser.add_argument(
        "--loopback", action="store_true", help="use loopback addresses even if network namespaces are available"
    )
    parser.add_argument("--example", type=lambda text: Path(text).resolve(), required=True, help=argparse.SUPPRESS)
    return parser.parse_args()


def _progress_printer(options: argparse.Namespace) -> Callable[[str], None]:
    def say(line: str) -> None:
        if not options.json:
            sys.stdout.write(line + "\n")
            sys.stdout.flush()

    return say


def _interrupted() -> int:
    sys.stderr.write("interrupted; cleaning up\n")
    return 130


def _create_site(options: argparse.Namespace, say: Callable[[str], None]) -> DemoSite:
    reason = "requested with --loopback" if options.loopback else available()
    stage: DemoSite = LoopbackDemo(options.example) if reason else NamespaceDemo(options.example)
    if reason:
        why = reason if options.loopback else f"network namespaces are unavailable: {reason}"
        say(f"Running on loopback addresses ({why}).")
    if stage.left_out:
        say("Limitations of this setup:")
        for line in stage.left_out:
            say(f"  - {line}")
    return stage


def _logs(stage: DemoSite) -> str:
    text = ""
    for node in stage.nodes:
        try:
            text += f"--- log of {node}\n" + stage.log(node)[-LOG_TAIL:]
        except OSError:
            continue
    return text


# Output formats


def as_text(story: Demo) -> str:
    """Format the three crm_mon snapshots, followed by a table of the measured times."""
    parts = []
    for moment in story.moments:
        parts.append(f"--- {moment.name} " + "-" * (72 - len(moment.name)))
        parts.append(moment.snapshot.rstrip() + "\n")
    parts.append(f"{'':16}{'from':>8}{'to':>8}{'outage':>10}{'declared dead':>16}{'address':>10}{'started':>10}")
    parts += [
        f"{move.cause:16}{short(move.from_node):>8}{short(move.to):>8}{_ms(move.outage_ms):>10}"
        f"{_ms(move.declared_dead_ms):>16}{_ms(move.vip_ms):>10}{_ms(move.started_ms):>10}"
        for move in story.moves
    ]
    parts.append("\nThe outage is measured by a client that opens a new connection every 20 ms.")
    parts.append("The other times are measured from the event in the first column.")
    return "\n".join(parts) + "\n"


def as_json(story: Demo) -> str:
    """Format the results as a JSON object with the keys `moves` and `moments`."""
    return msgspec.json.encode(
        {
            "moves": story.moves,
            "moments": [{"name": moment.name, "resources": moment.resources} for moment in story.moments],
        }
    ).decode()


def _ms(value: int | None) -> str:
    return "-" if value is None else f"{value} ms"
