"""Add the objects that a wizard generates to a working copy."""

from __future__ import annotations

from msgspec.structs import replace

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.sections import kind_with_article, resource_default_names
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.line_continuation import logical_lines
from manage.configuration.language.parse import parse_line
from manage.configuration.language.parsed_objects import (
    AttributeSet,
    Bundle,
    Colocation,
    ConfigurationObject,
    Container,
    FencingTopology,
    Location,
    Operations,
    Order,
    Primitive,
)
from manage.wizards.arguments import FilledWizard, WizardError
from manage.wizards.fencing_levels import prepend_levels

Named = Primitive | Bundle | Container | Location | Colocation | Order


def objects_of(filled: FilledWizard, copy: WorkingCopy) -> list[ConfigurationObject]:
    """Return the configuration objects that the wizard generates for this cluster. Raises WizardError."""
    inherited = resource_default_names(copy.root).intersection(INITIAL_RESOURCE_DEFAULTS)
    things = [_without_meta(parse_line(line), inherited) for _, line in logical_lines(filled.lines())]
    return [prepend_levels(each, copy.document) if isinstance(each, FencingTopology) else each for each in things]


def _without_meta(thing: ConfigurationObject, names: set[str]) -> ConfigurationObject:
    """Remove meta attributes from a resource, so that the cluster's defaults apply."""

    def reduced(part: AttributeSet) -> tuple[AttributeSet, ...]:
        pairs = tuple(pair for pair in part.pairs if part.keyword != "meta" or pair.name not in names)
        return (replace(part, pairs=pairs),) if pairs or not part.pairs else ()

    if isinstance(thing, Bundle):
        return replace(thing, sets=tuple(each for part in thing.sets for each in reduced(part)))
    if isinstance(thing, Primitive):
        parts: list[AttributeSet | Operations] = []
        for part in thing.parts:
            parts += reduced(part) if isinstance(part, AttributeSet) else (part,)
        return replace(thing, parts=tuple(parts))
    return thing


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
