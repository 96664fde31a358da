"""Collects report data from other nodes by running `crm report --stream` there, through the cluster or over ssh."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

from ipc import exit_codes
from ipc.system.programs import ProgramTimeout, run_program
from ipc.tool_error import Failure
from manage.common.durations import human_duration
from manage.common.ssh_policy import ssh_refusal
from manage.nodes.remote_execution.run_on_nodes import ClusterTransportUnavailable, over_ssh, through_cluster
from manage.state.history.log_locations import unpack
from manage.support_report.report_options import ReportRequest

PROBLEMS = "problems.txt"
"""The file in which a node lists the items that it could not collect."""
NODE_S_MAX = 600
"""The timeout for collecting one node's data. A slower node is omitted from the report."""


@contextmanager
def report_progress(part: Path, tell: Callable[[str], None]) -> Iterator[None]:
    """Show progress after the `with` block has collected one node's files for a cluster report.

    The callback `tell` receives the number and size of the files in the directory `part`, and the elapsed time.
    """
    began = time.monotonic()
    yield
    files = [path for path in part.rglob("*") if path.is_file()]
    if files:
        size = sum(path.stat().st_size for path in files) / 1024
        tell(f"{part.name}: {len(files)} files, {size:.0f} KiB, in {human_duration(time.monotonic() - began)}")


def fetch(nodes: list[str], into: Path, request: ReportRequest, tell: Callable[[str], None]) -> list[str]:
    """Collect the files of each node into a cluster report.

    Return a message for each item that could not be collected.
    """
    if not nodes:
        return []

    def fetch_one(node: str) -> list[str]:
        with report_progress(into / node, tell):
            return _fetch(node, into, request)

    with ThreadPoolExecutor(max_workers=8) as pool:
        parts = pool.map(lambda node: fetch_one(node), nodes)
        return [problem for problems in parts for problem in problems]


def _fetch(node: str, into: Path, request: ReportRequest) -> list[str]:
    if "/" in node or node.startswith("."):
        return [f"cannot collect data from '{node}': invalid node name"]
    packed = into / f".{node}.tar"
    try:
        with packed.open("wb") as file:
            code, said = _stream(node, request, file)
        if code == 0:
            return [f"{node}: {problem}" for problem in _unpack_node_archive(packed, into / node)]
        why = (said.strip().splitlines() or [f"the command exited with status {code}"])[-1]
    except ProgramTimeout:
        why = f"timed out after {NODE_S_MAX} s"
    except (OSError, ValueError, Failure) as error:
        why = str(error)
    finally:
        packed.unlink(missing_ok=True)
    there = f"crm report -S -d -f @{request.since} -t @{request.until} /tmp/report"
    return [
        f"cannot collect data from {node}: {why}. Run '{there}' on {node}, then copy /tmp/report/{node} into the report"
    ]


def _stream(node: str, request: ReportRequest, file: BinaryIO) -> tuple[int, str]:
    """Download a node's part of a cluster report into `file`. Return the remote command's exit status and error output.

    The cluster's own connection is tried before ssh, unless the request specifies a user or ssh options.
    """
    if not request.user and not request.ssh_options:
        with suppress(ClusterTransportUnavailable):
            ran = through_cluster(node, _command(request), NODE_S_MAX, b"", file)
            return ran.code, ran.err
    if refusal := ssh_refusal():
        return exit_codes.UNAVAILABLE, refusal
    command = over_ssh(node, _command(request), request.user, request.ssh_options)
    done = run_program(command, check=False, timeout_s=NODE_S_MAX, stdout=file)
    return done.code, done.errors


def _unpack_node_archive(packed: Path, part: Path) -> list[str]:
    """Unpack a node's archive into the directory `part`, and return the problems that the node reported."""
    with tempfile.TemporaryDirectory(dir=part.parent, prefix=".part-") as place:
        unpack(packed, Path(place))
        sent = next(Path(place).iterdir(), None)
        if sent is None or not sent.is_dir():
            raise Failure(exit_codes.DATA_ERROR, "the node did not send a valid report archive")
        sent.replace(part)
    told = part / PROBLEMS
    return told.read_text(encoding="utf-8").splitlines() if told.is_file() else []


def _command(request: ReportRequest) -> list[str]:
    command = ["crm", "report", "--stream", "-f", f"@{request.since}", "-t", f"@{request.until}"]
    for option, values in (("-p", request.patterns), ("-E", request.extra_logs), ("-l", (request.log,))):
        for value in values:
            command += [option, value] if value else []
    if not request.messages:
        command.append("-M")
    if request.traces:
        command.append("--traces")
    return ["sudo", "-n", *command] if request.user not in ("", "root") else command
