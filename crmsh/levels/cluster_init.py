"""`crm cluster init`: set up the first node of a new cluster."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

from msgspec import Struct, field

from crmsh.levels import cluster_qdevice
from crmsh.levels.cluster_join import (
    VALID,
    clean_exit_on_signal,
    confirm_corosync_files,
    corosync_conflicts,
    finish,
    has_cluster,
    parse_minutes,
    print_invitation,
    refuse_findings,
    refuse_running,
    roll_back_interrupted_join,
)
from crmsh.levels.command_framework import CommandError, ShellSession
from crmsh.levels.confirmations import can_prompt, require_live_cib, with_confirmation_flags
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.config.corosync_nodes import LINKS_MAX
from heartbeat.ip_addresses import canonical_address, is_link_local, on_device
from heartbeat.messages import Engine
from host.corosync import local_corosync
from host.joining.bootstrap import create_cluster, first_files
from host.joining.config_file_transfer import JoinFiles
from host.joining.host_facts import interfaces, other_software
from host.joining.interface_matching import networks
from host.joining.invitation_control import VALID_MIN
from host.joining.join_checks import about_name
from host.joining.messages import Interface
from ipc.files.node_directories import NodeDirectories
from manage.actions.fence_agent_detection import suggest_agents

NAME_DEFAULT = "hacluster"
_NAME = re.compile(r"\w[\w .-]{0,62}")
_NAMED, _LINK, _ENGINE = ("-n", "--name"), ("-i", "--interface"), "--engine"


class _InitOptions(Struct):
    """The parsed options of `crm cluster init`."""

    name: str = ""
    links: list[str] = field(default_factory=list)
    minutes: int = VALID_MIN
    engine: Engine = "heartbeat"


@with_confirmation_flags
def init(session: ShellSession, arguments: list[str]) -> None:
    """Create a cluster on this machine and print the join command for the next node."""
    require_live_cib(session)
    if cluster_qdevice.STAGE in arguments[:1] or any(
        word.partition("=")[0] in cluster_qdevice.OPTIONS for word in arguments
    ):
        if cluster_qdevice.STAGE not in arguments:
            raise CommandError(
                "init: add the quorum device after the nodes have joined, with 'crm cluster init "
                "qdevice --qnetd-hostname HOST'"
            )
        cluster_qdevice.set_up(session, [word for word in arguments if word != cluster_qdevice.STAGE])
        return
    wishes = _parse_arguments(arguments)
    on_corosync = wishes.engine == "corosync"
    if on_corosync and not local_corosync.is_installed():
        raise CommandError(f"Corosync is not installed: {local_corosync.INSTALL}")
    entrance = JoinFiles(NodeDirectories.from_environment())
    roll_back_interrupted_join(session, entrance)
    refuse_running(session)
    if has_cluster() and not session.force:
        text = "this machine already belongs to a cluster: run 'crm cluster start' to start it"
        raise CommandError(f"{text}, or use -F to move its files aside and create a new cluster")
    found = [*about_name(os.uname().nodename), *other_software(but_corosync=True), *corosync_conflicts(wishes.engine)]
    refuse_findings(session, found, "the cluster was not created")
    links = _links(session, wishes.links)
    if on_corosync and (len(links) > LINKS_MAX or any(is_link_local(link.address) for link in links)):
        raise CommandError(f"Corosync supports at most {LINKS_MAX} links, and no link-local addresses")
    name = wishes.name or _ask(session, "Name of the cluster", NAME_DEFAULT)
    if _NAME.fullmatch(name) is None:
        raise CommandError(f"invalid cluster name '{name}': expected letters, digits, spaces, dots and dashes")
    if session.dry_run:
        shown = [file for file in first_files(links, name, wishes.engine) if file.name.endswith((".cf", ".conf"))]
        session.out("\n".join(file.content.decode() for file in shown))
        return
    if on_corosync:
        confirm_corosync_files(session)
    session.info("starting the cluster")
    with clean_exit_on_signal():
        create_cluster(session.backend, entrance, links, name, wishes.engine)
    finish(session, entrance)
    session.info(f"the cluster '{name}' runs on {os.uname().nodename}")
    _warn_about_fencing(session)
    print_invitation(session, on_device(links[0].address, links[0].device), wishes.minutes)


def _parse_arguments(arguments: list[str]) -> _InitOptions:
    wishes, words = _InitOptions(), iter(arguments)
    for word in words:
        option, equals, value = word.partition("=")
        if option in (*_NAMED, *_LINK, VALID, _ENGINE):
            value = value if equals else next(words, "")
            if not value:
                raise CommandError(f"init: {option} needs a value")
        if option in _NAMED:
            wishes.name = value
        elif option in _LINK:
            wishes.links.append(value)
        elif option == _ENGINE:
            wishes.engine = _engine(value)
        elif option == VALID:
            wishes.minutes = parse_minutes(value)
        else:
            expected = "-n NAME, -i NETWORK, --engine ENGINE, --valid MINUTES, -y or -F"
            raise CommandError(f"init: unknown option '{word}': expected {expected}")
    return wishes


def _engine(word: str) -> Engine:
    for engine in ENGINES:
        if word == engine:
            return engine
    raise CommandError(f"init: unknown cluster stack '{word}': expected {' or '.join(ENGINES)}")


def _ask(session: ShellSession, question: str, default: str) -> str:
    """Prompt for a value. Return the default if the answer is empty or the session does not prompt."""
    if session.agree or session.force or not can_prompt(session):
        return default
    assert session.ask is not None
    return session.ask(f"{question} (Enter: {default or 'none'}): ").strip() or default


def _links(session: ShellSession, named: Sequence[str]) -> list[Interface]:
    """Return the interfaces to use as cluster links, prompting if there is a choice."""
    every = list(interfaces())
    found = networks(every)
    if not found:
        raise CommandError("no network interface is up and has an IP address: check with 'ip address'")
    if not named and len(found) > 1:
        session.out("\n".join(map(_described, found)))
        if session.agree or not can_prompt(session):
            text = f"this machine is connected to {len(found)} networks: use -i to select the one that the nodes share"
            raise CommandError(text, (f"  crm cluster init -y -i {found[0].device}",))
        first = _ask(session, "Which network do the nodes share", found[0].device)
        named = [first, *filter(None, [_ask(session, "Second network, for redundancy", "")])]
    links = [_find_interface(word, every) for word in named] or found
    if len({link.device for link in links}) < len(links):
        raise CommandError("the same network was given twice: a redundant link must use a different network")
    if len(links) == 1:
        session.warning(
            "the cluster has only one link. If it fails, the nodes consider each other lost. A second link "
            "is recommended"
        )
    return links


def _described(interface: Interface) -> str:
    return f"{interface.device}: {interface.address}, network {interface.network}"


def _find_interface(word: str, found: Sequence[Interface]) -> Interface:
    """Return the interface that has the given name, address or network."""
    for interface in found:
        network = interface.network
        if word in (interface.device, str(network)) or canonical_address(word) in (
            interface.address,
            str(network.network_address),
        ):
            return interface
    raise CommandError(
        f"this machine has no network '{word}': expected one of", tuple(f"  {_described(e)}" for e in found)
    )


def _warn_about_fencing(session: ShellSession) -> None:
    """Warn that fencing must be configured, and suggest a fence agent if one is detected."""
    found = suggest_agents()
    text = "no resource will start until fencing is configured"
    if found:
        setup = f"when all nodes have joined, run 'crm cluster fence-setup' to set up {found[0].agent}: {found[0].why}"
        session.warning(f"{text}: {setup}")
    else:
        what = "no fence device was detected on this machine: see 'crm help fencing'"
        session.warning(f"{text}, and {what}")
