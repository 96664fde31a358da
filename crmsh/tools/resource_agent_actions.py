"""`crm_resource --validate` and `--force-*`: run an agent action on this node, bypassing the cluster."""

from __future__ import annotations

import sys

from crmsh.invocation.cib_selection import reject_on_trial_copy
from crmsh.invocation.tool_runner import ToolCall
from ipc import exit_codes
from ipc.system.node_name import local_node_name
from lrmd.exit_code_names import CODE_WORDS
from lrmd.messages import AgentName, Operation, OperationStatus
from manage.cib_backend import Backend
from manage.common.durations import seconds
from manage.common.option_parser import UsageError, named_values
from manage.configuration.language.agent_names import find_agent
from manage.resources.agents.agent_process import LocalAgentResult, run_agent_locally
from manage.resources.agents.manual_operations import TIMEOUT_MS, UNNAMED, format_operation_result, operation_of
from manage.state.status.resource_location import refuse_second_copy

ACTIONS = {
    "validate": "validate-all",
    "force-check": "monitor",
    "force-start": "start",
    "force-stop": "stop",
    "force-promote": "promote",
    "force-demote": "demote",
}
"""The agent action of each option."""
_READ_ONLY_ACTIONS = ("validate-all", "monitor")
_STATUS_WORDS = {OperationStatus.DONE: "complete", OperationStatus.TIMEOUT: "Timed Out"}


def run_agent_action(call: ToolCall, backend: Backend) -> int:
    """Run the requested agent action and return the agent's exit code. Raise Failure or UsageError on error."""
    given = call.given
    option = next(name for name in ACTIONS if given.has(name))
    overrides = named_values([*given.words, *(value for key, value in given.given if key == "option")])
    limit_ms = int(seconds(given.get("timeout"), "--timeout") * 1000) if given.has("timeout") else 0
    if given.has("resource"):
        if ACTIONS[option] not in _READ_ONLY_ACTIONS and not given.has("force"):
            reject_on_trial_copy(backend, f"--{option} without --force")
        operation = operation_of(backend.read(), given.get("resource"), ACTIONS[option], local_node_name(), limit_ms)
        if not given.has("force"):
            refuse_second_copy(backend.read(), given.get("resource"), operation.action, local_node_name(), "--force")
        operation.parameters.update(overrides)
    else:
        if not given.has("agent") or not given.has("class"):
            raise UsageError(f"--{option} needs a resource (-r), or --class and --agent")
        provider = given.get("provider")
        if given.get("class") == "ocf" and not provider:
            provider = find_agent(given.get("agent")).provider
        agent = AgentName(given.get("class"), provider, given.get("agent"))
        operation = Operation(UNNAMED, agent, ACTIONS[option], 0, limit_ms or TIMEOUT_MS, overrides)
    ran = run_agent_locally(operation)
    if call.as_xml:
        _add(call, option, operation, ran, overrides if given.has("resource") else {})
    else:
        sys.stdout.write(f"{format_operation_result(option, operation, ran)}\n{ran.out}{ran.err}")
    if ran.code:
        last = f"crm_resource: Error performing operation: {exit_codes.text_of(ran.code)}"
        return call.fail(ran.code, (last,)) if not call.as_xml else _ended(call, ran.code, last)
    return exit_codes.OK


def _ended(call: ToolCall, code: int, last: str) -> int:
    call.errors.append(last)
    call.whole = True
    return call.fail(code, ())


def _add(call: ToolCall, option: str, operation: Operation, ran: LocalAgentResult, overrides: dict[str, str]) -> None:
    agent = operation.agent
    action = call.root.add(
        "resource-agent-action", action=option, class_=agent.standard, type=agent.type,
        rsc=operation.resource if call.given.has("resource") else None, provider=agent.provider or None,
    )  # fmt: skip
    listed = action.add("overrides")
    for name, value in overrides.items():
        listed.add("override", name=name, value=value)
    action.add(
        "agent-status", code=ran.code, message=CODE_WORDS.get(ran.code, "unknown"), execution_code=int(ran.status),
        execution_message=_STATUS_WORDS.get(ran.status, "Error"), reason=ran.reason or None,
    )  # fmt: skip
    if ran.out or ran.err:
        command = action.add("command", code=ran.code)
        for source, text in (("stdout", ran.out), ("stderr", ran.err)):
            if text:
                command.add("output", source=source).raw = text
