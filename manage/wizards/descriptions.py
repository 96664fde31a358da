"""Describe wizards as help text and as JSON values for `crm script json`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from itertools import groupby

from msgspec import UNSET, Struct, UnsetType

from ipc.system.linux_distribution import this_family
from manage.wizards.arguments import fill, is_wanted
from manage.wizards.autodetect import with_detected_values
from manage.wizards.definition import NamedParameter, Wizard, WizardParameter, all_parameters, load, names
from manage.wizards.parameter_types import KINDS

_NAME_WIDTH = 16


class WizardSummary(Struct, frozen=True):
    """The name and purpose of a wizard."""

    category: str
    longdesc: str
    name: str
    shortdesc: str


class WizardList(Struct, frozen=True):
    """All wizards."""

    wizards: list[WizardSummary]


class WizardField(Struct, frozen=True):
    """A parameter of a wizard."""

    advanced: bool
    example: str
    longdesc: str
    name: str
    required: bool
    shortdesc: str
    type: str
    unique: bool
    value: str | UnsetType = UNSET
    """The default."""


class WizardStep(Struct, frozen=True):
    """The parameters of a wizard, or of another wizard that it includes."""

    longdesc: str
    parameters: list[WizardField]
    required: bool
    shortdesc: str
    name: str | UnsetType = UNSET
    """The name of the included wizard."""


class NodePreparation(Struct, frozen=True):
    """Shell commands to run on the nodes before the wizard."""

    title: str
    commands: str


class WizardDetails(WizardSummary, frozen=True):
    """A wizard with its parameters and preparation steps."""

    preparations: list[NodePreparation]
    steps: list[WizardStep]


def list_text() -> str:
    """Return a listing of all wizards, grouped by category."""
    found = sorted((load(name) for name in names()), key=lambda wizard: (wizard.category, wizard.name))
    lines: list[str] = []
    for category, wizards in groupby(found, key=lambda wizard: wizard.category):
        lines += [f"{title_of_category(category)}:", ""]
        lines += [f"{wizard.name:<{_NAME_WIDTH}} {wizard.summary}" for wizard in wizards]
        lines.append("")
    return "\n".join(lines[:-1])


def page_text(wizard: Wizard, given: Mapping[str, str]) -> str:
    """Return a wizard's help page: description, parameters, preparation steps and an example command.

    Values in `given` replace the example values. Raises WizardError.
    """
    lines = [f"{wizard.name} ({title_of_category(wizard.category)})", wizard.summary, "", wizard.description, ""]
    part = None
    for slot in all_parameters(wizard):
        if slot.part is not part:
            part = slot.part
            assert part is not None
            wanted = "" if part.required else " (optional; created if you set any of these parameters)"
            lines += ["", f"{load(part.wizard).summary}{wanted}:", ""]
        lines += _slot_lines(slot)
    for title, commands in preparations(wizard, given):
        lines += ["", f"{title}:", *commands.splitlines()]  # Not indented: a here-document must end in column 1.
    words = [f"{name}={text}" for name, text in examples(wizard, given).items()]
    return "\n".join([*lines, "", f"Example: {shlex.join(['crm', 'script', 'run', wizard.name, *words])}"])


def examples(wizard: Wizard, given: Mapping[str, str]) -> dict[str, str]:
    """Return the given values, plus example values for the other parameters that a typical run needs."""
    wanted = [slot for slot in all_parameters(wizard) if slot.is_usual or is_wanted(slot, given)]
    needed = [slot for slot in wanted if slot.required or slot.parameter.in_example]
    return {**{slot.name: slot.parameter.example for slot in needed}, **given}


def preparations(wizard: Wizard, given: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the title and shell commands of each preparation step. Raises WizardError."""
    filled = fill(wizard, with_detected_values(wizard.name, examples(wizard, given)), prepares_disks=True)
    steps = [(f"Run first on {each.nodes} node, {each.purpose}", each.commands) for each in filled.preparations()]
    family = this_family()
    installing = (f"Run first on each node, to install the {family.name} packages", family.install(*wizard.packages))
    return [installing, *steps] if wizard.packages else steps


def _slot_lines(slot: NamedParameter) -> list[str]:
    default = format_default(slot)
    mark = " (required)" if slot.required else f" (default: {default})" if default else ""
    example = f", for example {slot.parameter.example}" if slot.parameter.example else ""
    return [f"  {slot.name}{mark}", f"      {slot.parameter.summary}: {KINDS[slot.parameter.kind].expected}{example}"]


def format_default(slot: NamedParameter) -> str:
    """Return a parameter's default for display, with references to other parameters shown as `<name>`."""
    return re.sub(r"{{ (\w+) }}", r"<\1>", slot.default)


def title_of_category(category: str) -> str:
    """Format a category name as a heading."""
    return category.upper() if category == "nfs" else category.capitalize()


def wizard_list() -> WizardList:
    """Return the JSON summaries of all wizards."""
    return WizardList(
        [WizardSummary(each.category, each.description, each.name, each.summary) for each in map(load, names())]
    )


def wizard_details(wizard: Wizard, given: Mapping[str, str]) -> WizardDetails:
    """Return the full JSON description of a wizard, with one step for itself and one for each wizard that it
    includes.
    """
    steps = [_step("", wizard.summary, True, [(each, each.default) for each in wizard.parameters])]
    for include in wizard.includes:
        part, defaults = load(include.wizard), dict(include.defaults)
        parameters = [
            (each, defaults.get(each.name, each.default)) for each in part.parameters if each.name not in include.fixed
        ]
        steps.append(_step(part.name, part.summary, include.required, parameters))
    before = [NodePreparation(title, commands) for title, commands in preparations(wizard, given)]
    return WizardDetails(wizard.category, wizard.description, wizard.name, wizard.summary, before, steps)


def _step(name: str, summary: str, required: bool, parameters: list[tuple[WizardParameter, str]]) -> WizardStep:
    fields = [_parameter(parameter, default) for parameter, default in parameters]
    return WizardStep("", fields, required, summary, name or UNSET)


def _parameter(parameter: WizardParameter, default: str) -> WizardField:
    return WizardField(
        advanced=False,
        example=parameter.example,
        longdesc="",
        name=parameter.name,
        required=parameter.required and not default,
        shortdesc=parameter.summary,
        type=parameter.kind,
        unique=parameter.kind == "resource",
        value=default or UNSET,
    )
