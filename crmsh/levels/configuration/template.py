"""The `template` level: save wizard parameters in files, edit them and apply them."""

from __future__ import annotations

from pathlib import Path

from msgspec import Struct

from crmsh.invocation.preferences import directory
from crmsh.levels.configuration import configure
from crmsh.levels.configuration.wizards import complete_parameters, wizard_errors
from crmsh.levels.framework.command_framework import Command, CommandError, Completion, Level, ShellSession, commands
from crmsh.levels.framework.json_documents import Text
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.shell.completion_sources import source
from crmsh.shell.external_programs import edit_file
from manage.common.option_parser import named_values
from manage.configuration.language.parsed_objects import ConfigurationObject
from manage.configuration.language.quoting_and_highlighting import Writer
from manage.configuration.language.xml_conversion import write
from manage.wizards.definition import load as load_wizard
from manage.wizards.definition import names
from manage.wizards.saved_parameters import ParameterStore


class Templates(Struct, frozen=True):
    """The wizards and the saved configurations."""

    templates: list[str]
    configurations: list[str]


def _store() -> ParameterStore:
    return ParameterStore(Path(directory()) / "templates")


def _name(session: ShellSession, arguments: list[str]) -> str:
    """Return the saved configuration that the arguments name, or else the selected one. It must exist."""
    name = arguments[0] if arguments else session.template
    if not name:
        raise CommandError("specify a saved wizard configuration, or select one with 'load' first")
    with wizard_errors(name):
        return _store().existing(name).name


def new(session: ShellSession, arguments: list[str]) -> None:
    """Save wizard parameters under a name, and make them the default for later `template` commands."""
    name, *words = arguments
    at = words.index("params") if "params" in words else len(words)
    wizards = [load_wizard(word) for word in words[:at]]
    if not wizards:
        raise CommandError("new: expected the name of a wizard: 'list templates' shows them")
    with wizard_errors(name):
        _store().create(name, wizards, named_values(words[at + 1 :]), replace=session.force)
    session.template = name


def load(session: ShellSession, arguments: list[str]) -> None:
    """Select the set of saved wizard parameters that later `template` commands use by default."""
    session.template = _name(session, arguments)


def edit(session: ShellSession, arguments: list[str]) -> None:
    """Edit the parameters of a saved configuration and validate them."""
    name = _name(session, arguments)
    edit_file(str(_store().existing(name)), session.preference("editor"))
    _objects(session, name)


def _objects(session: ShellSession, name: str) -> list[ConfigurationObject]:
    with wizard_errors(name):
        return _store().objects(name, session.copy)


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print the configuration objects generated from a set of saved wizard parameters."""
    writer = Writer(session.style, frozenset(), session.obscured, tuple(session.copy.node_names()))
    text = "\n".join(write(thing, writer) for thing in _objects(session, _name(session, arguments)))
    session.report(Text(text), text)


def apply(session: ShellSession, arguments: list[str]) -> None:
    """Generate objects from saved wizard parameters.

    Either merge them into the configuration being edited, or replace that configuration with them.
    """
    method = arguments[0] if arguments and arguments[0] in ("replace", "update") else ""
    if arguments[1:] == ["replace"] and not method:
        raise CommandError(f"the method must come first: use 'apply replace {arguments[0]}'")
    reject_stray(session, arguments[2:] if method else arguments[1:])
    name = _name(session, arguments[1:] if method else arguments)
    with wizard_errors(name):
        for warning in _store().apply(name, session.copy, replace=method == "replace"):
            session.warning(warning)


def list_names(session: ShellSession, arguments: list[str]) -> None:
    """List the wizards and the saved configurations."""
    reject_stray(session, arguments, ("templates", "configs"))
    found = Templates(list(names()), _store().names())
    lines = ["Templates:", *found.templates, "", "Configurations:", *found.configurations]
    if arguments:
        lines = found.configurations if arguments == ["configs"] else found.templates
    session.report(found, "\n".join(lines))


def delete(session: ShellSession, arguments: list[str]) -> None:
    """Delete a saved configuration."""
    reject_stray(session, arguments[1:], ("force", "--force"))
    _store().delete(_name(session, arguments))
    if session.template == arguments[0]:
        session.template = ""


def leave(session: ShellSession) -> None:
    """Commit pending changes on leaving the `template` level.

    If the level was entered from `configure`, leave the commit to that level.
    """
    if configure.LEVEL not in session.path:
        configure.leave(session)


def _complete(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    return [Completion(name) for name in _store().names()]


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
        Command("list", list_names, "list [templates|configs]", "list the wizards and saved configurations", maximum=1,
                arguments=("templates|configs",), example="list"),
        Command("delete", delete, "delete CONFIG [force]", "delete a saved configuration", minimum=1, maximum=2,
                complete=_complete, example="delete shop"),
    ),
    on_leave=leave,
)  # fmt: skip
