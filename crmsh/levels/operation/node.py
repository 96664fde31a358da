"""The node level: standby, maintenance, attributes, fencing, adding and removing nodes."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from msgspec import Struct

from cib.configuration import fenceable_nodes
from cib.tree.xml import Element, children, to_text
from crmsh.levels.framework.command_framework import Command, CommandError, Level, Run, ShellSession, commands
from crmsh.levels.framework.confirmations import can_prompt
from crmsh.levels.framework.json_documents import Names, Value
from crmsh.levels.framework.maintenance_prompt import confirm_resuming
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.levels.resources.failover_warnings import check_destinations, warn_about_switchover
from ipc.lazy_import import on_demand
from ipc.text.control_characters import escape_controls, join_lines
from manage.cib_backend import own_name
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.devices.fence_node import request_fencing
from manage.nodes.attributes_and_standby import (
    Lifetime,
    change_attribute,
    delete_attribute,
    end_standby,
    find_attribute,
    node_element,
    set_attribute,
    set_maintenance,
    set_standby,
)
from manage.state.command_outcomes.goals import Goal, Wanted
from manage.state.status.queries import node_is_online

if TYPE_CHECKING:
    from crmsh.shell import value_completion
    from manage.nodes import voting_nodes
    from manage.state.status import state_owners
else:
    state_owners = on_demand("manage.state.status.state_owners")
    voting_nodes = on_demand("manage.nodes.voting_nodes")
    value_completion = on_demand("crmsh.shell.value_completion")


class ConfiguredNode(Struct, frozen=True):
    """A node with its permanent attributes. If several sets define a name, the first value is reported."""

    name: str
    id: str
    type: str
    """`member`, `remote` or `ping`."""
    online: bool
    attributes: dict[str, str]
    utilization: dict[str, str]


class ConfiguredNodes(Struct, frozen=True):
    """The configured nodes."""

    nodes: list[ConfiguredNode]


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print nodes and their attributes."""
    copy = read_copy(session.backend, with_status=False)
    nodes = [node_element(copy, name) for name in arguments or copy.all_node_names()]
    described = [_described(copy, node) for node in nodes]
    if session.json:
        session.report(ConfiguredNodes(described))
        return
    for node, each in zip(nodes, described, strict=True):
        session.out(escape_controls(f"{each.name}({each.id}): {each.type}{'' if each.online else '(offline)'}"))
        for content in children(node):
            pairs = [pair for pair in children(content) if pair.tag == "nvpair"]
            session.out(join_lines(f"\t{pair.get('name')}={pair.get('value')}" for pair in pairs))


def _described(copy: WorkingCopy, node: Element) -> ConfiguredNode:
    name, kind = node.get("uname", ""), node.get("type") or "member"
    attributes, utilization = (
        {pair.get("name", ""): pair.get("value", "") for pair in reversed(node.findall(f"{tag}/nvpair[@name]"))}
        for tag in ("instance_attributes", "utilization")
    )
    return ConfiguredNode(name, node.get("id", ""), kind, node_is_online(copy.base, name), attributes, utilization)


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print the CIB's nodes section as XML."""
    reject_stray(session, arguments, ignored=arguments[:1])  # crmsh accepts a node name.
    if session.json:
        show(session, [])
        return
    copy = read_copy(session.backend, with_status=False)
    for section in children(copy.root):
        if section.tag == "nodes":
            session.out(to_text(section))


def _names(session: ShellSession, words: list[str]) -> tuple[list[str], Lifetime]:
    """Parse the arguments into node names (by default the local node) and a lifetime."""
    lifetime: Lifetime = "forever"
    names: list[str] = []
    for word in words:
        if word == "--all":
            copy = read_copy(session.backend)
            # Omit guest and bundle nodes: their resources stop and start with their host.
            names += dict.fromkeys((*copy.node_names(), *fenceable_nodes(copy.document)))
        elif word == "reboot":
            lifetime = "reboot"
        elif word != "forever":
            names.append(word)
    return names or [own_name(session.backend)], lifetime


def standby(session: ShellSession, arguments: list[str]) -> None:
    """Put nodes in standby."""
    names, lifetime = _names(session, arguments)
    copy = read_copy(session.backend, with_status=lifetime == "reboot")
    for name in names:
        node_element(copy, name)
    warn_about_switchover(session, copy, "", names.__contains__)
    check_destinations(session, partial(set_standby, names, "on"))
    for name in names:
        if lifetime == "reboot" and not session.backend.live:
            node = node_element(copy, name)
            if find_attribute(copy, node, "standby", "reboot") is None and not _has_status(copy, node):
                session.warning(
                    f"'{name}' has no status in this CIB file, so standby with the lifetime 'reboot' has no effect"
                )
                continue
        change_attribute(session.backend, name, "standby", "on", lifetime)
    session.goals = [Goal(Wanted.EVACUATED, node=name) for name in names]


def _has_status(copy: WorkingCopy, node: Element) -> bool:
    return any(
        state.get("uname") == node.get("uname")
        for section in children(copy.cib) if section.tag == "status" for state in children(section)
    )  # fmt: skip


def online(session: ShellSession, arguments: list[str]) -> None:
    """Take nodes out of standby."""
    names, _ = _names(session, arguments)
    check_destinations(session, partial(set_standby, names, "off"))
    for name in names:
        warning = state_owners.online_warning(session.backend.parsed(), name)
        if not end_standby(session.backend, name):
            session.info(f"'{name}' is not in standby")
        elif warning:
            session.warning(warning)


def _maintenance(session: ShellSession, arguments: list[str], *, enabled: bool) -> None:
    for name in arguments or [own_name(session.backend)]:

        def change(copy: WorkingCopy, name: str = name) -> None:
            set_attribute(copy, node_element(copy, name), "maintenance", "on" if enabled else "off")

        confirm_resuming(session, change)
        set_maintenance(session.backend, name, enabled=enabled, force=session.force)


def maintenance(session: ShellSession, arguments: list[str]) -> None:
    """Put a node in maintenance mode."""
    _maintenance(session, arguments, enabled=True)


def ready(session: ShellSession, arguments: list[str]) -> None:
    """Take a node out of maintenance mode."""
    _maintenance(session, arguments, enabled=False)


def _attribute_command(tag: str, lifetime: Lifetime) -> Run:
    def run(session: ShellSession, arguments: list[str]) -> None:
        if len(arguments) == 3 and arguments[1] == "set" and arguments[2].find("=") > 0:
            arguments = [*arguments[:2], *arguments[2].split("=", 1)]
        node, verb, name = arguments[:3]
        scope = "status" if lifetime == "reboot" else "nodes"
        if verb == "show":
            copy = read_copy(session.backend)
            place = find_attribute(copy, node_element(copy, node), name, lifetime, tag)
            if place is None:
                raise CommandError(f"node '{node}' has no attribute '{name}'")
            session.report(Value(place.value), f"scope={scope}  name={name} value={place.value}")
            return
        if verb not in ("set", "delete") or (verb == "set") != (len(arguments) == 4):
            raise CommandError("expected: NODE set NAME VALUE, NODE delete NAME or NODE show NAME")
        value = arguments[3] if verb == "set" else None
        if lifetime == "reboot" or (session.backend.live and tag == "instance_attributes"):
            node_element(read_copy(session.backend), node)
            change_attribute(session.backend, node, name, value, lifetime, force=session.force)
            return
        _change_permanent(session, node, name, value, tag)

    return run


def _change_permanent(session: ShellSession, node: str, name: str, value: str | None, tag: str) -> None:
    done: list[str] = []

    def change(copy: WorkingCopy) -> None:
        element = node_element(copy, node)
        if value is not None:
            set_attribute(copy, element, name, value, tag)
        elif (place := delete_attribute(copy, element, name, tag)) is not None:
            done.append(f"Deleted nodes attribute: id={place.pair_id} name={name}")

    edit(session.backend, change, with_status=False)
    session.out("\n".join(done))


def fence(session: ShellSession, arguments: list[str]) -> None:
    """Fence a node now."""
    name = arguments[0]
    node_element(read_copy(session.backend), name)
    can_prompt(session)
    if not session.confirm(f"Fence node {name}: it will be powered off or reset. Continue?"):
        raise CommandError(f"'{name}' was not fenced: confirm at the prompt, or use -F")
    request_fencing(session.backend.client(), name)
    session.goals = [Goal(Wanted.CONFIRMED)]
    session.info(f"'{name}' was fenced")


def clearstate(session: ShellSession, arguments: list[str]) -> None:
    """Declare a node down without fencing it, after a confirmation."""
    name = arguments[0] if arguments else own_name(session.backend)
    can_prompt(session)
    if not session.confirm(
        f"If node {name} is still running, this can corrupt data. Have you verified that it is powered off?"
    ):
        raise CommandError(f"'{name}' was not declared down: confirm at the prompt, or use -F")
    session.goals = [Goal(Wanted.CONFIRMED)]
    session.backend.client().confirm_fenced(name)


def add(session: ShellSession, arguments: list[str]) -> None:
    """Add a node to the cluster configuration, which gives it a quorum vote."""
    voting_nodes.add_nodes(session, arguments)
    session.info(f"{', '.join(arguments)}: added to the node list, with a vote")


def delete(session: ShellSession, arguments: list[str]) -> None:
    """Remove offline nodes from the CIB."""
    words = [word for word in arguments if word not in ("-f", "--force", "force")]
    for name in words:
        voting_nodes.delete_node(session, name, is_forced=session.force or words != arguments)


def server(session: ShellSession, arguments: list[str]) -> None:
    """Print the host names of nodes."""
    names = arguments or read_copy(session.backend, with_status=False).node_names()
    session.report(Names(names), "\n".join(names))


_VALUE = ("node", "set|delete|show", "", "")
LEVEL = Level(
    name="node",
    summary="manage nodes: standby, maintenance, attributes and fencing",
    commands=commands(
        Command(
            "show",
            show,
            "show [NODE…]",
            "show nodes and their attributes",
            aliases=("list",),
            arguments=("node",),
            repeat=True,
            example="show n1",
        ),
        Command("status", status, "status", "show the nodes as XML", example="status"),
        Command(
            "standby",
            standby,
            "standby [NODE…|--all] [reboot|forever]",
            "move all resources off nodes",
            arguments=("node",),
            repeat=True,
            changes=True,
            example="standby n2",
        ),
        Command(
            "online",
            online,
            "online [NODE…|--all]",
            "take nodes out of standby",
            arguments=("node",),
            repeat=True,
            changes=True,
            example="online n2",
        ),
        Command(
            "maintenance",
            maintenance,
            "maintenance [NODE]",
            "put a node in maintenance mode",
            maximum=1,
            arguments=("node",),
            changes=True,
            example="maintenance n2",
        ),
        Command(
            "ready",
            ready,
            "ready [NODE]",
            "take a node out of maintenance mode",
            maximum=1,
            arguments=("node",),
            changes=True,
            example="ready n2",
        ),
        Command(
            "attribute",
            _attribute_command("instance_attributes", "forever"),
            "attribute NODE {set NAME VALUE|delete NAME|show NAME}",
            "manage a permanent node attribute",
            minimum=3,
            maximum=4,
            complete=value_completion.node_attribute,
            changes=True,
            example="attribute n1 set rack 4",
        ),
        Command(
            "utilization",
            _attribute_command("utilization", "forever"),
            "utilization NODE {set NAME VALUE|delete NAME|show NAME}",
            "manage a node's capacity",
            minimum=3,
            maximum=4,
            complete=value_completion.node_utilization,
            changes=True,
            example="utilization n1 set memory 4096",
        ),
        Command(
            "status-attr",
            _attribute_command("instance_attributes", "reboot"),
            "status-attr NODE {set NAME VALUE|delete NAME|show NAME}",
            "manage a transient node attribute",
            minimum=3,
            maximum=4,
            arguments=_VALUE,
            changes=True,
            example="status-attr n1 show pingd",
        ),
        Command(
            "fence",
            fence,
            "fence NODE",
            "fence a node now",
            minimum=1,
            maximum=1,
            arguments=("node",),
            changes=True,
            example="fence n2",
        ),
        Command(
            "clearstate",
            clearstate,
            "clearstate [NODE]",
            "declare a powered-off node down, without fencing it",
            maximum=1,
            arguments=("node",),
            changes=True,
            example="clearstate n2",
        ),
        Command(
            "add",
            add,
            "add NODE…",
            "give a new node a quorum vote",
            minimum=1,
            changes=True,
            example="add n3",
        ),
        Command(
            "delete",
            delete,
            "delete [--force] NODE…",
            "remove offline nodes from the CIB",
            aliases=("rm",),
            minimum=1,
            arguments=("node",),
            repeat=True,
            changes=True,
            example="delete n3",
        ),
        Command(
            "server",
            server,
            "server [NODE…]",
            "show the host names of nodes",
            arguments=("node",),
            repeat=True,
            example="server n1",
        ),
    ),
)
