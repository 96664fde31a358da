"""Compares `crm configure apply` of an unchanged file with crmsh's `load update` of the same file.

usage: python -m bench.apply [--batches N] [--resources N]

Both shells work on a CIB file with three nodes and all resources running. Commands are measured as in
bench.commands.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from bench.commands import Call, calls, row
from bench.generated import cluster, without
from bench.pacemaker_cluster import TOOLS
from bench.reporting import machine, print_line, table
from lab.namespaces.node import COMMANDS

NODES = 3


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.apply", description=__doc__)
    parser.add_argument("--batches", type=int, default=3)
    parser.add_argument("--resources", type=int, default=1000)
    options = parser.parse_args()
    print_line(machine())
    places = {f"r{n}": f"node{n % NODES + 1}" for n in range(options.resources)}
    document = without(cluster(options.resources, NODES), places, lost="")
    theirs: list[Call] = []
    with tempfile.TemporaryDirectory() as name:
        cib, file, shell = Path(name, "cib.xml"), f"{name}/site.crm", str(COMMANDS / "crm")
        cib.write_text(document)
        environment = {**os.environ, "CIB_file": str(cib), "HOME": name}
        subprocess.run([shell, "configure", "save", file], env=environment, check=True)
        ours = calls([shell, "configure", "apply", file], options.batches, environment, list)
        if cib.read_text() != document:
            print_line("failed: applying the unchanged file modified the CIB")
            return 1
        if shutil.which("crm", path=TOOLS):
            environment["PATH"] = f"{TOOLS}:{os.defpath}"  # crmsh must call Pacemaker's tools.
            command = [f"{TOOLS}/crm", "-F", "configure", "load", "update", file]
            theirs = calls(command, options.batches, environment, list)
        else:
            print_line(f"skipped: crmsh is not in {TOOLS} (Debian: crmsh)")
    heading = ("ms for one call", "CPU: ours", "crmsh", "ours / crmsh", "elapsed: ours", "crmsh")
    print_line("\n" + table([heading, row(f"unchanged file, {options.resources} resources", ours, theirs)]))
    return 0


if __name__ == "__main__":
    sys.exit(main())
