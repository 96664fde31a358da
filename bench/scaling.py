"""Measures how the CPU time of every offline command grows with the number of resources, beside its peer's.

usage: python -m bench.scaling [--sizes N,N] [--shapes NAME,…] [--only REGEX] [--repeat N] [--limit S] [--no-peers]

`bench.scaling_cases` has the command lines. The peer is the same line with the system's crmsh and Pacemaker tools, and
a ratio is missing where the peer fails. Each figure is the least of the repetitions, and includes child processes.

The exit status is 1 if a command fails or misses a target:
- Ten times the resources cost at most twelve times the CPU time.
- With 200 resources or more, `crm` takes at most half of crmsh's time.
- With 2,000 resources or more, no tool is slower than Pacemaker's.
"""

import argparse
import math
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from bench.generated import SHAPES, shaped
from bench.pacemaker_cluster import TOOLS
from bench.reporting import machine, print_line
from bench.scaling_cases import CASES
from lab.namespaces.node import COMMANDS

GROWTH_MAX = 12
_CHANGE = """#!/bin/sh
exec sed -E ${1:+-i} 's/fake="?1"?( |$)/fake=changed\\1/' "$@"
"""
"""The editor and filter that changes one parameter of r1."""
_WITHOUT_PEER = ("crm status json",)
"""crmsh ignores the argument."""
_EXIT_1_IS_A_RESULT = ("crm_diff", "crm cluster drill")
_EXIT_2_IS_A_RESULT = "crm configure apply --check"


class Timing(msgspec.Struct, frozen=True):
    """The CPU time of a command, and the last line of its output if it failed."""

    cpu_s: float
    error: str = ""


def main() -> int:
    """Run the benchmark, and print one line for each shape and case."""
    parser = argparse.ArgumentParser(prog="python -m bench.scaling", description=__doc__)
    parser.add_argument("--sizes", default="200,2000", help="the numbers of primitives; the growth is of the last two")
    parser.add_argument("--shapes", default=",".join(SHAPES))
    parser.add_argument("--only", default="", help="run only the command lines that match")
    parser.add_argument("--repeat", type=int, default=1)
    parser.add_argument("--limit", type=int, default=60, help="the CPU seconds after which a process is ended")
    parser.add_argument("--no-peers", action="store_true")
    options = parser.parse_args()
    sizes = [int(each) for each in options.sizes.split(",")]
    lines = [line for each in CASES.values() for line in each if re.search(options.only, line)]

    def least(line: str, tools: Path, inputs: Path) -> Timing:
        timings = (measure(line, tools, inputs, options.limit) for _ in range(options.repeat))
        return min(timings, key=lambda each: (not each.error, each.cpu_s))

    print_line(machine())
    print_line(f"{'shape':11}{'command':62}{f'CPU s at {options.sizes}':>24}{'growth':>8}  ratio to the peer")
    has_missed = False
    for shape in options.shapes.split(","):
        with tempfile.TemporaryDirectory() as directory:
            inputs = [write_inputs(Path(directory, str(size)), shape, size) for size in sizes]
            for line in lines:
                ours = [least(line, COMMANDS, each) for each in inputs]
                has_peer = Path(TOOLS, line.split()[0]).exists() and not (options.no_peers or line in _WITHOUT_PEER)
                peers = [least(line, Path(TOOLS), each) if has_peer else Timing(0, "not run") for each in inputs]
                misses = list(missed_targets(line, sizes, ours, peers))
                has_missed = has_missed or bool(misses)
                times = " ".join(f"{each.cpu_s:.2f}" for each in ours)
                ratios = " ".join(
                    "-" if peer.error else f"{own.cpu_s / peer.cpu_s:.2f}"
                    for own, peer in zip(ours, peers, strict=True)
                )
                print_line(f"{shape:11}{line:62}{times:>24}{growth(sizes, ours):8.1f}  {ratios}  {'; '.join(misses)}")
    return int(has_missed)


def growth(sizes: Sequence[int], timings: Sequence[Timing]) -> float:
    """Return the factor by which the CPU time grows for ten times the resources, between the last two sizes."""
    if len(sizes) < 2:
        return math.nan
    return math.pow(timings[-1].cpu_s / timings[-2].cpu_s, 1 / math.log10(sizes[-1] / sizes[-2]))


def missed_targets(line: str, sizes: Sequence[int], ours: Sequence[Timing], peers: Sequence[Timing]) -> Iterator[str]:
    """Describe each failure of a command, and each target that it misses."""
    if growth(sizes, ours) > GROWTH_MAX:
        yield "MISSED: growth"
    from_size, ratio_max = (200, 0.5) if line.startswith("crm ") else (2000, 1.0)
    for size, own, peer in zip(sizes, ours, peers, strict=True):
        if own.error:
            yield f"FAILED at {size}: {own.error}"
        elif size >= from_size and not peer.error and own.cpu_s > ratio_max * peer.cpu_s:
            yield f"MISSED: ratio at {size}"


def write_inputs(directory: Path, shape: str, primitives: int) -> Path:
    """Create a directory with the files that the cases use, and return it."""
    directory.mkdir()
    document = shaped(shape, primitives)
    (directory / "cib.xml").write_text(document)
    (directory / "changed.xml").write_text(document.replace('name="fake" value="1"', 'name="fake" value="changed"'))
    (directory / "change").write_text(_CHANGE)
    (directory / "change").chmod(0o755)
    export = "CIB_file=changed.xml crm configure show >changed.crm"
    subprocess.run(["sh", "-c", export], cwd=directory, env=_environment(COMMANDS, directory, directory), check=True)
    return directory


def measure(line: str, tools: Path, inputs: Path, limit_s: int) -> Timing:
    """Run a shell line on a copy of the inputs, with the commands from the directory `tools`."""
    with tempfile.TemporaryDirectory() as scratch, tempfile.TemporaryFile() as output:
        shutil.copytree(inputs, scratch, dirs_exist_ok=True, ignore=shutil.ignore_patterns(".*"))
        with subprocess.Popen(
            ["sh", "-c", f"ulimit -t {limit_s}; exec {line}"],
            cwd=scratch,
            env=_environment(tools, Path(scratch), home=inputs),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        ) as child:
            _, status, used = os.wait4(child.pid, 0)
            child.returncode = code = os.waitstatus_to_exitcode(status)
        output.seek(max(0, output.tell() - 2000))
        text = output.read().decode(errors="replace").strip()
    results = (1,) if line.startswith(_EXIT_1_IS_A_RESULT) else (2,) if line.startswith(_EXIT_2_IS_A_RESULT) else ()
    # crmsh reports some errors only in its output, and colours that word.
    has_failed = code not in (0, *results) or "ERROR" in text or "Traceback" in text
    return Timing(used.ru_utime + used.ru_stime, f"exit {code}, {text.rpartition('\n')[2][:200]}" if has_failed else "")


def _environment(tools: Path, directory: Path, home: Path) -> dict[str, str]:
    """Return the environment of a command. `home` outlasts the command, so that crmsh keeps its caches."""
    return {
        "PATH": f"{tools}:/usr/sbin:/usr/bin:/sbin:/bin",
        "CIB_file": str(directory / "cib.xml"),
        "EDITOR": str(directory / "change"),
        "HOME": str(home),
        "TMPDIR": str(directory),
        "LANG": "C.UTF-8",
    }


if __name__ == "__main__":
    sys.exit(main())
