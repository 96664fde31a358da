"""Locks out the removed nodes that were unreachable, and therefore still have the cluster key."""

from __future__ import annotations

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options, voters
from crmd.client import ClientError
from heartbeat.config.ha_cf import read_ha_cf
from host.corosync import local_corosync
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.key_rotation import rotate_key
from manage.actions.procedure import ProcedureContext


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


def _obstacle(context: ProcedureContext, removed: int) -> str:
    """Return why the key must not be rotated now, or an empty string.

    A removed node that rejoins learns that it has no vote. With the old key it stays alone, so it must lack quorum.
    """
    if local_corosync.is_engine():
        return "the cluster runs on Corosync"
    config = read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", local_node_name()).config
    if config is None:
        return "ha.cf has errors"
    if config.arbiter is not None:
        return "the arbiter would lose its vote"
    document = context.backend.parsed()
    remaining = len(voters(document))
    lacks_quorum = config.wait_for_all if removed == remaining == 1 else removed <= remaining
    if not lacks_quorum or EffectiveOptions(cluster_options(document).values).word("no-quorum-policy") == "ignore":
        return "a removed node that cannot reach the cluster could start the resources"
    if offline := context.backend.client().change_files(None, trial=True).off:
        return f"the offline nodes could not rejoin ({', '.join(offline)})"
    return ""
