"""Add the objects that a wizard generates to a working copy."""

from __future__ import annotations

from manage.configuration.load_objects import load_objects
from manage.configuration.sections import kind_with_article
from manage.configuration.working_copy import WorkingCopy
from manage.language.line_continuation import logical_lines
from manage.language.parse import parse_line
from manage.language.parsed_objects import (
    Bundle,
    Colocation,
    ConfigurationObject,
    Container,
    FencingTopology,
    Location,
    Order,
    Primitive,
)
from manage.wizards.arguments import FilledWizard, WizardError
from manage.wizards.fencing_levels import prepend_levels

Named = Primitive | Bundle | Container | Location | Colocation | Order


def objects_of(filled: FilledWizard, copy: WorkingCopy) -> list[ConfigurationObject]:
    """Return the configuration objects that the wizard generates for this cluster. Raises WizardError."""
    things = [parse_line(line) for _, line in logical_lines(filled.lines())]
    return [prepend_levels(each, copy.document) if isinstance(each, FencingTopology) else each for each in things]


def apply_wizard(copy: WorkingCopy, filled: FilledWizard) -> None:
    """Add the wizard's objects atomically. Raises WizardError if an ID is in use, or LanguageError."""
    things = objects_of(filled, copy)
    problems: list[str] = []
    made: set[str] = set()
    for thing in things:
        if not isinstance(thing, Named):
            continue
        there = copy.find(thing.id)
        if thing.id in made:
            problems.append(
                f"{_source_argument(filled, thing.id)}: two of the new objects would have the id '{thing.id}'"
            )
        elif there is not None:
            problems.append(
                f"{_source_argument(filled, thing.id)}: the id '{thing.id}' is in use "
                f"by {kind_with_article(there)}: choose another"
            )
        made.add(thing.id)
    if problems:
        raise WizardError(problems)
    load_objects(copy, things, "update")


def _source_argument(filled: FilledWizard, identifier: str) -> str:
    """Return the `NAME=VALUE` argument from which a generated ID was derived."""
    ids = [
        (slot, text) for slot, text in filled.texts.items() if slot.rpartition(":")[2] == "id" and text in identifier
    ]
    name, text = max(ids, key=lambda item: len(item[1]))
    return f"{name}={text}"
