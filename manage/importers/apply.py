"""Apply an import proposal: run its preflight checks, add its objects and install its files."""

from __future__ import annotations

from collections.abc import Sequence

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.editing.load_files import parse_text
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.sections import kind_with_article
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import Monitor, Node, Properties, RawXml
from manage.importers.proposal import NodeFile, Proposal, Requirement
from manage.nodes.remote_execution.run_on_nodes import command_error_text, put_file, run_on
from ocf.lib.run_program import SYSTEM_PATH

_ASK_S = _PUT_S = 60


def apply_proposal(copy: WorkingCopy, proposal: Proposal) -> None:
    """Add the configuration objects of an import to the working copy atomically, without replacing existing ones.

    Raises Failure or LanguageError.
    """
    entries = parse_text("\n".join(proposal.lines), "the generated configuration")
    things = [entry.thing for entry in entries]
    taken = [
        f"  '{thing.id}' is {kind_with_article(there)}"
        for thing in things
        if not isinstance(thing, (Properties, Node, Monitor, RawXml)) and (there := copy.find(thing.id)) is not None
    ]
    if taken:
        text = (
            "nothing was imported, because these ids are in use. Check whether the file was already "
            "imported. If it was not, rename the existing objects with 'crm configure rename OLD NEW'"
        )
        raise Failure(exit_codes.ERROR, text, tuple(taken))
    load_objects(copy, things, "update", [entry.remarks for entry in entries])


def unmet_requirements(requirements: Sequence[Requirement]) -> list[str]:
    """Run the preflight checks on the nodes, and return a message for each failed check or unreachable node."""
    found: dict[str, list[str]] = {}
    for node in dict.fromkeys(each.node for each in requirements if each.node):
        own = [each for each in requirements if each.node == node]
        failed, error = run_tests(node, [each.test for each in own])
        texts = [own[at].otherwise for at in sorted(failed)]
        for text in [f"cannot run the preflight checks: {error}"] if error else texts:
            found.setdefault(text, []).append(node)
    return [f"on {', '.join(dict.fromkeys(nodes))}: {text}" for text, nodes in found.items()]


def run_tests(node: str, tests: Sequence[str]) -> tuple[set[int], str]:
    """Run shell commands on a node. Return the indexes of those that failed, and the error if they could not be run."""
    # Run them in parallel, because some checks succeed only by timing out.
    lines = (f"{{ {test}; }} </dev/null >/dev/null 2>&1 || echo {at} &" for at, test in enumerate(tests))
    (ran,) = run_on([node], ["sh"], _ASK_S, "\n".join([f"PATH=$PATH:{SYSTEM_PATH}", *lines, "wait", ""]).encode())
    return {int(word) for word in ran.out.split() if word.isdecimal()}, command_error_text(ran) if ran.code else ""


def put_files(files: Sequence[NodeFile], all_nodes: Sequence[str]) -> None:
    """Write the files to all nodes. Raises Failure if any write fails."""
    failed = [
        f"  {result.node}: {file.path}: {command_error_text(result)}"
        for file in files
        for result in put_file(all_nodes, file.path, file.text.encode(), file.mode, _PUT_S)
        if result.code
    ]
    if failed:
        raise Failure(
            exit_codes.ERROR, "nothing was committed, because files could not be written on some nodes", tuple(failed)
        )
