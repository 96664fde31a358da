"""What is to be known before a working copy is committed: what is wrong with it, what it stops, what follows."""

from __future__ import annotations

from msgspec import Struct

from cib.checking.without_effect import without_effect
from cib.document import Document
from cib.errors import CibError
from cib.tree.xml import Element
from cib.values.reports import Report
from manage.backend import Backend
from manage.configuration.agents_check import as_warnings
from manage.configuration.plan import announced, interruptions, steps_of
from manage.configuration.removed_while_running import let_go
from manage.configuration.verify import verify
from manage.configuration.working_copy import WorkingCopy


def problems(copy: WorkingCopy, since_base: bool = False, agents: list[Report] | None = None) -> list[Report]:
    """What is wrong with a working copy. `agents`: what they find, see `resources_check`.

    With `since_base` errors that were there before the changes are warnings, since they are no reason to refuse;
    warnings that were there before are left out.
    """
    # The working copy is no file: lines of its text would mean nothing to a person.
    reports = [report.at(0, report.column) for report in _reports(copy.cib)] + (agents or [])
    if not since_base or not reports:
        return reports
    known = {(r.code, r.id, r.text) for r in _reports(copy.base)}
    is_new = [(report.code, report.id, report.text) not in known for report in reports]
    return [
        report if new else as_warnings([report])[0]
        for report, new in zip(reports, is_new, strict=True)
        if new or report.severity == "error"
    ]


def _reports(cib: Element) -> list[Report]:
    return [*verify(Document(cib)), *without_effect(cib)]


def stopped_by(copy: WorkingCopy, backend: Backend) -> list[str]:
    """The resources that run and are no more in the working copy, unless somebody removed them by name and force."""
    return let_go(copy.base, copy.root, copy.let_go) if backend.live else []  # nothing runs by a file


class Consequences(Struct, frozen=True):
    """What the cluster will do on account of a working copy, in sentences."""

    plan: tuple[str, ...]
    interruptions: tuple[str, ...]
    """Those of them that interrupt what runs, and would not be done without the changes."""


def consequences(copy: WorkingCopy) -> Consequences:
    """Ask the policy engine. Where the cluster can't use the configuration nothing follows."""
    try:
        plan = steps_of(copy.document)
    except CibError:
        return Consequences((), ())
    before = steps_of(Document(copy.base)) if plan else []
    return Consequences(tuple(map(announced, plan)), tuple(map(announced, interruptions(plan, before))))
