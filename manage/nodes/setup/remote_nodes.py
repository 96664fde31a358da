"""Completes the join of a remote node, and removes remote nodes."""

from __future__ import annotations

from contextlib import suppress
from functools import partial

from cib.configuration import remote_nodes
from cib.tree.xml import children, descendants
from cib.typed_views.status_view import remote_state
from crmd.client import ClientError
from ipc.files.node_directories import NodeDirectories
from ipc.system.waiting import wait_for
from manage.cib_backend import BackendError, read_cib
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.delete_objects import remove_object
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.attributes_and_standby import delete_node_status, remove_node
from manage.nodes.joining.messages import RemoteOffer
from manage.nodes.joining.node_removal import deconfigure_remote
from manage.procedures.procedure import ProcedureContext, ProcedureError, require_approval, settle
from manage.procedures.temporary_stops import stop_temporarily
from manage.resources.operations.resource_parameters import find_resource
from manage.state.status.queries import active_nodes

CONNECTED_S = 20.0
_OF_GUESTS = ("remote-node", "remote-addr", "remote-port", "remote-connect-timeout", "remote-allow-migrate")


def report_joined(context: ProcedureContext, offer: RemoteOffer, cluster: str) -> None:
    """Wait briefly for the cluster to connect to this new remote node, and report the result."""
    if not offer.is_connected:
        setting = f"meta remote-node={offer.node} remote-addr=ADDRESS"
        context.info(
            f"this machine becomes the guest node {offer.node} of {cluster} when you add '{setting}' to "
            "the resource that runs this virtual machine"
        )
        return

    def is_connected() -> bool:
        with suppress(BackendError, ClientError):
            state = remote_state(context.backend.parsed(), offer.node)
            return state is not None and bool(state.in_ccm)
        return False

    if wait_for(is_connected, CONNECTED_S, 0.2):
        context.info(f"this machine is the remote node {offer.node} of {cluster}")
        return
    context.warning(
        f"this machine is registered in {cluster} as {offer.node}, but is not connected yet: run 'crm "
        "status' on a cluster node for the reason"
    )


def leave_as_remote(context: ProcedureContext) -> None:
    """Stop this remote node and remove its certificate. A remote node cannot remove itself from the CIB."""
    require_approval(context, "Move all resources off this remote node and remove its certificate permanently?")
    deconfigure_remote(NodeDirectories.from_environment())
    context.info(
        "this machine has left the cluster; if it is still listed, run 'crm cluster remove NODE' on a cluster node"
    )


def remove_remote_node(context: ProcedureContext, name: str) -> None:
    """Remove a remote node that runs no resources from the CIB's configuration and status.

    The cluster then no longer accepts the node's certificate.
    """
    known = remote_nodes(context.backend.parsed()).get(name)
    if known is not None and not known.launcher and context.backend.live and not context.dry_run:
        # Stop the connection while it is still configured, so that the node disconnects cleanly and is not fenced.
        edit(context.backend, partial(stop_temporarily, name=name, procedure="remove"), context.force)
        settle(context)
        if not context.force and (holders := active_nodes(read_cib(context.backend), name)):
            text = f"the connection resource of {name} did not stop on {holders[0]}: run 'crm status' for the reason"
            raise ProcedureError(f"{text}, or use -F to remove the node anyway")
    if known is not None:
        edit(context.backend, partial(_disconnect, name=name, launcher=known.launcher), context.force)
        if context.backend.live and not context.dry_run:
            settle(context)
    if context.backend.live and not context.dry_run:
        # Members in standby or offline keep the connection's history. The scheduler would infer a node from that
        # history, and fence the node once it has no status.
        context.backend.client().cleanup(name, refresh=True, abandon=True)
    delete_node_status(context.backend, name, name)
    # Remove the entry last, because a repeated command finds the node by it.
    edit(context.backend, partial(_remove_entry, name=name), context.force)
    if not context.dry_run:
        context.info(
            f"{name} was removed and its certificate is no longer valid; run 'crm cluster leave' on that machine"
        )


def _disconnect(copy: WorkingCopy, name: str, launcher: str) -> None:
    """Remove a remote node's connection resource from the configuration.

    For a guest node, `launcher` is the resource that runs the guest, such as a virtual machine. It keeps running, and
    only the attributes that make it a guest node are removed.
    """
    if not launcher:
        remove_object(copy, find_resource(copy, name), force=True)
        return
    for pair in list(descendants(find_resource(copy, launcher))):
        parent = pair.getparent()
        if pair.get("name") in _OF_GUESTS and parent is not None and parent.tag == "meta_attributes":
            copy.document.remove(pair)
            if not children(parent):
                copy.document.remove(parent)


def _remove_entry(copy: WorkingCopy, name: str) -> None:
    if copy.find_node(name) is not None:
        remove_node(copy, name)
