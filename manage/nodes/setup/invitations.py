"""Prepares the cluster for the invitation of a new node."""

from __future__ import annotations

from cib.configuration import nodes
from crmd.remote_access.certificate_fetch import is_in_use
from crmd.remote_access.remote_node_certificates import CERTIFICATE_ATTRIBUTE, DIRECTORY, MEMBER
from heartbeat.ip_addresses import on_device
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.nodes.joining import ca_distribution
from manage.nodes.joining.invitation import Kind
from manage.nodes.joining.invitation_control import VALID_MIN_OVER_SSH
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.nodes.joining.member_admission import MemberAdmission
from manage.nodes.joining.remote_node_admission import check_remote_name, require_joined_members
from manage.nodes.joining.setup_steps import (
    refuse_findings,
)
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins
from manage.procedures.procedure import ProcedureContext, ProcedureError


def prepare(context: ProcedureContext, name: str = "", kind: Kind = "member") -> str:
    """Check that this node can invite a machine, and return the address to which that machine must connect."""
    reject_on_remote_node("add")
    context.backend.client()  # fail early if the cluster is not running
    links = MemberAdmission(NodeDirectories.from_environment()).links()
    if not links:
        raise ProcedureError("no cluster link is up on this node: check with 'heartbeat status'")
    if kind != "member":
        _prepare_for_remote(context, name, kind)
    return on_device(links[0].address, links[0].device)


def fetch(logins: SshLogins, login: Login) -> str:
    """Create an invitation for this machine on a cluster node, over ssh, and return the join command."""
    script = f'pacekeeper crm cluster add "$1" --valid {VALID_MIN_OVER_SSH}'
    return logins.output(login, "create an invitation", script, local_node_name()).strip()


def _prepare_for_remote(context: ProcedureContext, name: str, kind: Kind) -> None:
    """Copy the TLS certificates for connecting to remote nodes to all cluster members.

    Any member may later run a remote node's connection resource.
    """
    require_joined_members(context.backend)
    document, members = context.backend.parsed(), context.backend.client().state().members
    check_remote_name(document, name, guest=kind == "guest")
    config = NodeDirectories.from_environment().config
    found = ca_distribution.distribute_ca(config, members, in_use=is_in_use(document))
    refuse_findings(context, found, f"{name} was not invited, because some members would be unable to connect to it")
    if found:  # forced despite problems: the certificate authority may be lost
        ca_distribution.distribute_ca(config, members, in_use=(config / DIRECTORY / MEMBER).exists())
    if any(node.uname == name and CERTIFICATE_ATTRIBUTE in node.attributes for node in nodes(document)):
        context.info(
            f"{name} already has a certificate, which stays valid until a machine uses the new token to join "
            "under that name"
        )
