"""Export configuration objects as JSON that `from_json` reads without loss."""

from __future__ import annotations

import json

from msgspec import Struct

from cib.access.masking import without_secrets
from cib.tree.xml import Element, is_comment, remove_element, to_line
from manage.configuration.editing.comments import comment_lines
from manage.configuration.editing.json_fields import element_of, fields_of
from manage.configuration.editing.masked_secrets import masked_comment
from manage.configuration.editing.object_comparison import are_equivalent, significant_ids
from manage.configuration.editing.sections import RESOURCES, kind_of


class ConfigurationObjects(Struct, frozen=True):
    """Configuration objects, in the form that `crm configure apply` reads."""

    objects: list[dict[str, object]]
    """Each object has its type in `kind`, and its XML attributes as further keys."""


def json_of(elements: list[Element], obscure: tuple[str, ...]) -> str:
    """Return the objects as a JSON array, masking values whose names match a pattern in `obscure`."""
    return json.dumps(exported(elements, obscure).objects, indent=2)


def exported(elements: list[Element], obscure: tuple[str, ...]) -> ConfigurationObjects:
    """Convert objects of one CIB for JSON output, masking values whose names match a pattern in `obscure`."""
    configuration = next(elements[0].iterancestors("configuration"), None) if elements else None
    significant = frozenset[str]() if configuration is None else significant_ids(configuration)
    return ConfigurationObjects([_export(each, obscure, significant) for each in elements])


def _export(element: Element, obscure: tuple[str, ...], significant: frozenset[str]) -> dict[str, object]:
    own, kind = without_secrets(element, obscure), kind_of(element)
    found = {"kind": kind, **fields_of(own)}
    if comments := comment_lines(element):
        found["comments"] = [masked_comment(line, obscure) for line in comments]
    for each in [*filter(is_comment, own.iter()), *own.iterchildren(*RESOURCES)]:
        remove_element(each)
    # Plain mappings cannot express scores, references or overridden values.
    if not _is_expressible(kind, own, significant):
        found["xml"] = to_line(own)
    return found


def _is_expressible(kind: str, element: Element, significant: frozenset[str]) -> bool:
    try:
        return are_equivalent(element, element_of(kind, fields_of(element)), significant)
    except ValueError:
        return False
