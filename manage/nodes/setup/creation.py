"""Creates a cluster on this machine. Call `check_machine` before the functions that write files."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager

from msgspec import Struct

from heartbeat.config.corosync_conf import encoded
from heartbeat.config.corosync_nodes import LINKS_MAX
from heartbeat.config.initial_timeouts import InitialTimeouts
from heartbeat.corosync import config_files
from heartbeat.ip_addresses import is_link_local, on_device
from heartbeat.messages import Engine
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.nodes.joining import corosync_join, node_service_control
from manage.nodes.joining.bootstrap import (
    create_cluster,
    files_for_existing_conf,
    first_files,
    start_node,
    write_corosync_files,
)
from manage.nodes.joining.config_file_transfer import JoinFiles
from manage.nodes.joining.host_facts import is_this_machine, other_software
from manage.nodes.joining.invitation_control import VALID_MIN_OVER_SSH, invite
from manage.nodes.joining.join_checks import about_name
from manage.nodes.joining.machine_setup import has_cluster
from manage.nodes.joining.member_admission import MemberAdmission
from manage.nodes.joining.messages import File, Interface
from manage.nodes.joining.setup_steps import (
    confirm_corosync_files,
    corosync_conflicts,
    finish_node_setup,
    refuse_findings,
    refuse_running,
    roll_back_interrupted_join,
)
from manage.nodes.joining.static_cluster import Nodes, static_files
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins
from manage.nodes.setup import firewall
from manage.nodes.setup.machine_state import MachineSetup, SetupResult, machine_setup, remote_setup, report_unchanged
from manage.procedures.procedure import ProcedureContext, ProcedureError, clean_exit_on_signal
from manage.stack.corosync import local_corosync, node_list
from manage.stack.corosync.config_change_risks import file_risks
from manage.stack.corosync.config_rollout import refuse

_JOIN_S = 3600.0


class NewCluster(Struct, frozen=True, kw_only=True):
    """The settings of a cluster that is about to be created."""

    name: str
    engine: Engine
    links: Sequence[Interface]
    transport: str
    default_timeouts: InitialTimeouts
    deadtime_s: int
    """Overrides `default_timeouts` unless it is 0."""
    nodes: Nodes
    """The addresses of all nodes, if each node creates its own files from `key` instead of joining."""
    key: str

    @property
    def timeouts(self) -> InitialTimeouts:
        """The timeouts to write."""
        return self.default_timeouts.with_deadtime(self.deadtime_s)

    @property
    def address(self) -> str:
        """The address at which joining machines reach this node."""
        return on_device(self.links[0].address, self.links[0].device)


class OptionalStage(Struct, frozen=True):
    """A part of the setup that is checked before anything changes, and performed after all nodes have joined."""

    name: str
    check: Callable[[], object]
    set_up: Callable[[], object]


class CreationResult(Struct, frozen=True):
    """The files that were installed and the other nodes that have joined. A dry run reports the planned ones."""

    files: list[File]
    others: tuple[str, ...]


class ExistingCluster(Struct, frozen=True):
    """The result of a repeated setup, with the description of a dry run's pending work."""

    result: SetupResult
    preview: str = ""


def keep_existing(context: ProcedureContext, name: str, engine: Engine | None) -> ExistingCluster | None:
    """Handle `crm cluster init` on a machine that already has a cluster.

    Check that the cluster matches the options, and finish or roll back an interrupted setup. Return None if the caller
    must create a cluster.
    """
    entrance = JoinFiles(NodeDirectories.from_environment())
    setup = machine_setup(context.backend)
    # An interrupted setup that got this far may have been in use ever since, so it must not be rolled back.
    if setup.interrupted and not (setup.cluster or len(setup.nodes) > 1):
        if context.dry_run:
            return ExistingCluster(SetupResult("changed"), "an interrupted setup would be rolled back and repeated")
        roll_back_interrupted_join(context, entrance)
        setup = machine_setup(context.backend)
    if setup.state in ("new", "remote"):  # `check_machine` rejects a remote node.
        return None
    _require_same_cluster(setup, name, engine)
    if not setup.interrupted:
        text = f"{setup.node} already belongs to {setup.cluster or 'a cluster'}"
        return ExistingCluster(report_unchanged(context, text, is_stopped=setup.state == "stopped"))
    if not context.dry_run:
        if setup.state == "stopped":
            node_service_control.start()
        finish_node_setup(context, entrance)
    return ExistingCluster(SetupResult("changed"))


def _require_same_cluster(setup: MachineSetup, name: str, engine: Engine | None) -> None:
    if setup.state == "removed":
        raise ProcedureError(
            f"{setup.node} was removed from a cluster that may still be running, so no cluster was created",
            ("  run 'crm cluster add' on a node of that cluster to rejoin, or omit --if-needed to create a new one",),
        )
    for what, actual, wanted in (("name", setup.cluster, name), ("stack", setup.engine, engine)):
        if wanted and wanted != actual:
            text = f"{setup.node} already belongs to a cluster whose {what} is '{actual}', not '{wanted}'"
            raise ProcedureError(f"{text}: correct the option, or run 'crm cluster leave' first")


def check_machine(context: ProcedureContext, engine: Engine) -> None:
    """Roll back an interrupted setup, and raise Failure if no cluster can be created on this machine."""
    entrance = JoinFiles(NodeDirectories.from_environment())
    if engine == "corosync" and not local_corosync.is_installed():
        raise ProcedureError(f"Corosync is not installed: {local_corosync.INSTALL}")
    roll_back_interrupted_join(context, entrance)
    refuse_running(context)
    if has_cluster() and not context.force:
        text = "this machine already belongs to a cluster: run 'crm cluster start' to start it"
        raise ProcedureError(f"{text}, or use -F to move its files aside and create a new cluster")
    found = [*about_name(local_node_name()), *other_software(but_corosync=True), *corosync_conflicts(engine)]
    refuse_findings(context, found, "the cluster was not created")


def create(
    context: ProcedureContext,
    cluster: NewCluster,
    logins: SshLogins,
    hosts: Sequence[Login],
    stages: Sequence[OptionalStage],
    *,
    firewalld: bool,
) -> CreationResult:
    """Create the cluster, make `hosts` join it, and perform the stages. A dry run ends after the checks."""
    name, engine, nodes, here = cluster.name, cluster.engine, cluster.nodes, local_node_name()
    if engine == "corosync":
        _check_corosync_links(context, cluster.links, cluster.transport)
    others = _check_hosts(context, logins, hosts)
    for stage in stages:
        stage.check()
    if nodes:
        files = static_files(
            nodes,
            here,
            cluster.links,
            cluster.key,
            name=name,
            engine=engine,
            deadtime_s=cluster.deadtime_s,
            defaults=cluster.default_timeouts,
        )
    else:
        files = first_files(cluster.links, name, engine, cluster.timeouts, cluster.transport)
    result = CreationResult(files, tuple(others))
    if context.dry_run:
        return result
    if engine == "corosync":
        confirm_corosync_files(context)
    if firewalld:
        firewall.open_ports(context, engine)
    _start(context, files, name, engine, is_alone=not nodes)
    if nodes:
        context.info(f"{here} has started: the cluster '{name}' forms when {', '.join(nodes)} are all running")
        return result
    with _naming_unfinished(stages):
        _join_hosts(context, logins, others, cluster.address, firewalld=firewalld)
    for position, stage in enumerate(stages):
        with _naming_unfinished(stages[position:]):
            stage.set_up()
    context.info(f"the cluster '{name}' runs on {', '.join([here, *others])}")
    return result


def _check_hosts(context: ProcedureContext, logins: SshLogins, wanted: Sequence[Login]) -> dict[str, Login]:
    """Check that the machines are reachable and free to join. Return their logins by node name."""
    found: dict[str, Login] = {}
    for login in wanted:
        if is_this_machine(login.host):
            continue
        setup = remote_setup(logins, login)
        if setup.node in (*found, local_node_name()):
            raise ProcedureError(f"-N '{login.host}': the host name {setup.node} occurs twice: expected unique names")
        if setup.state in ("running", "remote"):
            raise ProcedureError(f"{login.host} belongs to another cluster: run 'crm cluster leave' there first")
        if setup.state == "stopped" and not context.force:
            raise ProcedureError(f"{login.host} belongs to a stopped cluster: use -F to move its files aside")
        found[setup.node] = login
    if found and not (context.dry_run or context.approves(f"Also set up the cluster on {', '.join(found)}?")):
        raise ProcedureError("the cluster was not created: confirm the other nodes at the prompt, or use -y")
    return found


def _join_hosts(
    context: ProcedureContext, logins: SshLogins, nodes: Mapping[str, Login], address: str, *, firewalld: bool
) -> None:
    """Join the machines one at a time, over ssh. `address` is this node's address on the first link."""
    script = f"pacekeeper crm cluster join -y -q --token-file -{' -F' * context.force}{' --firewalld' * firewalld}"
    for position, (name, login) in enumerate(nodes.items()):
        context.info(f"adding {name}")
        # On standard input, the token is hidden from the process list.
        ran = logins.run(login, script, given=invite(address, VALID_MIN_OVER_SSH, name).encode(), timeout_s=_JOIN_S)
        if ran.code:
            remedy = f"run 'crm cluster join -c {local_node_name()}' on {', '.join(list(nodes)[position:])}"
            details = tuple(f"  {name}: {line}" for line in ran.err.splitlines())
            raise ProcedureError(f"the join of {name} failed: fix the cause, then {remedy}", details)
        for line in ran.err.splitlines():
            context.warning(f"{name}: {line.removeprefix('WARNING: ')}")


def configure_corosync(context: ProcedureContext, cluster: NewCluster) -> list[File]:
    """Write and return corosync.conf and its key without starting the cluster, so that the file can be edited first."""
    _check_corosync_links(context, cluster.links, cluster.transport)
    files = corosync_join.first_files(cluster.name, cluster.links, cluster.timeouts, cluster.transport)
    if not context.dry_run:
        confirm_corosync_files(context)
        with clean_exit_on_signal():
            for directory in write_corosync_files(JoinFiles(NodeDirectories.from_environment()), files):
                context.info(f"the files that were replaced are now in {directory}")
        context.info(f"wrote {config_files.CONF}: edit it if necessary, then run 'crm cluster init cluster'")
    return files


def check_corosync_conf() -> str:
    """Check that the existing corosync.conf describes a new one-node cluster, and return the cluster name in it."""
    here, path = local_node_name(), config_files.CONF
    if corosync_join.foreign_conf() is None:
        raise ProcedureError(f"{path} is not prepared for a new cluster: run 'crm cluster init corosync' first")
    root = local_corosync.read_root()
    with local_corosync.conf_errors_as_failure():
        if [node.name for node in node_list.listed(root)] != [here]:
            raise ProcedureError(
                f"the node list in {path} must contain only {here}, because other nodes are added when they join",
                ("  Run 'crm cluster init corosync' for a new file, or 'crm cluster adopt' to migrate a cluster.",),
            )
        refuse(list(file_risks(root)), can_force=False)
    if errors := config_files.validation_errors(encoded(local_corosync.read_text())):
        raise ProcedureError(f"Corosync rejects {path}: correct the file", tuple(f"  {line}" for line in errors))
    return root.get("totem.cluster_name")


def create_from_corosync_conf(context: ProcedureContext, name: str, timeouts: InitialTimeouts) -> str | None:
    """Create a cluster with the checked corosync.conf. Return this node's address, or None for a dry run."""
    if context.dry_run:
        context.info(f"the cluster '{name}' would be created from {config_files.CONF}")
        return None
    _start(context, files_for_existing_conf(timeouts), name, "corosync", is_alone=True)
    context.info(f"the cluster '{name}' runs on {local_node_name()}")
    link = MemberAdmission(NodeDirectories.from_environment()).links()[0]
    return on_device(link.address, link.device)


def _start(context: ProcedureContext, files: Sequence[File], name: str, engine: Engine, *, is_alone: bool) -> None:
    """Install the files and start this node. Only a one-node cluster can be waited for."""
    entrance = JoinFiles(NodeDirectories.from_environment())
    context.info("starting the cluster")
    with clean_exit_on_signal():
        if is_alone:
            create_cluster(context.backend, entrance, files, name, engine)
        else:
            start_node(entrance, files, engine)
    finish_node_setup(context, entrance)


def _check_corosync_links(context: ProcedureContext, links: Sequence[Interface], transport: str) -> None:
    if len(links) > LINKS_MAX or any(is_link_local(link.address) for link in links):
        raise ProcedureError(f"Corosync supports at most {LINKS_MAX} links, and no link-local addresses")
    if transport != "knet":
        if len(links) > 1:
            raise ProcedureError(f"the transport {transport} supports only one link: use knet for redundant links")
        context.warning(f"the transport {transport} neither encrypts nor authenticates Corosync's traffic: prefer knet")


@contextmanager
def _naming_unfinished(stages: Sequence[OptionalStage]) -> Iterator[None]:
    """Extend a Failure with the steps that complete the setup."""
    try:
        yield
    except Failure as error:
        steps = (f"  To finish the setup, run 'crm cluster init {each.name}' with its options." for each in stages)
        raise ProcedureError(error.text, (*error.details, "  The cluster was created.", *steps), error.rc) from None
