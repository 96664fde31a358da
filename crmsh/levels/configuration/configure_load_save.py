"""`crm configure load`, `save`, `edit` and `filter`, which handle the configuration as text."""

from __future__ import annotations

import os
import shlex
import sys
from urllib.request import urlopen

from cib.access.masking import find_secrets
from cib.tree.xml import clone
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import is_attended
from crmsh.levels.framework.json_documents import Text
from crmsh.shell.editor_temp_files import save_masked, text_to_edit
from crmsh.shell.external_programs import edit_file
from ipc import exit_codes
from ipc.files.limited_reading import read_limited
from ipc.system.programs import run_program
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.common.compression import read_file
from manage.common.crm_syntax_errors import LanguageError
from manage.common.error_conversion import file_errors_as_failure
from manage.common.text_files import is_xml, piped, text_of
from manage.configuration.apply.declared_file import DeclaredFile
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.from_json import is_json
from manage.configuration.editing.load_files import (
    configuration_of,
    load_configuration,
    load_xml,
    parse_text,
    replace_keeping_secrets,
)
from manage.configuration.editing.load_objects import load_objects, replace_objects, update_from_xml
from manage.configuration.editing.object_sort_order import as_loaded
from manage.configuration.editing.show import changed_objects, in_document_order, select, xml_of
from manage.configuration.editing.show import text_of as shown
from manage.configuration.editing.undeclared_values import UndeclaredValues
from manage.configuration.language.parsed_objects import ConfigurationObject
from manage.configuration.language.typo_warnings import warnings_for_object
from manage.configuration.versions.outdated_copy import require_current_copy


def load(session: ShellSession, arguments: list[str]) -> None:
    """Load objects from a file, a URL or standard input into the working copy."""
    words = list(arguments)
    as_xml = bool(words) and words[0] == "xml"
    if as_xml:
        words.pop(0)
    method = words.pop(0) if words and words[0] in ("replace", "update", "push") else "update"
    if len(words) != 1:
        raise CommandError("usage: load [xml] {replace|update|push} {FILE|URL|-}")
    copy, name = session.copy, words[0]
    data, before = read_source(name), clone(copy.root)
    if as_xml or is_xml(data):
        load_xml(copy, data, name, method)
    elif is_json(text := text_of(data, name)):
        load_configuration(copy, clone(DeclaredFile(data, name).build(copy.cib).root), method)
    else:
        _load_text(session, text, name, method)
    values = UndeclaredValues(before, copy)
    values.keep_for_load(is_update=method == "update")
    session.print_notices()
    for warning in values.warnings:
        session.warning(warning)
    for state in values.lost:
        session.warning(f"this load removes or overrides {state.text} (see 'crm help configure apply')")


def read_source(name: str) -> bytes:
    """Return the content of a file, a URL or standard input. Raises Failure or OSError."""
    if name == "-":
        return piped(sys.stdin)
    if not name.startswith(("http://", "https://", "ftp://")):
        return read_file(name.removeprefix("file://"))
    with urlopen(name, timeout=30) as reply:
        data = read_limited(reply, name)
        if getattr(reply, "length", None):
            raise CommandError(f"the download of {name} is incomplete")
    return data


def _load_text(session: ShellSession, text: str, name: str, method: str) -> None:
    entries = parse_text(text, name)
    things = [entry.thing for entry in entries]
    if not things and method != "update":
        raise CommandError(f"{name} contains no objects; nothing was loaded (to empty the configuration, use 'erase')")
    if not things:
        session.warning(f"{name} contains no objects: nothing was loaded")
        return
    _print_warnings(session, things)
    try:
        load_objects(session.copy, things, method, [entry.remarks for entry in entries])
    except LanguageError as error:
        number = next((entry.line for entry in entries if entry.thing is error.about), 0)
        raise CommandError(f"{name}:{number}: {error}; nothing was loaded", error.details) from error


def _print_warnings(session: ShellSession, things: list[ConfigurationObject]) -> None:
    for thing in things:
        for sentence in warnings_for_object(thing):
            session.warning(sentence)


def save(session: ShellSession, arguments: list[str]) -> None:
    """Write objects to a file."""
    words = list(arguments)
    as_xml = words[0] == "xml"
    if as_xml:
        words.pop(0)
    if not words:
        raise CommandError("usage: save [xml] [ID…] FILE")
    *terms, name = words
    if not session.force:
        require_current_copy(session.backend)
    chosen = select(session.copy, terms)
    ordered = as_loaded(in_document_order(session.copy, chosen))
    text = xml_of(session.copy, chosen) if as_xml else shown(session.copy, ordered, obscure=())
    if name == "-":
        session.report(Text(text), text)
        return
    if os.path.isfile(name) and any(map(find_secrets, chosen)):
        with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot restrict the permissions of", name):
            os.chmod(name, os.stat(name).st_mode & 0o700)  # A replaced file keeps its permissions.
    write_atomically(name, text.encode(), 0o600)


def edit(session: ShellSession, arguments: list[str]) -> None:
    """Change objects in an editor. If a person used it, a one-line command continues as at the prompt."""
    before, had_failed = _editable(session, arguments), session.failed
    with text_to_edit(before, session.obscured) as name:
        while True:
            if edit_file(name, session.preference("editor")):
                is_attended(session)  # enables the prompts of a single command
            with open(name, "rb") as file:  # reopen by name: the editor may have replaced the file
                edited = file.read()
            text = edited.decode(errors="surrogateescape")
            if text == before:
                session.info("nothing was changed")
                return
            try:
                _apply_edited_text(session, arguments, text_of(edited, "the edited text"))
            except Failure as error:
                session.error(error.text, error.details)
                if not session.confirm("Edit again?"):
                    kept = save_masked(text, session.obscured)
                    raise CommandError(f"the edited text was not applied; {kept}") from None
                continue
            session.failed = had_failed
            return


def _editable(session: ShellSession, arguments: list[str]) -> str:
    if arguments and arguments[0] == "xml":
        return xml_of(session.copy, select(session.copy, arguments[1:]))
    return shown(session.copy, select(session.copy, arguments), obscure=())


def _apply_edited_text(session: ShellSession, arguments: list[str], text: str) -> None:
    if arguments and arguments[0] == "xml":
        source = configuration_of(text.encode(), "the edited text")
        if len(arguments) > 1:
            update_from_xml(session.copy, source, select(session.copy, arguments[1:]))
        else:
            replace_keeping_secrets(session.copy, source)
        session.print_notices()
        return
    entries = parse_text(text, "the edited text")
    things = [entry.thing for entry in entries]
    _print_warnings(session, things)
    replace_objects(session.copy, select(session.copy, arguments), things, [entry.remarks for entry in entries])
    session.print_notices()


def save_rejected_changes(session: ShellSession, arguments: list[str]) -> None:
    """Save the changed objects to a file after a rejected commit, so that they survive the end of the session."""
    copy = session.copy
    if changed := changed_objects(copy):
        session.info(f"your changes are not lost: {save_masked(shown(copy, changed, obscure=()), session.obscured)}")
        # On its own, the file would only take a deleted resource out of its group.
        if deleted := [name for name in touched_names(copy) if not copy.find_all(name)]:
            command = shlex.join(["crm", "configure", "delete", *deleted])
            session.warning(f"the file does not delete objects. Before you load it, run '{command}'")


def filter_objects(session: ShellSession, arguments: list[str]) -> None:
    """Pipe objects through a shell command and replace them with its output."""
    program, *terms = arguments
    before = _editable(session, terms)
    done = run_program(["/bin/sh", "-c", program], check=False, stdin=before.encode())
    if done.code:
        raise CommandError(f"'{program}' failed with exit status {done.code}", tuple(done.errors.splitlines()))
    after = text_of(done.raw_output, f"the output of '{program}'")
    if after != before:
        _apply_edited_text(session, terms, after)
