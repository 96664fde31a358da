"""`crm resource files`, `diff-files`, `copy-files` and `accept-differences`."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Sequence

from msgspec import Struct

from cib.configuration import voters
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import can_prompt, with_confirmation_flags
from ipc import exit_codes
from ipc.text.control_characters import printable
from ipc.tool_error import Failure
from manage.drill.forecast_output import columns
from manage.health.failover_readiness.not_ready_attribute import mark_ready
from manage.health.findings.background_health_results import expire_report
from manage.resources.service_files.comparison import ResourceFiles, accept_differences, files_in_use, inspect_files
from manage.resources.service_files.copying import CopyPlan, copy_files, plan_copy
from manage.resources.service_files.differences import Aspect, Change, Difference, summarised
from manage.resources.service_files.items import Examined, Item, Kind
from manage.state.status.failover_readiness import DataPlace

_COMPARED: dict[Kind, str] = {
    "directory": "owner and mode",
    "data": "owner, mode and free space",
    "runtime": "existence",
    "package": "package version",
    "library": "package is installed",
    "user": "user and its groups",
    "unit": "unit is active",
    "host": "address in /etc/hosts",
    "sysctl": "kernel setting",
    "disk": "filesystem UUID",
}
_PLACES: dict[DataPlace, str] = {
    "shared": "on shared storage",
    "replicated": "declared as replicated",
    "disposable": "declared as disposable",
    "empty": "no data yet",
    "local": "LEFT BEHIND",
}
_CHOICES = """\
To keep the data, put it on shared storage, or replicate it with DRBD: see 'crm help manual applications'.
Otherwise, list each path in one of these meta attributes of {}:
  disposable-data  The service can lose the content.
  replicated-data  The service or another tool replicates the content.
  files            The service only reads the content, so compare and copy it."""
_ACTIONS = {"missing": "create", "differs": "replace", "permissions": "set the owner and mode of", "extra": "remove"}


class ListedFile(Struct, frozen=True):
    """A path, package or other item that a resource uses."""

    name: str
    kind: Kind
    files: int
    """For the kind `content`, the number of files and directories that are compared."""


class FileListing(Struct, frozen=True):
    """The items that are compared between nodes."""

    source: str
    items: list[ListedFile]
    data: dict[str, DataPlace]
    """The paths to which the resource writes its data. A failover leaves the `local` ones behind."""
    skipped: list[str]
    """The directories inside the listed ones that are neither compared nor copied."""


class FileDifference(Struct, frozen=True):
    """One difference between a node and the source node."""

    node: str
    name: str
    kind: Aspect
    change: Change
    text: str


class FileDifferences(Struct, frozen=True):
    """The result of comparing a resource's files."""

    source: str
    differences: list[FileDifference]
    not_compared: list[str]
    """The nodes that did not answer."""


class CopiedFiles(Struct, frozen=True):
    """The result or the preview of a copy."""

    source: str
    changes: list[FileDifference]
    remaining: list[FileDifference]
    """The differences that a copy cannot resolve."""
    backups: dict[str, str]
    """The archive with the replaced files on each node."""


def list_files(session: ShellSession, arguments: list[str]) -> None:
    """List the files and other items of a resource that are compared between nodes."""
    name, _, source = _parse("files [--from NODE] RSC", arguments)
    files = _inspect(session, name, [], source)
    shown = {item: each for item, each in files.items.items() if each.states or each.not_checked}
    shown = dict(sorted(shown.items(), key=lambda pair: (pair[0].kind != "content", pair[0].kind, pair[0].name)))
    items = [
        ListedFile(item.name, item.kind, len(each.states) * (item.kind == "content")) for item, each in shown.items()
    ]
    rows = [(item.name, _compared(item, each)) for item, each in shown.items()]
    table = "\n".join(columns([(f"on {files.source}", "compared"), *rows])) if rows else f"'{name}' has no known files"
    data = [(printable(path), _PLACES[place]) for path, place in sorted(files.data.items())]
    parts = [table, "\n".join(columns([("data", "in a failover"), *data])) if data else ""]
    parts.append("\n".join(f"skipped: {each}" for each in _skipped(files)))
    parts.append(_CHOICES.format(files.service) if "local" in files.data.values() else "")
    session.report(FileListing(files.source, items, files.data, _skipped(files)), "\n\n".join(filter(None, parts)))


def _skipped(files: ResourceFiles) -> list[str]:
    return sorted({printable(os.fsdecode(path)) for each in files.items.values() for path in each.skipped})


def _compared(item: Item, examined: Examined) -> str:
    if examined.not_checked:
        return f"nothing, because {printable(examined.not_checked)}"
    count = len(examined.states) - 1
    return _COMPARED.get(item.kind) or "content and permissions" + (f" ({count} entries)" if count > 1 else "")


def diff_files(session: ShellSession, arguments: list[str]) -> None:
    """Show how a resource's files on other nodes differ from those on the active node."""
    name, nodes, source = _parse("diff-files [--from NODE] RSC [NODE…]", arguments)
    files = _inspect(session, name, nodes or None, source)
    lines = []
    for node, found in files.differences.items():
        lines += difference_lines(node, found) or [f"{node}: no differences"]
    every = [each for node, found in files.differences.items() for each in _documents(node, found)]
    session.report(FileDifferences(files.source, every, list(files.unreached)), "\n".join(lines))
    _require_nodes(files, name)
    relevant = [(node, each) for node, found in files.differences.items() for each in found if not each.is_harmless]
    advice = tuple(f"  {each}." for each in _advice(files, name, relevant))
    if differing := dict.fromkeys(node for node, each in relevant if each.change != "not-checked"):
        raise CommandError(f"the setup of '{name}' on {', '.join(differing)} differs from {files.source}", advice)
    if relevant:
        raise CommandError(f"some files of '{name}' were not compared", advice)


def _advice(files: ResourceFiles, name: str, relevant: Sequence[tuple[str, Difference]]) -> Iterator[str]:
    """Yield advice on resolving the differences. It never suggests overwriting the only newer version of a file."""
    copy = f"crm resource copy-files {shlex.quote(name)}"
    inherited = sorted({node for node, each in relevant if each.is_inherited})
    if files.unready and files.unready != files.source:
        yield f"{name} runs on {files.unready}, which was not ready for it, so {files.source} is the reference"
    if any(each.is_inherited and not each.is_newer for _, each in relevant):
        yield "Both nodes have changed the same file. Merge the two versions, or declare the file if it holds data"
        yield _choose_source(name)
    elif len(inherited) == 1:
        yield f"{inherited[0]} has changes from before the failover. To copy them, run '{copy} --from {inherited[0]}'"
    elif any(each.can_copy for _, each in relevant):
        is_newer = any(each.is_newer and each.modified and each.change == "differs" for _, each in relevant)
        if files.is_only_server and not is_newer and not inherited:
            yield f"To copy the files from {files.source}, run '{copy}'"
        else:
            yield _choose_source(name)
    if any(each.change != "not-checked" for _, each in relevant):
        yield f"If the differences are deliberate, run 'crm resource accept-differences {shlex.quote(name)}'"
    yield f"To ignore a path permanently, add it to the meta attribute exclude-files of {name}"


def accept_resource_differences(session: ShellSession, arguments: list[str]) -> None:
    """Record that the present differences between the nodes are deliberate."""
    given = parse_options("accept-differences RSC [NODE…]", arguments)
    name, nodes = given.words[0], given.words[1:]
    files = _inspect(session, name, nodes or None, "", with_accepted=True)
    if not (files.unready and files.unready == files.source and not nodes):  # No node is left to compare with.
        _require_nodes(files, name)
    accepted = []
    for node, every in files.differences.items():
        distinct = {each.text: each for each in every}.values()
        found = [each for each in distinct if each.change != "not-checked" and not each.is_harmless]
        accepted += _documents(node, found)
        for line in difference_lines(node, found):
            session.out(line)
    if not session.dry_run:
        for node in files.differences:
            accept_differences(session.backend, files, node)
        for node in {*files.differences, files.unready} - {""}:
            mark_ready(session.backend, node, files.service)
        expire_report(session.backend.client())
        session.info(f"accepted the present setup of '{name}' on {', '.join(files.differences) or files.source}")
    session.report(FileDifferences(files.source, accepted, list(files.unreached)))


def _choose_source(name: str) -> str:
    return f"To copy from the node with the right files, run 'crm resource copy-files {name} --from NODE'"


@with_confirmation_flags
def copy_resource_files(session: ShellSession, arguments: list[str]) -> None:
    """Copy a resource's differing files from the active node, after a preview."""
    name, nodes, source = _parse("copy-files [--from NODE] RSC [NODE…]", arguments)
    files = _inspect(session, name, nodes or None, source)
    if files.source not in voters(session.backend.parsed()):
        text = f"files are not copied from the remote or guest node {files.source}. Select a member with --from NODE"
        raise CommandError(text)
    if not source and (objection := _objection_to_active_node(files)):
        text = f"nothing was copied, because {objection}"
        raise CommandError(f"{text}. {_choose_source(name)}", rc=exit_codes.USAGE)
    if not (source or files.is_only_server or files.unready):
        text = f"nothing was copied, because '{name}' does not run completely on exactly one node"
        raise CommandError(f"{text}. {_choose_source(name)}", rc=exit_codes.USAGE)
    if files.lacks and not session.force:
        text = f"nothing was copied, because '{name}' cannot run on {files.source}: {printable(files.lacks)}"
        raise CommandError(f"{text} (use -F to proceed anyway)")
    plans = {node: _plan(session, name, node, found) for node, found in files.differences.items()}
    for node, plan in plans.items():
        for each in summarised(plan.changes):
            session.out(f"{node}: {_ACTIONS[each.change]} {printable(each.name)}{_newer(node, each)}")
    for path in _skipped(files) if any(plan.changes for plan in plans.values()) else ():
        session.info(f"{path} is not copied: see 'crm resource files {shlex.quote(name)}'")
    session.out_stream.flush()
    result = CopiedFiles(
        files.source,
        [each for node, plan in plans.items() for each in _documents(node, plan.changes)],
        [each for node, plan in plans.items() for each in _documents(node, plan.remaining)],
        {},
    )
    if result.changes and not session.dry_run:
        can_prompt(session)
        if not session.confirm(f"Copy these files from {files.source}?", default=True):
            raise CommandError("nothing was copied")
        for node, plan in plans.items():
            if _copy(session, name, node, plan.changes, result) and not plan.remaining and name == files.service:
                mark_ready(session.backend, node, files.service)
        expire_report(session.backend.client())
    elif not (result.changes or result.remaining or files.unreached) and plans:
        session.info(f"the files of '{name}' are already equal on {', '.join((files.source, *plans))}")
    session.report(result)
    for node, plan in plans.items():
        for line in difference_lines(node, plan.remaining):
            session.warning(line)
    _require_nodes(files, name)
    unexamined = (each.node for each in result.remaining if (each.kind, each.change) == ("content", "not-checked"))
    if skipped := dict.fromkeys(unexamined):
        text = f"nothing was copied to {', '.join(skipped)}, because some files were not compared"
        raise CommandError(f"{text}. Copy those with another tool, and add them to the meta attribute exclude-files")
    # The machines may differ in ways that the service does not notice, which must not fail a deployment.
    own = [(node, each) for node, plan in plans.items() for each in plan.remaining if each.aspect is None]
    if differing := dict.fromkeys(node for node, each in own if each.change != "not-checked"):
        text = f"a copy cannot end these differences on {', '.join(differing)}. Correct them, and repeat the command"
        raise CommandError(text)


def _objection_to_active_node(files: ResourceFiles) -> str:
    """Return why the active node's files may be outdated although the service runs there, or ""."""
    every = [(node, each) for node, found in files.differences.items() for each in found]
    if files.unready and any(each.can_copy for _, each in every):
        return f"{files.unready} was not ready for the service when it took over"
    if inherited := next(((node, each) for node, each in every if each.is_inherited), None):
        return f"{inherited[0]} changed {printable(inherited[1].name)} before the failover"
    return ""


def _plan(session: ShellSession, name: str, node: str, found: Sequence[Difference]) -> CopyPlan:
    found = [each for each in found if each.can_copy or not each.is_harmless]
    plan = plan_copy(found)
    return plan_copy(found, files_in_use(session.backend, name, node)) if plan.changes else plan


def _copy(session: ShellSession, name: str, node: str, changes: Sequence[Difference], result: CopiedFiles) -> bool:
    """Copy the files to one node, and return whether that succeeded."""
    try:
        if changes and (backup := copy_files(name, result.source, node, changes)):
            result.backups[node] = backup
            session.info(f"copied the files from {result.source} to {node}. The replaced files are in {backup} there")
        elif changes:
            session.info(f"copied the files from {result.source} to {node}")
    except Failure as error:
        session.error(error.text)
        return False
    return True


def _parse(usage: str, arguments: list[str]) -> tuple[str, list[str], str]:
    """Return the resource, the nodes, and the value of --from."""
    given = parse_options(usage, arguments)
    return given.words[0], given.words[1:], given.get("--from")


def _inspect(
    session: ShellSession, name: str, nodes: Sequence[str] | None, source: str, *, with_accepted: bool = False
) -> ResourceFiles:
    return inspect_files(session.backend, name, nodes, source, with_accepted=with_accepted)


def _require_nodes(files: ResourceFiles, name: str) -> None:
    if files.unreached:
        reasons = tuple(f"  {node}: {why}" for node, why in files.unreached.items())
        raise CommandError(f"the files of '{name}' were not compared on {', '.join(files.unreached)}", reasons)
    if not files.differences:
        raise CommandError(f"there is no other node that may run '{name}'. {files.source} is the source of its files")


def _documents(node: str, found: Sequence[Difference]) -> list[FileDifference]:
    return [
        FileDifference(node, printable(each.name), each.aspect or each.item.kind, each.change, _text(node, each))
        for each in found
    ]


def difference_lines(node: str, found: Sequence[Difference]) -> list[str]:
    """Format a node's differences. The entries of one data directory share a line."""
    groups: dict[Item | int, list[Difference]] = {}
    for position, each in enumerate(summarised(found)):
        is_data_entry = (each.item.kind, each.change) == ("data", "permissions") and each.name != each.item.name
        groups.setdefault(each.item if is_data_entry else position, []).append(each)
    lines = []
    for first, *others in groups.values():
        more = f", and {len(others)} more of {printable(first.item.name)} differ likewise" if others else ""
        lines.append(f"{node}: {_text(node, first)}{more}")
    return lines


def _text(node: str, difference: Difference) -> str:
    return printable(difference.text) + _newer(node, difference)


def _newer(node: str, difference: Difference) -> str:
    return (
        f" (newer on {node})" if difference.is_newer and difference.modified and difference.change == "differs" else ""
    )
