"""Validate the arguments of a wizard, apply its defaults and generate its crm lines."""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from cib.values.scalars import is_true
from ipc.access.secret_files import MARK
from ipc.system.linux_distribution import this_family
from manage.common.crm_syntax_errors import did_you_mean
from manage.wizards.definition import NamedParameter, Preparation, Wizard, all_parameters, load
from manage.wizards.parameter_types import KINDS, is_valid, pairs
from manage.wizards.rendering import render_commands, render_lines, render_value

Value = str | bool
Values = dict[str, Value]
"""Values by parameter name. An unset parameter is an empty string."""


class WizardError(ValueError):
    """The arguments of a wizard are invalid. `problems` has one message per parameter."""

    def __init__(self, problems: Sequence[str]) -> None:
        super().__init__("; ".join(problems))
        self.problems = tuple(problems)


class FilledWizard:
    """A wizard with validated values for all its parameters.

    `texts` maps names such as `virtual-ip:ip` to their values.
    """

    def __init__(
        self, wizard: Wizard, texts: dict[str, str], own: Values, parts: dict[str, Values], *, uses_secrets: bool
    ) -> None:
        self.wizard = wizard
        self.texts = texts
        self.passwords = {name: secrets.token_hex(24) for name in wizard.secrets}
        self.uses_secrets = uses_secrets
        """Whether the configuration refers to cluster secrets instead of containing the generated passwords."""
        self._own = own | {name: MARK if uses_secrets else value for name, value in self.passwords.items()}
        self._parts = parts

    @property
    def prepares_disks(self) -> bool:
        """Whether the configuration works only after `drbd_setup` has run."""
        return any(slot.prepares_disks and slot.name in self.texts for slot in all_parameters(self.wizard))

    def lines(self) -> str:
        """Return the generated crm lines.

        Included wizards come first, because the main wizard refers to their objects.
        """
        texts = [
            render_lines(load(name).configuration, values)
            for name, values in self._parts.items()
            if any(values.values())
        ]
        return "".join([*texts, render_lines(self.wizard.configuration, self._variables())])

    def preparations(self) -> list[Preparation]:
        """Return the preparation steps, with the parameter values substituted into their commands."""
        variables = {**self._variables(), "family": this_family()}
        filled = [
            replace(each, commands=render_commands(each.commands, variables).strip())
            for each in self.wizard.preparations
        ]
        return [each for each in filled if each.commands]

    def warnings(self) -> list[str]:
        """Return a warning for each recommended sub-wizard that the user left out, and each password in the CIB."""
        left_out = [part for part in self.wizard.includes if not any(self._parts[part.wizard].values())]
        return [part.if_missing for part in left_out if part.if_missing] + [
            f"the generated {name} is stored in the CIB. To make it a cluster secret, run "
            f"'crm resource secret {shlex.quote(self.texts['id'])} stash {name}' as root on a cluster member"
            for name in self.passwords
            if not self.uses_secrets
        ]

    def _variables(self) -> dict[str, Value | Values]:
        return {**self._own, **{name.replace("-", "_"): values for name, values in self._parts.items()}}


def is_wanted(slot: NamedParameter, given: Mapping[str, str]) -> bool:
    """Return whether the wizard parameter `slot` applies, given the user's arguments.

    A parameter of an optional sub-wizard applies only if the arguments enable that sub-wizard.
    """
    part = slot.part
    return part is None or part.required or any(name.startswith(f"{part.wizard}:") for name in given)


def example_of(slot: NamedParameter) -> str:
    """Return the suffix `, for example NAME=VALUE` for an error message."""
    return f", for example {slot.name}={shlex.quote(slot.parameter.example)}" if slot.parameter.example else ""


def problem_of(slot: NamedParameter, text: str, nodes: Sequence[str]) -> str:
    """Return the error message for an invalid `NAME=VALUE` argument, or an empty string."""
    problem = value_problem(slot, text, nodes, example_of(slot))
    return problem and f"{slot.name}={text}: {problem}"


def value_problem(slot: NamedParameter, text: str, nodes: Sequence[str], example: str) -> str:
    """Return why a value is invalid, or an empty string. `example` is appended if the value has the wrong form."""
    kind = slot.parameter.kind
    if not is_valid(kind, text):
        return f"expected {KINDS[kind].expected}{example}"
    if kind == "node" and nodes and text not in nodes:
        return f"there is no such node; nodes: {', '.join(nodes)}"
    if (
        kind in ("node_map", "node_addresses")
        and nodes
        and (others := [node for node, _ in pairs(text) if node not in nodes])
    ):
        return f"there is no node '{others[0]}'; nodes: {', '.join(nodes)}"
    return ""


def disk_refusals(wizard: Wizard, given: Mapping[str, str]) -> list[str]:
    """Return an error for each value that an interface must reject if it can only change the configuration."""
    return [
        f"{slot.name}: to set up a disk, run 'crm script run {wizard.name}' as root on the node that has the data"
        for slot in all_parameters(wizard)
        if slot.prepares_disks and given.get(slot.name)
    ]


def _missing(slot: NamedParameter) -> str:
    if not slot.required:
        return ""
    expected = KINDS[slot.parameter.kind].expected
    return f"{slot.name} is missing: {slot.parameter.summary} ({expected}){example_of(slot)}"


def fill(
    wizard: Wizard,
    given: Mapping[str, str],
    nodes: Sequence[str] = (),
    *,
    uses_secrets: bool = False,
    prepares_disks: bool = False,
) -> FilledWizard:
    """Validate the values that the user gave to a wizard, and fill in the defaults.

    Raises WizardError with all problems found. Node names are checked against `nodes` if that list is available.
    With `uses_secrets`, the caller must store the generated passwords (see `generated_secrets`). With
    `prepares_disks`, it must run `drbd_setup`.
    """
    if not prepares_disks and (refusals := disk_refusals(wizard, given)):
        raise WizardError(refusals)
    all_slots = all_parameters(wizard, with_fixed=True)
    known = [slot.name for slot in all_slots if not slot.is_fixed]
    problems = [
        f"{name}: {wizard.name} has no such parameter{did_you_mean(name, known)}" for name in given if name not in known
    ]
    given = {name: text for name, text in given.items() if text}
    texts: dict[str, str] = {}
    own: Values = {}
    parts: dict[str, Values] = {include.wizard: {} for include in wizard.includes}
    for slot in all_slots:
        values = own if slot.part is None else parts[slot.part.wizard]
        text = ""
        if is_wanted(slot, given):
            text = given.get(slot.name, "")
            if not text and not problems:
                # After an error, skip the defaults: they may be derived from the invalid value.
                text = render_value(slot.default, own)
            problem = problem_of(slot, text, nodes) if text else _missing(slot)
            problems += [problem] if problem else []
        if text:
            texts[slot.name] = text
        values[slot.parameter.name] = is_true(text) if text and slot.parameter.kind == "boolean" else text
    if problems:
        raise WizardError(problems)
    return FilledWizard(wizard, texts, own, parts, uses_secrets=uses_secrets)
