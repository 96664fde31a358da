"""The `template` level: save wizard parameters in files, edit them and apply them."""

from __future__ import annotations

from pathlib import Path

from msgspec import Struct

from crmsh.levels.configuration import configure
from crmsh.levels.configuration.wizards import complete_parameters, find_wizard, wizard_errors
from crmsh.levels.framework.command_framework import Command, CommandError, Completion, Level, ShellSession, commands
from crmsh.levels.framework.json_documents import Text
from crmsh.shell.completion_sources import source
from crmsh.shell.external_programs import edit_file
from crmsh.shell.saved_wizard_parameters import path_of, read_objects, stored_names, text_of
from ipc.files.permissions import make_directory
from manage.common.atomic_files import write_atomically
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.option_parser import named_values
from manage.configuration.load_objects import load_objects
from manage.configuration.sections import configuration_in
from manage.configuration.undeclared_values import keep_cluster_state
from manage.language.parsed_objects import ConfigurationObject
from manage.language.quoting_and_highlighting import Writer
from manage.language.xml_conversion import write
from manage.wizards.definition import names


class Templates(Struct, frozen=True):
    """The wizards and the saved configurations."""

    templates: list[str]
    configurations: list[str]


def _file(session: ShellSession, arguments: list[str]) -> Path:
    """Return the file that stores a set of saved wizard parameters.

    Use the set named in the arguments, or else the currently selected one. Raise CommandError if there is none.
    """
    name = arguments[0] if arguments else session.template
    if not name:
        raise CommandError("specify a saved wizard configuration, or select one with 'load' first")
    with wizard_errors(name):
        path = path_of(name)
    if not path.is_file():
        raise CommandError(f"there is no configuration '{name}'{did_you_mean(name, stored_names())}")
    return path


def new(session: ShellSession, arguments: list[str]) -> None:
    """Save wizard parameters under a name, and make them the default for later `template` commands."""
    name, *words = arguments
    at = words.index("params") if "params" in words else len(words)
    wizards = [find_wizard(word) for word in words[:at]]
    if not wizards:
        raise CommandError("new: expected the name of a wizard: 'list templates' shows them")
    with wizard_errors(name):
        path, text = path_of(name), text_of(wizards, named_values(words[at + 1 :]))
    if path.exists() and not session.force:
        raise CommandError(f"the configuration '{name}' exists: delete it first")
    try:
        make_directory(path.parent, 0o700)
    except OSError as error:
        raise CommandError(f"cannot create {path.parent}: {error.strerror}") from None
    write_atomically(path, text.encode(), 0o600)
    session.template = name


def load(session: ShellSession, arguments: list[str]) -> None:
    """Select the set of saved wizard parameters that later `template` commands use by default."""
    session.template = _file(session, arguments).name


def edit(session: ShellSession, arguments: list[str]) -> None:
    """Edit the parameters of a saved configuration and validate them."""
    path = _file(session, arguments)
    edit_file(str(path), session.preference("editor"))
    _objects(session, path)


def _objects(session: ShellSession, path: Path) -> list[ConfigurationObject]:
    with wizard_errors(path.name):
        return read_objects(path.read_text(encoding="utf-8", errors="replace"), session.copy)


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print the configuration objects generated from a set of saved wizard parameters."""
    writer = Writer(session.style, frozenset(), session.obscured, tuple(session.copy.node_names()))
    text = "\n".join(write(thing, writer) for thing in _objects(session, _file(session, arguments)))
    session.report(Text(text), text)


def apply(session: ShellSession, arguments: list[str]) -> None:
    """Generate objects from saved wizard parameters.

    Either merge them into the configuration being edited, or replace that configuration with them.
    """
    method = arguments[0] if arguments and arguments[0] in ("replace", "update") else ""
    names = arguments[1:] if method else arguments
    load_objects(session.copy, _objects(session, _file(session, names)), method or "update")
    if method == "replace":
        for warning in keep_cluster_state(configuration_in(session.copy.base), session.copy):
            session.warning(warning)


def list_names(session: ShellSession, arguments: list[str]) -> None:
    """List the wizards and the saved configurations."""
    found = Templates(list(names()), stored_names())
    lines = (
        found.templates if arguments else ["Templates:", *found.templates, "", "Configurations:", *found.configurations]
    )
    session.report(found, "\n".join(lines))


def delete(session: ShellSession, arguments: list[str]) -> None:
    """Delete a saved configuration."""
    _file(session, arguments[:1]).unlink()
    if session.template == arguments[0]:
        session.template = ""


def leave(session: ShellSession) -> None:
    """Commit pending changes on leaving the `template` level.

    If the level was entered from `configure`, leave the commit to that level.
    """
    if configure.LEVEL not in session.path:
        configure.leave(session)


def _complete(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    return [Completion(name) for name in stored_names()]


def _complete_new(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    if not before:
        return []
    if "params" in before:
        return complete_parameters(session, before[1:], text)
    return [*source(session, "wizard"), Completion("params", "parameter values follow")]


LEVEL = Level(
    name="template",
    summary="save, edit and apply wizard parameters",
    commands=commands(
        Command("new", new, "new CONFIG WIZARD… [params NAME=VALUE…]",
                "save parameters for one or more wizards as a named configuration",
                minimum=2, complete=_complete_new, example="new shop apache params virtual-ip:ip=192.0.2.10"),
        Command("load", load, "load CONFIG", "select a saved configuration", minimum=1, maximum=1, complete=_complete,
                example="load shop"),
        Command("edit", edit, "edit [CONFIG]", "edit the parameters of a saved configuration", maximum=1,
                complete=_complete, example="edit shop"),
        Command("show", show, "show [CONFIG]", "show the objects that a saved configuration generates", maximum=1,
                complete=_complete, example="show shop"),
        Command("apply", apply, "apply [update|replace] [CONFIG]", "apply a saved configuration to the cluster",
                maximum=2, complete=_complete, example="apply shop"),
        Command("list", list_names, "list [templates]", "list the wizards and saved configurations", maximum=1,
                arguments=("templates",), example="list"),
        Command("delete", delete, "delete CONFIG [force]", "delete a saved configuration", minimum=1, maximum=2,
                complete=_complete, example="delete shop"),
    ),
    on_leave=leave,
)  # fmt: skip
