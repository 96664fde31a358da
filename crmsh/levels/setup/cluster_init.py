"""`crm cluster init`: set up the first node of a new cluster, or any node of a given node list."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial

from crmsh.levels.fencing import cluster_init_sbd
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib
from crmsh.levels.setup.cluster_init_options import STAGES, InitOptions, for_new_cluster, parse_arguments
from crmsh.levels.setup.cluster_join import print_invitation
from crmsh.levels.setup.setup_options import applied, converted, name_for_setup
from crmsh.levels.setup.unattended_setup import read_secret_line
from heartbeat.config.initial_timeouts import PATIENT, TOLERATED_FAULT_MS
from heartbeat.corosync.timeouts import default_consensus_ms
from heartbeat.ip_addresses import is_ipv6
from ipc.system.node_name import local_node_name
from manage.common.option_parser import Parsed
from manage.fencing.devices.fence_agent_detection import suggest_agents
from manage.nodes.joining.host_facts import interfaces
from manage.nodes.joining.interface_matching import default_link_interfaces, find_interface
from manage.nodes.joining.invitation_control import VALID_MIN
from manage.nodes.joining.messages import File, Interface
from manage.nodes.joining.static_cluster import KEY_CHARACTERS_MIN, local_links, parse_nodes
from manage.nodes.remote_execution.ssh_logins import SshLogins, parse_login
from manage.nodes.setup import creation, firewall
from manage.nodes.setup.creation import NewCluster, OptionalStage
from manage.nodes.setup.machine_state import SetupResult
from manage.procedures.procedure import exclusive
from manage.stack.corosync import local_corosync

NAME_DEFAULT = "hacluster"
_NAME = re.compile(r"\w[\w .-]{0,62}")


def init(session: ShellSession, arguments: list[str]) -> None:
    """Create a cluster on this machine, or run one stage of the setup."""
    require_live_cib(session)
    options = parse_arguments(arguments)
    with applied(session, options) as logins, ExitStack() as stack:
        if stage := next((each for each in STAGES if each.name in options.words), None):
            with exclusive(session, "'crm cluster init'", idempotent=stage.is_idempotent):
                stage.check(session, options, logins)
                stage.set_up(session, options, logins)
            return
        wishes = for_new_cluster(options)
        stack.enter_context(name_for_setup(options))
        if wishes.if_needed and (existing := creation.keep_existing(session, wishes.name, wishes.engine)):
            session.report(existing.result, existing.preview)
            return
        creation.check_machine(session, wishes.engine or "heartbeat")
        if not options.has("firewalld"):
            firewall.warn_if_closed(session)
        if "corosync" in options.words:
            _configure_corosync(session, wishes)
        elif "cluster" in options.words:
            _create_from_corosync_conf(session, wishes)
        else:
            _create(session, wishes, options, logins)
        session.report(SetupResult("changed"))


def _cluster_name(session: ShellSession, given: str) -> str:
    name = given or _ask(session, "Name of the cluster", NAME_DEFAULT)
    if _NAME.fullmatch(name) is None:
        raise CommandError(f"invalid cluster name '{name}': expected letters, digits, spaces, dots and dashes")
    return name


def _print_files(session: ShellSession, files: Sequence[File]) -> None:
    """Print the configuration files, but not the key files."""
    session.out("\n".join(file.content.decode() for file in files if file.name.endswith((".cf", ".conf"))))


def _configure_corosync(session: ShellSession, wishes: InitOptions) -> None:
    cluster = _describe_cluster(session, wishes)
    files = creation.configure_corosync(session, cluster)
    _explain_timeouts(session, cluster)
    if session.dry_run:
        _print_files(session, files)


def _create_from_corosync_conf(session: ShellSession, wishes: InitOptions) -> None:
    name = _cluster_name(session, creation.check_corosync_conf())
    if address := creation.create_from_corosync_conf(session, name, wishes.default_timeouts):
        _print_hints(session, wishes)
        print_invitation(session, address, wishes.minutes or VALID_MIN)


def _create(session: ShellSession, wishes: InitOptions, options: Parsed, logins: SshLogins) -> None:
    cluster = _describe_cluster(session, wishes)
    options.given += [("name", cluster.name), ("engine", cluster.engine)]
    hosts = [converted("-N", word, parse_login) for value in wishes.hosts for word in value.replace(";", " ").split()]
    bound = session, options, logins
    stages = [
        OptionalStage(each.name, partial(each.check, *bound), partial(each.set_up, *bound)) for each in wishes.stages
    ]
    result = creation.create(session, cluster, logins, hosts, stages, firewalld=options.has("firewalld"))
    _explain_timeouts(session, cluster)
    if session.dry_run:
        _print_files(session, result.files)
        if later := [*["firewalld"] * options.has("firewalld"), *result.others, *(stage.name for stage in stages)]:
            session.info(f"the command would then set up {', '.join(later)}")
    elif not cluster.nodes:
        _print_hints(session, wishes)
        if not (wishes.if_needed or result.others):
            print_invitation(session, cluster.address, wishes.minutes or VALID_MIN)


def _describe_cluster(session: ShellSession, wishes: InitOptions) -> NewCluster:
    """Return the settings of the new cluster, asking for those that are neither given nor detected."""
    nodes, here = parse_nodes(wishes.nodes) if wishes.nodes else {}, local_node_name()
    return NewCluster(
        links=local_links(nodes, here, list(interfaces())) if nodes else _links(session, wishes.links, wishes.ipv6),
        name=_cluster_name(session, wishes.name),
        engine=wishes.engine or "heartbeat",
        transport=wishes.transport,
        default_timeouts=wishes.default_timeouts,
        deadtime_s=wishes.deadtime_s,
        nodes=nodes,
        key=_read_key(session, wishes.key_file) if nodes else "",
    )


def _explain_timeouts(session: ShellSession, cluster: NewCluster) -> None:
    """State the trade-off between failover time and the tolerance of brief faults."""
    timeouts = cluster.timeouts
    stall_ms = detection_ms = timeouts.deadtime_ms
    if cluster.engine == "corosync":
        stall_ms = timeouts.token_ms
        detection_ms = stall_ms + default_consensus_ms(stall_ms)
    if timeouts == PATIENT:
        effect = (
            f"so that a network outage or stall of {TOLERATED_FAULT_MS // 1000} s is harmless. "
            "For faster failover with less tolerance (--fast-failover), see"
        )
    else:
        effect = f"and a network outage or stall of {stall_ms // 1000} s can get a healthy node fenced. See"
    session.info(
        f"failover begins about {detection_ms / 1000:.0f} s after a node fails, {effect} 'crm help manual timeouts'"
    )


def _print_hints(session: ShellSession, wishes: InitOptions) -> None:
    """Point out the defaults that differ from crmsh's."""
    if wishes.engine is None and local_corosync.is_installed():
        session.info("the cluster uses the native stack: to use Corosync, see 'crm help cluster engine'")
    if not any(stage.name == "sbd" for stage in wishes.stages):
        cluster_init_sbd.print_hint(session)
        _warn_about_fencing(session)


def _read_key(session: ShellSession, path: str) -> str:
    expected = f"a key of at least {KEY_CHARACTERS_MIN} characters, as from 'openssl rand -hex 32'"
    key, place = read_secret_line(session, path, expected)
    if len(key) < KEY_CHARACTERS_MIN or " " in key:
        raise CommandError(f"{place}: the key is too short or contains spaces: expected {expected}")
    return key


def _ask(session: ShellSession, question: str, default: str) -> str:
    """Prompt for a value. Return the default if the answer is empty or the session does not prompt."""
    if session.agree or session.force or not can_prompt(session):
        return default
    assert session.ask is not None
    return session.ask(f"{question} (Enter: {default or 'none'}): ").strip() or default


def _links(session: ShellSession, named: Sequence[str], only_ipv6: bool) -> list[Interface]:
    """Return the interfaces to use as cluster links, prompting if there is a choice."""
    every = [each for each in interfaces() if is_ipv6(each.address) or not only_ipv6]
    found = default_link_interfaces(every)
    if not found:
        raise CommandError(
            f"no network interface is up and has an {'IPv6' if only_ipv6 else 'IP'} address: check with 'ip address'"
        )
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
    if (interface := find_interface(word, found)) is not None:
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
