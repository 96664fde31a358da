"""The `corosync link` level: show, add, change and remove knet links."""

from __future__ import annotations

from msgspec import Struct

from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from crmsh.levels.stack.corosync import on_corosync, report_difference
from heartbeat.config.corosync_conf import parse, readable
from manage.common.option_parser import named_values
from manage.stack.corosync import link_settings, local_corosync, node_list
from manage.stack.corosync.link_settings import CorosyncLink
from manage.stack.procedures import links


class CorosyncLinks(Struct, frozen=True):
    """The links in this node's corosync.conf."""

    links: list[CorosyncLink]


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print the addresses and options of each link."""
    with local_corosync.conf_errors_as_failure():
        root = parse(readable(local_corosync.read_text()))
        ids = {node.name: node.id for node in node_list.listed(root)}
        listed = list(link_settings.read_links(root).values())
    lines = []
    for link in listed:
        lines += [f"Link {link.number}:", "  Node addresses:"]
        lines += [f"    Node {ids[name]}: {name}\t{address}" for name, address in link.addresses.items()]
        if link.options:
            lines += ["  Options:", *(f"    {name}:\t{value}" for name, value in link.options.items())]
    session.report(CorosyncLinks(listed), "\n".join(lines))


def add(session: ShellSession, arguments: list[str]) -> None:
    """Add a link on all nodes."""
    _report(session, links.put(session, None, *_settings(arguments)))


def update(session: ShellSession, arguments: list[str]) -> None:
    """Change a link's addresses or options on all nodes."""
    _report(session, links.put(session, arguments[0], *_settings(arguments[1:])))


def remove(session: ShellSession, arguments: list[str]) -> None:
    """Remove a link on all nodes."""
    _report(session, links.remove(session, arguments[0]))


def _settings(words: list[str]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the addresses and the options."""
    if words[-1:] == ["options"]:
        raise CommandError("link: expected NAME=VALUE after 'options'")
    split = words.index("options") if "options" in words else len(words)
    return named_values(words[:split]), named_values(words[split + 1 :])


def _report(session: ShellSession, change: links.LinkChange) -> None:
    if change.before == change.after:
        session.out(f"Nothing is updated. Link {change.number} already has these settings.")
    elif session.dry_run:
        report_difference(session, change.before, change.after)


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
