"""Measures the CPU time and peak memory of previews on a large CIB file, beside one scheduler run.

usage: python -m bench.previews [--nodes N] [--primitives N] [--strategy NAME] [--repeat N] [--node-losses]

The exit status is 1 if `apply --check` of one parameter takes more than six scheduler runs or 500 MiB. These limits
apply to the default size. `--node-losses` adds a change for which the loss of every node must be simulated.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path

import msgspec

from bench.generated import mixed, with_utilization
from bench.reporting import cell, machine, print_line, ratio, table

RUNS_MAX = 6
MIB_MAX = 500
SCHEDULER = "crm_simulate -R"
CHECK = "apply --check, one parameter"


class Usage(msgspec.Struct, frozen=True):
    """The resources that one command used."""

    cpu_s: float
    mib: int


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.previews", description=__doc__)
    parser.add_argument("--nodes", type=int, default=8)
    parser.add_argument("--primitives", type=int, default=2000)
    parser.add_argument("--strategy", default="default", choices=("default", "utilization", "balanced", "minimal"))
    parser.add_argument("--repeat", type=int, default=3)
    parser.add_argument("--node-losses", action="store_true")
    options = parser.parse_args()
    print_line(machine())
    document = mixed(options.nodes, options.primitives, fencing=True)
    with tempfile.TemporaryDirectory() as name:
        cib = Path(name, "cib.xml")
        cib.write_text(document if options.strategy == "default" else with_utilization(document, options.strategy))
        commands = _prepare(cib, node_losses=options.node_losses)
        found: dict[str, list[Usage]] = {title: [] for title in commands}
        for _ in range(options.repeat):
            for title, (command, typed) in commands.items():
                found[title].append(_run(cib, command, typed)[0])
    times = {title: [each.cpu_s for each in usages] for title, usages in found.items()}
    peaks = {title: max(each.mib for each in usages) for title, usages in found.items()}
    rows = [(title, cell(cpu), ratio(times[SCHEDULER], cpu), str(peaks[title])) for title, cpu in times.items()]
    print_line(table([("Command", "CPU s", "Scheduler runs", "MiB"), *rows]))
    is_slow = statistics.median(times[CHECK]) > RUNS_MAX * statistics.median(times[SCHEDULER])
    return int(is_slow or peaks[CHECK] > MIB_MAX)


def _prepare(cib: Path, *, node_losses: bool) -> dict[str, tuple[list[str], str]]:
    """Write the files to apply. Return the commands by title, each with the text to type on its terminal."""
    _run(cib, ["crm", "-F", "resource", "param", "r1", "set", "fake", "old"])
    _run(cib, ["crm_simulate", "-QS", "-x", str(cib), "-O", str(cib)])
    text = _run(cib, ["crm", "configure", "show"])[1]
    cib.with_name("parameter.crm").write_text(text.replace("fake=old", "fake=new"))
    cib.with_name("ban.crm").write_text(f"{text}location ban r1 -inf: node1\n")
    commands = {
        SCHEDULER: (["crm_simulate", "-R", "-x", str(cib)], ""),
        CHECK: (["crm", "configure", "apply", "--check", "parameter.crm"], ""),
        "--dry-run resource move": (["crm", "--dry-run", "resource", "move", "r1"], ""),
        "commit review, one parameter": (["crm", "configure"], "set r1.fake new\ncommit\nn\nrefresh\ny\nquit\n"),
    }
    if node_losses:
        commands["apply --check, one ban"] = ["crm", "configure", "apply", "--check", "ban.crm"], ""
    return commands


def _run(cib: Path, command: list[str], typed: str = "") -> tuple[Usage, str]:
    """Run a tool on a CIB file, and return its usage and output. With `typed`, it runs on a terminal."""
    environment = os.environ | {"CIB_file": str(cib), "HOME": str(cib.parent), "TERM": "dumb"}
    tool = str(Path(sys.executable).with_name(command[0]))
    ours, theirs = os.openpty() if typed else os.pipe()
    stdin = theirs if typed else subprocess.DEVNULL
    with subprocess.Popen(
        [tool, *command[1:]], env=environment, cwd=cib.parent, stdin=stdin, stdout=theirs, stderr=theirs
    ) as child:
        os.close(theirs)
        output = _converse(ours, typed.splitlines())
        _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
    if ("Affected services" not in output) if typed else child.returncode:
        raise SystemExit(f"'{' '.join(command)}' failed:\n{output[-2000:]}")
    return Usage(used.ru_utime + used.ru_stime, used.ru_maxrss >> 10), output


def _converse(descriptor: int, lines: list[str]) -> str:
    """Read a child's output until it ends, and type one of the lines at each prompt."""
    output = b""
    is_terminal = bool(lines)
    # Reading a terminal fails when the child has closed it.
    with open(descriptor, "r+b" if is_terminal else "rb", buffering=0) as stream, suppress(OSError):
        while data := stream.read(1 << 16):
            output += data
            if is_terminal and output.endswith((b"# ", b"(y/n) ")):
                if not lines:
                    raise SystemExit(f"unexpected prompt:\n{output[-2000:]!r}")
                stream.write(f"{lines.pop(0)}\n".encode())
    return output.decode(errors="replace")


if __name__ == "__main__":
    sys.exit(main())
