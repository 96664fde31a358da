"""The checks of a configuration and of a change to it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from cib.access.new_masks import MASKED
from cib.checking.bundle_storage import with_bundle_errors
from cib.checking.ignored_settings import check_ignored_settings
from cib.configuration import voteless_nodes, voters
from cib.document import Document
from cib.tree.xml import Element
from cib.typed_views.status_view import node_states
from cib.values.scalars import interval_ms_or
from cib.values.validation_reports import Report
from ipc.lazy_import import on_demand
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.checks.agents_check import SHORT_TIMEOUT, AgentSource, as_warnings, check_agents
from manage.configuration.checks.bmc_ownership_check import BMC_OWNERSHIP
from manage.configuration.checks.resources_check import check_for_cluster, check_resources
from manage.configuration.checks.secrets_check import NOT_STORED, check_secrets, check_stored_secrets
from manage.configuration.checks.values_check import INVALID_VALUE, check_values
from manage.configuration.checks.verify import verify
from manage.configuration.editing.working_copy import WorkingCopy

if TYPE_CHECKING:
    from manage.configuration.editing import node_addresses
else:
    node_addresses = on_demand("manage.configuration.editing.node_addresses", preload=False)

POSTPONED_STOP = "removal.postponed-stop"
_LOOP = "constraint.loop"
_META_VALUE = "meta.value"
_HARMFUL = (INVALID_VALUE, _META_VALUE, "agent.unique", "agent.address")
_NOT_ABOUT_VALUES = (SHORT_TIMEOUT, "agent.missing")


class CheckPolicy(Struct, frozen=True):
    """The user's preferences for the checks of resources."""

    agents: bool = True
    """Whether to check resources against their agents."""
    relaxed: bool = False
    """Whether the errors of that check are only warnings."""
    strict_loops: bool = False
    """Whether a colocation loop is an error. Such loops work in Pacemaker, and occur in its users' scripts."""
    as_live: bool = False
    """Whether a CIB file gets the errors that a cluster would report, except for missing agents."""
    agent_source: AgentSource | None = None
    """Set if the backend is a copy of this machine's live CIB. It replaces the connection to the cluster."""
    stores_secrets: bool = False
    """Whether the caller stores the missing secrets before the commit."""
    stops_all_removed: bool = False
    """Whether removed resources are stopped even if the new configuration would leave them running."""
    overridden: tuple[Report, ...] = ()
    """The errors that the user has already overridden. They are not reported again."""


def check_configuration(
    copy: WorkingCopy, backend: Backend, policy: CheckPolicy, interrupts_service: Callable[[], bool]
) -> list[Report]:
    """Return all errors and warnings of a configuration, including any pending changes."""
    reports = _tolerate_harmless(_check_resources(copy, backend, policy, whole=True), interrupts_service)
    reports = problems(copy, agents=reports)
    return _with_loop_errors(reports, policy) if policy.strict_loops else reports


def check_change(
    change: WorkingCopy, backend: Backend, policy: CheckPolicy, interrupts_service: Callable[[], bool]
) -> list[Report]:
    """Return the errors and warnings that a change introduces. Earlier errors are repeated as warnings."""
    reports = _tolerate_harmless(_check_resources(change, backend, policy, whole=False), interrupts_service)
    if backend.live or policy.as_live or policy.agent_source is not None:
        reports += _check_removed_nodes(change)
    reports = _with_loop_errors(problems(change, since_base=True, agents=reports), policy)
    reports = with_bundle_errors(reports, change.base, change.cib)
    return [each for each in reports if each not in policy.overridden]


def _check_removed_nodes(change: WorkingCopy) -> Iterator[Report]:
    """Yield an error for each online member that a change removes. The cluster could neither manage nor fence it."""
    before = Document(change.base)
    removed = set(voters(before)).difference(voters(change.document))
    for state in node_states(before) if removed else ():
        if (node := state.uname) in removed and state.in_ccm:
            text = f"the node is online. To move its resources and remove it, run 'crm cluster remove {node}'"
            yield Report("node.online", "error", text, "node", node)


def _tolerate_harmless(reports: list[Report], interrupts_service: Callable[[], bool]) -> list[Report]:
    """Turn the errors about invalid parameter values into warnings if the change interrupts no service.

    A script may create a resource with a placeholder, and set the real value with its next command.
    """
    if not any(each.code == INVALID_VALUE and each.severity == "error" for each in reports) or interrupts_service():
        return reports
    return [replace(each, severity="warning") if each.code == INVALID_VALUE else each for each in reports]


def deserves_question(problem: Report) -> bool:
    """Return whether a problem is tolerated only for the sake of scripts, so that a person should confirm it."""
    return problem.severity == "warning" and problem.code in (INVALID_VALUE, _LOOP)


def can_be_overridden(errors: list[Report]) -> bool:
    """Return whether a change with these errors may be forced. A stored mask or an unordered stop never may."""
    return all(each.code not in (MASKED, POSTPONED_STOP) for each in errors)


def _check_resources(copy: WorkingCopy, backend: Backend, policy: CheckPolicy, *, whole: bool) -> list[Report]:
    """Check all resources, or only the changed ones, against their agents and the stored secrets."""
    reports: list[Report] = []
    if policy.agents and policy.agent_source is not None:
        reports = check_for_cluster(copy, policy.agent_source, node_addresses.known_locally, whole=whole)
    elif policy.agents:
        reports = check_resources(copy, backend, whole=whole, as_live=policy.as_live)
    if policy.relaxed:
        reports = as_warnings(reports)
    reports += check_secrets(copy, backend)
    if policy.agent_source is not None:
        reports += check_stored_secrets(copy)
    omitted = (SHORT_TIMEOUT, NOT_STORED) if policy.stores_secrets else (SHORT_TIMEOUT,)
    return [each for each in reports if each.code not in omitted]


def _with_loop_errors(reports: list[Report], policy: CheckPolicy) -> list[Report]:
    """Turn the warnings about constraint loops into errors."""
    return [
        replace(each, severity="error")
        if each.code == _LOOP and (policy.strict_loops or each.element != "rsc_colocation")
        else each
        for each in reports
    ]


def check_single_change(copy: WorkingCopy, backend: Backend, interrupts_service: Callable[[], bool]) -> list[Report]:
    """Check the result of a command that sets or deletes one value of a resource.

    Scripts pass through states that a commit would reject. A problem is therefore an error only if the change
    interrupts a service, and if the problem would keep that service down or run an address twice. A BMC
    that would fence the wrong node is always an error, and so is a new fault of SBD fencing.
    """
    found = [each for each in check_resources(copy, backend, whole=False) if each.code != INVALID_VALUE]
    if found:  # Earlier problems of the same resource are not this command's concern.
        earlier = check_agents(WorkingCopy.between(copy.cib, copy.base), backend.client() if backend.live else None)
        found = [each for each in found if (each.id, each.text) not in {(old.id, old.text) for old in earlier}]
    found += check_values(copy, missing=True)
    reports = [each for each in problems(copy, True, found) if each.code not in _NOT_ABOUT_VALUES]
    is_harmful = [each.code in _HARMFUL and (each.severity == "error" or each.code == _META_VALUE) for each in reports]
    is_strict = any(is_harmful) and interrupts_service()
    return [
        each
        if each.code == BMC_OWNERSHIP or each.code.startswith("fencing.sbd-")
        else replace(each, severity="error" if is_strict and harms else "warning")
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
    known = set(map(_identity, _reports(copy.base)))
    is_new = [_identity(report) not in known for report in reports]
    return [
        report if new else as_warnings([report])[0]
        for report, new in zip(reports, is_new, strict=True)
        if new or report.severity == "error"
    ]


def _identity(report: Report) -> tuple[str, str, str]:
    """Return the key by which a problem is recognised after a change. A BMC may be corrected in several steps."""
    return report.code, report.id, "" if report.code == BMC_OWNERSHIP else report.text


def _reports(cib: Element) -> list[Report]:
    document = Document(cib)
    return [*verify(document), *check_ignored_settings(cib), *check_likely_mistakes(document)]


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
