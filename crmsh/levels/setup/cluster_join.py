"""`crm cluster add`, which runs on a member, and `crm cluster join`, which runs on the new node."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from cib.configuration import cluster_options, nodes
from crmd.remote_access.certificate_fetch import is_in_use
from crmd.remote_access.remote_node_certificates import CERTIFICATE_ATTRIBUTE, DIRECTORY, MEMBER, is_remote_machine
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib
from crmsh.levels.operation.cluster_info import machine_setup
from crmsh.levels.setup import cluster_firewalld, cluster_ssh
from crmsh.levels.setup.cluster_remote_nodes import report_joined
from crmsh.levels.setup.setup_options import (
    COMMON,
    INTERFACE,
    NODE_NAME,
    applied,
    converted,
    name_for_setup,
    reject_empty_values,
    reject_options,
)
from crmsh.levels.setup.unattended_setup import IF_NEEDED, JoinCommand, SetupResult, read_secret_line, report_unchanged
from heartbeat.config.ha_cf_values import BadValue, host_anywhere, node_name, whole_number
from heartbeat.ip_addresses import on_device
from host.joining import ca_distribution, remoted_control
from host.joining.config_file_transfer import HA_CF, JoinFiles
from host.joining.connection import PORT_DEFAULT, InviterConnection, JoinRefused, NotTrusted, connect
from host.joining.host_facts import other_software, remote_port_conflicts
from host.joining.invitation import Kind
from host.joining.invitation_control import VALID_MIN, VALID_MIN_MAX, VALID_MIN_OVER_SSH, invite, withdraw
from host.joining.join_checks import about_name
from host.joining.machine_setup import has_cluster, reject_on_remote_node
from host.joining.member_admission import MemberAdmission
from host.joining.messages import Finding, RemoteOffer
from host.joining.new_node_client import JoinFindings, examine, has_joined, join_as_member
from host.joining.remote_node_admission import check_remote_name, refuse_earlier_versions
from host.joining.remote_node_client import join_as_remote
from host.joining.repeated_join import confirm_membership, is_used_token, remember_token
from host.joining.setup_steps import (
    confirm_corosync_files,
    corosync_conflicts,
    finish,
    refuse_findings,
    refuse_running,
    roll_back_interrupted_join,
)
from host.joining.token import InvalidToken, JoinToken
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.procedure import clean_exit_on_signal
from manage.actions.ssh_logins import SshLogins, parse_login
from manage.cib_backend import BackendError
from manage.common.option_parser import REQUIRED, Option, Parsed, parse

VALID = "--valid"
_WITHDRAW = "--withdraw"
_KINDS: dict[str, Kind] = {"--remote": "remote", "--guest": "guest"}
_USAGE = "usage: add [--remote|--guest] [NODE] [--valid MINUTES] [--withdraw]"
_CLUSTER_NODE = Option("cluster_node", ("-c", "--cluster-node"), value=REQUIRED)
_JOIN_OPTIONS = (
    NODE_NAME,
    INTERFACE,
    Option("if_needed", (IF_NEEDED,)),
    cluster_firewalld.OPTION,
    Option("standby", ("--standby",)),
    Option("token_file", ("--token-file",), value=REQUIRED),
)
_STAGES = ("ssh", "ssh_merge", cluster_firewalld.STAGE, "cluster")
_JOIN_COMMAND = re.compile(r"(?:pacekeeper +)?crm +cluster +join +'?([^' ]+)'? +(.+)")


def add(session: ShellSession, arguments: list[str]) -> None:
    """Invite a machine to join the cluster, or withdraw the unused invitations."""
    names: list[str] = []
    kind: Kind = "member"
    minutes, words = VALID_MIN, iter(arguments)
    for word in words:
        option, equals, value = word.partition("=")
        if word == _WITHDRAW:
            count = withdraw(NodeDirectories.from_environment())
            session.info(f"withdrew {count or 'no'} invitation{'' if count == 1 else 's'} issued by this node")
            return
        if option == VALID:
            minutes = parse_minutes(value if equals else next(words, ""))
        elif word in _KINDS:
            kind = "guest" if kind == "guest" else _KINDS[word]
        elif word.startswith("-") or names:
            raise CommandError(f"add: unexpected argument '{word}': {_USAGE}")
        else:
            names.append(_name(word))
    if kind != "member" and not names:
        raise CommandError(f"add: --{kind} requires a node name, as in 'add --{kind} db7'")
    reject_on_remote_node("add")
    session.backend.client()  # fail early if the cluster is not running
    links = MemberAdmission(NodeDirectories.from_environment()).links()
    if not links:
        raise CommandError("no cluster link is up on this node: check with 'heartbeat status'")
    if kind != "member":
        _prepare_for_remote(session, names[0], kind)
    print_invitation(session, on_device(links[0].address, links[0].device), minutes, "".join(names), kind)


def _prepare_for_remote(session: ShellSession, name: str, kind: Kind) -> None:
    """Copy the TLS certificates for connecting to remote nodes to all cluster members.

    Any member may later run a remote node's connection resource.
    """
    refuse_earlier_versions(session.backend)
    document, members = session.backend.parsed(), session.backend.client().state().members
    check_remote_name(document, name, guest=kind == "guest")
    config = NodeDirectories.from_environment().config
    found = ca_distribution.share(config, members, in_use=is_in_use(document))
    refuse_findings(session, found, f"{name} was not invited, because some members would be unable to connect to it")
    if found:  # forced despite problems: the certificate authority may be lost
        ca_distribution.share(config, members, in_use=(config / DIRECTORY / MEMBER).exists())
    if any(node.uname == name and CERTIFICATE_ATTRIBUTE in node.attributes for node in nodes(document)):
        session.info(
            f"{name} already has a certificate, which stays valid until a machine uses the new token to join "
            "under that name"
        )


def _name(word: str) -> str:
    try:
        return node_name(word)
    except BadValue as error:
        raise CommandError(f"add: '{word}': expected {error.expected}") from None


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
    known = (*COMMON, _CLUSTER_NODE, *_JOIN_OPTIONS)
    options = parse(known, arguments)
    reject_empty_values("join", known, options)
    stage = _take_stage(options)
    with applied(session, options) as logins:
        if stage == cluster_firewalld.STAGE:
            cluster_firewalld.set_up(session)
        elif stage in ("ssh", "ssh_merge"):
            cluster_ssh.join(session, logins, options.get("cluster_node"), whole_cluster=stage == "ssh_merge")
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
    directories, here = NodeDirectories.from_environment(), local_node_name()
    entrance, standby = JoinFiles(directories), options.has("standby")
    if entrance.is_open and not session.dry_run and has_joined(session.backend, here):
        if options.has("if_needed"):
            _require_membership(session, where, token)
        session.info(f"{here} has already joined")
        finish(session, entrance)
        session.report(SetupResult("changed"))
        return
    roll_back_interrupted_join(session, entrance)
    is_remote = is_remote_machine(directories.config)
    if options.has("if_needed") and (is_remote or has_cluster()):
        _require_membership(session, where, token)
        runs = bool(remoted_control.process(directories)) or machine_setup(session.backend).state == "running"
        report_unchanged(session, f"{here} has already joined", is_stopped=not runs)
        return
    if not is_remote:
        refuse_running(session)
    nothing = f"{here} has not joined, and nothing was changed"
    refuse_findings(session, [*about_name(here), *other_software(but_corosync=True)], nothing)
    if options.has("firewalld"):
        cluster_firewalld.set_up(session)
        nothing = f"{here} has not joined"
    else:
        cluster_firewalld.print_hint(session)
    with _connected(where, token, nothing) as inviting:
        session.info("comparing this machine with the cluster nodes and testing the network")
        examined = examine(inviting, token, session.info, options.all("interface"))
        welcome, offer = examined.welcome, examined.welcome.remote
        if standby and not welcome.voters:
            text = f"the Pacekeeper version on {welcome.machine.name} does not support --standby"
            raise CommandError(f"{nothing}: {text}. Run 'crm cluster add' on an upgraded node")
        found = [*examined.findings, *_check_node_type(offer, nothing), *corosync_conflicts(welcome.engine)]
        refuse_findings(session, found, nothing)
        session.report(SetupResult("changed"))
        if session.dry_run:
            return
        if offer is None:
            _join(session, inviting, examined, entrance, standby)
        else:
            _join_as_remote(session, inviting, offer, entrance, standby)
    remember_token(directories, token)
    finish(session, entrance)
    if offer is not None:
        report_joined(session, offer, welcome.cluster or "the cluster")
    else:
        _warn_about_ignored_quorum(session)
    if standby:
        name = offer.node if offer else here
        session.info(f"{name} is in standby: run 'crm node online {name}' on a cluster node to let it run resources")


def _warn_about_ignored_quorum(session: ShellSession) -> None:
    """Warn about `no-quorum-policy=ignore`, which crmsh would delete at a join."""
    with suppress(BackendError):
        if cluster_options(session.backend.parsed()).values.get("no-quorum-policy") == "ignore":
            session.warning(
                "no-quorum-policy=ignore lets every network partition run resources, and two nodes do not need it: "
                "run 'crm configure property no-quorum-policy=stop'"
            )


def _fetch_invitation(options: Parsed, logins: SshLogins) -> tuple[tuple[str, int], JoinToken]:
    """Run `crm cluster add` on a cluster node over ssh, and return the invitation's endpoint and token."""
    if options.words or options.has("token_file"):
        raise CommandError("join: -c obtains its own invitation, so it cannot be used with an address or a token")
    login = converted("-c", options.get("cluster_node"), parse_login)
    script = f'pacekeeper crm cluster add "$1" {VALID} {VALID_MIN_OVER_SSH}'
    line = logins.output(login, "create an invitation", script, local_node_name()).strip()
    if (command := _JOIN_COMMAND.fullmatch(line)) is None:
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


def _require_membership(session: ShellSession, where: tuple[str, int], token: JoinToken) -> None:
    """Raise CommandError unless this machine already belongs to the cluster that issued the join token."""
    directories, setup = NodeDirectories.from_environment(), machine_setup(session.backend)
    if is_used_token(directories, token) and (setup.state == "remote" or setup.node in setup.nodes):
        return
    if session.dry_run:
        raise CommandError(
            "--dry-run: cannot check that this node belongs to the inviting cluster, because the check "
            "would use up the token"
        )
    with _connected(where, token, f"cannot confirm that {setup.node} belongs to the inviting cluster") as inviting:
        confirm_membership(inviting, token, directories)
    remember_token(directories, token)


@contextmanager
def _connected(where: tuple[str, int], token: JoinToken, nothing: str) -> Iterator[InviterConnection]:
    """Connect to the node that issued the join token, for the duration of a `with` block.

    Connection and protocol errors are raised as CommandError. The argument `nothing` is the prefix for the error
    message.
    """
    try:
        with clean_exit_on_signal(), connect(*where, token) as inviting:
            yield inviting
    except JoinRefused as error:
        raise CommandError(f"{nothing}: {error}") from None
    except NotTrusted as error:
        raise CommandError(
            f"{error}: check the address and token against the output of 'crm cluster add'. Nothing was sent"
        ) from None
    except ConnectionRefusedError:
        text = f"there is no open invitation at {where[0]}, port {where[1]}: the token was already used or has expired"
        raise CommandError(
            f"{nothing}: {text}", ("  run 'crm cluster add' on a cluster node to get a new token",)
        ) from None
    except (OSError, ValueError) as error:
        more = f"  check that this is a node's address and that its firewall allows TCP port {where[1]}"
        raise CommandError(f"{nothing}: {where[0]} does not respond ({error})", (more,)) from None


def _check_node_type(offer: RemoteOffer | None, nothing: str) -> list[Finding]:
    """Check that the invitation is for this machine's node type (cluster node or remote node), and raise CommandError
    if not.

    For a remote node, return any other problems that prevent the join.
    """
    directories = NodeDirectories.from_environment()
    if offer is None:
        if is_remote_machine(directories.config):
            raise CommandError(
                f"{nothing}: this machine is a remote node, but the token is for a full cluster member. "
                "Run 'crm cluster leave' first"
            )
        return []
    if has_cluster():
        way_out = (
            f"run 'crm cluster leave' first, or remove {directories.config / HA_CF} if that cluster no longer exists"
        )
        raise CommandError(
            f"{nothing}: this machine is a member of a cluster, but the token is for a remote node: {way_out}"
        )
    return [] if remoted_control.process(directories) else list(remote_port_conflicts(offer.port))


def _join_as_remote(
    session: ShellSession, inviting: InviterConnection, offer: RemoteOffer, entrance: JoinFiles, standby: bool
) -> None:
    can_prompt(session)
    text = (
        "this machine is already a remote node. Installing the new certificate stops the remote node and "
        "moves its resources away"
    )
    if remoted_control.process(NodeDirectories.from_environment()) and not session.confirm(f"T{text[1:]}. Continue?"):
        raise CommandError(f"{text}. Nothing was changed: confirm at the prompt, or use -y")
    join_as_remote(inviting, offer, entrance, session.info, standby)


def _join(
    session: ShellSession, inviting: InviterConnection, examined: JoinFindings, entrance: JoinFiles, standby: bool
) -> None:
    welcome, here = examined.welcome, local_node_name()
    can_prompt(session)
    if welcome.replaceable:
        text = f"the cluster already has an offline node named {here}"
        question = f"{text}. Is that node permanently powered off, and should this machine replace it?"
        if not session.confirm(question):
            raise CommandError(
                f"{text}: nothing was changed. If that node is permanently powered off, confirm at the prompt or use -y"
            )
    text = "This machine already has cluster files. Move them aside and join this cluster?"
    if has_cluster() and not session.confirm(text):
        raise CommandError("this machine already has cluster files: confirm at the prompt or use -y to move them aside")
    if welcome.engine == "corosync":
        confirm_corosync_files(session)
    join_as_member(
        inviting, examined, entrance, session.info, replaces=welcome.replaceable, force=session.force, standby=standby
    )
    members = ", ".join(member.name for member in welcome.members)
    session.info(f"{here} is a member of {welcome.cluster or 'the cluster'}, with {members}")
    if len(welcome.members) == 1 and not welcome.sbd:
        session.info("unlike crmsh, the join sets no fencing delay or priority: two nodes have a built-in delay")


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
