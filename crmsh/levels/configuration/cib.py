"""The `cib` level, which manages shadow CIBs."""

from __future__ import annotations

import secrets
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from cib.disk.archived_versions import ArchivedCib, archived
from cib.tree.xml import parse_xml
from cib.typed_views.empty_cib import empty_document
from crmd.messages import Divergence
from crmsh.invocation.cib_selection import file_backend, live_backend, open_backend
from crmsh.invocation.shadow_copies import make_shadow_directory, origin_path, remove_shadow, shadow_names, shadow_path
from crmsh.levels.framework.autocommit import FORCE_WORDS
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from crmsh.levels.framework.command_progress import name_interruptions
from crmsh.levels.framework.dry_run import dry_run_backend_for
from crmsh.levels.framework.json_documents import Diff, Names
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.shell.dry_run_report import take_report
from ipc.files.atomic_write import read_whole
from ipc.files.node_directories import NodeDirectories
from ipc.lazy_import import on_demand
from ipc.text.integer_parsing import is_number
from manage.cib_backend import Backend
from manage.common.atomic_files import write_atomically
from manage.common.compression import read_file
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.changed_objects import short_list, touched_names
from manage.configuration.editing.shadow_commit import plan_replacement
from manage.configuration.editing.text_diff import configuration_differences
from manage.frontend.actions.dry_run import MemoryBackend

if TYPE_CHECKING:
    from crmsh.levels.configuration import cib_edits, configure_commit
else:
    configure_commit = on_demand("crmsh.levels.configuration.configure_commit")
    cib_edits = on_demand("crmsh.levels.configuration.cib_edits")

LIVE, UNNAMED = "live", "tmp"
ARCHIVES_SHOWN = 10
"""The default number of archived configurations to list."""


class ConflictingCopies(Struct, frozen=True):
    """This node's conflicting copies of the configuration."""

    divergences: tuple[Divergence, ...]


class Archives(Struct, frozen=True):
    """This node's archived configurations, newest first."""

    archives: list[ArchivedCib]


def _existing(session: ShellSession, name: str) -> Path:
    path = shadow_path(session.own_shadows.get(name, name))
    if not path.exists():
        raise CommandError(f"there is no shadow CIB '{name}'{did_you_mean(name, shadow_names())}")
    return path


def _path_to_overwrite(session: ShellSession, name: str) -> Path:
    """Return the path of a shadow CIB that is about to be deleted or overwritten.

    In a dry run, reject any shadow CIB other than the session's own temporary copies.
    """
    if session.dry_run and name not in (*session.own_shadows, *session.own_shadows.values()):
        raise CommandError(f"--dry-run: the shadow CIB '{name}' was not changed")
    return _existing(session, name)


def _active() -> Backend:
    """Return the CIB that shadow CIBs are copied from and committed to."""
    return open_backend(LIVE)


def _protect_pending_changes(session: ShellSession) -> None:
    """Raise CommandError at the prompt if reloading the CIB would discard changes."""
    if session.interactive:
        session.require_no_changes()


def _switch(session: ShellSession, name: str) -> None:
    session.drop_copy()
    backend = open_backend(session.own_shadows.get(name, name))
    session.backend = session.dry_runs.get(backend.name, backend)


def _make(session: ShellSession, name: str, data: bytes, *, is_own: bool = False, is_live: bool = False) -> None:
    """Write a shadow CIB and switch to it. With `is_own`, it is deleted when the session ends."""
    _protect_pending_changes(session)
    if not name or name == LIVE or "/" in name:
        raise CommandError(f"invalid shadow CIB name '{name}': it must not be empty, contain '/' or be '{LIVE}'")
    try:
        make_shadow_directory()
    except OSError as error:
        raise CommandError(f"cannot create {shadow_path(name).parent}: {error.strerror}") from None
    if is_own or session.dry_run:
        session.own_shadows.setdefault(name, f"{name}-{secrets.token_hex(4)}")
    file_backend(str(shadow_path(session.own_shadows.get(name, name)))).write(data)
    _record_origin(session, name, data if is_live else None)
    session.dry_runs.pop(session.own_shadows.get(name, name), None)
    _switch(session, name)


def _record_origin(session: ShellSession, name: str, live: bytes | None) -> None:
    path = origin_path(session.own_shadows.get(name, name))
    if live is None:
        path.unlink(missing_ok=True)
    else:
        write_atomically(path, live, 0o600)


def _reject_outdated(session: ShellSession, name: str, live: Backend) -> None:
    """Raise CommandError if a commit would revert changes that were made after the shadow CIB was copied."""
    path = origin_path(session.own_shadows.get(name, name))
    if path.exists() and (names := touched_names(plan_replacement(parse_xml(read_whole(path)), live).change)):
        text = f"'{name}' was not written: it would revert later changes to {short_list(names)}"
        advice = f"Run 'crm cib reset {name}' and repeat your changes, or use 'crm -F' to replace the configuration."
        raise CommandError(text, (advice,))


def new(session: ShellSession, arguments: list[str]) -> None:
    """Create a shadow CIB and switch to it.

    If no name is given, the shadow CIB is temporary and is deleted when crm exits. However, a one-shot `crm cib new`
    keeps it.
    """
    words = [word for word in arguments if word not in ("withstatus", "empty", *FORCE_WORDS)]
    if len(words) > 1:
        raise CommandError(f"new: unexpected argument '{words[1]}': expected one name, 'force' or 'empty'")
    name, is_own = words[0] if words else UNNAMED, not words and not session.is_single
    force = session.force or any(word in FORCE_WORDS for word in arguments)
    if not is_own and shadow_path(session.own_shadows.get(name, name)).exists() and not force:
        raise CommandError(f"the shadow CIB '{name}' exists: use force to replace it")
    data = empty_document().to_bytes() if "empty" in arguments else session.backend.read()
    is_live = "empty" not in arguments and session.backend.name == _active().name
    _make(session, name, data, is_own=is_own, is_live=is_live)
    session.info(f"{session.backend.name} shadow CIB created")


def use(session: ShellSession, arguments: list[str]) -> None:
    """Switch to a shadow CIB or to the live CIB."""
    reject_stray(session, arguments[1:], ("withstatus",))
    _protect_pending_changes(session)
    name = arguments[0] if arguments else LIVE
    if name != LIVE:
        _existing(session, name)
        open_backend(session.own_shadows.get(name, name)).read()
    _switch(session, name)


def list_names(session: ShellSession, arguments: list[str]) -> None:
    """List the shadow CIBs."""
    names = shadow_names()
    session.report(Names(names), "\n".join(names))


def delete(session: ShellSession, arguments: list[str]) -> None:
    """Remove shadow copies."""
    for name in arguments:
        if session.backend.name == session.own_shadows.get(name, name):
            raise CommandError(f"'{name}' is in use: run 'cib use live' first")
        _path_to_overwrite(session, name)
        remove_shadow(session.own_shadows.get(name, name))


def reset(session: ShellSession, arguments: list[str]) -> None:
    """Copy the live CIB into a shadow copy."""
    _protect_pending_changes(session)
    name = arguments[0] if arguments else session.backend.name
    file_backend(str(_path_to_overwrite(session, name))).write(data := _active().read())
    _record_origin(session, name, data)
    if session.dry_runs.pop(session.own_shadows.get(name, name), None) is session.backend:
        _switch(session, name)
    session.drop_copy()


def commit(session: ShellSession, arguments: list[str]) -> None:
    """Write a shadow copy to the cluster."""
    name = arguments[0] if arguments else session.backend.name
    path, tried = _existing(session, name), session.dry_runs.get(session.own_shadows.get(name, name))
    root = parse_xml(read_whole(path) if tried is None else tried.read())
    if root.find("configuration") is None:
        raise CommandError(f"the shadow CIB '{name}' has no configuration")
    live = dry_run_backend_for(session, _active()) if session.dry_run else _active()
    if not (session.interactive or session.force):  # The prompt shows the diff, and asks.
        _reject_outdated(session, name, live)
    plan = plan_replacement(root, live)
    review = configure_commit.commit_shadow(session, live, plan.change, name)
    for warning in plan.warnings:
        session.warning(warning)
    if isinstance(live, MemoryBackend):
        session.report(*take_report(live))
        return
    if origin_path(session.own_shadows.get(name, name)).exists():
        _record_origin(session, name, live.read())
    if review is not None and not session.interactive:
        name_interruptions(session, review, live)
    session.info(f"committed '{name}' shadow CIB to the cluster")


def diff(session: ShellSession, arguments: list[str]) -> None:
    """Show the differences between the current shadow CIB and the live CIB."""
    names = ("live", session.backend.name)
    text = "\n".join(configuration_differences(_active().read(), session.backend.read(), names))
    session.report(Diff(text), text)


def divergences(session: ShellSession, arguments: list[str]) -> None:
    """List the configurations that this node saved but did not use: versions that were superseded after a network
    partition, and manual edits that were rejected.
    """
    kept = live_backend().client().divergences()
    lines = []
    for each in kept:
        when = datetime.fromtimestamp(each.kept_at, UTC).astimezone().strftime("%Y-%m-%d %H:%M:%S")
        # A manually edited or corrupt file has no version.
        version = f"version {'.'.join(map(str, each.version))}, " if any(each.version) else ""
        lines.append(f"{each.path}: {version}saved {when}: {each.reason}{f' ({each.edit})' if each.edit else ''}")
    session.report(ConflictingCopies(kept), "\n".join(lines))
    if not kept:
        session.info("this node has no conflicting copies of the configuration; other nodes keep their own copies")
    if any(each.edit == "pending" for each in kept):
        session.info("to review and apply a pending edit, run 'cib apply-edit'")
    if not all(each.edit for each in kept):
        session.info(
            "to compare a version, run 'cib import FILE NAME' and 'cib diff'; to restore it, run 'cib commit NAME'"
        )


def archives(session: ShellSession, arguments: list[str]) -> None:
    """List this node's archived configurations, newest first."""
    directory = NodeDirectories.from_environment().cib
    try:
        found = archived(directory)
    except OSError as error:
        raise CommandError(f"cannot read the earlier versions in {directory}: {error.strerror}") from None
    shown = list(found[: _count(arguments)])
    lines = [
        f"{each.path}: version {each.version}{', written ' if each.written else ''}{each.written}" for each in shown
    ]
    session.report(Archives(shown), "\n".join(lines))
    session.info(
        "to compare a version, run 'cib import FILE NAME' and 'cib diff'; to restore it, run 'cib commit NAME'"
    )


def _count(arguments: list[str]) -> int:
    if not arguments:
        return ARCHIVES_SHOWN
    if not is_number(arguments[0]) or not int(arguments[0]):
        raise CommandError(f"invalid number of versions '{arguments[0]}': expected 1 or more")
    return int(arguments[0])


def import_file(session: ShellSession, arguments: list[str]) -> None:
    """Create a shadow CIB from a file, such as a scheduler input or an archived configuration."""
    source = Path(arguments[0])
    name = arguments[1] if len(arguments) > 1 else source.name.split(".")[0]
    _make(session, name, read_file(str(source)))


LEVEL = Level(
    name="cib",
    summary="manage shadow CIBs (trial copies of the configuration)",
    commands=commands(
        Command("new", new, "new [NAME] [force] [empty]", "create a shadow CIB and switch to it", example="new trial"),
        Command("use", use, "use [NAME|live]", "switch to a shadow CIB or the live CIB", maximum=2,
                arguments=("shadow",), example="use trial"),
        Command("list", list_names, "list", "list the shadow CIBs", maximum=0),
        # In crmsh, `dt` and `det` abbreviate only this command. Here they would also match `discard-edit`.
        Command("delete", delete, "delete NAME…", "delete shadow CIBs", minimum=1, arguments=("shadow",), repeat=True,
                aliases=("dt", "det"), example="delete trial"),
        Command("reset", reset, "reset [NAME]", "overwrite a shadow CIB with the live CIB", maximum=1,
                arguments=("shadow",), example="reset trial"),
        Command("commit", commit, "commit [NAME]", "apply a shadow CIB to the cluster", maximum=1,
                arguments=("shadow",), example="commit trial"),
        Command("diff", diff, "diff", "compare the current shadow CIB with the live CIB", maximum=0),
        Command("apply-edit", lambda *given: cib_edits.apply_edit(*given), "apply-edit [FILE]",
                "review and apply an edit of this node's cib.xml", maximum=1, changes=True, example="apply-edit"),
        Command("discard-edit", lambda *given: cib_edits.discard_edit(*given), "discard-edit [FILE]",
                "discard an edit of this node's cib.xml", maximum=1, example="discard-edit kept-1.xml"),
        Command("divergences", divergences, "divergences", "list this node's conflicting copies of the configuration",
                maximum=0),
        Command("archives", archives, "archives [COUNT]", "list this node's earlier configurations", maximum=1,
                example="archives 20"),
        Command("import", import_file, "import FILE [NAME]", "create a shadow CIB from a file", minimum=1, maximum=2,
                arguments=("file",), example="import /var/lib/pacekeeper/cib/cib-12.raw earlier"),
    ),
    below={"cibstatus": "crmsh.levels.configuration.cibstatus"},
)  # fmt: skip
