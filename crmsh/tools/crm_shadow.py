"""`crm_shadow`: manage shadow CIBs, in which changes can be tested before they are committed to the cluster."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys

from cib.document import Document
from cib.errors import CibError
from cib.patches.diff import compare
from cib.patches.patch import Patch
from cib.requests import Request
from cib.tree.schema_versions import schema_names
from cib.tree.xml import parse, serialise_pretty
from cib.typed_views.empty_cib import empty_document
from crmsh.invocation.cib_selection import file_backend, open_backend
from crmsh.invocation.shadow_copies import make_shadow_directory, origin_path, remove_shadow, shadow_path
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.tool_error import Failure
from manage.cib_backend import Backend, BackendError
from manage.common.error_conversion import file_errors_as_failure
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.common.xml_result import finish
from manage.configuration.change.raw_requests import apply_requests
from manage.configuration.versions.cib_patch_formatting import patch_lines

_Q, _C, _A = "Queries", "Commands", "Additional options"
TOOL = Tool(
    "crm_shadow",
    "test configuration changes in a shadow CIB",
    (
        Option("which", ("-w", "--which"), "print the name of the active shadow CIB (CIB_shadow)", section=_Q),
        Option("display", ("-p", "--display"), "print the active shadow CIB", section=_Q),
        Option("diff", ("-d", "--diff"), "compare the active shadow CIB with the live CIB", section=_Q),
        Option("file", ("-F", "--file"), "print the path of the active shadow CIB", section=_Q),
        Option("create", ("-c", "--create"), "create a shadow copy of the live CIB", REQUIRED, "NAME", section=_C),
        Option("create-empty", ("-e", "--create-empty"), "create an empty shadow CIB", REQUIRED, "NAME", section=_C),
        Option("commit", ("-C", "--commit"), "apply a shadow CIB's configuration to the cluster", REQUIRED, "NAME",
               section=_C),
        Option("delete", ("-D", "--delete"), "delete a shadow CIB", REQUIRED, "NAME", section=_C),
        Option("edit", ("-E", "--edit"), "open the active shadow CIB in $EDITOR", section=_C),
        Option("reset", ("-r", "--reset"), "overwrite a shadow CIB with the live CIB", REQUIRED, "NAME", section=_C),
        Option("switch", ("-s", "--switch"), "switch to another shadow CIB", REQUIRED, "NAME", section=_C),
        Option("force", ("-f", "--force"), "confirm a command that overwrites or deletes", section=_A),
        Option("batch", ("-b", "--batch"), "do not start a new shell", section=_A),
        Option("all", ("-a", "--all"), "with --commit: also replace the status section", section=_A),
        Option("validate-with", ("-v", "--validate-with"), "with --create-empty: the schema to use", REQUIRED, "SCHEMA",
               section=_A),
    ),
    usage="query|command [options]",
)  # fmt: skip
NAMED = ("create", "create-empty", "commit", "delete", "reset", "switch")
"""Commands that take a shadow name. The others use the active shadow CIB."""
COMMANDS = frozenset({*NAMED, "which", "display", "diff", "file", "edit"})


def main(argv: list[str] | None = None) -> int:
    """Run the tool; returns the exit code (1: --diff found differences)."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    try:
        return _execute(call)
    except Failure as error:
        if not call.as_xml or isinstance(error, BackendError | CibError):
            raise
        # Keep a multi-line message in a single XML error element.
        sys.stdout.write(finish(call.root, error.rc, [f"{TOOL.name}: {error.text}"]))
        call.whole = True
        return error.rc


def _execute(call: ToolCall) -> int:
    command = next((key for key, _ in reversed(call.given.given) if key in COMMANDS), "")
    if not command:
        raise UsageError("a query or command is needed, such as --which or --create NAME (see --help)")
    if command in NAMED:
        return _run_named_command(call, command, _checked(call.given.get(command)))
    name = _in_use()
    if not name:
        raise Failure(exit_codes.NO_SUCH, "No active shadow configuration defined")
    if command == "which":
        return _show_name(call, name)
    if command == "file":
        return _show_file(call, name)
    if command == "display":
        return _display(call, name)
    return _edit(name) if command == "edit" else _diff(call, name)


def _run_named_command(call: ToolCall, command: str, name: str) -> int:
    if command == "create-empty":
        _create_empty(call, name)
    elif command in ("create", "reset"):
        _copy(call, name, reset=command == "reset")
    elif command == "commit":
        return _commit(call, name)
    elif command == "delete":
        return _delete(call, name)
    else:
        _content(name)
    return _activate(call, name, switch=command == "switch")


def _checked(name: str) -> str:
    """Return a shadow name after checking that it is valid in a file name. Raise UsageError if not."""
    if not name or "/" in name or "\0" in name:
        raise UsageError(f"invalid shadow name '{name}': it must not be empty or contain '/'")
    return name


# --- queries


def _show_name(call: ToolCall, name: str) -> int:
    if call.as_xml:
        call.root.add("shadow", instance=name)
    call.print_text(f"{name}\n")
    return exit_codes.OK


def _show_file(call: ToolCall, name: str) -> int:
    path = shadow_path(name)
    if call.as_xml:
        call.root.add("shadow", instance=name, file=path)
    call.print_text(f"{path}\n")
    return exit_codes.OK


def _display(call: ToolCall, name: str) -> int:
    text = Document.from_bytes(_content(name), str(shadow_path(name))).to_bytes().decode()
    if call.as_xml:
        call.root.add("shadow", instance=name).add("content").raw = text
    call.print_text(text)
    return exit_codes.OK


def _diff(call: ToolCall, name: str) -> int:
    active = Document.from_bytes(_active_content(), "the active CIB")
    shadow = Document.from_bytes(_content(name), str(shadow_path(name)))
    shown = call.root.add("shadow", instance=name) if call.as_xml else None
    changes = compare(active.root, shadow.root)
    if not changes:
        return exit_codes.OK
    patch = Patch(changes, active.version, shadow.version)
    if shown is not None:
        shown.add("xml-patchset").raw = serialise_pretty(parse(patch.to_xml())).decode()
    call.print_text("".join(f"{line}\n" for line in patch_lines(patch)))
    return exit_codes.ERROR


def _edit(name: str) -> int:
    """Open a shadow CIB in the user's editor, then check that it still parses."""
    _content(name)
    path = shadow_path(name)
    editor = os.environ.get("EDITOR") or "vi"
    try:
        code = subprocess.run([*shlex.split(editor), str(path)], check=False).returncode
    except (OSError, ValueError) as error:
        raise Failure(exit_codes.SYSTEM_ERROR, f"Could not start the editor '{editor}' (EDITOR): {error}") from None
    if code:
        raise Failure(exit_codes.ERROR, f"The editor '{editor}' exited with status {code}")
    Document.from_bytes(_content(name), str(path))
    return exit_codes.OK


# --- commands


def _create_empty(call: ToolCall, name: str) -> None:
    _refuse_existing(call, name)
    document = empty_document()
    schema = call.given.get("validate-with") or document.root.get("validate-with", "")
    if schema not in schema_names():
        raise UsageError(f"there is no schema '{schema}', expected one of {', '.join(schema_names())}")
    document.root.set("validate-with", schema)
    _write(name, document.to_bytes())
    call.print_text(f"Created new {schema} configuration\n")


def _copy(call: ToolCall, name: str, *, reset: bool) -> None:
    if not reset:
        _refuse_existing(call, name)
    elif not call.given.has("force"):
        if _in_use() != name:
            raise _force_required("reset", "overwrites", "shadow file", name)
        _content(name)
    _write(name, _active_content())


def _commit(call: ToolCall, name: str) -> int:
    if not call.given.has("force"):
        raise _force_required("commit", "overwrites", "cluster", name)
    content = _content(name)
    active = _active()
    section = "" if call.given.has("all") else "configuration"
    try:
        # --force only confirms the overwrite. It does not allow a write without quorum.
        apply_requests(active, [Request("replace", section, xml=content)])
    except BackendError as error:
        text = f"Could not commit shadow instance '{name}' to the CIB: {error.text}"
        raise BackendError(error.rc, text, error.details) from None
    return exit_codes.OK


def _delete(call: ToolCall, name: str) -> int:
    if not call.given.has("force"):
        raise _force_required("delete", "removes", "shadow file", name)
    try:
        remove_shadow(name)
    except OSError as error:
        raise Failure(exit_codes.ERROR, f"Could not remove shadow instance '{name}': {error.strerror}") from None
    if _in_use() == name:
        lead = "Remember to unset the CIB_shadow variable by entering the following into your shell"
        _instruct(call, f"{lead}:\n\tunset CIB_shadow")
    return exit_codes.OK


def _activate(call: ToolCall, name: str, *, switch: bool) -> int:
    """Start a shell that uses the shadow CIB and return its exit status, or print how to select the shadow CIB."""
    if not call.given.has("batch") and not call.as_xml and sys.stdin.isatty():
        return _shell(call, name)
    lead = (
        "To switch to the named shadow instance" if switch else "A new shadow instance was created. To begin using it"
    )
    _instruct(call, f"{lead}, enter the following into your shell:\n\texport CIB_shadow={shlex.quote(name)}")
    return exit_codes.OK


def _shell(call: ToolCall, name: str) -> int:
    shell = os.environ.get("SHELL") or "/bin/sh"
    # Skip the start-up files, which would overwrite the shadow prompt.
    options = ["--norc", "--noprofile"] if os.path.basename(shell) == "bash" else []
    call.print_text(f"This shell works on the shadow configuration {name}; leave it with Ctrl+D\n")
    sys.stdout.flush()
    environment = {**os.environ, "CIB_shadow": name, "PS1": f"shadow[{name}] # "}
    with file_errors_as_failure(exit_codes.SYSTEM_ERROR, "Could not start the shell", shell):
        return subprocess.run([shell, *options], env=environment, check=False).returncode


def _instruct(call: ToolCall, text: str) -> None:
    if call.as_xml:
        call.root.add("instruction", text)
    call.print_text(f"{text}\n")


# --- the active CIB and the copies


def _in_use() -> str:
    """Return the shadow name in CIB_shadow, or ""."""
    return os.environ.get("CIB_shadow", "")  # noqa: SIM112


def _active() -> Backend:
    """Open CIB_file or the live CIB, ignoring CIB_shadow. Raise Failure if the file does not exist."""
    environment = {key: value for key, value in os.environ.items() if key != "CIB_shadow"}
    path = environment.get("CIB_file")
    if path and path != "-" and not os.path.exists(path):
        raise Failure(exit_codes.NO_SUCH, "Could not connect to CIB: No such device or address")
    return open_backend(environ=environment)


def _active_content() -> bytes:
    return _active().read()


def _content(name: str) -> bytes:
    """Return the contents of a shadow CIB. Raise Failure if it cannot be read."""
    try:
        return read_whole(shadow_path(name))
    except OSError as error:
        rc = exit_codes.NO_SUCH if isinstance(error, FileNotFoundError) else exit_codes.IO_ERROR
        raise Failure(rc, f"Could not access shadow instance '{name}': {error.strerror}") from None


def _write(name: str, data: bytes) -> None:
    path = shadow_path(name)
    try:
        make_shadow_directory()
        origin_path(name).unlink(missing_ok=True)
    except OSError as error:
        text = f"Could not create {path.parent}: {error.strerror}; set CIB_shadow_dir to use another directory"
        raise Failure(exit_codes.CANNOT_CREATE, text) from None
    file_backend(str(path)).write(data)


def _refuse_existing(call: ToolCall, name: str) -> None:
    if os.path.exists(shadow_path(name)) and not call.given.has("force"):
        text = f"A shadow instance '{name}' already exists.\n{_need_force('shadow file')}"
        raise Failure(exit_codes.CANNOT_CREATE, text)


def _force_required(command: str, does: str, victim: str, name: str) -> Failure:
    """Return the error for a destructive command that was given without --force."""
    what = "active cluster configuration" if victim == "cluster" else f"specified {victim}"
    lines = [f"The {command} command {does} the {what}."]
    active = _in_use()
    if active and active != name:
        lines.append(
            f"Additionally, the supplied shadow instance ({name}) is not the same as the active one ({active})."
        )
    return Failure(exit_codes.USAGE, "\n".join([*lines, _need_force(victim)]))


def _need_force(victim: str) -> str:
    return f"To prevent accidental destruction of the {victim}, the --force flag is required in order to proceed."
