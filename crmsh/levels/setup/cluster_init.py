"""`crm cluster init`: set up the first node of a new cluster, or any node of a given node list."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from crmsh.levels.fencing import cluster_init_sbd
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib
from crmsh.levels.operation.cluster_info import MachineSetup, machine_setup
from crmsh.levels.setup import cluster_firewalld, cluster_init_nodes
from crmsh.levels.setup.cluster_init_options import STAGES, InitOptions, Stage, for_new_cluster, parse_arguments
from crmsh.levels.setup.cluster_join import print_invitation
from crmsh.levels.setup.cluster_lock import locked
from crmsh.levels.setup.setup_options import applied, name_for_setup
from crmsh.levels.setup.unattended_setup import IF_NEEDED, SetupResult, read_secret_line, report_unchanged
from heartbeat.config.corosync_conf import encoded
from heartbeat.config.corosync_nodes import LINKS_MAX
from heartbeat.corosync import config_files
from heartbeat.ip_addresses import is_ipv6, is_link_local, on_device
from heartbeat.messages import Engine
from host.corosync import local_corosync, node_list
from host.corosync.config_change_risks import file_risks
from host.corosync.config_rollout import refuse
from host.joining import corosync_join, node_service_control
from host.joining.bootstrap import (
    create_cluster,
    files_for_existing_conf,
    first_files,
    start_node,
    write_corosync_files,
)
from host.joining.config_file_transfer import JoinFiles
from host.joining.host_facts import interfaces, other_software
from host.joining.interface_matching import find_interface, networks
from host.joining.invitation_control import VALID_MIN
from host.joining.join_checks import about_name
from host.joining.machine_setup import has_cluster
from host.joining.member_admission import MemberAdmission
from host.joining.messages import File, Interface
from host.joining.setup_steps import (
    confirm_corosync_files,
    corosync_conflicts,
    finish,
    refuse_findings,
    refuse_running,
    roll_back_interrupted_join,
)
from host.joining.static_cluster import KEY_CHARACTERS_MIN, local_links, parse_nodes, static_files
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.fence_agent_detection import suggest_agents
from manage.actions.procedure import clean_exit_on_signal
from manage.actions.ssh_logins import SshLogins
from manage.common.option_parser import Parsed
from manage.common.tool_error import Failure

NAME_DEFAULT = "hacluster"
_NAME = re.compile(r"\w[\w .-]{0,62}")


def init(session: ShellSession, arguments: list[str]) -> None:
    """Create a cluster on this machine, or run one stage of the setup."""
    require_live_cib(session)
    options = parse_arguments(arguments)
    with applied(session, options) as logins, ExitStack() as stack:
        if stage := next((each for each in STAGES if each.name in options.words), None):
            with locked(session, "init"):
                stage.check(session, options, logins)
                stage.set_up(session, options, logins)
            return
        wishes, entrance = for_new_cluster(options), JoinFiles(NodeDirectories.from_environment())
        stack.enter_context(name_for_setup(options))
        if wishes.if_needed and _keep_existing(session, wishes, entrance):
            return
        _check_machine(session, entrance, wishes.engine or "heartbeat")
        if not options.has("firewalld"):
            cluster_firewalld.print_hint(session)
        if "corosync" in options.words:
            _configure_corosync(session, wishes, entrance)
        elif "cluster" in options.words:
            _create_from_corosync_conf(session, wishes, entrance)
        else:
            _create(session, wishes, entrance, options, logins)
        session.report(SetupResult("changed"))


def _keep_existing(session: ShellSession, wishes: InitOptions, entrance: JoinFiles) -> bool:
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
    if setup.state in ("new", "remote"):  # `_check_machine` rejects a remote node.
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


def _require_same_cluster(setup: MachineSetup, wishes: InitOptions) -> None:
    if setup.state == "removed":
        raise CommandError(
            f"{setup.node} was removed from a cluster that may still be running, so no cluster was created",
            (f"  run 'crm cluster add' on a node of that cluster to rejoin, or omit {IF_NEEDED} to create a new one",),
        )
    for what, actual, wanted in (("name", setup.cluster, wishes.name), ("stack", setup.engine, wishes.engine)):
        if wanted and wanted != actual:
            text = f"{setup.node} already belongs to a cluster whose {what} is '{actual}', not '{wanted}'"
            raise CommandError(f"{text}: correct the option, or run 'crm cluster leave' first")


def _check_machine(session: ShellSession, entrance: JoinFiles, engine: Engine) -> None:
    if engine == "corosync" and not local_corosync.is_installed():
        raise CommandError(f"Corosync is not installed: {local_corosync.INSTALL}")
    roll_back_interrupted_join(session, entrance)
    refuse_running(session)
    if has_cluster() and not session.force:
        text = "this machine already belongs to a cluster: run 'crm cluster start' to start it"
        raise CommandError(f"{text}, or use -F to move its files aside and create a new cluster")
    found = [*about_name(local_node_name()), *other_software(but_corosync=True), *corosync_conflicts(engine)]
    refuse_findings(session, found, "the cluster was not created")


def _check_corosync_links(session: ShellSession, links: Sequence[Interface], transport: str) -> None:
    if len(links) > LINKS_MAX or any(is_link_local(link.address) for link in links):
        raise CommandError(f"Corosync supports at most {LINKS_MAX} links, and no link-local addresses")
    if transport != "knet":
        if len(links) > 1:
            raise CommandError(f"the transport {transport} supports only one link: use knet for redundant links")
        session.warning(f"the transport {transport} neither encrypts nor authenticates Corosync's traffic: prefer knet")


def _cluster_name(session: ShellSession, given: str) -> str:
    name = given or _ask(session, "Name of the cluster", NAME_DEFAULT)
    if _NAME.fullmatch(name) is None:
        raise CommandError(f"invalid cluster name '{name}': expected letters, digits, spaces, dots and dashes")
    return name


def _print_files(session: ShellSession, files: Sequence[File]) -> None:
    """Print the configuration files, but not the key files."""
    session.out("\n".join(file.content.decode() for file in files if file.name.endswith((".cf", ".conf"))))


def _configure_corosync(session: ShellSession, wishes: InitOptions, entrance: JoinFiles) -> None:
    """Write corosync.conf and its key without starting the cluster, so that the file can be edited first."""
    links = _links(session, wishes.links, wishes.ipv6)
    _check_corosync_links(session, links, wishes.transport)
    files = corosync_join.first_files(_cluster_name(session, wishes.name), links, wishes.deadtime_s, wishes.transport)
    if session.dry_run:
        _print_files(session, files)
        return
    confirm_corosync_files(session)
    with clean_exit_on_signal():
        for directory in write_corosync_files(entrance, files):
            session.info(f"the files that were replaced are now in {directory}")
    session.info(f"wrote {config_files.CONF}: edit it if necessary, then run 'crm cluster init cluster'")


def _create_from_corosync_conf(session: ShellSession, wishes: InitOptions, entrance: JoinFiles) -> None:
    """Create a one-node cluster with the existing corosync.conf."""
    here, path = local_node_name(), config_files.CONF
    if corosync_join.foreign_conf() is None:
        raise CommandError(f"{path} is not prepared for a new cluster: run 'crm cluster init corosync' first")
    root = local_corosync.read_root()
    with local_corosync.conf_errors_as_failure():
        if [node.name for node in node_list.listed(root)] != [here]:
            raise CommandError(
                f"the node list in {path} must contain only {here}, because other nodes are added when they join",
                ("  Run 'crm cluster init corosync' for a new file, or 'crm cluster adopt' to migrate a cluster.",),
            )
        refuse(list(file_risks(root)), can_force=False)
    if errors := config_files.validation_errors(encoded(local_corosync.read_text())):
        raise CommandError(f"Corosync rejects {path}: correct the file", tuple(f"  {line}" for line in errors))
    name = _cluster_name(session, root.get("totem.cluster_name"))
    if session.dry_run:
        session.info(f"the cluster '{name}' would be created from {path}")
        return
    session.info("starting the cluster")
    with clean_exit_on_signal():
        create_cluster(session.backend, entrance, files_for_existing_conf(), name, "corosync")
    finish(session, entrance)
    session.info(f"the cluster '{name}' runs on {here}")
    _print_hints(session, wishes)
    link = MemberAdmission(NodeDirectories.from_environment()).links()[0]
    print_invitation(session, on_device(link.address, link.device), wishes.minutes or VALID_MIN)


def _create(
    session: ShellSession, wishes: InitOptions, entrance: JoinFiles, options: Parsed, logins: SshLogins
) -> None:
    engine, here = wishes.engine or "heartbeat", local_node_name()
    nodes = parse_nodes(wishes.nodes) if wishes.nodes else {}
    links = local_links(nodes, here, list(interfaces())) if nodes else _links(session, wishes.links, wishes.ipv6)
    if engine == "corosync":
        _check_corosync_links(session, links, wishes.transport)
    name = _cluster_name(session, wishes.name)
    options.given += [("name", name), ("engine", engine)]
    others = cluster_init_nodes.check(session, logins, wishes.hosts)
    for stage in wishes.stages:
        stage.check(session, options, logins)
    if nodes:
        key = _read_key(session, wishes.key_file)
        files = static_files(nodes, here, links, key, name=name, engine=engine, deadtime_s=wishes.deadtime_s)
    else:
        files = first_files(links, name, engine, wishes.deadtime_s, wishes.transport)
    if session.dry_run:
        _print_files(session, files)
        if later := [*["firewalld"] * options.has("firewalld"), *others, *(stage.name for stage in wishes.stages)]:
            session.info(f"the command would then set up {', '.join(later)}")
        return
    if engine == "corosync":
        confirm_corosync_files(session)
    if options.has("firewalld"):
        cluster_firewalld.set_up(session, engine)
    session.info("starting the cluster")
    with clean_exit_on_signal():
        if nodes:
            start_node(entrance, files, engine)
        else:
            create_cluster(session.backend, entrance, files, name, engine)
    finish(session, entrance)
    if nodes:
        session.info(f"{here} has started: the cluster '{name}' forms when {', '.join(nodes)} are all running")
        return
    address = on_device(links[0].address, links[0].device)
    with _naming_unfinished(wishes.stages):
        cluster_init_nodes.join_all(session, logins, others, address, firewalld=options.has("firewalld"))
    for position, stage in enumerate(wishes.stages):
        with _naming_unfinished(wishes.stages[position:]):
            stage.set_up(session, options, logins)
    session.info(f"the cluster '{name}' runs on {', '.join([here, *others])}")
    _print_hints(session, wishes)
    if not (wishes.if_needed or others):
        print_invitation(session, address, wishes.minutes or VALID_MIN)


@contextmanager
def _naming_unfinished(stages: Sequence[Stage]) -> Iterator[None]:
    """Extend a Failure with the steps that complete the setup."""
    try:
        yield
    except Failure as error:
        steps = (f"  To finish the setup, run 'crm cluster init {each.name}' with its options." for each in stages)
        raise CommandError(error.text, (*error.details, "  The cluster was created.", *steps), error.rc) from None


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
    found = networks(every)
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
