"""Changes the cluster's name in the CIB and in corosync.conf."""

from __future__ import annotations

from heartbeat.config.corosync_conf import with_value
from ipc.tool_error import Failure
from manage.cib_backend import read_cib
from manage.configuration.change.edit_configuration import set_property
from manage.configuration.editing.resources_needing_corosync import corosync_dependent_service
from manage.procedures.procedure import ProcedureContext, exclusive
from manage.stack.corosync import local_corosync, node_list
from manage.stack.corosync.config_rollout import NAME_PATH, Rollout


def rename_cluster(context: ProcedureContext, name: str) -> None:
    """Set the cluster-name property and, if that is safe, Corosync's cluster name."""
    set_property(context.backend, "cluster-name", name, context.force)
    context.info(f"the cluster {'would be' if context.dry_run else 'is now'} named {name}")
    if name and context.backend.live and local_corosync.is_engine():
        try:
            with exclusive(context, "'crm cluster rename'", idempotent=True):
                _rename_in_corosync(context, node_list.ring_name(name))
        except Failure as error:  # The property is set, which is all that the exit status promises.
            context.warning("\n".join((f"cannot update {NAME_PATH} in corosync.conf: {error.text}", *error.details)))


def _rename_in_corosync(context: ProcedureContext, name: str) -> None:
    rollout = Rollout(context.backend.client())
    old = rollout.root.get(NAME_PATH)
    if old == name:
        return
    if reason := _obstacle(context, rollout):
        context.warning(f"corosync.conf keeps the name '{old}', because {reason}")
        return
    rollout.change_at_restart(lambda text: with_value(text, NAME_PATH, name), trial=context.dry_run)
    context.warning(
        f"Corosync {'would use' if context.dry_run else 'uses'} the name '{name}' after a restart of all nodes. "
        "To keep the services running, use 'crm maintenance on', 'crm cluster restart --all' and 'crm maintenance off'"
    )


def _obstacle(context: ProcedureContext, rollout: Rollout) -> str:
    """Return the reason why Corosync's cluster name must not change, or an empty string."""
    for primitive in read_cib(context.backend).iter("primitive"):
        if service := corosync_dependent_service(primitive):
            return f"{primitive.get('id')} uses {service}, and shared storage records the cluster's name"
    if rollout.root.below("quorum.device"):
        return "the quorum device knows the cluster by that name: remove the device, rename again and add the device"
    if rollout.root.get("totem.transport") == "udp":
        return "the transport udp can derive its multicast address from the name: stop all nodes and edit the file"
    if rollout.off:
        return f"not all nodes are online: start {', '.join(rollout.off)} and repeat the command"
    return ""
