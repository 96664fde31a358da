"""Wizard definitions, loaded from TOML files."""

from __future__ import annotations

import tomllib
from functools import cache
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct

from ipc import exit_codes
from ipc.system.linux_distribution import this_family
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean

DIRECTORY = Path(__file__).parent / "data"


class UnknownWizard(Failure):
    """No wizard has the requested name."""

    def __init__(self, name: str) -> None:
        super().__init__(exit_codes.NO_SUCH, f"there is no wizard '{name}'{did_you_mean(name, names())}")


class WizardParameter(Struct, frozen=True):
    """A parameter of a wizard. `kind` is a key of `values.KINDS`."""

    name: str
    kind: str
    summary: str
    example: str = ""
    default: str = ""
    """A template for the default value, which can refer to earlier parameters."""
    required: bool = False
    """Whether the user must supply a value."""
    in_example: bool = False
    """Whether the example command sets this parameter because its default does not suit Debian."""
    prepares_disks: bool = False
    """Whether setting this parameter changes the nodes' disks, which only `crm script` can do."""


class Include(Struct, frozen=True):
    """A wizard that is included in another. Its parameters are named `WIZARD:NAME`.

    An optional include is enabled by setting any of its parameters.
    """

    wizard: str
    required: bool = False
    defaults: tuple[tuple[str, str], ...] = ()
    """Defaults for the included wizard, as templates over the parameters of the including wizard."""
    if_missing: str = ""
    """The warning to show if this optional include is omitted. If set, interactive runs also prompt for the include."""
    prepares_disks: bool = False
    """Whether using this include changes the nodes' disks."""
    fixed: tuple[str, ...] = ()
    """The parameters that always have their default, and that the user therefore does not see."""


class Preparation(Struct, frozen=True):
    """A step that the user performs on the nodes before running a wizard.

    `commands` is a template of shell commands. It can use the wizard's parameters and `family`, the Linux distribution
    family.
    """

    nodes: Literal["each", "one", "each other"]
    purpose: str
    commands: str


class Wizard(Struct, frozen=True):
    """The definition of a wizard. `configuration` is the template of the crm lines that it generates."""

    name: str
    category: str
    summary: str
    description: str
    parameters: tuple[WizardParameter, ...]
    includes: tuple[Include, ...]
    configuration: str
    packages: tuple[str, ...] = ()
    """The packages that each node needs, by the names that `Family.install` accepts."""
    preparations: tuple[Preparation, ...] = ()
    secrets: tuple[str, ...] = ()
    """The parameters of the resource `id` that get a random password. The template has a variable for each."""


class NamedParameter(Struct, frozen=True):
    """A wizard parameter with its full name, such as `virtual-ip:ip`, and its effective default."""

    name: str
    parameter: WizardParameter
    default: str
    part: Include | None = None

    @property
    def required(self) -> bool:
        """Whether the parameter is mandatory.

        For a parameter of a sub-wizard, this applies only if the sub-wizard is used.
        """
        return self.parameter.required and not self.default

    @property
    def prepares_disks(self) -> bool:
        return self.parameter.prepares_disks or (self.part is not None and self.part.prepares_disks)

    @property
    def is_fixed(self) -> bool:
        return self.part is not None and self.parameter.name in self.part.fixed

    @property
    def is_usual(self) -> bool:
        """Whether a typical run uses the parameter: it belongs to the main wizard or a required or recommended
        sub-wizard.
        """
        return self.part is None or self.part.required or bool(self.part.if_missing)


@cache
def names() -> list[str]:
    """Return the names of all wizards, sorted."""
    return sorted(path.stem for path in DIRECTORY.glob("*.toml"))


@cache
def load(name: str) -> Wizard:
    """Read a wizard. Raises UnknownWizard."""
    if name not in names():
        raise UnknownWizard(name)
    table = tomllib.loads((DIRECTORY / f"{name}.toml").read_text(encoding="utf-8"))
    return Wizard(
        name,
        table["category"],
        table["summary"],
        table["description"].strip(),
        tuple(_parameter(item) for item in table["parameters"]),
        tuple(_include(item) for item in table.get("includes", ())),
        table["configuration"],
        tuple(table.get("packages", ())),
        tuple(Preparation(**item) for item in table.get("preparations", ())),
        tuple(table.get("secrets", ())),
    )


def _parameter(item: dict[str, Any]) -> WizardParameter:
    """Build a wizard parameter from its TOML definition, preferring an example value for the local Linux
    distribution.
    """
    example = item.pop("example_with", {}).get(this_family().base, item.get("example", ""))
    return WizardParameter(**(item | {"example": example}))


def _include(item: dict[str, Any]) -> Include:
    defaults = tuple(item.get("defaults", {}).items())
    fields: dict[str, Any] = {"defaults": defaults, "fixed": tuple(item.get("fixed", ()))}
    return Include(**(item | fields))


def all_parameters(wizard: Wizard, *, with_fixed: bool = False) -> list[NamedParameter]:
    """Return the wizard's own parameters, followed by those of the wizards that it includes."""
    found = [NamedParameter(parameter.name, parameter, parameter.default) for parameter in wizard.parameters]
    for include in wizard.includes:
        defaults = dict(include.defaults)
        for parameter in load(include.wizard).parameters:
            default = defaults.get(parameter.name, parameter.default)
            found.append(NamedParameter(f"{include.wizard}:{parameter.name}", parameter, default, include))
    return [each for each in found if with_fixed or not each.is_fixed]
