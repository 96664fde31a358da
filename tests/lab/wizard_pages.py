"""What `crm script show` tells people to do for a wizard, as it stands there."""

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
    """On `each` node or on `one`, these commands."""
    command: str


def page(
    name: str, *also: str, instead: Mapping[str, str] | None = None, given: Mapping[str, str] | None = None
) -> Page:
    """With the examples of the parameters `also`, too. `instead`: the lab's values for examples that it can't have.

    `given`: values of the test's own. Tests call it with a literal name, so that tests/unit/crmsh/test_wizards.py can
    tell which wizards are run.
    """
    wizard = load(name)
    examples = {slot.name: slot.parameter.example for slot in all_parameters(wizard) if slot.name in also}
    text = page_text(wizard, {**examples, **(given or {})})
    for example, value in (instead or {}).items():
        assert example in text, example
        text = text.replace(example, value)
    steps = re.findall(
        r"^Run first on (each|one) node, .*:\n((?s:.+?)\n)(?=\n(?:Run first on |Example: ))", text, re.MULTILINE
    )
    packages = shlex.split(steps.pop(0)[1].removeprefix("apt-get install")) if wizard.packages else []
    return Page(packages, steps, text.rpartition("\nExample: ")[2])
