"""Verify a configuration: schema validation first, then semantic checks."""

from __future__ import annotations

from collections.abc import Iterator

from cib.checks import check
from cib.configuration import cluster_options
from cib.document import Document
from cib.errors import ParseError
from cib.schema import validate
from cib.tree.source_positions import located
from cib.tree.xml import Element, find_by_id, tag_of
from cib.values.scalars import INFINITY, is_false, is_true, score_or
from cib.values.validation_reports import Report, Severity
from ipc.version import NAME
from manage.configuration.checks.bmc_ownership_check import check_bmc_ownership
from manage.configuration.checks.fencing_check import check_fencing
from manage.configuration.editing.attribute_precedence import check_overridden
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.resource_references import (
    constraints_of,
    matches,
    references_of,
    tag_and_template_members,
)
from manage.configuration.editing.resources_needing_corosync import corosync_dependent_service
from manage.configuration.editing.sections import kind_with_article


def verify_cib(data: bytes, source: str = "") -> list[Report]:
    """Return all problems in a serialised CIB, errors first. With a file name in `source`, add lines and columns."""
    return parse_and_verify(data, source)[1]


def parse_and_verify(data: bytes, source: str = "") -> tuple[Document | None, list[Report]]:
    """Return the parsed CIB, or None if it is malformed, and the result of `verify_cib`."""
    try:
        document = Document.from_bytes(data, source or "the configuration")
    except ParseError as error:
        return None, [Report("xml.malformed", "error", str(error))]
    reports = verify(document)
    return document, list(located(reports, document.root, data, source)) if source else reports


def verify(document: Document) -> list[Report]:
    """Return all problems in a parsed CIB, errors first."""
    reports = list(validate(document))
    if not any(report.severity == "error" for report in reports):
        reports += [
            *check(document),
            *check_ignored_constraints(document),
            *check_bmc_ownership(document),
            *check_fencing(document),
            *check_overridden(document),
        ]
        reports += check_cluster_stack(document)
        reports += check_migration(document)
    return sorted(reports, key=lambda report: report.severity != "error")


def check_cluster_stack(document: Document) -> Iterator[Report]:
    """Warn about each resource that requires Corosync if the cluster uses the native stack."""
    stacks = document.root.iterfind("configuration/crm_config//nvpair[@name='cluster-infrastructure']")
    if any(pair.get("value") == NAME for pair in stacks):
        for each in document.root.iter("primitive", "template"):
            if what := corosync_dependent_service(each):
                text = (
                    f"{what} requires Corosync, but this cluster uses the native stack. Switch the cluster "
                    "stack: run 'crm cluster engine corosync'"
                )
                yield Report("resource.engine", "warning", text, tag_of(each), each.get("id", ""), each.sourceline or 0)


# Constraints that refer to existing objects but are still ignored. Sources: the errors of Pacemaker's `crm_verify`, and
# Pacemaker Explained, "Clone Constraints" and "Resource Patterns".


VOID = "constraint.void"


def check_ignored_constraints(document: Document) -> Iterator[Report]:
    """Report each constraint that the cluster ignores wholly or in part, with the reason and the fix."""
    root = document.section("configuration")
    if root is None:
        return
    nesting, stands_for = Nesting.of(root), tag_and_template_members(root)
    for constraint in constraints_of(root):
        for name in dict.fromkeys(reference.name for reference in references_of(constraint)):
            if name in nesting:
                if why := nesting.why_hidden(name):
                    yield _report("error", f"{why}. Refer to '{nesting.constraint_target(name)}' instead", constraint)
                continue
            for member in stands_for.get(name, ()):
                if why := _why_no_member(root, nesting, member):
                    yield _report("error", f"'{name}' expands to '{member}', and {why}", constraint)
        if constraint.tag == "rsc_colocation":
            yield from _check_colocation(constraint, nesting, stands_for)
        if constraint.get("rsc-pattern") is not None:
            yield from _check_pattern(constraint, nesting)


def _why_no_member(root: Element, nesting: Nesting, member: str) -> str:
    """Return why a constraint cannot apply to a member of a tag or template, or an empty string if it can."""
    if member in nesting:
        why = nesting.why_hidden(member)
        return f"{why}. Refer to '{nesting.constraint_target(member)}' instead" if why else ""
    element = find_by_id(root, member)
    return (
        "no object has that id. Correct the reference"
        if element is None
        else (f"the referenced object is {kind_with_article(element)}, not a resource. Correct the reference")
    )


def _check_colocation(constraint: Element, nesting: Nesting, stands_for: dict[str, list[str]]) -> Iterator[Report]:
    dependent, primary = constraint.get("rsc", ""), constraint.get("with-rsc", "")
    if all(name in stands_for and name not in nesting for name in (dependent, primary)):
        yield _report(
            "error", "both sides of the colocation are tags or templates. Use resource sets instead", constraint
        )
    elif primary in nesting and score_or(constraint.get("score")) >= INFINITY and _is_scattered(nesting[primary]):
        text = f"the members of '{primary}' can run on different nodes (collocated=false). Refer to one member instead"
        yield _report("warning", text, constraint)


def _is_scattered(resource: Element) -> bool:
    pairs = resource.findall("meta_attributes/nvpair[@name='collocated']") if resource.tag == "group" else []
    return bool(pairs) and all(is_false(pair.get("value")) for pair in pairs)


def _check_pattern(constraint: Element, nesting: Nesting) -> Iterator[Report]:
    """Warn if a constraint's `rsc-pattern` matches only resources inside groups or clones.

    A pattern that matches nothing gets no warning, because it may be meant for future resources.
    """
    found = [name for name in nesting if matches(constraint, name)]
    if found and all(nesting.containers(name) for name in found):
        outermost = nesting.outermost(found[0])
        text = f"the constraint's resource pattern matches '{found[0]}', but patterns apply only to top-level resources"
        yield _report("warning", f"{text}. Make it match '{outermost}'", constraint)


def _report(severity: Severity, text: str, constraint: Element) -> Report:
    identifier = constraint.get("id", "")
    text = f"this constraint is ignored: {text}: run 'crm configure edit {identifier}'"
    return Report(VOID, severity, text, tag_of(constraint), identifier, constraint.sourceline or 0)


_TEXT = (
    "allow-migrate is enabled, but fencing is disabled. A migration can complete after its source node is lost, and "
    "the resource can then run on two nodes. Enable fencing, or set allow-migrate=false"
)


def check_migration(document: Document) -> Iterator[Report]:
    """Yield a warning for each resource, template or set of defaults that enables live migration without fencing."""
    if cluster_options(document).stonith_enabled:
        return
    for holder in document.root.iterfind("configuration//*[meta_attributes]"):
        if (holder.get("provider"), holder.get("type")) == ("pacemaker", "remote"):
            continue  # a remote node accepts only one connection at a time
        for pair in holder.iterfind("meta_attributes/nvpair[@name='allow-migrate']"):
            if is_true(pair.get("value")):
                named = holder if holder.get("id") else pair
                line = pair.sourceline or 0
                yield Report("fencing.migration", "warning", _TEXT, tag_of(named), named.get("id", ""), line)
