"""Fuzzes each target in a separate process, and exits with status 1 if it finds a failure.

`new` counts the coverage edges that this run added. The next run resumes from the corpus in build/fuzz.
"""

import argparse
import gc
import hashlib
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from random import Random
from types import FunctionType

from tests.fuzz.mutation import mutated
from tests.fuzz.target import Target
from tests.fuzz.targets import TARGETS
from tests.run import CODE, ROOT

WORK = ROOT / "build" / "fuzz"
INPUT_BYTES_MAX = 16_384
MEMORY_MB_MAX = 1024
PROCESSOR_S_MAX = 5.0
"""For one input, instrumented."""
HANGS_S = 60
LOADING_S = 600
SLOWDOWN_MAX = 20
"""On a busy machine a second of processor time may take so many."""


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.fuzz", description=__doc__)
    parser.add_argument("targets", nargs="*", metavar="TARGET", help=f"all unless some are named: {' '.join(TARGETS)}")
    parser.add_argument("--seconds", type=int, default=30, help="of processor time for each target (30)")
    parser.add_argument("--replay", type=Path, metavar="FILE", help="give one input to one target")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    given = parser.parse_args()
    if unknown := [name for name in given.targets if name not in TARGETS]:
        parser.error(f"there is no target '{unknown[0]}': expected {', '.join(TARGETS)}")
    if given.seconds < 1 or (given.replay and len(given.targets) != 1):
        parser.error("--seconds takes 1 or more, and --replay one target")
    if given.replay:
        with tempfile.TemporaryDirectory() as scratch:
            TARGETS[given.targets[0]].give(given.replay.read_bytes(), Path(scratch))
        return 0
    if find_spec("atheris") is None:
        parser.error("atheris is missing: .venv/bin/python -m pip install atheris")
    if given.inside:
        search(TARGETS[given.targets[0]], given.seconds, given.inside)
    sys.stdout.write(f"{'target':14}{'inputs':>9}{'edges':>7}{'new':>6}{'MB':>6}  faults\n")
    return int(sum(run(name, given.seconds) for name in given.targets or TARGETS) > 0)


def run(name: str, seconds: int) -> bool:
    """Print the line of a target; returns whether there is a fault."""
    place = WORK / name
    for folder in ("learnt", "faults"):
        (place / folder).mkdir(parents=True, exist_ok=True)
    for path in (place / "faults").iterdir():  # it is tried again, and found again unless it was mended
        path.unlink() if path.suffix else path.replace(place / "learnt" / path.name)
    with tempfile.TemporaryDirectory() as scratch, (place / "log").open("wb") as log:
        command = [sys.executable, "-m", "tests.fuzz", name, f"--seconds={seconds}", f"--inside={scratch}"]
        longest_s = seconds * SLOWDOWN_MAX + LOADING_S
        try:
            code = subprocess.call(
                command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=longest_s
            )
        except subprocess.TimeoutExpired:
            code = 1
    said = (place / "log").read_text(errors="replace")
    figures = re.findall(r"cov: (\d+) .* rss: (\d+)", said.partition("INITED")[2]) or [("0", "0")]
    (edges, memory), new = figures[-1], int(figures[-1][0]) - int(figures[0][0])
    inputs = "".join(re.findall(r"^searched (\d+)", said, re.MULTILINE)) or "-"
    faults = [path for path in sorted((place / "faults").iterdir()) if not path.suffix]
    sys.stdout.write(f"{name:14}{inputs:>9}{edges:>7}{new:>6}{memory:>6}  {len(faults)}\n")
    for path in faults:
        told = path.with_suffix(".txt")
        sys.stdout.write(f"    {path.relative_to(ROOT)}: {told.read_text().splitlines()[0] if told.exists() else ''}\n")
    if code:
        sys.stdout.write(f"    it has not come to its end: {(place / 'log').relative_to(ROOT)}\n")
    sys.stdout.flush()
    return bool(faults or code)


def search(target: Target, seconds: int, scratch: Path) -> None:
    """Ends the process. It goes on after a fault, and keeps the shortest input for each place."""
    import atheris

    place, shortest, inputs, until = WORK / target.name, {}, 0, 0.0

    def keep(data: bytes, what: str, details: str) -> None:
        if len(data) < shortest.get(what, INPUT_BYTES_MAX + 1):
            shortest[what] = len(data)
            path = place / "faults" / hashlib.sha256(what.encode()).hexdigest()[:8]
            path.write_bytes(data)
            path.with_suffix(".txt").write_text(f"{what}\n{details}", errors="replace")

    def one(data: bytes) -> None:
        began, loaded = time.process_time(), len(sys.modules)
        try:
            target.give(data, scratch)
        except Exception as error:
            steps = traceback.extract_tb(error.__traceback__)
            ours = [each for each in steps if not re.search("site-packages|confined.py", each.filename)]
            last = [each for each in ours if each.filename.startswith(str(ROOT))][-1]
            where = f"{Path(last.filename).relative_to(ROOT)}:{last.lineno}"
            keep(data, f"{type(error).__name__} at {where}", "".join(traceback.format_exception(error)))
        if time.process_time() - began > PROCESSOR_S_MAX and len(sys.modules) == loaded:
            keep(data, f"it takes more than {PROCESSOR_S_MAX:g} s", "")

    def mutate(data: bytes, most: int, number: int) -> bytes:
        nonlocal inputs, until
        until = until or time.process_time() + seconds  # loading is not counted as searching
        if time.process_time() > until:
            os.write(2, f"searched {inputs}\n".encode())
            os._exit(0)
        chance, inputs = Random(number), inputs + 1
        if chance.random() < 0.3:
            return atheris.Mutate(data, most)
        for _ in range(chance.choice((1, 1, 2, 3))):
            data = mutated(data, chance.choice(seeds), chance)
        return data[:most]

    seeds = [*target.kept(), *target.examples()]
    for data in seeds:
        (place / "learnt" / hashlib.sha1(data).hexdigest()).write_bytes(data)
    for data in seeds:
        one(data)
    ours = [name for name in CODE if name not in ("tests", "lab")]
    for function in functions_near(one, [path.read_bytes() for path in (place / "learnt").iterdir()], ours):
        atheris.instrument_func(function)
    with atheris.instrument_imports(include=ours):  # much is imported only when it is needed
        limits = {"timeout": HANGS_S, "max_len": INPUT_BYTES_MAX, "rss_limit_mb": MEMORY_MB_MAX}
        # libFuzzer would save an input as a fault for its elapsed time, which depends on the machine's load.
        options = {**limits, "report_slow_units": HANGS_S, "len_control": 0, "artifact_prefix": f"{place}/faults/"}
        words = [f"-{name}={value}" for name, value in options.items()]
        atheris.Setup([sys.argv[0], *words, str(place / "learnt")], one, custom_mutator=mutate)
        atheris.Fuzz()


def functions_near(call: Callable[[bytes], None], inputs: list[bytes], packages: list[str]) -> list[FunctionType]:
    """All of the files in which these inputs have something called. To instrument all that is loaded takes minutes."""
    files = set()

    def called(frame, event, argument):
        files.add(frame.f_code.co_filename)

    threading.settrace(called)
    for data in inputs:
        sys.settrace(called)  # a RecursionError ends it
        call(data)
    sys.settrace(None)
    threading.settrace(None)
    files = {name for name in files if name.startswith(tuple(f"{ROOT / each}/" for each in packages))}
    return [each for each in gc.get_objects() if type(each) is FunctionType and each.__code__.co_filename in files]


if __name__ == "__main__":
    sys.exit(main())
