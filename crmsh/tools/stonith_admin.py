"""`stonith_admin`: fence nodes, register devices and levels, and query the fencing history, devices and agents."""

from __future__ import annotations

import io
import os
import sys
import time
from collections.abc import Callable
from contextlib import redirect_stdout
from functools import partial
from typing import TYPE_CHECKING, Literal

from cib.configuration import fencing_devices
from cib.typed_views.claims import claims
from crmd.client_errors import ClientError
from crmd.recorded.fencer_adapter import watchdog_devices
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import COMMON, Tool, ToolCall, run, unexpected_arguments
from ipc import exit_codes
from ipc.lazy_import import on_demand
from ipc.text.control_characters import escape_controls
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.durations import seconds
from manage.common.option_parser import OPTIONAL, REQUIRED, Option, UsageError, named_values
from manage.common.xml_result import XmlTag
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.checks.fencing_check import watchdog_nodes
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.devices.fence_device_queries import query_devices
from manage.fencing.devices.fence_node import request_fencing
from manage.resources.agents.metadata import agent_types, as_device, run_fence_agent
from manage.state.status.controller_status import fencing_views
from manage.state.status.fencing_text import fencing_line
from manage.state.status.model import FencingView
from manage.state.status.text_layout import format_timestamp
from stonith.device_query import Question
from stonith.host_mapping import may_fence
from stonith.messages import NO_DEVICE, TIMED_OUT

if TYPE_CHECKING:
    from manage.fencing.devices import fence_registration
    from manage.state.status import json_html_output
else:
    fence_registration = on_demand("manage.fencing.devices.fence_registration")
    json_html_output = on_demand("manage.state.status.json_html_output")

_C, _R, _Q, _O = "Commands", "Registration (stored in the configuration)", "Queries", "Options"
_HELP_GROUPS = tuple(f"--help-{group}" for group in ("definition", "queries", "fence", "additional", "output"))
TOOL = Tool(
    "stonith_admin",
    "fence nodes and query fence devices",
    (
        Option("fence", ("-F", "--fence"), "power NODE off", REQUIRED, "NODE", section=_C),
        Option("reboot", ("-B", "--reboot"), "reboot NODE", REQUIRED, "NODE", section=_C),
        Option("unfence", ("-U", "--unfence"), "power NODE on", REQUIRED, "NODE", section=_C),
        Option("confirm", ("-C", "--confirm"),
               "declare NODE down without fencing it; this can corrupt data if it is still running", REQUIRED, "NODE",
               section=_C),
        Option("register", ("-R", "--register"), "add DEVICE, with --agent and any --option", REQUIRED, "DEVICE",
               section=_R),
        Option("deregister", ("-D", "--deregister"), "remove a registered device", REQUIRED, "DEVICE", section=_R),
        Option("register-level", ("-r", "--register-level"),
               "add each --device to level --index of TARGET: NODE, @PATTERN or ATTRIBUTE=VALUE", REQUIRED, "TARGET",
               section=_R),
        Option("deregister-level", ("-d", "--deregister-level"),
               "remove the registered level --index of TARGET, or by default all its levels", REQUIRED, "TARGET",
               section=_R),
        Option("history", ("-H",
               "--history"), "show the fencing history of NODE (* for all); with -V, also show the fence devices used",
               REQUIRED, "NODE", section=_Q),
        Option("last", ("-h", "--last"), "show when NODE was last fenced successfully", REQUIRED, "NODE", section=_Q),
        Option("list", ("-l", "--list"), "list the devices that can fence NODE", REQUIRED, "NODE", section=_Q),
        Option("list-registered", ("-L", "--list-registered"), "list all configured devices", section=_Q),
        Option("list-installed", ("-I", "--list-installed"), "list the fence agents installed on this node",
               section=_Q),
        Option("list-targets", ("-s", "--list-targets"), "list the nodes that DEVICE can fence", REQUIRED, "DEVICE",
               section=_Q),
        Option("query", ("-Q", "--query"), "check that DEVICE responds from this node", REQUIRED, "DEVICE", section=_Q),
        Option("metadata", ("-M", "--metadata"), "print the metadata of --agent", OPTIONAL, "AGENT", section=_Q),
        Option("validate", ("-K", "--validate"), "validate the --option values with --agent", section=_Q),
        Option("agent", ("-a", "--agent"), "a fence agent", REQUIRED, "AGENT", section=_O),
        Option("option", ("-o", "--option"), "a parameter for the agent", REQUIRED, "NAME=VALUE", section=_O),
        Option("env-option", ("-e", "--env-option"), "a parameter whose value is in the variable OCF_RESKEY_NAME",
               REQUIRED, "NAME", section=_O),
        Option("device", ("-v", "--device"), "a device of the level; with --validate, the device whose secrets to use",
               REQUIRED, "DEVICE", section=_O),
        Option("index", ("-i", "--index"), "the number of the fencing level, from 1 to 9", REQUIRED, "LEVEL",
               section=_O),
        Option("timeout", ("-t", "--timeout"), "timeout of each device action", REQUIRED, "TIME", section=_O),
        Option("tolerance",
               ("--tolerance",), "skip fencing if the same fencing action on the node succeeded within the last TIME",
                REQUIRED, "TIME",
               section=_O),
        Option("as-node-id", ("-n", "--as-node-id"), "interpret NODE as a node id", section=_O),
        Option("broadcast", ("-b", "--broadcast"), "ignored: the history always covers the whole cluster", section=_O),
        Option("cleanup", ("-c", "--cleanup"), "clear completed actions from the history (of NODE, with -H)",
               section=_O),
        Option("tag", ("-T", "--tag"), "ignored", REQUIRED, "TAG", section=_O),
        Option("delay", ("-y", "--delay"), "wait TIME before fencing; -1 disables the devices' own delays",
               REQUIRED, "TIME", section=_O),
        Option("quiet", ("-q", "--quiet"), "print minimal output", section=_O),
        Option("html-cgi", ("--html-cgi",), "print a CGI header before HTML output", section=_O),
        Option("html-title", ("--html-title",), "title of HTML output", REQUIRED, "TITLE", section=_O),
        Option("html-stylesheet", ("--html-stylesheet",), "style sheet of HTML output", REQUIRED, "URI", section=_O),
        *(Option("help", (name,), "same as --help", section="General") for name in _HELP_GROUPS),
        *(option for option in COMMON if option.key == "help"),
    ),
    formats=("text", "xml", "html", "none"),
    words=True,
)  # fmt: skip
_ACTIONS: dict[str, Literal["off", "on", "reboot"]] = {"fence": "off", "reboot": "reboot", "unfence": "on"}
_FAILURE_CODES = {NO_DEVICE: exit_codes.NO_SUCH, TIMED_OUT: exit_codes.TIMEOUT}


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer_in_format)


def _answer_in_format(call: ToolCall) -> int:
    if call.form in ("text", "xml"):
        return _answer(call)
    with redirect_stdout(io.StringIO()) as text:
        code = _answer(call)
    if call.form == "html":
        page = json_html_output.HtmlOptions(call.given.get("html-title", TOOL.name), call.given.get("html-stylesheet"))
        header = "Content-Type: text/html\n\n" if call.given.has("html-cgi") else ""
        call.write(header + json_html_output.text_as_html(text.getvalue(), page))
    return code


def _check_usage(call: ToolCall) -> None:
    """Reject a command line that would succeed although part of the request was ignored, such as `--fence n1 n2`."""
    given = call.given
    sections = {option.key: option.section for option in TOOL.options}
    commands = [key for key, _ in dict.fromkeys(given.given) if sections[key] in (_C, _R, _Q) or key == "cleanup"]
    if len(commands) > 1 and any(sections[key] in (_C, _R) for key in commands):
        raise UsageError(f"--{commands[0]} cannot be combined with --{commands[1]}: run one command at a time")
    if not given.words:
        return
    if not commands or {"register-level", "deregister-level", "cleanup"}.intersection(commands):
        raise unexpected_arguments(given.words)
    if commands[0] not in ("list-installed", "metadata", "validate"):  # These work without a cluster.
        copy = read_copy(open_backend())
        names = {name.lower() for name in (*copy.all_node_names(), *copy.names("primitive"))}
        if any(word.lower() in names or word.isdigit() or "=" in word for word in given.words):
            raise unexpected_arguments(given.words)
    call.warn_ignored(given.words, in_xml=True)


def _answer(call: ToolCall) -> int:
    given = call.given
    _check_usage(call)
    if change := _registration(call):
        for warning in fence_registration.commit_registration(open_backend(), change, given.get("register")):
            if not given.has("quiet"):
                call.warn(f"warning: {warning}")
        return exit_codes.OK
    if given.has("list-installed"):
        return _list_names(call, agent_types("stonith"))
    if given.has("metadata"):
        return _metadata(call, _agent(call, given.get("metadata")))
    if given.has("validate"):
        return _validate(call, _agent(call, ""))
    if given.has("query"):
        _ask_device(call, "monitor", given.get("query"))
        return exit_codes.OK
    if given.has("list-targets"):
        return _list_names(call, _ask_device(call, "targets", given.get("list-targets")), "target")
    if given.get("list"):
        return _list_names(call, _devices_for(call, _node(call, "list")))
    if given.has("list-registered") or given.has("list"):
        return _list_names(call, [each.id for each in fencing_devices(open_backend().parsed())])
    if given.has("cleanup"):
        return _clean_up(call)
    if given.has("history") or given.has("last"):
        return _history(call)
    if given.has("confirm"):
        target = _node(call, "confirm")
        _check_known(target)
        open_backend().client().confirm_fenced(target)
        return exit_codes.OK
    for key in _ACTIONS:
        if given.has(key):
            return _fence(call, key)
    raise UsageError("no action specified: run 'stonith_admin --help' to list the actions")


def _node(call: ToolCall, key: str) -> str:
    """Return the CIB's name for the node given in the command-line option `key`.

    The option may hold a node id, or a name in any letter case.
    """
    word = call.given.get(key)
    by_id = call.given.has("as-node-id")
    if word in ("", "*", "all"):
        return word
    for element in read_copy(open_backend()).objects():
        name = element.get("uname", "")
        if element.tag == "node" and (element.get("id") == word if by_id else name.lower() == word.lower()):
            return name
    if not by_id:
        return word
    raise Failure(exit_codes.NO_SUCH, f"no node has the id '{word}'")


def _check_known(target: str) -> None:
    """Raise Failure if the target node is unknown.

    Otherwise a user who mistyped the name would wrongly assume that recovery is under way.
    """
    document = open_backend().parsed()
    # The cluster may still be waiting to fence a node that was removed from the configuration.
    known = [element.get("uname", "") for element in document.root.iter("node", "node_state")]
    known += (claim.node for claim in claims(document))
    if target.lower() not in (name.lower() for name in known):
        raise Failure(exit_codes.NO_SUCH, f"there is no node '{target}'{did_you_mean(target, sorted(set(known)))}")


def _fence(call: ToolCall, key: str) -> int:
    given, target = call.given, _node(call, key)
    timeout_ms = int(seconds(given.get("timeout", "60"), "--timeout") * 1000)
    action = _ACTIONS[key]
    tolerance_s = seconds(given.get("tolerance", "0"), "--tolerance")
    client = open_backend().client()
    skip_delays = given.get("delay") == "-1"
    if given.has("delay") and not skip_delays:
        if given.get("delay").startswith("-"):
            raise UsageError(f"--delay: '{given.get('delay')}' is neither a duration nor -1")
        # A delay inside the fencer would also hold up the cluster's own fencing of the node.
        time.sleep(seconds(given.get("delay"), "--delay"))
    if given.has("tolerance"):
        since = time.time() - tolerance_s
        if any(
            record.action == action and record.state.succeeded and record.completed_at >= since
            for record in client.fence_history(target)
        ):
            call.print_text(f"{target} was fenced ({action}) less than {given.get('tolerance')} ago\n")
            return exit_codes.OK
    try:
        request_fencing(client, target, action, timeout_ms, skip_delays)
    except ClientError as error:
        raise ClientError(_FAILURE_CODES.get(error.cause, error.rc), error.text, error.details) from error
    return exit_codes.OK


def _list_names(call: ToolCall, names: list[str], what: str = "fence device") -> int:
    count = len(names)
    if call.as_xml:
        listed = call.root.add("list", name=f"{what}s", count=count)
        for name in names:
            listed.add("item", name, name="device" if what == "fence device" else None)
    for name in names:
        call.print_text(f"{name}\n")
    call.print_text(f"{count or 'No'} {what}{'' if count == 1 else 's'} found\n")
    return exit_codes.OK


# --- registration


def _registration(call: ToolCall) -> Callable[[WorkingCopy], None] | None:
    """Return the configuration change that the command line requests, or None for any other command."""
    given = call.given
    if given.has("register"):
        if not (agent := given.get("agent")):
            raise UsageError("no agent was given: add --agent AGENT")
        name = given.get("register")
        return partial(fence_registration.register_device, name=name, agent=agent, parameters=_parameters(call))
    if given.has("deregister"):
        return partial(fence_registration.deregister_device, name=given.get("deregister"))
    if given.has("register-level"):
        if not given.has("device") or not given.has("index"):
            raise UsageError("--register-level requires --index LEVEL and at least one --device DEVICE")
        target, devices = given.get("register-level"), ",".join(given.all("device")).split(",")
        return partial(fence_registration.register_level, target=target, index=_index(call, 1), devices=devices)
    if given.has("deregister-level"):
        return partial(fence_registration.deregister_level, target=given.get("deregister-level"), index=_index(call, 0))
    return None


def _index(call: ToolCall, lowest: int) -> int:
    text = call.given.get("index", "0")
    if text not in map(str, range(lowest, 10)):
        raise Failure(exit_codes.INVALID_PARAMETER, f"--index: '{text}' is not a number from {lowest} to 9")
    return int(text)


def _parameters(call: ToolCall) -> dict[str, str]:
    """Return the device parameters given with --option and --env-option."""
    words = call.given.all("option")
    for name in call.given.all("env-option"):
        if (value := os.environ.get(f"OCF_RESKEY_{name}")) is None:
            raise UsageError(f"--env-option {name}: the environment variable OCF_RESKEY_{name} is not set")
        words.append(f"{name}={value}")
    parameters = named_values(words)
    for name, value in parameters.items():
        if {"\n", "\r"}.intersection(name + value):
            raise UsageError(f"the parameter {name!r} contains a line break, which cannot be passed to a fence agent")
    return parameters


# --- devices and agents


def _query_timeout_ms(call: ToolCall) -> int:
    return int(seconds(call.given.get("timeout"), "--timeout") * 1000) if call.given.has("timeout") else 0


def _devices_for(call: ToolCall, target: str) -> list[str]:
    """Return the devices that the fencer would use for a node, and warn about those that it had to skip."""
    backend = open_backend()
    found = query_devices(backend, "devices", target, _query_timeout_ms(call))
    if not call.as_xml and not call.given.has("quiet"):
        sys.stderr.writelines(f"warning: {problem}\n" for problem in found.problems)
    document = backend.parsed()
    watchdogs = watchdog_devices(document) if target in watchdog_nodes(document) else []
    return [*found.names, *(each.id for each in watchdogs if may_fence(each, target))]


def _ask_device(call: ToolCall, question: Question, name: str) -> list[str]:
    """Query one fence device, and return any node names in its answer. Raises Failure if the device fails."""
    backend = open_backend()
    known = [each.id for each in fencing_devices(backend.parsed())]
    if name not in known:
        raise Failure(exit_codes.NO_SUCH, f"there is no fencing device '{name}'{did_you_mean(name, known)}")
    found = query_devices(backend, question, name, _query_timeout_ms(call))
    if found.problems:
        raise Failure(exit_codes.ERROR, found.problems[0])
    return list(found.names)


def _agent(call: ToolCall, name: str) -> str:
    chosen = name or call.given.get("agent")
    if not chosen:
        raise UsageError("no agent was given: add --agent AGENT")
    known = agent_types("stonith")
    if chosen not in known:
        raise Failure(exit_codes.NO_SUCH, f"there is no fence agent '{chosen}' on this node"
                      + did_you_mean(chosen, known))  # fmt: skip
    return chosen


def _metadata(call: ToolCall, agent: str) -> int:
    done = run_fence_agent(agent, "metadata", {}, _query_timeout_ms(call))
    if done.code or not done.out:
        raise Failure(exit_codes.ERROR, f"the agent {agent} returned no metadata: {done.err.strip() or done.reason}")
    text = as_device(done.out.encode()).decode()
    if call.as_xml:
        call.root.add("metadata").raw = text
    call.print_text(text)
    return exit_codes.OK


def _validate(call: ToolCall, agent: str) -> int:
    device = next(iter(call.given.all("device")), "")
    done = run_fence_agent(agent, "validate-all", _parameters(call), _query_timeout_ms(call), device)
    errors = done.err or (f"{done.reason}\n" if done.code and done.reason else "")
    if call.as_xml:
        checked = call.root.add("validate", agent=agent, valid=not done.code, device=device or None)
        said = checked.add("command", code=done.code)
        for source, text in (("stdout", done.out), ("stderr", errors)):
            if text:
                said.add("output", source=source).raw = text
    elif not call.given.has("quiet"):
        call.print_text(done.out)
        sys.stderr.write(errors)
        call.print_text(f"Validation of {agent} {'failed' if done.code else 'succeeded'}\n")
    return exit_codes.ERROR if done.code else exit_codes.OK


# --- the history


def _clean_up(call: ToolCall) -> int:
    """Clear completed actions from the fencing history. Pending actions are kept."""
    target = _node(call, "history") if call.given.has("history") else ""
    target = "" if target in ("*", "all") else target
    if not call.given.has("quiet"):
        call.print_text(f"cleaning up fencing-history{f' for node {target}' if target else ''}\n")
    open_backend().client().clean_fence_history(target)
    return exit_codes.OK


def _history(call: ToolCall) -> int:
    given = call.given
    target = _node(call, "history" if given.has("history") else "last")
    records = fencing_views(open_backend().client().fence_history("" if target in ("*", "all") else target))
    if given.has("last"):
        records = sorted((each for each in records if each.has_fenced), key=lambda each: -each.when)[:1]
        _last_fenced(call, target, records)
    if call.as_xml and not given.has("last"):
        _add_events(call.root.add("list", name="Fencing history", count=len(records)), records)
    for record in records:
        device = f", device={record.device}" if record.device and given.has("verbose") else ""
        call.print_text(f"{escape_controls(fencing_line(record) + device)}\n")
    if not given.has("quiet"):
        call.print_text(f"{len(records) or 'No'} event{'' if len(records) == 1 else 's'} found\n")
    return exit_codes.OK


def _last_fenced(call: ToolCall, target: str, records: list[FencingView]) -> None:
    """Print when a node was last fenced. The wording matches Pacemaker's, because crmsh's crash_test parses it."""
    if not records:
        if not call.given.has("quiet"):
            call.print_text(f"Node {target} has never been fenced\n")
        return
    if call.as_xml:
        call.root.add("last-fenced", target=records[0].target, when=format_timestamp(records[0].when))
    if not call.given.has("quiet"):
        call.print_text(f"Node {records[0].target} last fenced at: {time.ctime(records[0].when)}\n")


def _add_events(parent: XmlTag, records: list[FencingView]) -> None:
    for record in records:
        parent.add(
            "fence_event", action=record.action, target=record.target, client=record.client,
            origin=record.origin, status=record.state.value, extended__status=record.state.value,
            delegate=record.executed_by or None, completed=format_timestamp(record.when) if record.when else None,
            exit__reason=record.reason if record.state.failed else None,
        )  # fmt: skip
