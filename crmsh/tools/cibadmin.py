"""`cibadmin`: read and change the CIB as XML."""

from __future__ import annotations

import sys

from msgspec.structs import replace

from cib.catalogue.object_kinds import section_of
from cib.document import Document
from cib.requests import OperationName, Request
from cib.tree.schema_versions import schema_names
from cib.tree.xml import MalformedXml, add_element, children, descendants, new_element, parse_xml, tag_of, to_text
from cib.values.section_names import CONFIGURATION_SECTIONS, SECTIONS
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run, standard_input
from ipc import exit_codes
from ipc.tool_error import BackendError, Failure
from manage.cib_backend import Backend, query_node
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.durations import seconds
from manage.common.error_conversion import cib_errors_as
from manage.common.option_parser import OPTIONAL, REQUIRED, Option, Parsed, UsageError
lazy from cib.access.acls import EXEMPT, Subject
lazy from cib.editing.transaction import read_transaction
lazy from cib.tree.digest import on_disk_digest
lazy from cib.typed_views.empty_cib import empty_document
lazy from crmsh.tools import legacy_node_state
lazy from ipc.access.user_groups import groups_of
lazy from manage.access.acl_view import FORMS, show_access
lazy from manage.common.compression import read_file
lazy from manage.configuration.change.raw_requests import apply_requests

_C, _D, _A = "Commands", "Data", "Advanced options"
TOOL = Tool(
    "cibadmin",
    "read and change the CIB",
    (
        Option("query", ("-Q", "--query"), "print the CIB or a part of it", section=_C),
        Option("upgrade", ("-u", "--upgrade"), "upgrade the CIB to the newest schema", section=_C),
        Option("erase", ("-E", "--erase"), "erase the whole CIB", section=_C),
        Option("bump", ("-B", "--bump"), "increase epoch by one", section=_C),
        Option("create", ("-C", "--create"), "add an object", section=_C),
        Option("modify", ("-M", "--modify"), "merge attributes and children into an object", section=_C),
        Option("patch", ("-P", "--patch"), "apply an XML patch", section=_C),
        Option("replace", ("-R", "--replace"), "replace an object", section=_C),
        Option("delete", ("-D", "--delete"), "remove an object", section=_C),
        Option("delete-all", ("-d", "--delete-all"), "remove all objects that match --xpath", section=_C),
        Option("commit-transaction", ("--commit-transaction",), "apply several commands atomically", section=_C),
        Option("empty", ("-a", "--empty"), "print an empty CIB", OPTIONAL, "SCHEMA", section=_C),
        Option("md5-sum", ("-5", "--md5-sum"), "print the digest of the input XML, as computed for a CIB on disk",
               section=_C),
        Option("md5-sum-versioned", ("-6",
               "--md5-sum-versioned"), "print the digest of the input XML, as computed for a CIB patch",
               section=_C),
        Option("xml-file", ("-x", "--xml-file"), "input from FILE", REQUIRED, "FILE", section=_D),
        Option("xml-text", ("-X", "--xml-text"), "input from TEXT", REQUIRED, "TEXT", section=_D),
        Option("xml-pipe", ("-p", "--xml-pipe"), "input from standard input", section=_D),
        Option("force", ("-f", "--force"), "confirm a dangerous command, or write without quorum", section=_A),
        Option("timeout", ("-t", "--timeout"), "how long to wait for the cluster (default unit: seconds)", REQUIRED,
               "TIME", section=_A),
        Option("scope", ("-o", "--scope"), "limit the command to a CIB section", REQUIRED, "SECTION", section=_A),
        Option("xpath", ("-A", "--xpath"), "select elements by XPath", REQUIRED, "XPATH", section=_A),
        Option("score", ("--score",), "ignored: value++ and value+=N always add", section=_A),
        Option("allow-create", ("-c", "--allow-create"), "with --modify: create the object if it is missing",
               section=_A),
        Option("no-children", ("-n", "--no-children"), "print elements without their children", section=_A),
        Option("node-path", ("-e", "--node-path"), "print the paths of the elements that match the XPath", section=_A),
        Option("local", ("-l", "--local"), "ignored: queries already use this node's copy of the CIB", section=_A),
        Option("sync-call", ("-s", "--sync-call"), "ignored: the tool always waits for the result", section=_A),
        Option("user", ("-U", "--user"), "run with the ACL permissions of USER", REQUIRED, "USER", section=_A),
        Option("show-access", ("-S", "--show-access"),
               "with --query and --user: show what the user may read and write; FORM is text, color, "
"namespace or auto", OPTIONAL,
               "FORM", section=_A),
        Option("node", ("-N", "--node", "-h", "--host"), "with --query: read the CIB replica of NODE", REQUIRED, "NODE",
               section=_A),
    ),
    usage="[command] [options] [data]",
    words=True,
    notes="""
Example input for --commit-transaction:
  <cib_transaction>
    <cib_command cib_op="cib_create" cib_section="resources">
      <cib_calldata><primitive id="db" class="ocf" provider="heartbeat" type="pgsql"/></cib_calldata>
    </cib_command>
    <cib_command cib_op="cib_delete" cib_section="//rsc_location[@rsc='old']" cib_callopt="6"/>
  </cib_transaction>
cib_callopt is a sum of flags: 2 (cib_section is an XPath), 4 (all matches), 8 (create if missing), 2048 (value++).
""",
    is_private=True,
)  # fmt: skip
COMMANDS = ("query", "upgrade", "erase", "bump", "create", "modify", "patch", "replace", "delete", "delete-all",
            "commit-transaction", "empty", "md5-sum", "md5-sum-versioned")  # fmt: skip
_DANGEROUS = "The supplied command is considered dangerous. To prevent accidental destruction of the cluster, the --force flag is required in order to proceed."  # noqa: E501


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    try:
        result = _run(call)
    except BackendError as error:
        # An invalid request has the exit code of a software error, but must not be described as one.
        what = _REASONS.get(error.rc) or exit_codes.text_of(error.rc)
        if error.rc == exit_codes.EXISTS:
            call.write(_failed_update(call.given))
        raise Failure(error.rc, f"CIB API call failed: {what}", (error.text, *error.details)) from None
    if call.as_xml and (call.given.has("md5-sum") or call.given.has("md5-sum-versioned")):
        call.root.add("md5-sum", digest=result.strip())
        return exit_codes.OK
    call.write(result)
    return exit_codes.OK


_REASONS = {
    exit_codes.SOFTWARE: "the request was refused",
    exit_codes.EXISTS: "File exists",
    exit_codes.INSUFFICIENT_PRIVILEGES: "Permission denied",
    exit_codes.NO_SUCH: "No such device or address",
}


def _failed_update(given: Parsed) -> str:
    """Return the `<failed>` XML that Pacemaker's cibadmin prints when asked to create an object that already exists.

    Other programs parse this output.
    """
    thing = parse_xml(_input(given, "create"))
    failed = new_element("failed", {})
    attributes = {"object-type": tag_of(thing), "operation": "cib_create", "reason": _REASONS[exit_codes.EXISTS]}
    update = add_element(failed, "failed_update", {"id": thing.get("id", ""), **attributes})
    update.append(thing)
    return to_text(failed)


def _command(given: Parsed) -> str:
    chosen = [name for name in COMMANDS if given.has(name)]
    if len(chosen) > 1 and chosen != ["query", chosen[-1]]:
        raise UsageError(f"--{chosen[0]} and --{chosen[1]} cannot be given together")
    return chosen[-1] if chosen else "query"


def _run(call: ToolCall) -> str:
    given = call.given
    command = _command(given)
    if command == "empty":
        call.warn_ignored(given.words if given.get("empty") else given.words[1:])
        return _empty(given.get("empty") or next(iter(given.words), ""))
    if given.words:
        raise UsageError(f"unexpected arguments: {' '.join(given.words)}")
    if command in ("md5-sum", "md5-sum-versioned"):
        return _digest(given, command)
    if command in ("erase", "delete-all") and not given.has("force"):
        raise Failure(exit_codes.UNSAFE, _DANGEROUS)
    if command == "upgrade" and not given.has("force"):
        raise Failure(exit_codes.UNSAFE, _DANGEROUS)
    if given.has("node") and command != "query":
        raise UsageError(f"--node can be used only with --query: --{command} changes the CIB of all nodes")
    timeout_s = seconds(given.get("timeout"), "--timeout") if given.has("timeout") else 0
    if given.has("show-access"):
        return _access(command, given, open_backend(timeout_s=timeout_s))
    user = given.get("user") if given.has("user") else None
    if command != "commit-transaction" and not given.has("node"):
        return _apply(command, given, timeout_s, user)
    backend = open_backend(timeout_s=timeout_s, user=user)
    return _commit(given, backend) if command == "commit-transaction" else _ask_node(given, backend)


def _access(command: str, given: Parsed, backend: Backend) -> str:
    """Return the CIB with annotations that show what the user named by --user may read or write.

    Only the parts that the caller may read are included.
    """
    user, form = given.get("user"), given.get("show-access") or "auto"
    if command != "query":
        raise UsageError(f"--show-access can be used only with --query, not with --{command}")
    if form not in (*FORMS, "auto"):
        raise UsageError(f"Invalid value '{form}' for --show-access, expected {', '.join((*FORMS, 'auto'))}")
    if form == "auto":
        form = "color" if sys.stdout.isatty() else "text"
    if not user:
        raise UsageError("--show-access requires --user USER")
    if user in EXEMPT:
        raise Failure(exit_codes.CONFIG, f"ACLs do not apply to {user}, who can read and write everything")
    request = Request("query", section=_scope(given), xpath=given.get("xpath"), no_children=given.has("no-children"))
    with cib_errors_as(BackendError):
        document = Document.from_bytes(backend.read(), "the CIB")
        return show_access(document, Subject.local(user, groups_of(user)), request, form)


def _apply(command: str, given: Parsed, timeout_s: float, user: str | None) -> str:
    backend, request = open_backend(timeout_s=timeout_s, user=user), _request(command, given)
    if command == "query" and backend.live and legacy_node_state.needs_conversion(request):
        return _format_result(_searched(backend, request), given, live=True)
    results = apply_requests(backend, [request], force=given.has("force"))
    if command == "upgrade" and results:
        sys.stderr.write(results[0].decode())
    if command != "query" or not results:
        return ""
    return _format_result(results[0], given, live=backend.live)


def _searched(backend: Backend, request: Request) -> bytes:
    with cib_errors_as(BackendError):
        return legacy_node_state.search(backend.read(), request)


def _request(command: str, given: Parsed) -> Request:
    needs_input = command in ("create", "modify", "patch", "replace") or (
        command in ("delete", "delete-all") and not given.has("xpath")
    )
    xml = _input(given, command) if needs_input else b""
    operation: OperationName = "delete" if command == "delete-all" else _OPERATIONS[command]
    section = _scope(given)
    if not section and xml and operation in _PLACED:
        section = _section_of(xml)
        if operation == "delete" and section in CONFIGURATION_SECTIONS and _is_bare(xml, section):
            # Delete the section itself. Within its own scope, the request would delete only the listed children.
            section = "configuration"
    return Request(
        operation,
        section=section,
        xpath=given.get("xpath"),
        xml=xml,
        allow_create=given.has("allow-create"),
        multiple=command == "delete-all",
        score_update=command == "modify",
        no_children=given.has("no-children"),
        node_path=given.has("node-path"),
    )


_OPERATIONS: dict[str, OperationName] = {
    "query": "query", "upgrade": "upgrade", "erase": "erase", "bump": "bump", "create": "create", "modify": "modify",
    "patch": "patch", "replace": "replace", "delete": "delete",
}  # fmt: skip
_PLACED = ("create", "modify", "replace", "delete")
"""Operations for which the section can be inferred from the object's tag."""


def _ask_node(given: Parsed, backend: Backend) -> str:
    return _format_result(query_node(backend, given.get("node"), _request("query", given)), given, live=True)


def _commit(given: Parsed, backend: Backend) -> str:
    """Apply a transaction atomically."""
    with cib_errors_as(BackendError):
        requests = read_transaction(_input(given, "commit-transaction"))
    if any(request.op in ("erase", "upgrade") for request in requests) and not given.has("force"):
        raise Failure(exit_codes.UNSAFE, _DANGEROUS)
    if requests:
        told = apply_requests(backend, [_with_section(request) for request in requests], force=given.has("force"))
        sys.stderr.write(b"".join(told).decode())
    return ""


def _with_section(request: Request) -> Request:
    """Return a CIB request with its target section filled in.

    If the request names no section, infer one from the XML object that it contains.
    """
    if request.section or not request.xml or request.op not in _PLACED:
        return request
    return replace(request, section=_section_of(request.xml))


def _scope(given: Parsed) -> str:
    """Return the --scope section. Raise Failure if there is no such section."""
    name = given.get("scope")
    if name and name not in ("cib", "all") and name not in SECTIONS:
        near = did_you_mean(name, sorted(SECTIONS)) or f"; sections: {', '.join(sorted(SECTIONS))}"
        raise Failure(exit_codes.NO_SUCH, f"there is no section '{name}'{near}")
    return name


def _format_result(found: bytes, given: Parsed, *, live: bool) -> str:
    """Format a query result for output.

    For the live CIB, the `in_ccm` and `crmd` timestamps are converted to the legacy values, such as `true` and
    `online`.
    """
    answer = parse_xml(found)
    if given.has("node-path"):
        return "".join(f"{path.get('id')}\n" for path in descendants(answer) if path.tag == "xpath-query-path")
    if live:
        legacy_node_state.convert_timestamps(answer)
    return to_text(answer)


def _section_of(xml: bytes) -> str:
    """Return the CIB section in which an XML object belongs."""
    try:
        tag = tag_of(parse_xml(xml))
    except MalformedXml as error:
        raise Failure(exit_codes.CONFIG, f"Couldn't parse the input: {error}") from None
    return tag if tag in SECTIONS else section_of(tag)


def _is_bare(xml: bytes, tag: str) -> bool:
    element = parse_xml(xml)
    return tag_of(element) == tag and not children(element)


def _input(given: Parsed, command: str) -> bytes:
    if given.has("xml-text"):
        return given.get("xml-text").encode()
    if given.has("xml-file"):
        return read_file(given.get("xml-file"))
    if given.has("xml-pipe"):
        return _standard_input(given)
    raise UsageError(f"--{command} needs input: -x FILE, -X TEXT or -p")


def _standard_input(given: Parsed) -> bytes:
    """Read standard input once and return its contents.

    The result is cached, because the input is needed again for the error output if the cluster rejects it.
    """
    if given.standard_input is None:
        given.standard_input = standard_input()
    return given.standard_input


def _empty(schema: str) -> str:
    document = empty_document()
    # Start above epoch 0, so that this CIB can replace a new cluster's initial one.
    document.root.set("epoch", "1")
    if schema:
        if schema not in schema_names():
            near = did_you_mean(schema, list(schema_names()))
            raise UsageError(f"there is no schema '{schema}'{near}; the newest is {schema_names()[-2]}")
        document.root.set("validate-with", schema)
    return to_text(document.root)


def _digest(given: Parsed, command: str) -> str:
    document = Document.from_bytes(_input(given, command), "the input")
    return f"{on_disk_digest(document.root) if command == 'md5-sum' else document.digest()}\n"
