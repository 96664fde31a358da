"""Reads the effective meta attributes of resources without a scheduler run.

Unlike the scheduler, it ignores attribute sets that have rules.
"""

from __future__ import annotations

from cib.document import Document
from cib.tree.nvpairs import values_of


def inherited_meta(document: Document) -> dict[str, dict[str, str]]:
    """Return the meta attributes of each primitive and bundle by ID.

    A resource's own values override those of its template, then those of its parents, and then the defaults.
    """
    section = document.section("resources")
    if section is None:
        return {}
    defaults = document.section("rsc_defaults")
    general = values_of([defaults], "meta_attributes") if defaults is not None else {}
    templates = {each.get("id"): each for each in section.iterchildren("template")}
    found = {}
    for resource in (*section.iterdescendants("primitive"), *section.iterchildren("bundle")):
        sources = [resource]
        while (parent := sources[-1].getparent()) is not None and parent is not section:
            sources.append(parent)
        if (template := templates.get(resource.get("template"))) is not None:
            sources.insert(1, template)
        found[resource.get("id", "")] = general | values_of(sources, "meta_attributes")
    return found
