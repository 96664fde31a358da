"""The `ra` level, which lists, describes and tests resource agents."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from crmsh.levels.configuration.agent_commands import examine_agent, validate_agent
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from crmsh.levels.framework.json_documents import Names
from crmsh.levels.framework.stray_arguments import reject_stray
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.option_listing import (
    CLUSTER_OPTION_LIST,
    DEVICE_OPTION_LIST,
    options_text,
    options_xml,
)
from manage.configuration.language.agent_names import find_agent, full_name
from manage.resources.agents.metadata import (
    agent_types,
    describe,
    for_device,
    parse_metadata,
    providers_of,
    read_metadata,
    standards,
)

_OPTION_LISTS = {
    **dict.fromkeys(("cluster", "pacemaker-based", "pacemaker-controld", "pacemaker-schedulerd"), CLUSTER_OPTION_LIST),
    "pacemaker-fenced": DEVICE_OPTION_LIST,
}


class AgentClasses(Struct, frozen=True):
    """The agent classes."""

    classes: dict[str, list[str]]
    """The providers of each class. Only `ocf` has providers."""


def classes(session: ShellSession, arguments: list[str]) -> None:
    """List the agent classes and the OCF providers."""
    found = {name: providers_of("ocf") if name == "ocf" else [] for name in standards()}
    lines = [name + (f" / {' '.join(providers)}" if providers else "") for name, providers in found.items()]
    session.report(AgentClasses(found), "\n".join(lines))


def list_agents(session: ShellSession, arguments: list[str]) -> None:
    """List the agents of a class."""
    if arguments[0] not in standards():
        raise CommandError(f"there is no class '{arguments[0]}'{did_you_mean(arguments[0], standards())}")
    if arguments[0] != "ocf":  # No other class has providers.
        reject_stray(session, arguments[1:])
    names = agent_types(arguments[0], arguments[1] if len(arguments) > 1 else "")
    if arguments[1:] and not names:
        session.warning(f"no agent of the provider '{arguments[1]}' is installed")
    session.report(Names(names), "\n".join(names))


def info(session: ShellSession, arguments: list[str]) -> None:
    """Print an agent's parameters and operations, or the cluster's options."""
    if options := _OPTION_LISTS.get(arguments[0]):
        document = parse_metadata("\n".join(options_xml(options).lines()).encode())
        session.report(document, options_text(options, everything=True))
        return
    try:
        agent = find_agent(arguments[0])
    except ValueError as error:
        raise CommandError(str(error)) from None
    metadata = read_metadata(agent.standard, agent.provider, agent.type)
    if metadata is None:
        known = agent_types(agent.standard, agent.provider)
        raise CommandError(f"there is no agent '{arguments[0]}' on this node{did_you_mean(agent.type, known)}")
    shown = for_device(metadata) if agent.standard == "stonith" else metadata
    session.report(replace(shown, name=full_name(arguments[0])), describe(shown))


def providers(session: ShellSession, arguments: list[str]) -> None:
    """List the OCF providers that supply an agent."""
    reject_stray(session, arguments[1:], ("ocf",), ignored=[each for each in standards() if each != "ocf"])
    names = [name for name in providers_of("ocf") if arguments[0] in agent_types("ocf", name)]
    session.report(Names(names), " ".join(names))


LEVEL = Level(
    name="ra",
    summary="list, describe and test resource agents",
    commands=commands(
        Command("classes", classes, "classes", "list the agent classes and providers", maximum=0),
        Command("list", list_agents, "list CLASS [PROVIDER]", "list the agents of a class", minimum=1, maximum=2,
                arguments=("standard", "provider"), example="list ocf heartbeat"),
        Command("info", info, "info [CLASS:[PROVIDER:]]TYPE", "show an agent's parameters and operations",
                aliases=("meta",), minimum=1, maximum=1, arguments=("agent",), example="info IPaddr2"),
        Command("validate", validate_agent, "validate [CLASS:[PROVIDER:]]TYPE [NAME=VALUE…]",
                "validate parameters with an agent on this node", minimum=1, arguments=("agent",),
                example="validate IPaddr2 ip=192.0.2.10"),
        Command("test", examine_agent, "test [CLASS:[PROVIDER:]]TYPE|FILE [NAME=VALUE…]",
                "test an agent for OCF conformance on this node", minimum=1, arguments=("agent",),
                example="test ./CronJobs file=/srv/db/jobs"),
        Command("providers", providers, "providers TYPE [CLASS]", "list the providers of an agent", minimum=1,
                maximum=2, example="providers Dummy"),
    ),
)  # fmt: skip
