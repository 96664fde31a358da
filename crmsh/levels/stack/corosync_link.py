"""The `corosync link` level: show, add, change and remove knet links."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from msgspec import Struct

from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from crmsh.levels.setup.cluster_lock import locked
from crmsh.levels.stack.corosync import on_corosync, report_difference
from heartbeat.config.corosync_conf import BadConf, Section, parse, readable
from host.corosync import link_settings, local_corosync, node_list
from host.corosync.config_change_risks import Risk
from host.corosync.config_rollout import Rollout, refuse
from host.corosync.link_rollout import LinkRollout
from host.corosync.link_settings import CorosyncLink
from manage.actions.node_addresses import has_address
from manage.common.option_parser import named_values
from manage.common.tool_error import Failure
from manage.configuration.resources_needing_corosync import corosync_dependent_service
from manage.status.queries import active_nodes


class CorosyncLinks(Struct, frozen=True):
    """The links in this node's corosync.conf."""

    links: list[CorosyncLink]


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print the addresses and options of each link."""
    with local_corosync.conf_errors_as_failure():
        root = parse(readable(local_corosync.read_text()))
        ids = {node.name: node.id for node in node_list.listed(root)}
        links = list(link_settings.read_links(root).values())
    lines = []
    for link in links:
        lines += [f"Link {link.number}:", "  Node addresses:"]
        lines += [f"    Node {ids[name]}: {name}\t{address}" for name, address in link.addresses.items()]
        if link.options:
            lines += ["  Options:", *(f"    {name}:\t{value}" for name, value in link.options.items())]
    session.report(CorosyncLinks(links), "\n".join(lines))


def add(session: ShellSession, arguments: list[str]) -> None:
    """Add a link on all nodes."""
    with _changing(session, "add") as rollout:
        _put(session, rollout, link_settings.free_number(rollout.root), arguments)


def update(session: ShellSession, arguments: list[str]) -> None:
    """Change a link's addresses or options on all nodes."""
    with _changing(session, "update") as rollout:
        _put(session, rollout, _existing(rollout.root, arguments[0]), arguments[1:])


def remove(session: ShellSession, arguments: list[str]) -> None:
    """Remove a link on all nodes."""
    with _changing(session, "remove") as rollout:
        number = _existing(rollout.root, arguments[0])
        _refuse_with_dlm(session)
        LinkRollout(rollout, session.info).remove(number, trial=session.dry_run)
        if session.dry_run:
            report_difference(session, rollout.text, node_list.without_link(rollout.text, number))


@contextmanager
def _changing(session: ShellSession, command: str) -> Iterator[Rollout]:
    if (transport := local_corosync.read_root().get("totem.transport", "knet")) != "knet":
        raise CommandError(f"link {command} requires the knet transport, but this cluster uses {transport}")
    with locked(session, f"link {command}", level="corosync"):
        try:
            yield Rollout(session.backend.client(), force=session.force)
        except BadConf as error:
            raise CommandError(error.at(local_corosync.conf_path() if error.line else f"link {command}")) from None


def _existing(root: Section, word: str) -> int:
    numbers = list(map(str, link_settings.read_links(root)))
    if word not in numbers:
        raise BadConf(f"there is no link '{word}': expected {' or '.join(numbers)}")
    return int(word)


def _put(session: ShellSession, rollout: Rollout, number: int, words: list[str]) -> None:
    if words[-1:] == ["options"]:
        raise BadConf("expected NAME=VALUE after 'options'")
    split = words.index("options") if "options" in words else len(words)
    addresses, options = named_values(words[:split]), named_values(words[split + 1 :])
    old = link_settings.read_links(rollout.root).get(number)
    link = link_settings.updated(rollout.root, number, addresses, options)
    if link == old:
        rollout.change(lambda text: text, trial=session.dry_run)  # An interrupted command may have missed the reload.
        session.out(f"Nothing is updated. Link {number} already has these settings.")
        return
    links = LinkRollout(rollout, session.info)
    if old is None or old.addresses != link.addresses:
        _refuse_with_dlm(session)
    for node, address in addresses.items():
        _check_address(session, node, address)
    links.put(link, force=session.force, trial=session.dry_run)
    if session.dry_run:
        report_difference(session, rollout.text, link_settings.with_link(rollout.text, link))


def _check_address(session: ShellSession, node: str, address: str) -> None:
    try:
        if has_address(node, address):
            return
    except Failure as error:
        session.warning(error.text)  # Remote commands may be disabled. A link with a wrong address is rolled back.
        return
    raise CommandError(f"{address} is not configured on any interface of {node}: assign the address first")


def _refuse_with_dlm(session: ShellSession) -> None:
    cib = session.read_cib()
    for primitive in cib.iter("primitive"):
        name, service = primitive.get("id", ""), corosync_dependent_service(primitive)
        if service and not session.force and active_nodes(cib, name):
            text = f"{service} would keep using the old addresses: first stop {name} on all nodes"
            refuse([Risk("membership", text)], can_force=True)


LEVEL = Level(
    name="link",
    summary="manage Corosync's network links",
    commands=commands(
        Command("show", on_corosync(show), "show", "show the addresses and options of each link", maximum=0),
        Command("add", on_corosync(add), "add NODE=ADDRESS… [options NAME=VALUE…]", "add a link on all nodes",
                minimum=1, example="add n1=10.0.1.1 n2=10.0.1.2"),
        Command("update", on_corosync(update), "update NUMBER [NODE=ADDRESS…] [options NAME=VALUE…]",
                "change a link's addresses or options on all nodes", minimum=1,
                example="update 1 options knet_link_priority=10"),
        Command("remove", on_corosync(remove), "remove NUMBER", "remove a link on all nodes", minimum=1, maximum=1,
                example="remove 1"),
    ),
)  # fmt: skip
