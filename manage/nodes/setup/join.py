"""Adds this machine to a cluster, as a member or as a remote node."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from msgspec import Struct

from cib.configuration import cluster_options
from crmd.remote_access.remote_node_certificates import is_remote_machine
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.cib_backend import BackendError
from manage.health.failover_readiness import planned
from manage.nodes.joining import remoted_control
from manage.nodes.joining.config_file_transfer import HA_CF, JoinFiles
from manage.nodes.joining.connection import InviterConnection, JoinRefused, NotTrusted, connect
from manage.nodes.joining.host_facts import other_software, remote_port_conflicts
from manage.nodes.joining.join_checks import about_name
from manage.nodes.joining.machine_setup import has_cluster
from manage.nodes.joining.messages import Finding, RemoteOffer
from manage.nodes.joining.new_node_client import JoinFindings, has_joined, join_as_member, run_join_checks
from manage.nodes.joining.remote_node_client import join_as_remote
from manage.nodes.joining.repeated_join import confirm_membership, is_used_token, remember_token
from manage.nodes.joining.setup_steps import (
    confirm_corosync_files,
    corosync_conflicts,
    finish_node_setup,
    refuse_findings,
    refuse_running,
    roll_back_interrupted_join,
)
from manage.nodes.joining.token import JoinToken
from manage.nodes.setup import firewall
from manage.nodes.setup.machine_state import SetupResult, machine_setup, report_unchanged
from manage.nodes.setup.remote_nodes import report_joined
from manage.procedures.procedure import ProcedureContext, ProcedureError, clean_exit_on_signal


class JoinOptions(Struct, frozen=True, kw_only=True):
    """The user's choices for a join."""

    networks: tuple[str, ...] = ()
    """The local interface for each link. By default, the routing table decides."""
    standby: bool = False
    firewalld: bool = False
    """Whether to open the cluster's ports."""
    if_needed: bool = False
    """Whether to succeed if this machine already belongs to the inviting cluster."""


def join_cluster(
    context: ProcedureContext, where: tuple[str, int], token: JoinToken, options: JoinOptions
) -> SetupResult:
    """Use the invitation at the address and port `where`. An interrupted join is completed or rolled back first."""
    directories, here = NodeDirectories.from_environment(), local_node_name()
    entrance, standby = JoinFiles(directories), options.standby
    if entrance.is_open and not context.dry_run and has_joined(context.backend, here):
        if options.if_needed:
            _require_membership(context, where, token)
        context.info(f"{here} has already joined")
        finish_node_setup(context, entrance)
        return SetupResult("changed")
    roll_back_interrupted_join(context, entrance)
    is_remote = is_remote_machine(directories.config)
    if options.if_needed and (is_remote or has_cluster()):
        _require_membership(context, where, token)
        runs = bool(remoted_control.running_pid(directories)) or machine_setup(context.backend).state == "running"
        return report_unchanged(context, f"{here} has already joined", is_stopped=not runs)
    if not is_remote:
        refuse_running(context)
    nothing = f"{here} has not joined, and nothing was changed"
    refuse_findings(context, [*about_name(here), *other_software(but_corosync=True)], nothing)
    if options.firewalld:
        firewall.open_ports(context)
        nothing = f"{here} has not joined"
    else:
        firewall.warn_if_closed(context)
    with _connected(where, token, nothing) as inviting:
        context.info("comparing this machine with the cluster nodes and testing the network")
        examined = run_join_checks(inviting, token, context.info, options.networks)
        welcome, offer = examined.welcome, examined.welcome.remote
        found = [*examined.findings, *_check_node_type(offer, nothing), *corosync_conflicts(welcome.engine)]
        refuse_findings(context, found, nothing)
        if context.dry_run:
            return SetupResult("changed")
        if offer is None:
            _join(context, inviting, examined, entrance, standby)
        else:
            _join_as_remote(context, inviting, offer, entrance, standby)
    remember_token(directories, token)
    finish_node_setup(context, entrance)
    if offer is not None:
        report_joined(context, offer, welcome.cluster or "the cluster")
        if welcome.services:
            context.info("to list the files that this node lacks, run 'crm cluster health' on a cluster node")
    else:
        _warn_about_ignored_quorum(context)
        for text in planned.risks_on_node(context.backend, here):
            context.warning(text)
    if standby:
        name = offer.node if offer else here
        context.info(f"{name} is in standby: run 'crm node online {name}' on a cluster node to let it run resources")
    return SetupResult("changed")


def _warn_about_ignored_quorum(context: ProcedureContext) -> None:
    """Warn about `no-quorum-policy=ignore`, which crmsh would delete at a join."""
    with suppress(BackendError):
        if cluster_options(context.backend.parsed()).values.get("no-quorum-policy") == "ignore":
            context.warning(
                "no-quorum-policy=ignore lets every network partition run resources, and two nodes do not need it: "
                "run 'crm_attribute --name no-quorum-policy --delete'"
            )


def _require_membership(context: ProcedureContext, where: tuple[str, int], token: JoinToken) -> None:
    """Raise ProcedureError unless this machine already belongs to the cluster that issued the join token."""
    directories, setup = NodeDirectories.from_environment(), machine_setup(context.backend)
    if is_used_token(directories, token) and (setup.state == "remote" or setup.node in setup.nodes):
        return
    if context.dry_run:
        raise ProcedureError(
            "--dry-run: cannot check that this node belongs to the inviting cluster, because the check "
            "would use up the token"
        )
    with _connected(where, token, f"cannot confirm that {setup.node} belongs to the inviting cluster") as inviting:
        confirm_membership(inviting, token, directories)
    remember_token(directories, token)


@contextmanager
def _connected(where: tuple[str, int], token: JoinToken, nothing: str) -> Iterator[InviterConnection]:
    """Connect to the node that issued the join token, for the duration of a `with` block.

    Connection and protocol errors are raised as ProcedureError. The argument `nothing` is the prefix for the error
    message.
    """
    try:
        with clean_exit_on_signal(), connect(*where, token) as inviting:
            yield inviting
    except JoinRefused as error:
        raise ProcedureError(f"{nothing}: {error}") from None
    except NotTrusted as error:
        raise ProcedureError(
            f"{error}: check the address and token against the output of 'crm cluster add'. Nothing was sent"
        ) from None
    except ConnectionRefusedError:
        text = f"there is no open invitation at {where[0]}, port {where[1]}: the token was already used or has expired"
        raise ProcedureError(
            f"{nothing}: {text}", ("  run 'crm cluster add' on a cluster node to get a new token",)
        ) from None
    except (OSError, ValueError) as error:
        more = f"  check that this is a node's address and that its firewall allows TCP port {where[1]}"
        raise ProcedureError(f"{nothing}: {where[0]} does not respond ({error})", (more,)) from None


def _check_node_type(offer: RemoteOffer | None, nothing: str) -> list[Finding]:
    """Check that the invitation is for this machine's node type (cluster node or remote node), and raise ProcedureError
    if not.

    For a remote node, return any other problems that prevent the join.
    """
    directories = NodeDirectories.from_environment()
    if offer is None:
        if is_remote_machine(directories.config):
            raise ProcedureError(
                f"{nothing}: this machine is a remote node, but the token is for a full cluster member. "
                "Run 'crm cluster leave' first"
            )
        return []
    if has_cluster():
        way_out = (
            f"run 'crm cluster leave' first, or remove {directories.config / HA_CF} if that cluster no longer exists"
        )
        raise ProcedureError(
            f"{nothing}: this machine is a member of a cluster, but the token is for a remote node: {way_out}"
        )
    return [] if remoted_control.running_pid(directories) else list(remote_port_conflicts(offer.port))


def _join_as_remote(
    context: ProcedureContext, inviting: InviterConnection, offer: RemoteOffer, entrance: JoinFiles, standby: bool
) -> None:
    text = (
        "this machine is already a remote node. Installing the new certificate stops the remote node and "
        "moves its resources away"
    )
    is_running = bool(remoted_control.running_pid(NodeDirectories.from_environment()))
    if is_running and not context.approves(f"T{text[1:]}. Continue?"):
        raise ProcedureError(f"{text}. Nothing was changed: confirm at the prompt, or use -y")
    join_as_remote(inviting, offer, entrance, context.info, standby)


def _join(
    context: ProcedureContext, inviting: InviterConnection, examined: JoinFindings, entrance: JoinFiles, standby: bool
) -> None:
    welcome, here = examined.welcome, local_node_name()
    if welcome.replaceable:
        text = f"the cluster already has an offline node named {here}"
        question = f"{text}. Is that node permanently powered off, and should this machine replace it?"
        if not context.approves(question):
            raise ProcedureError(
                f"{text}: nothing was changed. If that node is permanently powered off, confirm at the prompt or use -y"
            )
    text = "This machine already has cluster files. Move them aside and join this cluster?"
    if has_cluster() and not context.approves(text):
        raise ProcedureError(
            "this machine already has cluster files: confirm at the prompt or use -y to move them aside"
        )
    if welcome.engine == "corosync":
        confirm_corosync_files(context)
    join_as_member(
        inviting, examined, entrance, context.info, replaces=welcome.replaceable, force=context.force, standby=standby
    )
    members = ", ".join(member.name for member in welcome.members)
    context.info(f"{here} is a member of {welcome.cluster or 'the cluster'}, with {members}")
    if len(welcome.members) == 1 and not welcome.sbd:
        context.info(
            "if the two nodes lose contact, the node that runs more resources fences the other one first. "
            "You do not need to configure a fencing delay"
        )
