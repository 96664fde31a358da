"""`crm_verify`: check a configuration."""

from __future__ import annotations

import sys

from cib.checking.ineffective_settings import INEFFECTIVE
from cib.values.validation_reports import Report
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, reject_cib_file, run, standard_input
from ipc import exit_codes
from ipc.text.control_characters import escape_controls
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.atomic_files import write_atomically
from manage.common.compression import read_file
from manage.common.option_parser import REQUIRED, Option
from manage.configuration.checks.crm_verify_checks import FAILING_WARNINGS, further_reports
from manage.configuration.checks.pacemaker_verify_messages import classic_lines
from manage.configuration.checks.resources_check import check_resources
from manage.configuration.checks.values_check import INVALID_VALUE
from manage.configuration.checks.verify import parse_and_verify
from manage.configuration.editing.working_copy import WorkingCopy

TOOL = Tool(
    "crm_verify",
    "check a configuration",
    (
        Option("live-check", ("-L", "--live-check"), "check the running cluster's configuration"),
        Option("xml-file", ("-x", "--xml-file"), "check FILE", REQUIRED, "FILE"),
        Option("xml-text", ("-X", "--xml-text"), "check TEXT", REQUIRED, "TEXT"),
        Option("xml-pipe", ("-p", "--xml-pipe"), "check standard input"),
        Option("save-xml", ("-S", "--save-xml"), "save the checked CIB to FILE", REQUIRED, "FILE"),
        Option("verbose", ("-V", "--verbose"), "print warnings too"),
        Option("quiet", ("-q", "--quiet"), "print nothing"),
    ),
    words=True,
)
_LIKELY_TYPOS = ("agent.missing", "agent.parameter.unknown", INVALID_VALUE, INEFFECTIVE)
"""Warnings that are printed even without -V."""


def main(argv: list[str] | None = None) -> int:
    """Run crm_verify. Return 0 if the configuration has no problems, or 78 if it is invalid or needs attention."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    source, data, backend = _source(call)
    if call.given.has("live-check"):
        reject_cib_file(call.given.words, "crm_verify --xml-file")
    call.warn_ignored(call.given.words)
    if call.given.has("save-xml"):
        write_atomically(call.given.get("save-xml"), data, 0o600)
    verbose = call.given.has("verbose")
    document, reports = parse_and_verify(data, source)
    if document is not None:
        reports += further_reports(document.root, reports)
    is_malformed = any(report.severity == "error" for report in reports)
    # crmsh pipes every commit through this tool, treats any output as an error, and checks the agents itself.
    is_readable = not any(each.severity == "error" and each.code.startswith(("xml.", "schema.")) for each in reports)
    if document is not None and is_readable and (sys.stderr.isatty() or not call.given.has("xml-pipe")):
        copy = WorkingCopy(document.root, with_status=False)
        reports += check_resources(copy, backend, whole=True)
    else:
        reports = [each for each in reports if each.code != INEFFECTIVE]
    invalid = any(report.severity == "error" for report in reports)
    grave = [report for report in reports if report.severity == "error" or report.code in FAILING_WARNINGS]
    if call.as_xml:
        call.errors = _for_programs(grave, invalid=invalid, is_malformed=is_malformed)
    elif not call.given.has("quiet"):
        shown = [each for each in reports if verbose or each.severity == "error" or each.code in _LIKELY_TYPOS]
        lines = [f"{report.severity}: {report.sentence()}" for report in shown]
        if grave:
            more = "" if verbose else " (-V may provide more detail)"
            lines.append(f"{_verdict(invalid=invalid)}{more}")
        sys.stderr.write("".join(f"{escape_controls(line)}\n" for line in lines))
    return exit_codes.CONFIG if grave else exit_codes.OK


def _verdict(*, invalid: bool) -> str:
    return "Configuration invalid" if invalid else "Configuration may need attention"


def _for_programs(reports: list[Report], *, invalid: bool, is_malformed: bool) -> list[str]:
    if not reports:
        return []
    summary = ["error: CIB did not pass schema validation"] if is_malformed else []
    return [*classic_lines(reports), *summary, _verdict(invalid=invalid)]


def _source(call: ToolCall) -> tuple[str, bytes, Backend | None]:
    """Read the CIB that crm_verify is to check, and return (file name, content, backend).

    The file name is "" unless --xml-file was given. The backend is None unless --live-check was given.
    """
    given = call.given
    if given.has("xml-file"):
        return given.get("xml-file"), read_file(given.get("xml-file")), None
    if given.has("xml-text"):
        return "", given.get("xml-text").encode(), None
    if given.has("xml-pipe"):
        return "", standard_input(), None
    if given.has("live-check"):
        backend = open_backend()
        return "", backend.read(), backend
    raise Failure(1, "No configuration source specified: -L, -x FILE, -X TEXT or -p")
