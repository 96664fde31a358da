"""Whether a document conforms to the version of the grammar that it claims.

The grammars are the RELAX NG files of the `schemas` package.
"""

from __future__ import annotations

import copy
from collections.abc import Callable
from functools import cache

import schemas
from cib.document import Document
from cib.grammar.explain import explain
from cib.grammar.integrity import integrity
from cib.grammar.relax_ng import cib_grammar
from cib.tree.schema_versions import NONE, is_former, schema_names
from cib.tree.xml import Element, RelaxNg, shell_of
from cib.values.reports import Report

RULES_DEEP = 8
"""Rules inside rules that libxml2 is given. A mistake in the innermost makes it try both ways in each of them again:
its time doubles with each, and thirty of them would keep it busy for hours. Our own matching tries each once."""


Grammars = Callable[[str], RelaxNg]
"""Gives the compiled grammar of a version."""

_WITHDRAWN = {"pacemaker-1.1": "pacemaker-1.2", "pacemaker-0.7": "pacemaker-1.0", "pacemaker-next": "pacemaker-3.10"}
"""Names of drafts, with the version that came of each."""


def validate(document: Document, grammars: Grammars | None = None) -> tuple[Report, ...]:
    """Return what does not conform to the grammar that the document claims; empty when it is valid.

    Ids that are used twice and references that lead nowhere are mistakes as well; they are looked for when the form
    is right.

    `none` accepts everything, with a warning. A claim that is missing or unknown is an error: nothing is guessed.
    """
    return validate_root(document.root, grammars)


def validate_root(root: Element, grammars: Grammars | None = None) -> tuple[Report, ...]:
    """As `validate`, of a document of which there is the `cib` element only."""
    claim = root.get("validate-with")
    line = root.sourceline or 0
    if claim == NONE:
        text = "validate-with is 'none': mistakes are not found, this is deprecated"
        return (Report("schema.none", "warning", text, "cib", "", line, attribute="validate-with"),)
    if claim is None or claim not in schema_names():
        names = schema_names()
        found = "is missing" if claim is None else f"has the unknown value '{claim}'"
        text = f"attribute 'validate-with' {found}, expected {names[0]} to {names[-2]}"
        if claim in _WITHDRAWN:
            text = (
                f"attribute 'validate-with' is '{claim}', a version that was withdrawn: "
                f"write {_WITHDRAWN[claim]} in its place"
            )
        elif claim is None and root.find(".//attributes/nvpair") is not None:
            text = "this is the CIB of a Heartbeat 2, which nothing later reads: enter it with 'crm configure'"
        return (Report("schema.unknown", "error", text, "cib", "", line, attribute="validate-with"),)
    return conformance(root, claim, grammars) or integrity(root)


def separate_validator() -> Callable[[Document], tuple[Report, ...]]:
    """Return a `validate` with compiled grammars of its own, for another thread: libxml2 shares none between two."""
    grammars = cache(_compile)
    return lambda document: validate(document, grammars)


def conforms(root: Element, version: str) -> bool:
    """Say whether a document without status conforms to the grammar of a version."""
    if _nests_deeply(root):
        return not explain(cib_grammar(version), root)
    return _validator(version).accepts(root)


def has_former_options(root: Element) -> bool:
    """Say whether a valid document has options that got other names or places in pacemaker-3.0.

    That a document of an older version has none is seen by its conforming to 3.0.
    """
    return is_former(root.get("validate-with", "")) and not conforms(_without_status(root), "pacemaker-3.0")


def conformance(root: Element, version: str, grammars: Grammars | None = None) -> tuple[Report, ...]:
    """Return what does not conform to the grammar of a version, such as `pacemaker-3.9`, whatever is claimed."""
    if _nests_deeply(root):
        return explain(cib_grammar(version), root)
    validator = (grammars or _validator)(version)
    if validator.accepts(_without_status(root)):
        return ()
    reports = explain(cib_grammar(version), root)
    if reports:
        return reports
    line, message = validator.first_error()
    return (Report("schema.invalid", "error", message, "cib", "", line),)


def _nests_deeply(root: Element) -> bool:
    """Whether rules, the only elements that may stand in their like without end, do so more than `RULES_DEEP` deep."""
    configuration = root.find("configuration")
    if configuration is None:
        return False
    for rule in configuration.iter("rule"):
        depth, parent = 0, rule.getparent()
        while parent is not None and parent.tag == "rule" and depth <= RULES_DEEP:
            depth, parent = depth + 1, parent.getparent()
        if depth > RULES_DEEP:
            return True
    return False


def _without_status(root: Element) -> Element:
    """Return the document without a status that stands in its place; the tree stays as it is.

    Anything goes inside it, and going through it would cost more than the whole configuration. So would taking it out
    of the tree and putting it back, for which lxml goes through all of it as well; therefore the rest is copied.
    """
    status = root[-1] if len(root) else None
    if status is None or status.tag != "status" or status.attrib:
        return root
    rest = shell_of(root)
    rest.extend([copy.deepcopy(child) for child in root[:-1]])
    return rest


@cache
def _validator(version: str) -> RelaxNg:
    return _compile(version)


def _compile(version: str) -> RelaxNg:
    return RelaxNg(schemas.path_of(schemas.file_of(version)))
