"""Locks out the removed nodes that were unreachable, and therefore still have the cluster key."""

from __future__ import annotations

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options, voters
from crmd.client import ClientError
from heartbeat.config.corosync_conf import BadConf, parse
from heartbeat.config.ha_cf import HaConfig, read_ha_cf
from heartbeat.corosync import config_files
from heartbeat.corosync.quorum_settings import read_quorum
from host.corosync import local_corosync
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.key_rotation import rotate_key
from manage.actions.procedure import ProcedureContext, ProcedureError


def lock_out(context: ProcedureContext, names: list[str]) -> None:
    """Rotate the cluster key so that removed nodes cannot rejoin. If that is unsafe or fails, report what to do."""
    if not names or not context.backend.live:
        return
    removed = ", ".join(names)
    try:
        if not (obstacle := _obstacle(context, len(names))):
            rotate_key(context.backend.client(), lambda _: None)
            context.info(f"the cluster key was rotated, so {removed} cannot rejoin")
            return
    except ClientError as error:
        obstacle = "; ".join((error.text, *error.details))
    context.warning(
        f"the cluster key on {removed} is still valid, and was not rotated: {obstacle}. Before you power on {removed}, "
        "delete ha.cf and authkeys from the disk. Then run 'crm cluster rotate-key'"
    )


def refuse_second_cluster(context: ProcedureContext, names: list[str]) -> None:
    """Raise ProcedureError if unreachable nodes could run the resources on their own after their removal."""
    if names and context.backend.live and _could_run_alone(context, len(names), len(voters(context.backend.parsed()))):
        removed = ", ".join(names)
        raise ProcedureError(
            f"{removed} cannot be reached, and could start the resources a second time after a boot with the old "
            "configuration: nothing was removed. Erase or disconnect the disk, and repeat the command with 'crm -F'"
        )


def _obstacle(context: ProcedureContext, removed: int) -> str:
    """Return why the key must not be rotated now, or an empty string.

    A removed node that rejoins learns that it has no vote. With the old key it stays alone, so it must lack quorum.
    """
    if local_corosync.is_engine():
        return "the cluster runs on Corosync"
    if (config := _local_config()) is None:
        return "ha.cf has errors"
    if config.arbiter is not None:
        return "the arbiter would lose its vote"
    if _could_run_alone(context, removed, len(voters(context.backend.parsed())) + removed):
        return "a removed node that cannot reach the cluster could start the resources"
    if offline := context.backend.client().change_files(None, trial=True).off:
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
