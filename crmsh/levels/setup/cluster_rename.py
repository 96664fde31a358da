"""`crm cluster rename`: change the cluster's name in the CIB and in corosync.conf."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.setup.cluster_lock import locked
from heartbeat.config.corosync_conf import with_value
from host.corosync import local_corosync, node_list
from host.corosync.config_rollout import NAME_PATH, Rollout
from manage.actions.edit_configuration import set_property
from manage.common.tool_error import Failure
from manage.configuration.resources_needing_corosync import corosync_dependent_service


def rename(session: ShellSession, arguments: list[str]) -> None:
    """Set the cluster-name property and, if that is safe, Corosync's cluster name."""
    (name,) = arguments
    set_property(session.backend, "cluster-name", name, session.force)
    session.info(f"the cluster is now named {name}")
    if name and session.backend.live and local_corosync.is_engine():
        try:
            with locked(session, "rename"):
                _rename_in_corosync(session, node_list.ring_name(name))
        except Failure as error:  # The property is set, which is all that the exit status promises.
            session.warning("\n".join((f"cannot update {NAME_PATH} in corosync.conf: {error.text}", *error.details)))


def _rename_in_corosync(session: ShellSession, name: str) -> None:
    rollout = Rollout(session.backend.client())
    old = rollout.root.get(NAME_PATH)
    if old == name:
        return
    if reason := _obstacle(session, rollout):
        session.warning(f"corosync.conf keeps the name '{old}', because {reason}")
        return
    rollout.change_at_restart(lambda text: with_value(text, NAME_PATH, name), trial=session.dry_run)
    session.warning(
        f"Corosync {'would use' if session.dry_run else 'uses'} the name '{name}' after a restart of all nodes. "
        "To keep the services running, use 'crm maintenance on', 'crm cluster restart --all' and 'crm maintenance off'"
    )


def _obstacle(session: ShellSession, rollout: Rollout) -> str:
    """Return the reason why Corosync's cluster name must not change, or an empty string."""
    for primitive in session.read_cib().iter("primitive"):
        if service := corosync_dependent_service(primitive):
            return f"{primitive.get('id')} uses {service}, and shared storage records the cluster's name"
    if rollout.root.below("quorum.device"):
        return "the quorum device knows the cluster by that name: remove the device, rename again and add the device"
    if rollout.root.get("totem.transport") == "udp":
        return "the transport udp can derive its multicast address from the name: stop all nodes and edit the file"
    if rollout.off:
        return f"not all nodes are online: start {', '.join(rollout.off)} and repeat the command"
    return ""
