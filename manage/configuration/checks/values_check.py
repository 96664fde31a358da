"""Checks the parameter values of built-in agents with the agents' own parsers, before a change stops anything."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from cib.tree.nvpairs import values_of
from cib.tree.xml import Element, find_by_id
from cib.values.validation_reports import Report
from ipc.access.secret_files import MARK
from lrmd.classes.ocf import OWN_PROVIDER
from manage import controller_connection
from manage.configuration.checks.agents_check import changed_primitives
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.agents.metadata import built_in_agent
from ocf.agent import Agent, AgentError

INVALID_VALUE = "agent.parameter.value"
_DEFAULT = "#default"


def check_values(copy: WorkingCopy, *, whole: bool = False, missing: bool = False) -> list[Report]:
    """Report the values that built-in agents reject or ignore, for changed primitives unless `whole` is set.

    A problem that existed before the change is only a warning. With `missing`, also report required parameters that
    are not set, which is otherwise left to `check_agents`.
    """
    reports = []
    for element in copy.root.iter("primitive") if whole else changed_primitives(copy):
        if found := check_primitive(copy.cib, element, missing=missing):
            old = copy.base.xpath("configuration/resources//primitive[@id=$id]", id=element.get("id", ""))
            known = [report for each in old for report in check_primitive(copy.base, each, missing=missing)]
            reports += [replace(each, severity="warning") if each in known else each for each in found]
    return reports


def check_primitive(cib: Element, element: Element, *, missing: bool = False) -> list[Report]:
    """Report the values of one primitive that its built-in agent rejects or ignores."""
    template = find_by_id(cib, name) if (name := element.get("template")) else None
    sources = [element] if template is None else [element, template]
    standard, provider, kind = (sources[-1].get(name, "") for name in ("class", "provider", "type"))
    if (agent := built_in_agent(standard, provider, kind)) is None:
        return []
    # Another machine or an image may have the upstream agent of the same name, which accepts other values.
    is_elsewhere = controller_connection.is_remote() or next(element.iterancestors("bundle"), None) is not None
    # Which sets apply together depends on the node and the time, so a combination may never occur.
    ruled = [each.get("id", "") for source in sources for each in source.iterfind("instance_attributes[rule]")]
    is_certain = len(ruled) < 2 and (provider == OWN_PROVIDER or not is_elsewhere)
    resource = element.get("id", "")
    found = (
        Report(INVALID_VALUE, "error" if is_fatal and is_certain else "warning", text, "primitive", resource)
        for active in ruled or [""]
        for is_fatal, text in _problems(agent, values_of(sources, "instance_attributes", active=[active]), missing)
    )
    return list({each.text: each for each in found}.values())


def _problems(agent: Agent, given: dict[str, str], missing: bool) -> Iterator[tuple[bool, str]]:
    """Yield each problem with whether it prevents a start."""
    values = {name: value for name, value in given.items() if value.lower() != _DEFAULT}
    if not missing and any(each.required and not each.default and each.name not in given for each in agent.parameters):
        return
    try:
        found = [(False, text) for text in agent.check_values(values)]
    except AgentError as error:
        found = [(True, error.reason)]
    # The value of a secret is in a file on the nodes.
    yield from ((is_fatal, text) for is_fatal, text in found if MARK not in text)
