"""`crm configure import`: convert a keepalived or cman configuration, preview it and commit it."""

from __future__ import annotations

import os
import sys

from msgspec import Struct

from crmsh.levels.configuration.change_review import plan_as_comments
from crmsh.levels.configuration.commit_dialogue import ShellDialogue
from crmsh.levels.configuration.configure_commit import commit_generated
from crmsh.levels.configuration.generated_configuration import generated_configuration
from crmsh.levels.framework.command_framework import Cancelled, CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt
from ipc.size_limits import IMPORT_BYTES_MAX
from manage.common.compression import read_file
from manage.common.option_parser import REQUIRED, Option, UsageError, parse
from manage.common.text_files import piped
from manage.configuration.change.review import Review
from manage.configuration.editing.show import changed_objects, text_of
from manage.importers import active_nodes
from manage.importers.procedure import PreparedImport, check_nodes, install_files, prepare_import
from manage.importers.proposal import Place, Proposal, Source, format_preview_notes
from manage.resources.secrets.new_secrets import can_store_secrets, extract_secrets, store_secrets
from manage.resources.secrets.secrets import Secret

_OPTIONS = (Option("start-on", ("--start-on",), value=REQUIRED),)


class ImportNote(Struct, frozen=True):
    """A note on how a setting was imported."""

    verdict: str
    """`same`, `differs`, `no_counterpart`, or `to_do` for a manual step."""
    place: Place | None
    text: str


class ImportNotes(Struct, frozen=True):
    """The notes and files of an import."""

    notes: list[ImportNote]
    paths: list[str]
    """The files that the import installs on all nodes."""


def import_files(session: ShellSession, arguments: list[str]) -> None:
    """Convert other cluster software's configuration files, print the result and commit it atomically.

    On a terminal, ask for confirmation first.
    """
    if session.has_changes:
        raise CommandError("cannot import while changes are pending: run 'commit' or 'refresh' first")
    options = parse(_OPTIONS, arguments)
    if not options.words:
        raise UsageError("expected at least one file to import")
    sources = [_source(word) for word in options.words]
    session.drop_copy()
    try:
        prepared = prepare_import(session.copy, sources, options.all("start-on"), is_live=session.backend.live)
        session.print_notices()
        count = len(changed_objects(session.copy))
        refusal = "nothing was imported: fix the errors, or use 'crm -F'"
        secrets = extract_secrets(session.copy) if can_store_secrets(session.backend) else {}
        dialogue = _ImportDialogue(session, prepared, secrets)
        commit_generated(session, dialogue, force=session.force, refusal=refusal, stores_secrets=bool(secrets))
        session.info("nothing was imported" if session.dry_run else f"imported: {count} object{'s' * (count != 1)}")
        if prepared.bans and not session.dry_run:
            _finish_start(session, prepared.plan, prepared.bans)
    finally:
        session.drop_copy()


def _source(word: str) -> Source:
    node, equals, name = word.partition("=")
    if not equals or "/" in node or os.path.exists(word):
        node, name = "", word
    return Source(name, piped(sys.stdin, IMPORT_BYTES_MAX) if name == "-" else read_file(name, IMPORT_BYTES_MAX), node)


class _ImportDialogue(ShellDialogue):
    """Prints the converted configuration, checks the nodes, and installs the files before the commit."""

    def __init__(self, session: ShellSession, prepared: PreparedImport, secrets: dict[Secret, str]) -> None:
        super().__init__(session, self._prepare_nodes)
        self._prepared = prepared
        self._secrets = secrets
        self._is_printed = False

    def report(self, review: Review) -> None:
        if not self._is_printed:
            _print_preview(self._session, self._prepared.proposal, review)
            self._is_printed = True
        super().report(review)

    def _prepare_nodes(self, review: Review) -> None:
        session, prepared = self._session, self._prepared
        _report_readiness(session, prepared)
        if not session.dry_run:
            if (can_prompt(session) or session.decline) and not session.confirm("Commit this?"):
                raise Cancelled("nothing was imported")
            store_secrets(session.backend, self._secrets)
            install_files(prepared, review.change.member_names())
        if prepared.proposal.files and not session.backend.live:
            session.warning(
                f"{session.backend.name} is not the live CIB, so the files listed above were not installed on any node"
            )


def _print_preview(session: ShellSession, proposal: Proposal, review: Review) -> None:
    if session.json:
        notes = [ImportNote(each.verdict.name.lower(), each.place, each.text) for each in proposal.remarks]
        session.report(generated_configuration(session, review))
        session.report(ImportNotes(notes, [str(file.path) for file in proposal.files]))
    else:
        text = text_of(session.copy, changed_objects(session.copy), session.style, session.obscured)
        session.out(f"{text}{format_preview_notes(proposal)}#\n{plan_as_comments(review)}\n")
    session.out_stream.flush()


def _report_readiness(session: ShellSession, prepared: PreparedImport) -> None:
    found = check_nodes(prepared)
    for line in found.warnings:
        session.warning(line)
    if found.problems and not session.force:
        text = "nothing was imported: the nodes are not ready ('crm -F' imports anyway)"
        raise CommandError(text, tuple(f"  {line}" for line in found.problems))
    for line in found.problems:
        session.warning(line)


def _finish_start(session: ShellSession, plan: active_nodes.StartPlan, bans: dict[str, list[str]]) -> None:
    """Wait for the groups to start on their planned nodes, and then allow failover. Raises CommandError."""
    advice = {
        group: f"{group} can run only on {plan.nodes[group]} until you run 'crm resource clear {group}'"
        for group in bans
    }
    if not session.backend.live:
        for line in advice.values():
            session.warning(line)
        return
    session.info(
        f"waiting for {', '.join(bans)} to start. If you interrupt this, run 'crm resource clear GROUP' "
        "to allow failover"
    )
    if stopped := active_nodes.lift_bans_after_start(session.backend, bans):
        text = (
            f"the configuration was imported, but {', '.join(stopped)} did not start within "
            f"{active_nodes.START_LIMIT_S} seconds: run 'crm explain {stopped[0]}'"
        )
        raise CommandError(text, tuple(f"  {advice[group]}" for group in stopped))
    session.info(f"{', '.join(bans)} started, and the temporary cli-ban constraints were removed")
