"""Files of saved wizard parameters, which `crm template` edits and applies."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from configparser import ConfigParser
from configparser import Error as ParserError
from pathlib import Path

from ipc import exit_codes
from ipc.files.permissions import make_directory
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.error_conversion import file_errors_as_failure
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.undeclared_values import keep_cluster_state
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import ConfigurationObject
from manage.wizards.apply import objects_of
from manage.wizards.arguments import WizardError, disk_refusals, fill
from manage.wizards.definition import UnknownWizard, Wizard, all_parameters, load


class ParameterStore:
    """A private directory of named parameter files. Its methods raise WizardError or Failure."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def names(self) -> list[str]:
        return sorted(path.name for path in self._directory.glob("[!.]*"))

    def existing(self, name: str) -> Path:
        """Return the path of a file that must exist."""
        if not (path := self._path(name)).is_file():
            raise Failure(exit_codes.ERROR, f"there is no configuration '{name}'{did_you_mean(name, self.names())}")
        return path

    def create(self, name: str, wizards: Sequence[Wizard], given: Mapping[str, str], *, replace: bool) -> None:
        path, text = self._path(name), _file_text(wizards, given)
        if path.exists() and not replace:
            raise Failure(exit_codes.ERROR, f"the configuration '{name}' exists: delete it first")
        with file_errors_as_failure(exit_codes.ERROR, "cannot create", path.parent):
            make_directory(path.parent, 0o700)
        write_atomically(path, text.encode(), 0o600)

    def delete(self, name: str) -> None:
        self.existing(name).unlink()

    def objects(self, name: str, copy: WorkingCopy) -> list[ConfigurationObject]:
        """Return the objects that a file generates for the nodes of a working copy."""
        return _read_objects(self.existing(name).read_text(encoding="utf-8-sig", errors="replace"), copy)

    def apply(self, name: str, copy: WorkingCopy, *, replace: bool) -> list[str]:
        """Load a file's objects into a working copy, and return warnings about values that the cluster maintains."""
        load_objects(copy, self.objects(name, copy), "replace" if replace else "update")
        return keep_cluster_state(configuration_in(copy.base), copy) if replace else []

    def _path(self, name: str) -> Path:
        if not name or name.startswith(".") or "/" in name:
            raise WizardError([f"'{name}' cannot be the name of a configuration"])
        return self._directory / name


def _file_text(wizards: Sequence[Wizard], given: Mapping[str, str]) -> str:
    """Return the text of a parameter file, with a description and any given value for each parameter.

    The `id` parameter defaults to the wizard's name. Raise WizardError for an unknown parameter.
    """
    known = {slot.name for wizard in wizards for slot in all_parameters(wizard)}
    if problems := [
        f"{name}: {' and '.join(w.name for w in wizards)} has no such parameter" for name in given if name not in known
    ]:
        raise WizardError(problems)
    if refusals := [each for wizard in wizards for each in disk_refusals(wizard, given)]:
        raise WizardError(refusals)
    lines = ["# Parameters without a value are ignored. Run 'crm template apply' to apply this configuration."]
    for wizard in wizards:
        lines += ["", f"[{wizard.name}]"]
        for slot in (each for each in all_parameters(wizard) if not each.prepares_disks):
            required = " (required)" if slot.required and slot.part is None else ""
            example = f", for example {slot.parameter.example}" if slot.parameter.example else ""
            value = given.get(slot.name, wizard.name if slot.name == "id" else "")
            lines += [f"# {slot.parameter.summary}{required}{example}", f"{slot.name} = {value}".rstrip()]
    return "".join(f"{line}\n" for line in lines)


def _read_objects(text: str, copy: WorkingCopy) -> list[ConfigurationObject]:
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
