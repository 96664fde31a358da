"""Files of saved wizard parameters, which `crm template` edits and applies."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from configparser import ConfigParser
from configparser import Error as ParserError
from pathlib import Path

from crmsh.invocation.preferences import directory
from manage.configuration.working_copy import WorkingCopy
from manage.language.parsed_objects import ConfigurationObject
from manage.wizards.apply import objects_of
from manage.wizards.arguments import WizardError, fill
from manage.wizards.definition import UnknownWizard, Wizard, all_parameters, load


def path_of(name: str) -> Path:
    """Return the path of the file that stores wizard parameters under `name`.

    Raise WizardError if the name is invalid.
    """
    if not name or name.startswith(".") or "/" in name:
        raise WizardError([f"'{name}' cannot be the name of a configuration"])
    return Path(directory()) / "templates" / name


def stored_names() -> list[str]:
    """Return the sorted names of the saved configurations."""
    folder = path_of("any").parent
    return sorted(path.name for path in folder.iterdir() if path.name[0] != ".") if folder.is_dir() else []


def text_of(wizards: Sequence[Wizard], given: Mapping[str, str]) -> str:
    """Return the text of a parameter file, with a description and any given value for each parameter.

    The `id` parameter defaults to the wizard's name. Raise WizardError for an unknown parameter.
    """
    known = {slot.name for wizard in wizards for slot in all_parameters(wizard)}
    if problems := [
        f"{name}: {' and '.join(w.name for w in wizards)} has no such parameter" for name in given if name not in known
    ]:
        raise WizardError(problems)
    lines = ["# Parameters without a value are ignored. Run 'crm template apply' to apply this configuration."]
    for wizard in wizards:
        lines += ["", f"[{wizard.name}]"]
        for slot in all_parameters(wizard):
            required = " (required)" if slot.required and slot.part is None else ""
            example = f", for example {slot.parameter.example}" if slot.parameter.example else ""
            value = given.get(slot.name, wizard.name if slot.name == "id" else "")
            lines += [f"# {slot.parameter.summary}{required}{example}", f"{slot.name} = {value}".rstrip()]
    return "".join(f"{line}\n" for line in lines)


def read_objects(text: str, copy: WorkingCopy) -> list[ConfigurationObject]:
    """Run the wizards named in a saved parameter file, and return the configuration objects that they generate.

    If the file is invalid, raise a WizardError that lists all its problems.
    """
    parser = ConfigParser(delimiters=("=",), comment_prefixes=("#",), interpolation=None)
    parser.optionxform = str  # type: ignore[assignment,method-assign] # names of parameters as they are
    try:
        parser.read_string(text)
    except ParserError as error:
        raise WizardError([" ".join(str(error).split())]) from None
    found: list[ConfigurationObject] = []
    problems: list[str] = []
    for name in parser.sections():
        try:
            found += objects_of(fill(load(name), dict(parser[name]), copy.node_names()), copy)
        except UnknownWizard as error:
            problems.append(str(error))
        except WizardError as error:
            problems += [f"{name}: {problem}" for problem in error.problems]
    if problems:
        raise WizardError(problems)
    return found
