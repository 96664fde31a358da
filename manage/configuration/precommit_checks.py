"""Pre-commit checks of a working copy: errors, removed running resources and the predicted actions."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct
from msgspec.structs import replace

from cib.checking.ignored_settings import check_ignored_settings
from cib.configuration import voteless_nodes
from cib.document import Document
from cib.errors import CibError
from cib.tree.xml import Element
from cib.values.scalars import interval_ms_or
from cib.values.validation_reports import Report
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.agents_check import SHORT_TIMEOUT, as_warnings, check_agents
from manage.configuration.predicted_actions import format_step, interruptions, steps_of
from manage.configuration.resources_check import check_resources, missing_monitors
from manage.configuration.running_resource_removal import removed_running_primitives
from manage.configuration.secrets_check import check_secrets
from manage.configuration.values_check import INVALID_VALUE, check_values, interrupts_service, tolerate_harmless
from manage.configuration.verify import verify
from manage.configuration.working_copy import WorkingCopy

_META_VALUE = "meta.value"
_HARMFUL = (INVALID_VALUE, _META_VALUE, "agent.unique", "agent.address")
_NOT_ABOUT_VALUES = (SHORT_TIMEOUT, "agent.missing")


class CheckPolicy(Struct, frozen=True):
    """The user's preferences for the checks of resources."""

    agents: bool = True
    """Whether to check resources against their agents."""
    relaxed: bool = False
    """Whether the errors of that check are only warnings."""
    monitors: bool = False
    """Whether to warn about new resources without a monitor."""
    strict_values: bool = False
    """Whether an invalid parameter value is an error even if the change interrupts no service."""


def find_problems(
    copy: WorkingCopy, backend: Backend, policy: CheckPolicy, *, since_base: bool, as_live: bool = False
) -> list[Report]:
    """Return the results of `check_resources`, `check_secrets` and `problems` for a working copy."""
    whole = not since_base
    reports = check_resources(copy, backend, whole=whole, as_live=as_live) if policy.agents else []
    if policy.relaxed:
        reports = as_warnings(reports)
    elif not policy.strict_values:
        reports = tolerate_harmless(copy, reports)
    if policy.agents and (whole or policy.monitors):
        reports += missing_monitors(copy, whole=whole)
    reports += check_secrets(copy, backend)
    return problems(copy, since_base, [each for each in reports if each.code != SHORT_TIMEOUT])


def check_single_change(copy: WorkingCopy, backend: Backend) -> list[Report]:
    """Check the result of a command that sets or deletes one value of a resource.

    Scripts pass through states that a commit would reject. A problem is therefore an error only if the change
    interrupts a service, and if the problem would keep that service down or run an address twice.
    """
    found = [each for each in check_resources(copy, backend, whole=False) if each.code != INVALID_VALUE]
    if found:  # Earlier problems of the same resource are not this command's concern.
        earlier = check_agents(WorkingCopy.between(copy.cib, copy.base), backend.client() if backend.live else None)
        found = [each for each in found if (each.id, each.text) not in {(old.id, old.text) for old in earlier}]
    found += check_values(copy, missing=True)
    reports = [each for each in problems(copy, True, found) if each.code not in _NOT_ABOUT_VALUES]
    is_harmful = [each.code in _HARMFUL and (each.severity == "error" or each.code == _META_VALUE) for each in reports]
    is_strict = any(is_harmful) and interrupts_service(copy)
    return [
        replace(each, severity="error" if is_strict and harms else "warning")
        for each, harms in zip(reports, is_harmful, strict=True)
    ]


def problems(copy: WorkingCopy, since_base: bool = False, agents: list[Report] | None = None) -> list[Report]:
    """Validate a working copy of the CIB and return its errors and warnings.

    `agents` holds results of the resource agent checks, which are appended. If `since_base` is true, errors that
    existed before the user's edits become warnings, and warnings that existed before are omitted.
    """
    # The working copy is not a file, so line numbers would be meaningless.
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
    document = Document(cib)
    return [*verify(document), *check_ignored_settings(cib), *check_likely_mistakes(document)]


def stopped_by(copy: WorkingCopy, backend: Backend) -> list[str]:
    """Return the running resources that a commit of the working copy would remove from the configuration.

    Resources that the user explicitly deleted with force are omitted.
    """
    return (
        removed_running_primitives(copy.base, copy.root, copy.confirmed_removals) if backend.live else []
    )  # a file runs nothing


class Consequences(Struct, frozen=True):
    """Descriptions of the actions that the cluster will take if a working copy is committed."""

    plan: tuple[str, ...]
    interruptions: tuple[str, ...]
    """The planned actions that result from the changes and interrupt a running resource."""


def consequences(copy: WorkingCopy) -> Consequences:
    """Run the scheduler to predict the effects of a commit. An unusable configuration gives an empty result."""
    try:
        plan = steps_of(copy.document)
    except CibError:
        return Consequences((), ())
    before = steps_of(Document(copy.base)) if plan else []
    return Consequences(tuple(map(format_step, plan)), tuple(map(format_step, interruptions(plan, before))))


_BUILT_IN = ("#uname", "#id", "#kind", "#is_dc", "#cluster-name", "#site-name", "#role")


def check_likely_mistakes(document: Document) -> Iterator[Report]:
    """Yield a warning for each such value."""
    root = document.root
    for operation in root.xpath("configuration/resources//op[contains(@timeout, 'ms')]"):
        if 0 < interval_ms_or(timeout := operation.get("timeout"), 0) < 1000:
            text = f"the timeout {timeout} is less than a second, so the operation will probably time out"
            yield Report("operation.timeout.tiny", "warning", text, "op", operation.get("id", ""))
    for each in root.xpath("configuration//expression[starts-with(@attribute, '#')]"):
        if (name := each.get("attribute", "")) not in _BUILT_IN and (hint := did_you_mean(name, _BUILT_IN)):
            text = f"there is no built-in node attribute '{name}'{hint}"
            yield Report("rule.attribute", "warning", text, "expression", each.get("id", ""))
    tests = root.xpath("configuration//expression[@attribute='#uname'][@operation='eq' or @operation='ne']")
    if tests and (names := [each.get("uname", "") for each in root.iterfind("configuration/nodes/node")]):
        names += voteless_nodes(document)
        for each in tests:
            node = each.get("value", "")
            if each.get("value-source", "literal") == "literal" and node.lower() not in map(str.lower, names):
                text = f"there is no node '{node}' in the cluster{did_you_mean(node, names)}"
                yield Report("rule.node", "warning", text, "expression", each.get("id", ""))
