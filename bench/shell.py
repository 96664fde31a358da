"""Compares the latency of common `crm` commands with crmsh on the same CIB files.

usage: python -m bench.shell [--batches N] [--prompt-only]

Commands are measured as in bench.commands. The benchmark also measures the time until the interactive prompt accepts
input, and tab completion with 1,000 resources.
"""

import argparse
import io
import os
import shutil
import sys
import tempfile
import time
from pathlib import Path

import pexpect

from bench.commands import Call, calls, row
from bench.generated import cluster, without
from bench.pacemaker_cluster import TOOLS
from bench.reporting import cell, machine, print_line, table
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.root import LEVEL
from crmsh.shell.completion import complete_line
from lab.namespaces.node import COMMANDS
from manage.cib_backend import FileBackend

LOADED = 200
TYPED = 10_000
PROMPT_S = 60
LINES = ("resource move r9", "configure location l r9", "configure primitive p Dummy op monitor role=", "resource ")


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.shell", description=__doc__)
    parser.add_argument("--batches", type=int, default=5)
    parser.add_argument("--prompt-only", action="store_true")
    options = parser.parse_args()
    shells = [str(COMMANDS / "crm")]
    if shutil.which("crm", path=TOOLS):
        shells.append(f"{TOOLS}/crm")
    else:
        print_line(f"skipped: crmsh is not in {TOOLS} (Debian: crmsh)")
    print_line(machine())
    rows: list[tuple[str, ...]] = [("ms for one call", "CPU: ours", "crmsh", "ours / crmsh", "elapsed: ours", "crmsh")]
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        for size in (10, 500):
            (directory / f"{size}.xml").write_text(cluster(size, 3))
        (directory / "lines").write_text(
            "".join(f"primitive new{n} Dummy op monitor interval={10 + n}s\n" for n in range(LOADED))
        )
        places = {f"r{n}": f"node{n % 16 + 1}" for n in range(1000)}
        (directory / "large.xml").write_text(without(cluster(1000, 16), places, lost=""))
        load = f'cp {directory}/10.xml {directory}/new.xml; exec "$0" -F configure load update {directory}/lines'
        stop = f'cp {directory}/large.xml {directory}/new.xml; exec "$0" resource stop r900'
        cases: tuple[tuple[str, str, list[str] | str], ...] = (
            ("configure show, 10 primitives", "10.xml", ["configure", "show"]),
            ("configure show, 500 primitives", "500.xml", ["configure", "show"]),
            ("status", "10.xml", ["status"]),
            ("resource status", "10.xml", ["resource", "status"]),
            (f"load of {LOADED} primitives and commit", "new.xml", load),
            ("resource stop, 16 nodes and 1000 running resources", "new.xml", stop),
        )
        for label, file, words in () if options.prompt_only else cases:
            environment = {**os.environ, "CIB_file": f"{directory}/{file}", "HOME": name}
            found: list[list[Call]] = []
            for shell in shells:
                command = ["sh", "-c", words, shell] if isinstance(words, str) else [shell, *words]
                found.append(calls(command, options.batches, environment, list))
            rows.append(row(label, found[0], found[1] if found[1:] else []))
        environment = {**os.environ, "CIB_file": f"{directory}/10.xml", "HOME": name, "TERM": "xterm"}
        prompts = [[_prompt([shell], environment) for _ in range(options.batches)] for shell in shells]
        rows.append(row("time to interactive prompt", prompts[0], prompts[1] if prompts[1:] else []))
        editor = [
            sys.executable,
            "-I",
            "-c",
            "import gc; gc.disable(); from prompt_toolkit import prompt; prompt('# ')",
        ]
        alone = [_prompt(editor, environment) for _ in range(options.batches)]
        rows.append(row("the same for prompt_toolkit alone", alone, prompts[1] if prompts[1:] else []))
        print_line("\n" + table(rows))
        if options.prompt_only:
            return 0
        print_line(
            _typed_and_loaded(
                directory, shells[0], options.batches, {**environment, "CIB_file": f"{directory}/new.xml"}
            )
        )
        print_line(_completion(directory / "1000.xml"))
    return 0


def _typed_and_loaded(directory: Path, shell: str, batches: int, environment: dict[str, str]) -> str:
    """Compare the CPU time of loading a long configuration from standard input and with `load update`."""
    service = (
        "primitive a{n} Dummy op monitor interval=10s\nprimitive b{n} Dummy op monitor interval=10s\n"
        "group site{n} a{n} b{n}\nlocation at{n} site{n} 5: node1\norder after{n} Mandatory: r9 site{n}\n"
    )
    (directory / "long").write_text("".join(service.format(n=n) for n in range(TYPED // service.count("\n"))))
    costs: dict[str, list[float]] = {"<": [], "load update ": []}
    for way in list(costs) * batches:
        script = f'cp {directory}/10.xml {directory}/new.xml; exec "$0" configure {way}{directory}/long'
        costs[way] += [call.cpu_ms for call in calls(["sh", "-c", script, shell], 1, environment, list)]
    typed, loaded = map(cell, costs.values())
    return f"{TYPED} lines, CPU: {typed} ms on standard input, {loaded} ms with load update"


def _prompt(command: list[str], environment: dict[str, str]) -> Call:
    """Measure the time from starting a shell until its prompt echoes a key."""
    began = time.monotonic()
    child = pexpect.spawn(command[0], command[1:], env=environment, timeout=PROMPT_S, dimensions=(24, 80))
    child.delaybeforesend = None
    child.expect("#")
    child.send("Z")
    child.expect("Z")
    elapsed_ms = (time.monotonic() - began) * 1000
    fields = Path(f"/proc/{child.pid}/stat").read_text().rpartition(")")[2].split()
    ticks = sum(int(field) for field in fields[11:15])
    child.close(force=True)
    return Call(ticks * 1000 / os.sysconf("SC_CLK_TCK"), elapsed_ms)


def _completion(path: Path) -> str:
    """Measure tab completion for several command lines."""
    path.write_text(cluster(1000, 3))
    session = ShellSession(FileBackend(str(path)), out_stream=io.StringIO(), err_stream=io.StringIO(), path=[LEVEL])
    lines = []
    for line in LINES:
        complete_line(session, line)
        costs = []
        for _ in range(20):
            began = time.process_time()
            complete_line(session, line)
            costs.append((time.process_time() - began) * 1000)
        lines.append(f"completion of '{line}': {cell(costs)} ms")
    return "\n".join(lines)


if __name__ == "__main__":
    sys.exit(main())
