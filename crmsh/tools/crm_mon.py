"""`crm_mon`: the status of the cluster, once or live, as text, XML, HTML or JSON."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from io import StringIO
from typing import TYPE_CHECKING, TextIO

from cib.document import Document
from crmsh.invocation.cib_selection import acting_user, file_backend, open_backend
from crmsh.invocation.tool_runner import INTERRUPTED, Tool, ToolCall, exit_quickly, need_own_process, reject_cib_file
from crmsh.invocation.tool_runner import run as run_tool
from ipc import exit_codes
from ipc.lazy_import import on_demand
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.option_parser import FOLLOWED_RELEASE, FOLLOWING, REQUIRED, Option, Parsed, UsageError, parse
from manage.common.xml_result import XmlTag
from manage.state.status.controller_status import ControllerStatus, query_controller_status
from manage.state.status.display_options import (
    ALWAYS_KNOWN,
    GROUPS,
    ShowOptions,
    nodes_named,
    parts_of,
    resources_named,
)
from manage.state.status.model import ClusterStatus
from manage.state.status.reader import read_status
from manage.state.status.state_keywords import COLOURS, KEYWORD
from manage.state.status.text import render_text

if TYPE_CHECKING:
    from crmsh.full_screen import application as full_screen
    from crmsh.tools import crm_mon_agent, crm_mon_daemon, crm_mon_stream
    from manage.state.status import json_html_output, service_status, xml_output
else:
    json_html_output = on_demand("manage.state.status.json_html_output")
    service_status = on_demand("manage.state.status.service_status")
    xml_output = on_demand("manage.state.status.xml_output")
    crm_mon_agent = on_demand("crmsh.tools.crm_mon_agent")
    crm_mon_daemon = on_demand("crmsh.tools.crm_mon_daemon")
    crm_mon_stream = on_demand("crmsh.tools.crm_mon_stream")
    full_screen = on_demand("crmsh.full_screen.application", preload=False)

_D, _S, _N = "Display", "Sections", "Notifications"
TOOL = Tool(
    "crm_mon",
    "show the cluster status",
    (
        Option("once", ("-1", "--one-shot"), "display the status once and exit", section=_D),
        Option("interval", ("-i", "--interval"), "update interval for --daemonize; otherwise ignored", REQUIRED,
               "SECONDS", section=_D),
        Option("include", ("-I", "--include"), "sections to show: all, none, default, or section names", REQUIRED,
               "LIST", section=_S),
        Option("exclude", ("-U", "--exclude"), "sections to hide", REQUIRED, "LIST", section=_S),
        Option("node", ("--node",), "show only this node, or the nodes with this tag", REQUIRED, "NODE", section=_S),
        Option("resource", ("--resource",), "show only this resource, or the resources with this tag", REQUIRED, "RSC",
               section=_S),
        Option("group-by-node", ("-n", "--group-by-node"), "list resources by node", section=_S),
        Option("inactive", ("-r", "--inactive"), "list inactive resources too", section=_S),
        Option("failcounts", ("-f", "--failcounts"), "show fail counts", section=_S),
        Option("operations", ("-o", "--operations"), "show the history of operations", section=_S),
        Option("timing", ("-t", "--timing-details"), "show the operation history with timing", section=_S),
        Option("tickets", ("-c", "--tickets"), "show tickets", section=_S),
        Option("fence-history", ("-m", "--fence-history"),
               "fencing history to show: 0 none, 1 failed and pending, 2 all",
               FOLLOWING, "LEVEL", section=_S),
        Option("neg-locations", ("-L", "--neg-locations"), "show bans (negative location constraints)", FOLLOWING,
               "PREFIX", section=_S),
        Option("show-node-attributes", ("-A", "--show-node-attributes"), "show node attributes", section=_S),
        Option("hide-headers", ("-D", "--hide-headers"), "hide all headers", section=_S),
        Option("show-detail", ("-R", "--show-detail"), "show ids, clone instances and failure details", section=_S),
        Option("show-description", ("--show-description",), "show descriptions", section=_S),
        Option("brief", ("-b", "--brief"), "show counts instead of individual resources", section=_S),
        Option("pending", ("-j", "--pending"), "ignored: pending actions are always shown", section=_S),
        Option("quiet", ("-Q", "--quiet"), "omit the timestamps", section=_S),
        Option("simple", ("-s", "--simple-status"), "print a one-line status for Nagios", section=_D),
        Option("as-xml", ("-X", "--as-xml"), "print XML in the legacy format", section=_D),
        Option("as-html", ("-h", "--as-html"), "write an HTML page to FILE", REQUIRED, "FILE", section=_D),
        Option("html-cgi", ("-w", "--html-cgi", "--web-cgi"), "print an HTML page with a CGI header", section=_D),
        Option("html-title", ("--html-title",), "title of the page", REQUIRED, "TITLE", section=_D),
        Option("html-stylesheet", ("--html-stylesheet",), "style sheet of the page", REQUIRED, "URI", section=_D),
        Option("html-charset", ("--html-charset",), "character set of the page", REQUIRED, "NAME", section=_D),
        Option("xml-file", ("-x", "--xml-file"), "show the CIB in FILE", REQUIRED, "FILE", section=_D),
        Option("daemonize", ("-d", "--daemonize"), "run in the background and keep the --output-to file up to date",
               section=_D),
        Option("pid-file", ("-p", "--pid-file"), "with --daemonize: write the process id to FILE", REQUIRED, "FILE",
               section=_D),
        Option("external-agent", ("-E", "--external-agent"), "run this program for each operation result", REQUIRED,
               "FILE", section=_N),
        Option("external-recipient", ("-e", "--external-recipient"), "pass TEXT to it in CRM_notify_recipient",
               REQUIRED, "TEXT", section=_N),
        Option("watch-fencing", ("-W", "--watch-fencing"), "run it for each fencing too", section=_N),
    ),
    formats=("text", "xml", "html", "json", "console", "none"),
    words=True,
)  # fmt: skip


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""

    def answer(call: ToolCall) -> int:
        if not (file := call.given.get("xml-file")):
            reject_cib_file(call.given.words, "crm_mon --xml-file")
        call.warn_ignored(call.given.words)
        return _answer(call, file_backend(file) if file else open_backend(), _wants_colours())

    code = run_tool(TOOL, argv, answer)
    # Ctrl-C is the normal way to leave the live view.
    return exit_codes.OK if code == INTERRUPTED else code


def _has_screen() -> bool:
    return sys.stdout.isatty() and os.environ.get("TERM") != "dumb"


def _wants_colours() -> bool:
    return _has_screen() and not os.environ.get("NO_COLOR")


def status_text(backend: Backend) -> str:
    """Return the status text without its header. Raise Failure on error."""
    out, err = StringIO(), StringIO()
    code = run(["-1", "-r", "-D"], backend, out, err, colours=False)
    if code:
        raise Failure(code, err.getvalue().strip() or "the status could not be shown")
    return out.getvalue()


def status_document(arguments: list[str], backend: Backend) -> json_html_output.Status:
    """Return the status that these options select. Raises Failure or CibError."""
    try:
        given = parse(TOOL.options, arguments)
        others = ("simple", "as-xml", "as-html", "html-cgi", "daemonize", "output-to", "xml-file", "external-agent")
        if given.get("output-as", "json") != "json" or any(map(given.has, others)):
            raise UsageError("an argument selects another input or output; omit that argument or --json")
        options, live = _sections(given, "json"), query_controller_status(backend)
        status = _selected_status(given, backend.parsed(), options, live, with_services=True)
    except UsageError as error:
        raise Failure(exit_codes.USAGE, f"cannot show the status as JSON: {error}") from None
    return json_html_output.status_document(status, options)


def run(arguments: list[str], backend: Backend, out: TextIO, err: TextIO, *, colours: bool) -> int:
    """Run crm_mon like `main`, with the given backend and output streams."""
    with redirect_stdout(out), redirect_stderr(err):
        return run_tool(TOOL, arguments, lambda call: _answer(call, backend, colours))


def add_resources(root: XmlTag, backend: Backend, node: str = "") -> None:
    """Add all resources, or those on `node`, to XML output. Raise BackendError or CibError on error."""
    status, options = read_status(backend.parsed()), ShowOptions(sections={"resources"}, inactive=not node)
    if node:
        options.only_nodes = nodes_named(status, node)
    xml_output.add_status(root, status, options)


def _answer(call: ToolCall, backend: Backend, colours: bool) -> int:
    given = call.given
    if given.has("daemonize"):
        return crm_mon_daemon.daemonize(given, TOOL.options, main, _notifier(given, backend))
    if given.has("as-xml"):
        call.form = "xml"
    elif given.has("as-html") or given.has("html-cgi"):
        call.form = "html"
    show_options = _sections(given, call.form)
    if call.form == "text" and not sys.stdout.isatty():
        # Programs for Pacemaker search this text for "stopped" or "offline", which notes on a healthy cluster contain.
        show_options.sections -= {"advice"} - _asked_for(given)
    if not backend.live:
        show_options.sections -= {"unserved"} - _asked_for(given)
    simple = given.has("simple")
    # Only text output is refreshed continuously. Structured formats are printed once.
    if backend.live and not given.has("once") and call.form in ("text", "console") and not simple:
        need_own_process()
        _notifier(given, backend)()
        if not _has_screen():
            crm_mon_stream.stream(backend, lambda data, live: _rendered(call, data, show_options, live, colours))
        has_sections = any(given.has(option.key) for option in TOOL.options if option.section == _S)
        full_screen.run(acting_user(), show_options, partial(_select, given), pacemaker_layout=has_sections)
        exit_quickly(exit_codes.OK)
    if given.has("external-agent"):
        call.warn("crm_mon: warning: --external-agent has no effect on a single status report; add --daemonize")
    text = _rendered(call, backend.parsed(), show_options, query_controller_status(backend), colours)
    target = given.get("as-html", "-")
    if target == "-":
        sys.stdout.write(text)
    else:
        try:
            with open(target, "w", encoding="utf-8") as file:
                file.write(text)
        except OSError as error:
            raise Failure(exit_codes.CANNOT_CREATE, f"cannot write {target}: {error.strerror}") from None
    return _simple_code(text) if simple else exit_codes.OK


def _notifier(given: Parsed, backend: Backend) -> Callable[[], None]:
    """Return the function that starts the notifications of --external-agent, if that option is given."""
    if not given.has("external-agent"):
        return lambda: None
    if not backend.live:
        raise UsageError("--external-agent requires a running cluster, but a CIB file is selected")
    need_own_process()
    return crm_mon_agent.ExternalAgent(given).start


def _sections(given: Parsed, form: str) -> ShowOptions:
    options = ShowOptions()
    if form == "xml":
        options.sections = set(GROUPS["all"])
    if given.has("quiet"):
        options.sections.discard("times")
    for key, value in given.given:
        if key in ("include", "exclude"):
            _change_sections(options.sections, value, key == "include", options)
    simple = {
        "failcounts": "failcounts", "operations": "operations", "timing": "operations", "tickets": "tickets",
        "show-node-attributes": "attributes",
    }  # fmt: skip
    options.sections |= {section for key, section in simple.items() if given.has(key)}
    if given.has("neg-locations"):
        options.sections.add("bans")
        options.ban_prefix = given.get("neg-locations")
    if given.has("hide-headers"):
        options.headers = False
        options.sections -= set(GROUPS["summary"])
    if given.has("fence-history"):
        level = given.get("fence-history") or "2"
        options.sections -= set(GROUPS["fencing"])
        options.sections |= {"0": set(), "1": {"fencing-failed", "fencing-pending"}}.get(level, set(GROUPS["fencing"]))
    options.inactive = given.has("inactive")
    options.by_node = given.has("group-by-node")
    options.brief = given.has("brief")
    options.detail = given.has("show-detail")
    options.description = given.has("show-description") or given.has("show-detail")
    options.timing = given.has("timing")
    return options


def _asked_for(given: Parsed) -> set[str]:
    named = {word.strip(" +") for value in given.all("include") for word in value.split(",")}
    return named | {"advice"} if "all" in named else named


def _change_sections(sections: set[str], value: str, include: bool, options: ShowOptions) -> None:
    for word in value.split(","):
        name, adding = word.strip(), include
        if name.startswith(("+", "-")):
            adding, name = name.startswith("+"), name[1:]
        if name == "all":
            sections.clear()
            sections |= set(GROUPS["all"]) if adding else set()
        elif name == "none":
            sections.clear()
            sections |= set() if adding else set(GROUPS["all"])
        elif name == "default":
            sections.clear()
            sections |= set(GROUPS["default"])
        elif name.startswith("bans:"):
            options.ban_prefix = name[5:]
            sections.add("bans")
        elif name in GROUPS or name in ALWAYS_KNOWN or name == "list":
            names = set(GROUPS.get(name, (name,)))
            sections |= names if adding else set()
            options.options_named = options.options_named or (adding and name == "options")
            sections -= set() if adding else names
        else:
            raise UsageError(f"Unknown section {name}{did_you_mean(name, (*ALWAYS_KNOWN, *GROUPS))}")


def _selected_status(
    given: Parsed, data: Document | bytes, options: ShowOptions, live: ControllerStatus | None, *, with_services: bool
) -> ClusterStatus:
    """Compute the status, and restrict `options` to the requested nodes and resources."""
    status = service_status.read_status_with_services(data) if with_services else read_status(data)
    if live is None:
        # For a file, omit the advice so that the output matches Pacemaker's.
        status.advice = []
    else:
        live.merge_into(status)
    _select(given, status, options)
    return status


def _select(given: Parsed, status: ClusterStatus, options: ShowOptions) -> None:
    if given.has("node"):
        options.only_nodes = nodes_named(status, given.get("node"))
    if given.has("resource"):
        options.only_resources = resources_named(status, given.get("resource"))
        options.parts = parts_of(status, options.only_resources)


def _rendered(
    call: ToolCall, data: Document | bytes, options: ShowOptions, live: ControllerStatus | None, colours: bool
) -> str:
    """Render the status in the requested format. For standard XML, fill in `call.root` and return ""."""
    given = call.given
    with_services = call.form == "json" or (call.form != "xml" and {"services", "unserved"} & options.sections)
    status = _selected_status(given, data, options, live, with_services=bool(with_services))
    if given.has("simple"):
        if given.has("node"):
            raise UsageError("--simple-status covers the whole cluster and cannot be combined with --node")
        return _simple(status)
    match call.form:
        case "xml":
            return _xml(call, status, options)
        case "json":
            return json_html_output.render_json(status, options)
        case "html":
            page = json_html_output.HtmlOptions(
                given.get("html-title", "Cluster Status"), given.get("html-stylesheet"),
                given.get("html-charset", "utf-8"),
            )  # fmt: skip
            header = "Content-Type: text/html\n\n" if given.has("html-cgi") else ""
            return header + json_html_output.render_html(status, options, page)
        case "none":
            return ""
        case _:
            text = render_text(status, options)
            return coloured(text) if colours else text


def _xml(call: ToolCall, status: ClusterStatus, options: ShowOptions) -> str:
    if not call.given.has("as-xml"):
        xml_output.add_status(call.root, status, options)
        return ""
    call.whole = True
    root = XmlTag("crm_mon", version=FOLLOWED_RELEASE)
    xml_output.add_status(root, status, options)
    return "\n".join(root.lines()) + "\n"


def _simple(status: ClusterStatus) -> str:
    """Return the one-line Nagios status: OK with counts, or WARN with the problems."""
    online = [node for node in status.nodes if node.online and not node.standby]
    standby = [node.name for node in status.nodes if node.standby]
    offline = [node.name for node in status.nodes if not (node.online or node.is_unwanted)]
    problems = [f"offline node: {name}" for name in offline]
    if not status.summary.coordinator.name:
        problems.insert(0, "No DC")
    if problems:
        return f"CLUSTER WARN: {', '.join(problems)}\n"
    waiting = f", {len(standby)} standby node{'s' if len(standby) != 1 else ''}" if standby else ""
    return (
        f"CLUSTER OK: {len(online)} node{'s' if len(online) != 1 else ''} online{waiting},"
        f" {status.summary.resources} resource instance{'s' if status.summary.resources != 1 else ''} configured\n"
    )


def _simple_code(text: str) -> int:
    return 0 if text.startswith("CLUSTER OK") else 2


def coloured(text: str) -> str:
    """Return the status text with its state keywords coloured."""
    return re.sub(KEYWORD, lambda match: f"\x1b[{';'.join(COLOURS[match[0]])}m{match[0]}\x1b[0m", text)
