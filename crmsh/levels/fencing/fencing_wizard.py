"""`crm cluster fence-setup`: detect a suitable fence agent, test it, configure it and enable fencing."""

from __future__ import annotations

from getpass import getpass

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import fenceable_nodes
from crmsh.levels.configuration.commit_dialogue import ShellDialogue
from crmsh.levels.configuration.configure_commit import commit_generated
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt
from ipc.access.secret_masking import is_secret
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.change.review import Review
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.show import changed_objects, text_of
from manage.configuration.language.parse import parse_line
from manage.drill.forecast_inputs import quorum_evidence
from manage.fencing.devices.fence_agent_detection import SuitableAgent, suggest_agents
from manage.fencing.devices.fence_device_coverage import nodes_without_device, nodes_without_level
from manage.fencing.devices.fence_device_setup import (
    DeviceArguments,
    InvalidDeviceArgument,
    MissingParameter,
    check_devices_locally,
    configuration_lines,
    missing_parameters,
    parse_device_arguments,
    plan_devices,
    require_separate_bmcs,
)
from manage.health.checks_on_nodes import misdirected_bmcs
from manage.health.findings.fencing_limits import SetupAdvice, setup_advice
from manage.resources.agents.metadata import AgentMetadata, agent_types, read_metadata
from manage.resources.secrets.new_secrets import can_store_secrets, extract_secrets, store_secrets
from stonith.messages import DeviceAnswer


class FencingSuggestions(Struct, frozen=True):
    """The fence agents that suit this machine."""

    agents: list[SuitableAgent]
    nodes_without_device: list[str]


class DeviceTests(Struct, frozen=True):
    """The results of testing new fence devices from this node."""

    answers: list[DeviceAnswer]


def set_up(session: ShellSession, arguments: list[str]) -> None:
    """Choose a fence agent, prompt for its parameters, test it, and configure it for nodes without a device."""
    session.drop_copy()
    nodes = fenceable_nodes(session.copy.document)
    if not nodes:
        raise CommandError("the configuration has no nodes yet: start the cluster on all of them first")
    found, lacking = suggest_agents(), nodes_without_device(session.copy.document, nodes)
    if not arguments:
        session.report(FencingSuggestions(found, lacking))
        if lacking != nodes:
            session.out(f"Nodes without a fencing device: {', '.join(lacking) or 'none'}")
        _print_choices(session, found)
        if not can_prompt(session):
            session.out(
                "to configure a device, run 'crm cluster fence-setup AGENT NAME=VALUE…' (use "
                "NODE:NAME=VALUE for per-node values)"
            )
            return
    agent = arguments[0] if arguments else _choose(session, found)
    metadata = _metadata(agent)
    known = next((choice.values for choice in found if choice.agent == agent), ())
    try:
        given = parse_device_arguments([*(f"{name}={value}" for name, value in known), *arguments[1:]], nodes, metadata)
    except InvalidDeviceArgument as error:
        raise CommandError(str(error)) from None
    if lacking:
        nodes = lacking
        if skipped := [node for node in given.own if node not in lacking]:
            session.info(f"skipping nodes that already have a fencing device: {', '.join(skipped)}")
    _complete(session, metadata, nodes, given)
    made = plan_devices(agent, metadata, nodes, given)
    taken = [device.id for device in made if session.copy.find(device.id) is not None]
    if taken and not lacking:
        raise CommandError(
            f"{', '.join(taken)} is already configured: to change it, run 'crm configure edit {taken[0]}'"
        )
    made = [replace(device, id=session.copy.free_id(device.id)) for device in made]
    require_separate_bmcs(session.copy.document, made)
    session.info(f"querying the power status of the nodes with {agent}; no node is fenced")
    _check_results(session, check_devices_locally(made, nodes), nodes)
    has_arbiter = session.backend.live and bool(quorum_evidence(session.backend).arbiter)
    advice = setup_advice(session.copy.document, made, has_arbiter=has_arbiter)
    try:
        load_objects(session.copy, [parse_line(line) for line in configuration_lines(made)], "update")
        _reject_swapped_bmcs(session)
        _warn_of_levels(session, nodes)
        _configure(session)
    finally:
        session.drop_copy()
    _print_advice(session, advice)


def _print_advice(session: ShellSession, advice: SetupAdvice) -> None:
    if advice.power_loss:
        session.warning(advice.power_loss)
    for line in advice.slow_failover:
        session.info(line)


def _reject_swapped_bmcs(session: ShellSession) -> None:
    """Raise CommandError if a device has the address of another node's BMC. Its power status cannot show that."""
    if not session.backend.live or session.force:
        return
    if found := misdirected_bmcs(session.backend, session.copy.document):
        text = "nothing was configured: a device has the address of another node's BMC"
        raise CommandError(text, tuple(each.text for each in found))


def _warn_of_levels(session: ShellSession, nodes: list[str]) -> None:
    for node in nodes_without_level(session.copy.document, nodes):
        session.warning(
            f"{node} cannot be fenced until one of its fencing levels names the new device. "
            "Add it with 'crm configure edit fencing_topology'."
        )


def _print_choices(session: ShellSession, found: list[SuitableAgent]) -> None:
    installed = agent_types("stonith")
    for choice in found:
        missing = "" if choice.agent in installed else " (not installed: package fence-agents)"
        session.out(f"{choice.agent}: {choice.why}{missing}")
        if choice.wizard:
            session.out(
                f"  to use the cloud provider's recommended timeouts, run instead: crm script run {choice.wizard}"
            )
    if not found:
        session.out("no fence device was detected on this machine: run 'crm ra list stonith' to list all agents")


def _choose(session: ShellSession, found: list[SuitableAgent]) -> str:
    assert session.ask is not None
    first = found[0].agent if found else ""
    agent = session.ask(f"Which agent{f' (default: {first})' if first else ''}? ").strip() or first
    if not agent:
        raise CommandError("nothing was configured: no agent was named")
    return agent


def _metadata(agent: str) -> AgentMetadata:
    metadata = read_metadata("stonith", "", agent)
    if metadata is None:
        near = did_you_mean(agent, agent_types("stonith"))
        raise CommandError(f"there is no agent 'stonith:{agent}' on this node{near}")
    return metadata


def _complete(session: ShellSession, metadata: AgentMetadata, nodes: list[str], given: DeviceArguments) -> None:
    """Prompt for missing parameters. Raise CommandError if a required one is not supplied."""
    wanted = missing_parameters(metadata, nodes, given)
    if not can_prompt(session):
        missing = [each for each in wanted if each.required]
        if missing:
            raise CommandError("nothing was configured: required parameters are missing", tuple(map(_missing, missing)))
        return
    for question in wanted:
        assert session.ask is not None
        is_hidden = is_secret(question.name) and session.ask is input
        answer = (getpass if is_hidden else session.ask)(f"{question.text}: ").strip()
        if answer:
            (given.own.setdefault(question.node, {}) if question.node else given.common)[question.name] = answer
        elif question.required:
            raise CommandError(f"nothing was configured: {question.name} is missing")


def _missing(question: MissingParameter) -> str:
    return f"  {f'{question.node}:' if question.node else ''}{question.name}=…  {question.text}"


def _check_results(session: ShellSession, answers: list[DeviceAnswer], nodes: list[str]) -> None:
    """Print the test results. Raise CommandError if a node cannot be fenced, unless forced."""
    session.report(DeviceTests(answers))
    for answer in answers:
        about = f" for {answer.target}" if answer.target else ""
        session.out(f"{answer.device}{about}: {'' if answer.ok else 'FAILED: '}{answer.text}")
    bad = [node for node in nodes if not any(each.ok and each.target == node for each in answers)]
    if bad and not session.force:
        text = f"nothing was configured: these settings cannot fence {', '.join(bad)} (-F configures them anyway)"
        raise CommandError(text)


def _configure(session: ShellSession) -> None:
    """Show the new configuration, ask for confirmation and commit it."""
    secrets = extract_secrets(session.copy) if can_store_secrets(session.backend) else {}
    session.out(text_of(session.copy, changed_objects(session.copy), session.style))

    def confirm(review: Review) -> None:
        if not session.dry_run and not session.confirm("Commit this configuration and enable fencing?", default=True):
            raise CommandError("nothing was configured")
        store_secrets(session.backend, secrets)

    refusal = "nothing was configured: fix the errors, or use -F"
    commit_generated(
        session, ShellDialogue(session, confirm), force=session.force, refusal=refusal, stores_secrets=bool(secrets)
    )
    if not session.dry_run:
        session.info("fencing is enabled; run 'crm cluster fence-test' to test the devices from every node")
