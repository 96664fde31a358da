"""Locks out the removed nodes that were unreachable, and therefore still have the cluster key."""

from __future__ import annotations

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options, voters
from heartbeat.config.corosync_conf import BadConf, parse
from heartbeat.config.ha_cf import HaConfig, read_ha_cf
from heartbeat.corosync import config_files
from heartbeat.corosync.quorum_settings import read_quorum
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.procedures.procedure import ProcedureContext, ProcedureError
from manage.stack.corosync import local_corosync
from manage.stack.procedures.key_rotation import rotate_keys


def lock_out(context: ProcedureContext, names: list[str]) -> None:
    """Rotate the cluster key so that removed nodes cannot rejoin. If that is unsafe or fails, report what to do."""
    if not names or not context.backend.live:
        return
    removed = ", ".join(names)
    try:
        if _could_run_alone(context, len(names), len(voters(context.backend.parsed())) + len(names)):
            # A removed node that rejoins learns that it has no vote. With an outdated key, it would stay alone.
            obstacle = "a removed node that cannot reach the cluster could start the resources"
        elif not (obstacle := _rotation_obstacle(context, names)):
            rotate_keys(context)
            context.info(f"the cluster key was rotated, so {removed} cannot rejoin")
            return
    except Failure as error:
        obstacle = "; ".join((error.text, *error.details))
    context.warning(
        f"the cluster key on {removed} is still valid, and was not rotated: {obstacle}. Before you power on {removed}, "
        "delete ha.cf and authkeys from the disk. Then run 'crm cluster rotate-key'"
    )


def require_lock_out(context: ProcedureContext, names: list[str]) -> None:
    """Raise ProcedureError if unreachable nodes could run resources or access the cluster after their removal."""
    if not names or not context.backend.live:
        return
    if _could_run_alone(context, len(names), len(voters(context.backend.parsed()))):
        risk = "could start the resources a second time after a boot with the old configuration"
    elif obstacle := _rotation_obstacle(context, names):
        risk = f"would keep a valid cluster key, which cannot be rotated because {obstacle}"
    else:
        return
    raise ProcedureError(
        f"{', '.join(names)} cannot be reached, and {risk}: nothing was removed. "
        "Erase or disconnect the disk, and repeat the command with 'crm -F'"
    )


def _rotation_obstacle(context: ProcedureContext, removed: list[str]) -> str:
    """Return why a new key would not reach all the remaining machines, or an empty string."""
    if not local_corosync.is_engine():
        if (config := _local_config()) is None:
            return "ha.cf has errors"
        if config.arbiter is not None:
            return "the arbiter would lose its vote"
    members = context.backend.client().state().members
    if offline := sorted(set(voters(context.backend.parsed())).difference(members, removed)):
        return f"the offline nodes could not rejoin ({', '.join(offline)})"
    return ""


def _could_run_alone(context: ProcedureContext, removed: int, former_size: int) -> bool:
    """Return whether removed nodes that boot with their old files could start resources without the other nodes."""
    if EffectiveOptions(cluster_options(context.backend.parsed()).values).word("no-quorum-policy") == "ignore":
        return True
    if (removed, former_size) != (1, 2):
        return 2 * removed > former_size
    if local_corosync.is_engine():
        try:
            quorum = read_quorum(parse(config_files.read_conf(config_files.CONF)))
        except OSError, BadConf:
            return True
        return quorum.two_node and not quorum.wait_for_all
    return (config := _local_config()) is None or not (config.wait_for_all or config.arbiter)


def _local_config() -> HaConfig | None:
    return read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", local_node_name()).config
