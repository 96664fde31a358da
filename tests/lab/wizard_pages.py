"""Extract the commands from the instructions that `crm script show` prints for a wizard."""

import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from manage.wizards.definition import all_parameters, load
from manage.wizards.descriptions import page_text


@dataclass(frozen=True)
class Page:
    packages: list[str]
    steps: list[tuple[str, str]]
    """The preparation steps: where to run them (`each` node, `one` or `each other`), and their commands."""
    command: str


def page(
    name: str, *also: str, instead: Mapping[str, str] | None = None, given: Mapping[str, str] | None = None
) -> Page:
    """Return the instructions for a wizard.

    `also` names optional parameters to set to their example values, and `given` sets parameters explicitly. `instead`
    replaces example values that do not work in the lab. Pass `name` as a literal, so that
    tests/unit/crmsh/configuration/test_wizards.py can determine which wizards are tested.
    """
    wizard = load(name)
    examples = {slot.name: slot.parameter.example for slot in all_parameters(wizard) if slot.name in also}
    text = page_text(wizard, {**examples, **(given or {})})
    for example, value in (instead or {}).items():
        assert example in text, example
        text = text.replace(example, value)
    steps = re.findall(
        r"^Run first on (each|one|each other) node, .*:\n((?s:.+?)\n)(?=\n(?:Run first on |Example: ))",
        text,
        re.MULTILINE,
    )
    packages = shlex.split(steps.pop(0)[1].removeprefix("apt-get install")) if wizard.packages else []
    return Page(packages, steps, text.rpartition("\nExample: ")[2])
