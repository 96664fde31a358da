"""The sweep's command line."""

from __future__ import annotations

import argparse
import math
import os
import sys
from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

from ipc.files.node_directories import NodeDirectories
from tests.drivers.sweep import record
from tests.drivers.sweep.outage_setups import TIMEOUTS
from tests.drivers.sweep.plans import PLANS, Sequence
from tests.drivers.sweep.runner import Runner
from tests.drivers.sweep.setups import MOMENTS

_USAGE = f"""%(prog)s [options] PLAN...                   run plans: {", ".join(PLANS)}
       %(prog)s [options] show KIND MOMENT STEP...  print the trace of one sequence
       %(prog)s --record FILE failures              run the failed sequences again
       %(prog)s --record FILE summary               group the recorded failures"""
FAILED, INCOMPLETE = 1, 3


def main() -> int:
    parser = _parser()
    options = parser.parse_intermixed_args()
    with TemporaryDirectory(prefix="sweep-") as name:
        # The commands must not find the files or sockets of a real node on this machine.
        scratch = Path(name)
        os.environ.update(NodeDirectories(scratch, scratch, scratch, scratch).environment())
        for variable in [each for each in os.environ if each.startswith("CIB_")]:
            del os.environ[variable]
        try:
            sequences = _select(options)
        except ValueError as error:
            parser.error(str(error))
        if options.words[0] != "show":
            return _run(options, sequences, options.record or scratch / "record")
        result, trace = Runner(omit_stops=options.omit_stops).run_one(sequences[0])
        _print([*trace, ", ".join(result.failures) or ("skipped" if result.skipped else "passed")])
        return FAILED if result.failures else 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.drivers.sweep", usage=_USAGE)
    parser.add_argument("words", nargs="+", help=argparse.SUPPRESS)
    parser.add_argument("--kind", action="append", help="select a KIND, VARIANT or KIND@VARIANT (repeatable)")
    parser.add_argument(
        "--moment", action="append", choices=(*MOMENTS, *TIMEOUTS), help="select a moment or timeouts (repeatable)"
    )
    parser.add_argument("--step", action="append", help="select the sequences that contain a step (repeatable)")
    parser.add_argument("--every", type=int, metavar="SECONDS", help="select the fault durations that are multiples")
    parser.add_argument("--jobs", type=int, default=1, help="the number of parallel processes")
    parser.add_argument("--seconds", type=float, default=math.inf, help="start no more batches after this time")
    parser.add_argument("--record", type=Path, metavar="FILE", help="save results, and skip the recorded sequences")
    parser.add_argument("--omit-stops", action="store_true", help="omit stops, and check only for double activation")
    return parser


def _select(options: argparse.Namespace) -> list[Sequence]:
    """Return the sequences that the command line names. Raise ValueError if it is invalid."""
    match options.words:
        case ["show", _, _, *_]:
            return [Sequence.parse(" ".join(options.words[1:]))]
        case ["failures" | "summary" as command]:
            if options.record is None or not options.record.exists():
                raise ValueError(f"{command} needs --record with an existing file")
            results = record.read(options.record, omit_stops=options.omit_stops).values()
            sequences = [Sequence.parse(each.sequence) for each in results if each.failures or command == "summary"]
        case names if set(names) <= set(PLANS):
            sequences = list(dict.fromkeys(each for name in names for each in PLANS[name]()))
        case _:
            raise ValueError(f"'{' '.join(options.words)}' is neither a list of plans nor a complete command")
    selected = [
        each
        for each in sequences
        if _matches(options.kind, each.setup.kind, each.setup.variant, each.setup.label)
        and _matches(options.moment, each.setup.moment)
        and _matches(options.step, *each.steps)
        and not (options.every and each.duration_ms % (1000 * options.every))
        and not (options.omit_stops and each.duration_ms)
    ]
    if sequences and not selected:
        raise ValueError("no sequence matches --kind, --moment and --step")
    return selected


def _matches(wanted: list[str] | None, *words: str) -> bool:
    return wanted is None or any(word in wanted for word in words)


def _run(options: argparse.Namespace, sequences: list[Sequence], path: Path) -> int:
    done = {} if options.words == ["failures"] else record.read(path, omit_stops=options.omit_stops)
    due = [each for each in sequences if str(each) not in done]
    Runner(omit_stops=options.omit_stops).run_all(due, path, max(1, options.jobs), options.seconds)
    done = record.read(path, omit_stops=options.omit_stops)
    results = [done[name] for name in map(str, sequences) if name in done]
    missing = len(sequences) - len(results)
    _print([*record.summary(results), f"{missing} not run, {sum(os.times()[:4]):.0f} CPU seconds"])
    return FAILED if any(each.failures for each in results) else INCOMPLETE if missing else 0


def _print(lines: Iterable[str]) -> None:
    sys.stdout.writelines(f"{line}\n" for line in lines)


if __name__ == "__main__":
    sys.exit(main())
