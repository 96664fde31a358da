"""`crm report`: collect data from all nodes, analyse it and pack it into an archive."""

from __future__ import annotations

import io
import os
import shlex
import shutil
import sys
import tarfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO, Literal

from msgspec.structs import replace

from cib.configuration import remote_nodes
from crmsh.invocation import preferences
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.json_documents import Files
from crmsh.shell.report_arguments import COLLECTORS, PACKED, read_collection, read_request
from crmsh.tools.crm_mon import status_text
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from ipc.version import VERSION
from manage.cib_backend import Backend, BackendError
from manage.common.option_parser import UsageError
from manage.common.temporary_directory import WorkingDirectory, remove_abandoned
from manage.nodes.remote_execution.run_on_nodes import known_nodes
from manage.state.history.log_files import entries_between, merge_by_time
from manage.state.history.log_locations import open_source
from manage.state.history.time_formats import show_time
from manage.support_report.agent_traces import IN_REPORT
from manage.support_report.crmsh_format import DESCRIPTION, adapt
from manage.support_report.log_analysis import LogAnalysis
from manage.support_report.node_collector import NodeCollector
from manage.support_report.remote_collection import PROBLEMS, fetch, report_progress
from manage.support_report.report_options import ReportRequest
from pengine.local_timezone import process_zone

ANALYSIS = "analysis.txt"
ProgressCallback = Callable[[str], None]


def report(session: ShellSession, arguments: list[str]) -> None:
    """Create a report and print its path."""
    collector = arguments[0] if arguments and arguments[0] in COLLECTORS else ""
    try:
        request = read_collection(collector, arguments[1:]) if collector else read_request(arguments)
    except UsageError as error:
        raise CommandError(f"report: {error}", ("'crm report --help' lists the options",), exit_codes.USAGE) from None
    rules = session.preference("sanitize-rule").replace("|", " ").split()
    request = replace(request, patterns=(*request.patterns, *rules))
    for pattern in request.patterns:
        if set(pattern) & set("^$+(){}\\"):
            session.warning(f"the pattern '{pattern}' may mask nothing: use * or .* instead of a regular expression")
    if session.json and (collector or request.stream):
        raise CommandError("report: --json cannot be used when the archive is written to standard output")
    if collector:
        packed = io.BytesIO()
        problems = _stream(session.backend, request, packed)
        session.out("\n".join((*problems, f"{COLLECTORS[collector]}{packed.getvalue()!r}")))
        return
    if request.stream:
        _stream(session.backend, request, sys.stdout.buffer)
        return
    made, problems = make_report(session.backend, request, session.info if request.verbose else _ignore_progress)
    for problem in problems:
        session.warning(problem)
    if problems and os.geteuid():
        session.info("only root can read all files and reach other nodes without ssh: run 'sudo crm report'")
    if request.for_crmsh and not request.analysis:
        return  # any output would appear in crmsh's own, and refer to a file that crmsh deletes
    session.report(Files([str(made)]), str(made))
    session.info(
        f"run 'crm -H {shlex.quote(str(made))} history' to examine the report; its file "
        f"{ANALYSIS} summarises the findings"
    )


def _ignore_progress(_: str) -> None:
    """Discard a progress message."""


def make_report(
    backend: Backend, request: ReportRequest, tell: ProgressCallback = _ignore_progress
) -> tuple[Path, list[str]]:
    """Create a `crm report` archive.

    Return its path and a list of warnings, such as items that could not be collected. `tell` is called with progress
    messages. Raise Failure on error.
    """
    target = Path(request.destination + ("" if request.directory else PACKED))
    if target.exists() and not request.replace:
        raise Failure(exit_codes.EXISTS, f"{target} exists: name another destination, or replace it with -Z")
    if target.is_dir() and not (target / ANALYSIS).is_file():
        raise Failure(exit_codes.EXISTS, f"{target} is a directory but not a report, so it was not replaced")
    here = local_node_name()
    try:
        above = target.absolute().parent
        remove_abandoned(above, ".crm-report-")
        with WorkingDirectory(above, ".crm-report-") as place:
            top = place / target.name.removesuffix(PACKED)
            top.mkdir(mode=0o700)
            wanted = _nodes(backend, request, here)
            problems = []
            tell(f"collecting data from {', '.join(wanted)}")
            if here in wanted:
                with report_progress(top / here, tell):
                    problems = [f"{here}: {problem}" for problem in _own_part(top, here, request, backend)]
            problems += fetch([name for name in wanted if name != here], top, request, tell)
            if not any(top.iterdir()):
                raise Failure(exit_codes.UNAVAILABLE, "no report was created: no node sent any data", tuple(problems))
            (top / ANALYSIS).write_text("\n".join(_analysis(top, request, problems)) + "\n", encoding="utf-8")
            for traces in () if request.traces else list(top.glob(f"*/{IN_REPORT}")):
                shutil.rmtree(traces)  # A node of release 1.2 always sends them.
            if request.for_crmsh:
                _adapt(top, wanted)
            _put(top, target, request)
    except OSError as error:
        raise Failure(exit_codes.CANNOT_CREATE, f"cannot write {target}: {error.strerror or error}") from None
    return target, problems


def _adapt(top: Path, nodes: list[str]) -> None:
    for part in filter(Path.is_dir, list(top.iterdir())):
        adapt(part, nodes)
    told = f"Date: {time.ctime()}\nBy: crm report of Pacekeeper {VERSION} on {local_node_name()}\n"
    (top / DESCRIPTION).write_text(told, encoding="utf-8")


def _own_part(top: Path, name: str, request: ReportRequest, backend: Backend) -> list[str]:
    part = NodeCollector(
        top / name,
        request,
        backend,
        NodeDirectories.from_environment(),
        status_text=status_text,
        preference_files=(preferences.SYSTEM_FILE, os.path.join(preferences.directory(), "crm.conf")),
        tz=os.environ.get("TZ", ""),
    )
    part.collect()
    return part.problems


def _nodes(backend: Backend, request: ReportRequest, here: str) -> list[str]:
    """Return the nodes to collect from: the requested ones, or all configured nodes."""
    if request.single:
        return [here]
    if request.nodes:
        return list(request.nodes)
    try:
        wanted = [here, *known_nodes(backend)]
    except BackendError:
        return [here]
    with suppress(BackendError):
        wanted += remote_nodes(backend.parsed())
    return list(dict.fromkeys(wanted))


def _analysis(top: Path, request: ReportRequest, problems: list[str]) -> list[str]:
    """Return the lines of the report's summary, analysis.txt."""
    zone = process_zone()
    frame = f"{show_time(request.since, zone)} to {show_time(request.until, zone)}"
    lines = [f"Cluster report from {frame}", f"Created on {local_node_name()}", ""]
    if problems:
        lines += ["Missing:", *(f"  {problem}" for problem in problems), ""]
    if not request.analysis:
        return lines
    try:
        nodes = open_source(str(top)).nodes
    except Failure:
        return [*lines, "There are no logs."]
    findings = LogAnalysis(zone, request.looked_for)
    since, until = request.since, request.until
    findings.read(
        merge_by_time(entries_between(n.log, n.name, since, until, n.zone) for n in nodes if n.log is not None)
    )
    return [*lines, *findings.lines(), *_differing(top, [node.name for node in nodes])]


def _differing(top: Path, nodes: list[str]) -> list[str]:
    """Return a line for each file that should be identical on all nodes but differs."""
    lines = []
    for name in ("ha.cf", "haresources", "corosync.conf", "configuration.txt", "versions.txt"):
        contents = {path.read_bytes() for node in nodes if (path := top / node / name).is_file()}
        if len(contents) > 1:
            lines.append(f"{name} is not the same on all nodes.")
    return ["", *lines] if lines else []


def _put(top: Path, target: Path, request: ReportRequest) -> None:
    """Move the finished report to its destination atomically."""
    if request.directory:
        if target.is_dir():
            shutil.rmtree(target)
        top.replace(target)
        return
    _pack(top, target, "w:bz2")
    if request.for_crmsh and request.replace and not request.analysis:
        # crmsh 4.4 expects .bz2 and crmsh 5 expects .gz, and their calls are indistinguishable.
        _pack(top, target.with_suffix(".gz"), "w:gz")


def _pack(top: Path, target: Path, mode: Literal["w:bz2", "w:gz"]) -> None:
    packed = top.parent / target.name
    with tarfile.open(packed, mode) as archive:
        archive.add(top, top.name)
    packed.chmod(0o600)
    packed.replace(target)


def _stream(backend: Backend, request: ReportRequest, out: BinaryIO) -> list[str]:
    """Write this node's report files as a tar stream for the node that runs `crm report`.

    Return a list of the items that could not be collected.
    """
    here = local_node_name()
    remove_abandoned(None, "crm-report-")
    with WorkingDirectory(None, "crm-report-") as place:
        problems = _own_part(place, here, request, backend)
        (place / here / PROBLEMS).write_text("".join(f"{each}\n" for each in problems), encoding="utf-8")
        if request.for_crmsh:
            adapt(place / here, _nodes(backend, request, here))
        with tarfile.open(fileobj=out, mode="w|") as archive:
            archive.add(place / here, here)
    return [f"{here}: {problem}" for problem in problems]
