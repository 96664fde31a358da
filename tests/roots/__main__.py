"""Runs `./run demo` and `./run test` in fresh Debian root filesystems.

Requires root privileges, git and debootstrap. A step that passed is not repeated until the checkout changes, so the
same command resumes an interrupted run. The logs and results are in build/roots.
"""

import argparse
import fcntl
import hashlib
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager

from tests.roots import images
from tests.roots.machine import ROOT, Case, Machine, source_files

RESULTS = ROOT / "build/roots"
CASES = (
    Case(12, has_peers=False, is_root=True, is_archive=True),
    Case(13, has_peers=True, is_root=False),
    Case(13, has_peers=True, is_root=True),
    Case(12, has_peers=False, is_root=False),
    Case(12, has_peers=True, is_root=True),
    Case(13, has_peers=False, is_root=False),
    Case(13, has_peers=False, is_root=True),
    Case(12, has_peers=True, is_root=False),
)
"""The cases that differ most come first."""


def main() -> int:
    names = [case.name for case in CASES]
    parser = argparse.ArgumentParser(prog="python3 -m tests.roots", description=__doc__)
    parser.add_argument(
        "--case",
        metavar="CASE",
        action="append",
        choices=names,
        help=f"run only this case (repeatable): {', '.join(names)}",
    )
    parser.add_argument(
        "--keep", action="store_true", help="keep each machine and its .venv for the next run with --keep"
    )
    parser.add_argument("--only", choices=("demo", "test"), help="run only this step")
    parser.add_argument(
        "--test-options", default="", metavar="OPTIONS", help="options for ./run test, as in --test-options=--quick"
    )
    parser.add_argument("command", nargs="*", help="after --, a command to run instead of the steps")
    options = parser.parse_args()
    if options.command and (options.only or options.test_options):
        parser.error("--only and --test-options do not apply to a command")
    if os.geteuid() != 0 or not shutil.which("git") or not (ROOT / ".git").exists():
        parser.error("run this script as root, in a git checkout")
    os.umask(0o022)
    steps = [["./run", "demo"], ["./run", "test", *shlex.split(options.test_options)]]
    steps = [step for step in steps if options.only in (None, step[1])]
    passed = True
    for case in (case for case in CASES if case.name in (options.case or names)):
        if options.command:
            with prepared_machine(case, keep=options.keep) as machine:
                passed &= machine.run(options.command) == 0
        else:
            passed &= run_steps(case, steps, keep=options.keep)
    return 0 if passed else 1


def run_steps(case: Case, steps: list[list[str]], *, keep: bool) -> bool:
    """Run the steps that have not passed with the current sources, and return whether all have passed now."""
    RESULTS.mkdir(parents=True, exist_ok=True)
    record = RESULTS / f"{case.name}.passed"
    earlier = record.read_text().splitlines() if record.exists() else []
    digest, pending, passed = source_digest(), {}, True
    for step in steps:
        # A pass on a kept machine does not count for a fresh one.
        entry = f"{digest} {'kept' if keep else 'fresh'} {shlex.join(step)}"
        if entry in earlier:
            report("ok", case, step, "in an earlier run")
        else:
            pending[entry] = step
    if not pending:
        return True
    with prepared_machine(case, keep=keep) as machine:
        for entry, step in pending.items():
            path, start = RESULTS / f"{case.name}-{step[1]}.log", time.monotonic()
            with path.open("wb") as log:
                code = machine.run(step, log)
            report("FAILED" if code else "ok", case, step, f"{time.monotonic() - start:5.0f} s  {path}")
            if code:
                passed = False
            else:
                with record.open("a") as stream:
                    stream.write(f"{entry}\n")
    return passed


@contextmanager
def prepared_machine(case: Case, *, keep: bool) -> Iterator[Machine]:
    """Provide a machine with the current sources. Without `keep`, it is new, and is deleted afterwards."""
    key = hashlib.sha256(bytes(ROOT) + bytes(case.image())).hexdigest()[:8]
    directory = images.cache_directory() / f"machine-{case.name}-{key}"
    with directory.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if directory.exists() and not keep:
            shutil.rmtree(directory)
        directory.mkdir(mode=0o700, exist_ok=True)
        try:
            machine = Machine(case, directory)
            machine.copy_sources()
            yield machine
        finally:
            if not keep:
                shutil.rmtree(directory, ignore_errors=True)


def source_digest() -> str:
    digest = hashlib.sha256()
    for name in source_files():
        digest.update(f"{name}\0".encode() + (ROOT / name).read_bytes())
    return digest.hexdigest()[:16]


def report(verdict: str, case: Case, step: list[str], details: str) -> None:
    print(f"{verdict:8}{case.name:17}{step[1]:6}{details}", flush=True)  # noqa: T201


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (images.CannotBootstrap, subprocess.CalledProcessError) as error:
        sys.exit(f"cannot create the machine: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
