"""Checking a configuration: the schema first, then what the schema cannot say."""

from __future__ import annotations

from collections.abc import Iterator

from cib.checks import check
from cib.document import Document
from cib.errors import ParseError
from cib.schema import validate
from cib.tree.places import located
from cib.tree.xml import Element, find_by_id, tag_of
from cib.values.reports import Report, Severity
from cib.values.scalars import INFINITY, is_false, score_or
from ipc.version import NAME
from manage.configuration.fencing_check import check_fencing
from manage.configuration.migration_check import check_migration
from manage.configuration.nesting import Nesting
from manage.configuration.on_corosync import what_needs_corosync
from manage.configuration.precedence import check_in_vain
from manage.configuration.references import constraints_of, matches, references_of, stand_ins
from manage.configuration.sections import a_kind


def verify_cib(data: bytes, source: str = "") -> list[Report]:
    """Everything that is wrong with a document, errors first; with file, line and column where it is a file's."""
    try:
        document = Document.from_bytes(data, source or "the configuration")
    except ParseError as error:
        return [Report("xml.malformed", "error", str(error))]
    reports = verify(document)
    return list(located(reports, document.root, data, source)) if source else reports


def verify(document: Document) -> list[Report]:
    """Everything that is wrong with a document that was read, errors first."""
    reports = list(validate(document))
    if not any(report.severity == "error" for report in reports):
        reports += [*check(document), *check_void(document), *check_fencing(document), *check_in_vain(document)]
        reports += check_engine(document)
        reports += check_migration(document)
    return sorted(reports, key=lambda report: report.severity != "error")


def check_engine(document: Document) -> Iterator[Report]:
    """Each resource that lives on Corosync, in a cluster that says that it runs on the other engine."""
    said = document.root.iterfind("configuration/crm_config//nvpair[@name='cluster-infrastructure']")
    if any(pair.get("value") == NAME for pair in said):
        for each in document.root.iter("primitive", "template"):
            if what := what_needs_corosync(each):
                text = f"it is {what}, which lives on Corosync: 'crm cluster engine corosync' puts the cluster on it"
                yield Report("resource.engine", "warning", text, tag_of(each), each.get("id", ""), each.sourceline or 0)


# Constraints that name what exists, and that the cluster ignores all the same.
#
# Source: what Pacemaker's `crm_verify` calls errors, and Pacemaker Explained, "Clone Constraints", "Resource
# Patterns".


VOID = "constraint.void"


def check_void(document: Document) -> Iterator[Report]:
    """Each constraint that has no effect, or none on a resource that it means, with the reason and the way out."""
    root = document.section("configuration")
    if root is None:
        return
    nesting, stands_for = Nesting.of(root), stand_ins(root)
    for constraint in constraints_of(root):
        for name in dict.fromkeys(reference.name for reference in references_of(constraint)):
            if name in nesting:
                if why := nesting.why_hidden(name):
                    yield _report("error", f"it is ignored: {why}; name '{nesting.nameable(name)}'", constraint)
                continue
            for member in stands_for.get(name, ()):
                if why := _why_no_member(root, nesting, member):
                    yield _report("error", f"it is ignored: '{name}' stands for '{member}', and {why}", constraint)
        if constraint.tag == "rsc_colocation":
            yield from _check_colocation(constraint, nesting, stands_for)
        if constraint.get("rsc-pattern") is not None:
            yield from _check_pattern(constraint, nesting)


def _why_no_member(root: Element, nesting: Nesting, member: str) -> str:
    """Why a constraint can't be about what a tag or template stands for; empty where it can."""
    if member in nesting:
        why = nesting.why_hidden(member)
        return f"{why}; name '{nesting.nameable(member)}'" if why else ""
    element = find_by_id(root, member)
    return "nothing has that id" if element is None else f"that is {a_kind(element)}, not a resource"


def _check_colocation(constraint: Element, nesting: Nesting, stands_for: dict[str, list[str]]) -> Iterator[Report]:
    dependent, primary = constraint.get("rsc", ""), constraint.get("with-rsc", "")
    if all(name in stands_for and name not in nesting for name in (dependent, primary)):
        yield _report("error", "it is ignored: both sides are tags or templates; write it with sets", constraint)
    elif primary in nesting and score_or(constraint.get("score")) >= INFINITY and _is_scattered(nesting[primary]):
        text = f"it is ignored: the members of '{primary}' need not be on one node (collocated=false); name one of them"
        yield _report("warning", text, constraint)


def _is_scattered(resource: Element) -> bool:
    pairs = resource.findall("meta_attributes/nvpair[@name='collocated']") if resource.tag == "group" else []
    return bool(pairs) and all(is_false(pair.get("value")) for pair in pairs)


def _check_pattern(constraint: Element, nesting: Nesting) -> Iterator[Report]:
    """One that matches nothing at all may be meant for resources to come."""
    found = [name for name in nesting if matches(constraint, name)]
    if found and all(nesting.containers(name) for name in found):
        outermost = nesting.outermost(found[0])
        text = f"it is ignored: its pattern matches '{found[0]}', but of that only the outermost id counts"
        yield _report("warning", f"{text}, which is '{outermost}'", constraint)


def _report(severity: Severity, text: str, constraint: Element) -> Report:
    return Report(VOID, severity, text, tag_of(constraint), constraint.get("id", ""), constraint.sourceline or 0)
