"""`cibsecret`: `crm resource secret` with the syntax and exit codes of Pacemaker's tool."""

from __future__ import annotations

import os
import re
import sys
from contextlib import redirect_stderr, redirect_stdout
from io import StringIO

from crmsh.invocation.cib_selection import open_backend, reject_on_trial_copy
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.shell import crm
from ipc import exit_codes
from ipc.access.secret_files import MARK
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.option_parser import Option, UsageError
from manage.common.xml_result import NOT_IN_XML
from manage.configuration.change.edit_configuration import edit
from manage.resources.operations.resource_parameters import delete_parameter, find_resource
from manage.resources.secrets.secret_parameters import value_in_cib
from manage.resources.secrets.secrets import Delivery, Secret, other_nodes, synchronise_all

TOOL = Tool(
    "cibsecret",
    "store sensitive parameter values outside the CIB",
    (Option("no-cib", ("-C",), "with set, get, check and delete: use only the secret files, not the CIB"),),
    usage="[-C] COMMAND [RSC PARAM [VALUE]]",
    is_private=True,
    words=True,
    notes="""
Commands:
  set RSC PARAM [VALUE]    store a secret on all nodes; omit VALUE to be prompted, which is safer
  get RSC PARAM            print the value stored on this node
  check RSC PARAM          compare the value on all nodes; exit with status 104 if it differs
  stash RSC PARAM          move the value from the CIB to the secret files
  unstash RSC PARAM        move the value back to the CIB
  delete RSC PARAM         delete the parameter and its secret files
  sync                     copy the newest secrets to all nodes now, using SSH for offline nodes
""",
)
_TAG = "instance_attributes"
_WORDS = {"set": (3, 4), "get": (3,), "check": (3,), "stash": (3,), "unstash": (3,), "delete": (3,), "sync": (1,)}
"""The allowed numbers of arguments for each command, including the command itself."""


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    if not call.as_xml:
        return _execute(call)
    # The XML output repeats the command line, and is often logged.
    call.arguments = ["******" if word in call.given.words[3:] else word for word in call.arguments]
    out, err = StringIO(), StringIO()
    with redirect_stdout(out), redirect_stderr(err):
        code = _execute(call)
    call.errors += err.getvalue().splitlines()
    if call.given.words[0] == "get" and re.search(f"\r|{NOT_IN_XML}", out.getvalue()):
        raise Failure(exit_codes.DATA_ERROR, "the secret contains control characters; omit --output-as=xml to read it")
    if out.getvalue():
        call.root.add("command", code=code).add("output", out.getvalue().removesuffix("\n"), source="stdout")
    return code


def _execute(call: ToolCall) -> int:
    words, no_cib = call.given.words, call.given.has("no-cib")
    if not words or len(words) not in _WORDS.get(words[0], ()):
        raise UsageError(
            "expected 'sync' or 'COMMAND RSC PARAM', where COMMAND is set, get, check, stash, unstash or "
            "delete: see --help"
        )
    backend = open_backend()
    nodes = other_nodes(backend)
    if words[0] == "sync" or (no_cib and words[0] in ("set", "delete")):
        reject_on_trial_copy(backend, f"'{words[0]}'")
    if words[0] == "sync":
        return _report(synchronise_all(nodes))
    command, resource, name, *value = words
    of = Secret(resource, name)
    if no_cib:
        return _without_cib(command, of, value, nodes)
    known = value_in_cib(backend, of)
    _refuse(command, of, known, value)
    if command == "delete" and known != MARK:
        return _delete_plain(backend, of, nodes)
    if command == "get":
        sys.stdout.write(f"{of.read()}\n")
        return exit_codes.OK
    if command == "check":
        return _check(of, nodes)
    return crm.main(["resource", "secret", resource, command, name, *value])


def _delete_plain(backend: Backend, of: Secret, nodes: list[str]) -> int:
    """Delete a parameter that is not a secret, and any leftover secret files for it."""
    edit(backend, lambda copy: delete_parameter(copy, find_resource(copy, of.resource), _TAG, of.name))
    return _report(of.remove(nodes)) if backend.live and os.path.exists(of.path) else exit_codes.OK


def _refuse(command: str, of: Secret, known: str | None, value: list[str]) -> None:
    """Raise Failure if the command conflicts with the parameter's current value in the CIB."""
    what = f"parameter '{of.name}' of '{of.resource}'"
    if command in ("get", "check") and known != MARK:
        raise Failure(exit_codes.CONFIG, f"{what} is not stored as a secret")
    if command == "set" and known not in (None, "", MARK, *value):
        raise Failure(
            exit_codes.CONFIG,
            f"the CIB has a different value for {what}: first remove that value with 'cibsecret delete', or "
            "make it a secret with 'cibsecret stash'",
        )
    if command == "unstash" and known != MARK:
        raise Failure(exit_codes.NO_SUCH, f"{what} is not stored as a secret")
    if command == "stash" and not known:
        raise Failure(exit_codes.NO_SUCH, f"{what} has no value")
    if command == "stash" and known == MARK:
        raise Failure(exit_codes.EXISTS, f"{what} is already stored as a secret")


def _without_cib(command: str, of: Secret, value: list[str], nodes: list[str]) -> int:
    if command == "get":
        sys.stdout.write(f"{of.read()}\n")
        return exit_codes.OK
    if command == "check":
        return _check(of, nodes)
    if command == "delete":
        return _report(of.remove(nodes))
    if command == "set" and value:
        return _report(of.write(value[0], nodes))
    raise UsageError("-C can be used only with get, check, delete, or set with a value")


def _check(of: Secret, nodes: list[str]) -> int:
    """Print the nodes that store a different value for a secret.

    Print nothing if all values match, because scripts expect that.
    """
    wrong = [f"{node}: {what}" for node, what in of.compare(nodes).items() if what]
    _report_failures(wrong)
    return exit_codes.DIGEST if wrong else exit_codes.OK


def _report(delivery: Delivery) -> int:
    if delivery.offline:
        sys.stderr.write(f"INFO: {delivery.offline_notice}\n")
    return _report_failures(delivery.failures)


def _report_failures(failures: list[str]) -> int:
    sys.stderr.write("".join(f"WARNING: {failure}\n" for failure in failures))
    return exit_codes.ERROR if failures else exit_codes.OK
