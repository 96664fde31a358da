"""Measures how long `crm cluster drill` takes to simulate every single failure in a large cluster.

usage: python -m bench.drill [--nodes N] [--primitives N] [--strategy NAME]

The command runs on a file. On a live cluster it does the same work, because the DC only supplies the CIB. The generated
cluster has all common kinds of resource, and a fifth of them are cloned.
"""

import argparse
import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bench.generated import mixed, with_utilization
from bench.reporting import machine, print_line


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.drill", description=__doc__)
    parser.add_argument("--nodes", type=int, default=32)
    parser.add_argument("--primitives", type=int, default=2000)
    parser.add_argument("--strategy", default="default", choices=("default", "utilization", "balanced", "minimal"))
    options = parser.parse_args()
    print_line(machine())
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "cib.xml")
        document = mixed(options.nodes, options.primitives, fencing=True)
        file.write_text(document if options.strategy == "default" else with_utilization(document, options.strategy))
        command = [str(Path(sys.executable).with_name("crm")), "cluster", "drill", "--json"]
        begun = time.monotonic()
        done = subprocess.run(command, env=os.environ | {"CIB_file": str(file)}, stdout=subprocess.PIPE, check=False)
        took = time.monotonic() - begun
    if not done.stdout:
        return done.returncode
    losses, used = json.loads(done.stdout)["losses"], resource.getrusage(resource.RUSAGE_CHILDREN)
    print_line(
        f"{options.nodes} nodes, {options.primitives} primitives: {len(losses)} losses that interrupt "
        f"{sum(len(each['fates']) for each in losses)} services, in {took:.1f} s "
        f"({used.ru_utime + used.ru_stime:.1f} s of CPU, {used.ru_maxrss >> 10} MiB)"
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
