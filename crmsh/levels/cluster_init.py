"""`crm cluster init`: set up the first node of a new cluster, or any node of a given node list."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Sequence

from msgspec import Struct, field

from crmsh.levels import cluster_qdevice
from crmsh.levels.cluster_info import MachineSetup, machine_setup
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
from crmsh.levels.unattended_setup import IF_NEEDED, SetupResult, read_secret_line, report_unchanged
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.config.corosync_nodes import LINKS_MAX
from heartbeat.config.ha_cf_values import BadValue, whole_number
from heartbeat.ip_addresses import canonical_address, is_link_local, on_device
from heartbeat.messages import Engine
from host.corosync import local_corosync
from host.joining import node_service_control
from host.joining.bootstrap import create_cluster, first_files, start_node
from host.joining.config_file_transfer import JoinFiles
from host.joining.host_facts import interfaces, other_software
from host.joining.interface_matching import networks
from host.joining.invitation_control import VALID_MIN
from host.joining.join_checks import about_name
from host.joining.messages import Interface
from host.joining.static_cluster import KEY_CHARACTERS_MIN, local_links, parse_nodes, static_files
from ipc.files.node_directories import NodeDirectories
from manage.actions.fence_agent_detection import suggest_agents

NAME_DEFAULT = "hacluster"
_NAME = re.compile(r"\w[\w .-]{0,62}")
_NAMED, _LINK, _ENGINE = ("-n", "--name"), ("-i", "--interface"), "--engine"
_NODE, _KEY_FILE, _DEADTIME = "--node", "--key-file", "--deadtime"
_DEADTIME_S_MAX = 600


class _InitOptions(Struct):
    """The parsed options of `crm cluster init`."""

    name: str = ""
    links: list[str] = field(default_factory=list)
    minutes: int = 0
    engine: Engine | None = None
    deadtime_s: int = 0
    nodes: list[str] = field(default_factory=list)
    key_file: str = ""
    if_needed: bool = False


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
    entrance = JoinFiles(NodeDirectories.from_environment())
    if not (wishes.if_needed and _keep_existing(session, wishes, entrance)):
        _create(session, wishes, entrance)
        session.report(SetupResult("changed"))


def _keep_existing(session: ShellSession, wishes: _InitOptions, entrance: JoinFiles) -> bool:
    """Handle `crm cluster init` on a machine that already has a cluster.

    Check that the cluster matches the options, and finish or roll back an interrupted setup. Return True if nothing
    remains to be done, or False if the caller must create a cluster.
    """
    setup = machine_setup(session.backend)
    # An interrupted setup that got this far may have been in use ever since, so it must not be rolled back.
    if setup.interrupted and not (setup.cluster or len(setup.nodes) > 1):
        if session.dry_run:
            session.report(SetupResult("changed"), "an interrupted setup would be rolled back and repeated")
            return True
        roll_back_interrupted_join(session, entrance)
        setup = machine_setup(session.backend)
    if setup.state in ("new", "remote"):  # `_create` rejects a remote node.
        return False
    _require_same_cluster(setup, wishes)
    if not setup.interrupted:
        text = f"{setup.node} already belongs to {setup.cluster or 'a cluster'}"
        report_unchanged(session, text, is_stopped=setup.state == "stopped")
        return True
    if not session.dry_run:
        if setup.state == "stopped":
            node_service_control.start()
        finish(session, entrance)
    session.report(SetupResult("changed"))
    return True


def _require_same_cluster(setup: MachineSetup, wishes: _InitOptions) -> None:
    if setup.state == "removed":
        raise CommandError(
            f"{setup.node} was removed from a cluster that may still be running, so no cluster was created",
            (f"  run 'crm cluster add' on a node of that cluster to rejoin, or omit {IF_NEEDED} to create a new one",),
        )
    for what, actual, wanted in (("name", setup.cluster, wishes.name), ("stack", setup.engine, wishes.engine)):
        if wanted and wanted != actual:
            text = f"{setup.node} already belongs to a cluster whose {what} is '{actual}', not '{wanted}'"
            raise CommandError(f"{text}: correct the option, or run 'crm cluster leave' first")


def _create(session: ShellSession, wishes: _InitOptions, entrance: JoinFiles) -> None:
    engine, here = wishes.engine or "heartbeat", os.uname().nodename
    nodes = parse_nodes(wishes.nodes) if wishes.nodes else {}
    on_corosync = engine == "corosync"
    if on_corosync and not local_corosync.is_installed():
        raise CommandError(f"Corosync is not installed: {local_corosync.INSTALL}")
    roll_back_interrupted_join(session, entrance)
    refuse_running(session)
    if has_cluster() and not session.force:
        text = "this machine already belongs to a cluster: run 'crm cluster start' to start it"
        raise CommandError(f"{text}, or use -F to move its files aside and create a new cluster")
    found = [*about_name(here), *other_software(but_corosync=True), *corosync_conflicts(engine)]
    refuse_findings(session, found, "the cluster was not created")
    links = local_links(nodes, here, list(interfaces())) if nodes else _links(session, wishes.links)
    if on_corosync and (len(links) > LINKS_MAX or any(is_link_local(link.address) for link in links)):
        raise CommandError(f"Corosync supports at most {LINKS_MAX} links, and no link-local addresses")
    name = wishes.name or _ask(session, "Name of the cluster", NAME_DEFAULT)
    if _NAME.fullmatch(name) is None:
        raise CommandError(f"invalid cluster name '{name}': expected letters, digits, spaces, dots and dashes")
    files = []
    if nodes:
        key = _read_key(session, wishes.key_file)
        files = static_files(nodes, here, links, key, name=name, engine=engine, deadtime_s=wishes.deadtime_s)
    if session.dry_run:
        files = files or first_files(links, name, engine, wishes.deadtime_s)
        shown = [file for file in files if file.name.endswith((".cf", ".conf"))]
        session.out("\n".join(file.content.decode() for file in shown))
        return
    if on_corosync:
        confirm_corosync_files(session)
    session.info("starting the cluster")
    with clean_exit_on_signal():
        if nodes:
            start_node(entrance, files, engine)
        else:
            create_cluster(session.backend, entrance, links, name, engine, wishes.deadtime_s)
    finish(session, entrance)
    if nodes:
        session.info(f"{here} has started: the cluster '{name}' forms when {', '.join(nodes)} are all running")
        return
    session.info(f"the cluster '{name}' runs on {here}")
    _warn_about_fencing(session)
    if not wishes.if_needed:
        print_invitation(session, on_device(links[0].address, links[0].device), wishes.minutes or VALID_MIN)


def _read_key(session: ShellSession, path: str) -> str:
    expected = f"a key of at least {KEY_CHARACTERS_MIN} characters, as from 'openssl rand -hex 32'"
    key, place = read_secret_line(session, path, expected)
    if len(key) < KEY_CHARACTERS_MIN or " " in key:
        raise CommandError(f"{place}: the key is too short or contains spaces: expected {expected}")
    return key


def _parse_arguments(arguments: list[str]) -> _InitOptions:
    wishes, words = _InitOptions(), iter(arguments)
    for word in words:
        option, equals, value = word.partition("=")
        if option in (*_NAMED, *_LINK, VALID, _ENGINE, _NODE, _KEY_FILE, _DEADTIME):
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
        elif option == _NODE:
            wishes.nodes.append(value)
        elif option == _KEY_FILE:
            wishes.key_file = value
        elif option == _DEADTIME:
            wishes.deadtime_s = _deadtime(value)
        elif word == IF_NEEDED:
            wishes.if_needed = True
        else:
            expected = (
                "-n NAME, -i NETWORK, --engine ENGINE, --valid MINUTES, --deadtime SECONDS, --node NAME=ADDRESS, "
                "--key-file FILE, --if-needed, -y or -F"
            )
            raise CommandError(f"init: unknown option '{word}': expected {expected}")
    if bool(wishes.nodes) != bool(wishes.key_file):
        raise CommandError(f"init: {_NODE} and {_KEY_FILE} must be used together")
    if wishes.nodes and wishes.links:
        raise CommandError(f"init: -i cannot be used with {_NODE}, whose addresses select the networks")
    if wishes.minutes and (wishes.nodes or wishes.if_needed):
        raise CommandError(
            f"init: {VALID} cannot be used with {_NODE} or {IF_NEEDED}: it sets the lifetime of a join "
            "token, and those options create no token"
        )
    return wishes


def _deadtime(word: str) -> int:
    try:
        return whole_number(word, 1, _DEADTIME_S_MAX)
    except BadValue as error:
        raise CommandError(f"{_DEADTIME}: '{word}': expected {error.expected} seconds") from None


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
            raise CommandError(text, (f"  crm cluster init -y -i {shlex.quote(found[0].device)}",))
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
