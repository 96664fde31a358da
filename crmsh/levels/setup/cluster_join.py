"""`crm cluster add`, which runs on a member, and `crm cluster join`, which runs on the new node."""

from __future__ import annotations

import re

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import require_live_cib
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.levels.setup.setup_options import (
    COMMON,
    FIREWALLD,
    INTERFACE,
    NODE_NAME,
    applied,
    converted,
    name_for_setup,
    parse_setup_options,
    reject_options,
)
from crmsh.levels.setup.unattended_setup import IF_NEEDED, JoinCommand, read_secret_line
from heartbeat.config.ha_cf_values import BadValue, host_anywhere, node_name, whole_number
from ipc.files.node_directories import NodeDirectories
from manage.common.option_parser import REQUIRED, Option, Parsed
from manage.nodes.joining.connection import PORT_DEFAULT
from manage.nodes.joining.invitation import Kind
from manage.nodes.joining.invitation_control import VALID_MIN, VALID_MIN_MAX, invite, withdraw
from manage.nodes.joining.token import InvalidToken, JoinToken
from manage.nodes.remote_execution.ssh_logins import SshLogins, parse_login
from manage.nodes.setup import firewall, invitations, ssh_access
from manage.nodes.setup.join import JoinOptions, join_cluster

VALID = "--valid"
_WITHDRAW = "--withdraw"
_CLUSTER_NODE = Option("cluster_node", ("-c", "--cluster-node"), value=REQUIRED)
_JOIN_OPTIONS = (
    NODE_NAME,
    INTERFACE,
    Option("if_needed", (IF_NEEDED,)),
    FIREWALLD,
    Option("standby", ("--standby",)),
    Option("token_file", ("--token-file",), value=REQUIRED),
)
_STAGES = ("ssh", "ssh_merge", "firewalld", "cluster")
_JOIN_COMMAND = re.compile(r"(?:pacekeeper +)?crm +cluster +join +'?([^' ]+)'? +(.+)")


def add(session: ShellSession, arguments: list[str]) -> None:
    """Invite a machine to join the cluster, or withdraw the unused invitations."""
    if _WITHDRAW in arguments:
        reject_stray(session, arguments, (_WITHDRAW,))
        count = withdraw(NodeDirectories.from_environment())
        session.info(f"withdrew {count or 'no'} invitation{'' if count == 1 else 's'} issued by this node")
        return
    given = parse_options("add [--remote] [--guest] [--valid MINUTES] [--withdraw] [NODE]", arguments)
    minutes = parse_minutes(given.get(VALID, str(VALID_MIN)))
    kind: Kind = "guest" if given.has("--guest") else "remote" if given.has("--remote") else "member"
    name = converted("add:", given.words[0], node_name) if given.words else ""
    if kind != "member" and not name:
        raise CommandError(f"add: --{kind} requires a node name, as in 'add --{kind} db7'")
    print_invitation(session, invitations.prepare(session, name, kind), minutes, name, kind)


def parse_minutes(word: str) -> int:
    """Parse the validity period of an invitation, in minutes. Raise CommandError if it is invalid."""
    try:
        return whole_number(word, 1, VALID_MIN_MAX)
    except BadValue as error:
        raise CommandError(f"{VALID}: '{word}': expected {error.expected} minutes") from None


def print_invitation(session: ShellSession, address: str, minutes: int, name: str = "", kind: Kind = "member") -> None:
    """Print the join command for the new node. Nothing else goes to standard output, so scripts can capture it."""
    line = invite(address, minutes, name, kind)
    where = name or "the next machine"
    session.info(
        f"run this single-use command as root on {where} within {minutes} minutes (prefix it with "
        "'pacekeeper' if crmsh is installed there):"
    )
    session.report(JoinCommand(line), line)


def join(session: ShellSession, arguments: list[str]) -> None:
    """Add this machine to an existing cluster, using a join token printed by `crm cluster add`."""
    require_live_cib(session)
    options = parse_setup_options("join", (*COMMON, _CLUSTER_NODE, *_JOIN_OPTIONS), arguments)
    stage = _take_stage(options)
    with applied(session, options) as logins:
        if stage == "firewalld":
            firewall.open_ports(session)
        elif stage in ("ssh", "ssh_merge"):
            if not options.has("cluster_node"):
                raise CommandError(
                    "join: this stage exchanges ssh keys with a cluster node: specify the node with -c HOST"
                )
            login = converted("-c", options.get("cluster_node"), parse_login)
            ssh_access.set_up_with(session, logins, login, whole_cluster=stage == "ssh_merge")
        elif options.has("cluster_node"):
            if session.dry_run:
                raise CommandError(
                    "join: -c has no dry run, because it creates an invitation: use a token from 'crm cluster add'"
                )
            with name_for_setup(options):
                _use_invitation(session, options, *_fetch_invitation(options, logins))
        else:
            with name_for_setup(options):
                _use_invitation(session, options, *_read_invitation(session, options))


def _take_stage(options: Parsed) -> str:
    """Remove the stage from the arguments and return it. The default is `cluster`, which is the join itself."""
    # With --token-file, a single word is an address.
    if options.has("token_file") or " ".join(options.words) not in _STAGES:
        return "cluster"
    stage = options.words.pop()
    if stage != "cluster":
        reject_options("join", _JOIN_OPTIONS, options, f"the stage '{stage}'")
    return stage


def _use_invitation(session: ShellSession, options: Parsed, where: tuple[str, int], token: JoinToken) -> None:
    choices = JoinOptions(
        networks=tuple(options.all("interface")),
        standby=options.has("standby"),
        firewalld=options.has("firewalld"),
        if_needed=options.has("if_needed"),
    )
    session.report(join_cluster(session, where, token, choices))


def _fetch_invitation(options: Parsed, logins: SshLogins) -> tuple[tuple[str, int], JoinToken]:
    """Run `crm cluster add` on a cluster node over ssh, and return the invitation's endpoint and token."""
    if options.words or options.has("token_file"):
        raise CommandError("join: -c obtains its own invitation, so it cannot be used with an address or a token")
    login = converted("-c", options.get("cluster_node"), parse_login)
    if (command := _JOIN_COMMAND.fullmatch(invitations.fetch(logins, login))) is None:
        raise CommandError(f"'crm cluster add' printed no join command on {login.host}: run it there for details")
    return parse_endpoint(command[1]), _token(command[2])


def _read_invitation(session: ShellSession, options: Parsed) -> tuple[tuple[str, int], JoinToken]:
    """Return the address and port of the node that invited this machine to join, and the join token.

    An address on the command line overrides the address in a token file.
    """
    words = options.words
    if len(words) not in ((0, 1) if options.has("token_file") else (2,)):
        raise CommandError(
            "join: expected ADDRESS TOKEN, as printed by 'crm cluster add' on a cluster node, "
            "--token-file FILE or -c HOST",
            (f"  The stages are {', '.join(_STAGES)}.",) if len(words) == 1 else (),
        )
    if len(words) == 2:
        return parse_endpoint(words[0]), _token(words[1])
    line, place = read_secret_line(session, options.get("token_file"), "a token or the output of 'crm cluster add'")
    if command := _JOIN_COMMAND.fullmatch(line):
        words, line = words or [command[1]], command[2]
    token = _token(line, f"{place}: ")
    if not words:
        raise CommandError(
            f"{place}: found a join token but no address: add the inviting node's address to the command"
        )
    return parse_endpoint(words[0]), token


def parse_endpoint(word: str) -> tuple[str, int]:
    """Parse `ADDRESS`, `ADDRESS:PORT` or `[ADDRESS]:PORT` into a host and a port."""
    if bracketed := re.fullmatch(r"\[(.*)\](?:(:)(.*))?", word):
        address, colon, port = bracketed.groups("")
    else:
        address, colon, port = (word, "", "") if word.count(":") > 1 else word.partition(":")
    try:
        return host_anywhere(address), whole_number(port, 1, 65535) if colon else PORT_DEFAULT
    except BadValue as error:
        raise CommandError(f"join: '{word}': expected {error.expected}") from None


def _token(word: str, place: str = "") -> JoinToken:
    try:
        return JoinToken.parse(word)
    except InvalidToken as error:
        raise CommandError(f"{place}invalid token: {error}") from None
