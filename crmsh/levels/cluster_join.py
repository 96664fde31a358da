"""`crm cluster add` on a member, and `crm cluster join` on the machine that becomes one."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from crmsh.levels.confirmations import has_person, refuse_file, with_answers
from crmsh.levels.framework import CommandError, ShellSession
from heartbeat.addresses import on_device
from heartbeat.config.ha_cf_values import BadValue, host_anywhere, node_name, whole_number
from host.joining import service
from host.joining.cluster_side import ClusterSide
from host.joining.connection import PORT_DEFAULT, Host, NotTrusted, RefusedThere, connect
from host.joining.inviting import VALID_MIN, VALID_MIN_MAX, invite, withdraw
from host.joining.join_checks import about_name
from host.joining.joining_node import JoinFindings, examine, has_joined, join_as_member, leave_no_trace
from host.joining.machine import other_software
from host.joining.messages import Finding
from host.joining.node_files import HA_CF, JoinFiles
from host.joining.token import JoinToken, NoToken
from host.placing.errors import PlacingError
from host.placing.machine import claim
from ipc.directories import NodeDirectories
from manage.backend import BackendError

VALID = "--valid"
_WITHDRAW = "--withdraw"


def add(session: ShellSession, arguments: list[str]) -> None:
    """Invite a machine to become a node, or take back what was not used yet."""
    names: list[str] = []
    minutes, words = VALID_MIN, iter(arguments)
    for word in words:
        option, equals, value = word.partition("=")
        if word == _WITHDRAW:
            count = withdraw(NodeDirectories.from_environment())
            session.info(f"{count or 'no'} invitation{'' if count == 1 else 's'} of this node ended")
            return
        if option == VALID:
            minutes = minutes_of(value if equals else next(words, ""))
        elif word.startswith("-") or names:
            raise CommandError(f"add: '{word}' is not understood: usage: add [NODE] [--valid MINUTES] [--withdraw]")
        else:
            names.append(_name(word))
    session.backend.client()  # an invitation to a cluster that does not run would be of no use
    links = ClusterSide(NodeDirectories.from_environment()).links()
    if not links:
        raise CommandError("no link of this node is up: 'heartbeat status' shows them")
    print_invitation(session, on_device(links[0].address, links[0].device), minutes, *names)


def _name(word: str) -> str:
    try:
        return node_name(word)
    except BadValue as error:
        raise CommandError(f"add: '{word}': expected {error.expected}") from None


def minutes_of(word: str) -> int:
    """How long an invitation is to hold. Raises CommandError."""
    try:
        return whole_number(word, 1, VALID_MIN_MAX)
    except BadValue as error:
        raise CommandError(f"{VALID}: '{word}': expected {error.expected} minutes") from None


def print_invitation(session: ShellSession, address: str, minutes: int, name: str = "") -> None:
    """Print the line for the other machine: the only answer, so that a script can take it."""
    line = invite(address, minutes, name)
    where = name or "the next machine"
    session.info(f"to be typed on {where} as root, within {minutes} minutes, once ('pacekeeper crm …' where crmsh is):")
    session.out(line)


def refuse_findings(session: ShellSession, found: Sequence[Finding], consequence: str) -> None:
    """Tell what is wrong. Raises CommandError where it must not be so, unless that is forced."""
    refusing = []
    for finding in found:
        line = f"{finding.text}{f': {finding.remedy}' if finding.remedy else ''}"
        if finding.refuses and not session.force:
            refusing.append(f"  {line}")
        else:
            session.warning(line)
    if refusing:
        raise CommandError(f"{consequence} (-F does it all the same)", tuple(refusing))


def clear_up(session: ShellSession, entrance: JoinFiles) -> None:
    """Take back what an earlier command did that was killed."""
    if entrance.is_open:
        session.info("an earlier join was interrupted: taking back what it had done")
        leave_no_trace(entrance)


def refuse_running(session: ShellSession) -> None:
    """Raise CommandError where a cluster runs on this machine."""
    try:
        state = session.backend.client().state()
    except BackendError:
        return
    members = ", ".join(state.members) or state.node
    raise CommandError(f"a cluster runs on this machine already ({members}): 'crm cluster stop' stops it here")


def has_cluster() -> bool:
    """Whether this machine belongs to a cluster that is stopped here."""
    return (NodeDirectories.from_environment().config / HA_CF).exists()


def finish(session: ShellSession, entrance: JoinFiles) -> None:
    """What remains to be done once a machine is a node."""
    for kept in entrance.keep():
        session.info(f"what another cluster had left here is in {kept} now")
    try:
        if aside := claim():
            names = f"{len(aside)} names, as {aside[0].name}, stand for Pacekeeper's tools now"
            session.info(f"{names}; those of other packages are kept beside them ({aside[0]}.distrib)")
    except PlacingError as error:
        session.warning(
            f"{error}: until 'pacekeeper place' works, other programs may call the tools of another cluster"
        )
    if not service.enable():
        session.warning("nothing here starts the node with the machine: type 'heartbeat start' after a boot")


@with_answers
def join(session: ShellSession, arguments: list[str]) -> None:
    """Become a node of the cluster that printed the token."""
    refuse_file(session)
    if len(arguments) != 2:
        raise CommandError("join: expected ADDRESS TOKEN, as 'crm cluster add' prints them on a node of the cluster")
    where, token = place_of(arguments[0]), _token(arguments[1])
    entrance = JoinFiles(NodeDirectories.from_environment())
    here = os.uname().nodename
    if entrance.is_open and session.dry_run:
        raise CommandError("--dry-run: an earlier join was interrupted, and would be completed or taken back first")
    if entrance.is_open and has_joined(session.backend, here):
        session.info(f"{here} has joined before")
        finish(session, entrance)
        return
    clear_up(session, entrance)
    refuse_running(session)
    nothing = f"{here} has not joined, and nothing was changed"
    refuse_findings(session, [*about_name(here), *other_software()], nothing)
    try:
        with ending_in_order(), connect(*where, token) as inviting:
            session.info("comparing this machine with the cluster's nodes, and trying the network between them")
            examined = examine(inviting, token)
            refuse_findings(session, examined.findings, nothing)
            if session.dry_run:
                return
            _join(session, inviting, examined, entrance)
    except RefusedThere as error:
        raise CommandError(f"{nothing}: {error}") from None
    except NotTrusted as error:
        raise CommandError(f"{error}: compare both with what it printed. Nothing was sent") from None
    except ConnectionRefusedError:
        text = f"nobody waits for a new node at {where[0]}, port {where[1]}: the token was used, or its time is over"
        raise CommandError(f"{nothing}: {text}", ("  'crm cluster add' on a node prints a new line",)) from None
    except (OSError, ValueError) as error:
        more = f"  is that a node's address, and does its firewall let TCP port {where[1]} pass?"
        raise CommandError(f"{nothing}: {where[0]} does not answer ({error})", (more,)) from None
    finish(session, entrance)


def _join(session: ShellSession, inviting: Host, examined: JoinFindings, entrance: JoinFiles) -> None:
    welcome, here = examined.welcome, os.uname().nodename
    has_person(session)
    if welcome.replaceable:
        text = f"the cluster has a node {here} that is not there now"
        question = f"{text}. Is that one off for good, and is this machine to take its place?"
        if not session.confirm(question):
            raise CommandError(f"{text}: nothing was changed. If it is off for good, say yes or use -y")
    text = "This machine has the files of a cluster already. Put them away, and take those of this one?"
    if has_cluster() and not session.confirm(text):
        raise CommandError("this machine has the files of a cluster already: say yes or use -y to put them away")
    join_as_member(inviting, examined, entrance, session.info, replaces=welcome.replaceable)
    members = ", ".join(member.name for member in welcome.members)
    session.info(f"{here} is a member of {welcome.cluster or 'the cluster'}, with {members}")


@contextmanager
def ending_in_order() -> Iterator[None]:
    """Whoever ends the command, or its terminal, has it take back first what was done, for as long as that takes."""

    def end(number: int, _: object) -> None:
        raise SystemExit(128 + number)

    before = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    for number, handler in before.items():
        if handler is not signal.SIG_IGN:  # as with nohup
            signal.signal(number, end)
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def place_of(word: str) -> tuple[str, int]:
    """`ADDRESS`, `ADDRESS:PORT`, or with IPv6 `[ADDRESS]:PORT`."""
    if bracketed := re.fullmatch(r"\[(.*)\](?:(:)(.*))?", word):
        address, colon, port = bracketed.groups("")
    else:
        address, colon, port = (word, "", "") if word.count(":") > 1 else word.partition(":")
    try:
        return host_anywhere(address), whole_number(port, 1, 65535) if colon else PORT_DEFAULT
    except BadValue as error:
        raise CommandError(f"join: '{word}': expected {error.expected}") from None


def _token(word: str) -> JoinToken:
    try:
        return JoinToken.parse(word)
    except NoToken as error:
        raise CommandError(f"this is no token: {error}") from None
