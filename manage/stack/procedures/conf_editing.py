"""Checks a manual change of corosync.conf before it is written, copied or reloaded."""

from __future__ import annotations

from contextlib import suppress

from heartbeat.config.corosync_conf import BadConf, encoded, parse
from heartbeat.corosync import config_files
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import (
    run_everywhere,
)
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
)
from manage.stack.corosync import local_corosync, node_list
from manage.stack.corosync.config_change_risks import Risk, file_risks
from manage.stack.corosync.config_rollout import Rollout, refuse


def with_node(text: str, name: str, addresses: list[str]) -> str:
    """Return corosync.conf with a node added on the existing links. Raises BadConf."""
    nodes = node_list.listed(parse(text))
    links = list(nodes[0].addresses) if nodes and len(nodes[0].addresses) == len(addresses) else range(8)
    return node_list.with_next_version(node_list.with_node(text, name, dict(zip(links, addresses, strict=False))))


def without_node(text: str, word: str) -> str:
    """Return corosync.conf without the node that has this name or address. Raises BadConf."""
    root = parse(text)
    names = [node.name for node in node_list.listed(root)]
    holder = node_list.holder_of(root, word)
    if holder is None and word not in names:
        raise BadConf(f"no node has the address or name '{word}'; known nodes: {', '.join(names) or 'none'}")
    return node_list.with_next_version(node_list.without_node(text, word if holder is None else holder[0].name))


def write(context: ProcedureContext, before: str, after: str) -> None:
    """Validate and write corosync.conf.

    Reject a file that Corosync cannot start with, unless the old file had the same errors.
    """
    with local_corosync.conf_errors_as_failure():
        parse(after)
    if said := config_files.validation_errors(encoded(after)):
        if not context.force and said != config_files.validation_errors(encoded(before)):
            text = "Corosync would reject the file, so nothing was changed ('crm -F' writes it anyway)"
            raise ProcedureError(text, tuple(f"  {line}" for line in said), exit_codes.CONFIG)
        context.warning(f"Corosync will reject this file: {'; '.join(said)}")
    if not context.force:
        _refuse_new_risks(context, before, after)
    if not context.dry_run:
        local_corosync.write_text(after)


def check_push(context: ProcedureContext) -> None:
    """Raise Failure if this node's corosync.conf must not be copied to other nodes."""
    local_corosync.read_root()
    if not context.force:
        _refuse_own_file(_running_cluster(context))


def fetch(node: str) -> str:
    """Return another node's corosync.conf. Raises Failure."""
    return run_everywhere([node], ["cat", str(local_corosync.conf_path())], "cannot read corosync.conf")[node]


def reload(context: ProcedureContext) -> None:
    """Reload corosync.conf on all nodes."""
    if not context.force:
        _check_reload(context)
    if not context.dry_run:
        local_corosync.reload()
        context.info("Corosync has reloaded its configuration on all nodes")


def _check_reload(context: ProcedureContext) -> None:
    """Reject an unsafe reload of corosync.conf.

    The checks that compare nodes are skipped if the cluster is unreachable.
    """
    rollout = _running_cluster(context)
    _refuse_own_file(rollout)
    if rollout is None:
        return
    if rollout.with_different_conf:
        text = f"corosync.conf differs on {', '.join(rollout.with_different_conf)}: run 'crm corosync push' first"
        raise ProcedureError(f"{text} ('crm -F' reloads anyway)")
    rollout.refuse_other_encryption()


def _refuse_new_risks(context: ProcedureContext, before: str, after: str) -> None:
    """Reject a change to corosync.conf that introduces an unsafe setting.

    Existing problems are allowed, so that the file can be repaired one value at a time.
    """
    cluster, known = _running_cluster(context), []
    with suppress(Failure):
        known = _risks(cluster, before)
    refuse([risk for risk in _risks(cluster, after) if risk not in known], can_force=True)


def _risks(cluster: Rollout | None, text: str) -> list[Risk]:
    with local_corosync.conf_errors_as_failure():
        root = parse(text)
        return [*file_risks(root), *(cluster.risks(root) if cluster else ())]


def _running_cluster(context: ProcedureContext) -> Rollout | None:
    """Return the object that rolls out corosync.conf changes, or None if Pacekeeper is not running here or
    has no DC.
    """
    try:
        return Rollout(context.backend.client()) if local_corosync.is_engine() else None
    except Failure:
        return None


def _refuse_own_file(cluster: Rollout | None) -> None:
    """Reject this node's corosync.conf if it is invalid or unsafe, before it takes effect on other nodes.

    It may have been edited by hand.
    """
    text = local_corosync.read_text()
    errors = [
        Risk("startup", f"Corosync would not start: {line}") for line in config_files.validation_errors(encoded(text))
    ]
    refuse(errors or _risks(cluster, text), can_force=True)
