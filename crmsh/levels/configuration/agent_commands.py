"""Commands that run agents directly: validate parameters, run one action, or test a resource on nodes."""

from __future__ import annotations

import os

from msgspec import Struct

from cib.configuration import remote_nodes
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from ipc.system.node_name import local_node_name
from lrmd.messages import AgentName, Operation
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.option_parser import named_values
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.language.agent_names import find_agent
from manage.configuration.language.parsed_objects import AgentSpec
from manage.resources.agents.agent_process import LocalAgentResult, run_agent_locally
from manage.resources.agents.manual_operations import UNNAMED, format_operation_result, operation_of, primitive_of
from manage.resources.agents.ocf_conformance import check_conformance
from manage.resources.operations.resource_test import ResourceTester, ResourceTestStep, primitives_to_test
from manage.state.status.resource_location import refuse_second_copy

_CHECK_MS = 20_000


class AgentResult(Struct, frozen=True):
    """The result of an agent action."""

    action: str
    rc: int
    """The agent's exit code."""
    reason: str
    stdout: str
    stderr: str


class AgentCheck(Struct, frozen=True):
    """The result of one OCF conformance check."""

    name: str
    passed: bool
    optional: bool
    """Whether the agent may be used even if this check fails."""
    problem: str


class AgentChecks(Struct, frozen=True):
    """The results of the OCF conformance checks."""

    checks: list[AgentCheck]


class ResourceTest(Struct, frozen=True):
    """The actions that a resource test ran, in order."""

    steps: list[ResourceTestStep]


def _report_result(session: ShellSession, action: str, operation: Operation, ran: LocalAgentResult) -> None:
    session.report(
        AgentResult(action, ran.code, ran.reason, ran.out, ran.err),
        f"{format_operation_result(action, operation, ran)}\n{ran.out}{ran.err}".rstrip(),
    )
    if ran.code:
        raise CommandError(f"{action} failed" + (f": {ran.reason}" if ran.reason else ""), rc=ran.code)


def validate_agent(session: ShellSession, arguments: list[str]) -> None:
    """Run an agent's validate-all action on the parameters given on the command line."""
    try:
        agent = find_agent(arguments[0])
    except ValueError as error:
        raise CommandError(str(error)) from None
    given = named_values(arguments[1:])
    name = AgentName(agent.standard, agent.provider, agent.type)
    operation = Operation(UNNAMED, name, "validate-all", 0, _CHECK_MS, given)
    _report_result(session, "validate", operation, run_agent_locally(operation))


def examine_agent(session: ShellSession, arguments: list[str]) -> None:
    """Run the OCF conformance checks on an agent and report each result."""
    file = arguments[0] if "/" in arguments[0] else ""
    if file and not os.path.isfile(file):
        raise CommandError(f"there is no file {file}")
    try:
        agent = AgentSpec("ocf", "test", os.path.basename(file)) if file else find_agent(arguments[0])
    except ValueError as error:
        raise CommandError(str(error)) from None
    if agent.standard != "ocf":
        raise CommandError(f"'{arguments[0]}' is not an OCF agent; only OCF agents can be tested")
    name = AgentName(agent.standard, agent.provider, agent.type)
    steps = wrong = advice = 0
    for finding in check_conformance(name, os.path.abspath(file) if file else "", named_values(arguments[1:])):
        steps += 1
        advice += not finding.good and finding.is_advice
        wrong += not finding.good and not finding.is_advice
        verdict = "right" if finding.good else f"{'advice' if finding.is_advice else 'wrong'}: {finding.said}"
        check = AgentCheck(finding.what, finding.good, finding.is_advice, finding.said)
        session.report(AgentChecks([check]), f"{finding.what}: {verdict}", append=True)
    if wrong:
        raise CommandError(f"{agent.type} is not ready for a cluster: {wrong} of {steps} checks failed")
    session.out(f"{agent.type} passed all {steps} checks" + (f", {advice} of them with advice" if advice else ""))


def validate_resource(session: ShellSession, arguments: list[str]) -> None:
    """Run the agent's validate-all action on a resource's parameters, including uncommitted changes to them."""
    operation = operation_of(session.copy.text.encode(), arguments[0], "validate-all", local_node_name())
    _report_result(session, "validate", operation, run_agent_locally(operation))


def run_agent_action(session: ShellSession, arguments: list[str]) -> None:
    """Run an agent action on this node for a resource that is in maintenance mode or unmanaged."""
    name, action = arguments
    data = session.backend.read()
    if not _is_unmanaged(data, name) and not session.force:
        raise CommandError(
            f"'{name}' is not in maintenance mode, so the cluster would interfere: run 'crm maintenance "
            f"on {name}' first"
        )
    operation = operation_of(data, name, action, local_node_name())
    if not session.force:
        refuse_second_copy(data, name, action, local_node_name(), "'crm -F'")
    _report_result(session, action, operation, run_agent_locally(operation))


def _is_unmanaged(data: bytes, name: str) -> bool:
    cluster, resource = primitive_of(data, name)
    return resource.maintenance or not resource.managed or cluster.options.maintenance_mode


def try_resources(session: ShellSession, arguments: list[str]) -> None:
    """Start, monitor and stop inactive resources on one node at a time, bypassing the cluster."""
    given = parse_options("rsctest [--all] [--promote] RSC… [NODE…]", arguments)
    primitives, named = _test_arguments(session, given.words)
    members = session.copy.member_names()
    nodes = list(dict.fromkeys([*named, *(members if given.has("--all") else ())]))
    if not nodes:
        nodes = [local_node_name()]
        if len(members) > 1:
            session.info(f"testing on {nodes[0]} only: add --all to test on every cluster node")

    def print_step(step: ResourceTestStep) -> None:
        verdict = "right" if step.passed else f"exit code {step.rc}: {step.output}"
        session.report(ResourceTest([step]), f"{step.node}: {step.resource} {step.action}: {verdict}", append=True)

    tester = ResourceTester(session.backend, primitives, print_step, promote=given.has("--promote"))
    try:
        passed = tester.run(nodes, session.info)
    finally:
        for name, node in reversed(tester.may_be_active.items()):
            session.error(f"'{name}' may still be active on {node}: run 'crm_resource --force-stop -r {name}' there")
        if tester.bans:
            session.error(
                "the tested resources remain banned from all nodes. When they are stopped, run "
                f"'crm configure delete {' '.join(tester.bans)}'"
            )
    if not passed:
        raise CommandError("the resource test failed: see the results above")


def _test_arguments(session: ShellSession, words: list[str]) -> tuple[list[str], list[str]]:
    """Return the primitives and nodes that the arguments of `rsctest` name."""
    copy = session.copy
    machines = remote_nodes(copy.document)
    resources = [name for name in copy.names(*RESOURCES) if name not in machines]
    known = [*resources, *copy.member_names(), *machines]
    for word in words:
        if word not in known:
            raise CommandError(f"rsctest: there is no resource or node '{word}'{did_you_mean(word, known)}")
    names = [word for word in words if word in resources]
    if not names:
        raise CommandError("rsctest: specify at least one resource")
    primitives = primitives_to_test(copy, names)
    if pending := sorted({*names, *primitives}.intersection(touched_names(copy))):
        raise CommandError(f"rsctest: '{pending[0]}' has uncommitted changes: run 'commit' first")
    return primitives, [word for word in words if word not in resources]
