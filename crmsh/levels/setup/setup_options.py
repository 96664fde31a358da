"""The options that `crm cluster init` and `join` share."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager

from crmsh.levels.framework.command_framework import YES, CommandError, ShellSession
from crmsh.levels.framework.confirmations import FORCE, can_prompt
from heartbeat.config.ha_cf_values import BadValue, node_name
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import chosen_node_name
from ipc.tool_error import format_os_error
from manage.common.option_parser import REQUIRED, Option, Parsed, UsageError, parse
from manage.nodes.remote_execution.ssh_logins import SshLogins, ssh_logins
from manage.nodes.setup.machine_state import node_name_for_setup

COMMON = (
    Option("yes", YES),
    Option("force", FORCE),
    Option("quiet", ("-q", "--quiet")),
    Option("agent", ("--use-ssh-agent",)),
    Option("no_agent", ("--no-use-ssh-agent",)),
)
INTERFACE = Option("interface", ("-i", "--interface"), value=REQUIRED)
FIREWALLD = Option("firewalld", ("--firewalld",))
NODE_NAME = Option("node_name", ("--node-name",), value=REQUIRED)


def parse_setup_options(command: str, known: tuple[Option, ...], arguments: list[str]) -> Parsed:
    """Parse a command line. Raise CommandError if it is invalid or has a blank value, as from an unset variable."""
    try:
        options = parse(known, arguments)
    except UsageError as error:
        raise CommandError(f"{command}: {error.text}", (f"  see 'crm help cluster {command}'",)) from None
    for option in known:
        if option.value == REQUIRED and not all(map(str.strip, options.all(option.key))):
            raise CommandError(f"{command}: {option.names[0]} needs a value")
    return options


def reject_options(command: str, unusable: Collection[Option], options: Parsed, context: str) -> None:
    """Raise CommandError if one of the `unusable` options was given."""
    for option in unusable:
        if options.has(option.key):
            raise CommandError(f"{command}: {option.names[0]} cannot be used with {context}")


def converted[Value](option: str, word: str, convert: Callable[[str], Value]) -> Value:
    """Return the converted value of an option. Raise CommandError if `convert` raises BadValue."""
    try:
        return convert(word)
    except BadValue as error:
        raise CommandError(f"{option} '{word}': expected {error.expected}") from None


def name_for_setup(options: Parsed) -> AbstractContextManager[None]:
    """Apply `--node-name` during an `init` or `join`. Raises Failure."""
    given = converted("--node-name", options.get("node_name"), node_name) if options.has("node_name") else ""
    return chosen_node_name(node_name_for_setup(given, if_needed=options.has("if_needed")))


def _require_access() -> None:
    """Raise PermissionError if this user cannot set up the local node."""
    config = NodeDirectories.from_environment().config
    if os.geteuid() and not os.access(config if config.exists() else config.parent, os.W_OK):
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), str(config))


@contextmanager
def applied(session: ShellSession, options: Parsed) -> Iterator[SshLogins]:
    """Apply the `COMMON` options for one command, and provide its ssh connections."""
    before = session.agree, session.force, session.quiet
    session.agree |= options.has("yes")
    session.force |= options.has("force")
    session.quiet |= options.has("quiet")
    try:
        use_agent = not options.has("no_agent")
        with ssh_logins(can_prompt=can_prompt(session), use_agent=use_agent, precondition=_require_access) as logins:
            yield logins
    except PermissionError as error:
        if os.geteuid() == 0:
            raise
        text = f"setting up a node needs root privileges ({format_os_error(error)}): repeat the command with sudo"
        raise CommandError(text) from None
    finally:
        session.agree, session.force, session.quiet = before
