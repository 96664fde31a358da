"""Changes node addresses and Corosync's links on all members."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from msgspec import Struct

from heartbeat.config.corosync_conf import BadConf, Section
from heartbeat.corosync import service_control
from heartbeat.file_changes import MoveAddress
from ipc.tool_error import Failure
from manage.cib_backend import BackendError, read_cib
from manage.configuration.editing.resources_needing_corosync import corosync_dependent_service
from manage.nodes.remote_execution.node_addresses import has_address
from manage.procedures.cluster_lock import require_change_allowed
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    exclusive,
    runs_exclusively,
)
from manage.stack.corosync import link_settings, local_corosync, node_list
from manage.stack.corosync.config_change_risks import Risk
from manage.stack.corosync.config_rollout import Rollout, refuse
from manage.stack.corosync.link_rollout import LinkRollout
from manage.state.status.queries import active_nodes


class LinkChange(Struct, frozen=True):
    """The number of a changed link, and corosync.conf before and after the change."""

    number: int
    before: str
    after: str


def put(
    context: ProcedureContext, existing: str | None, addresses: dict[str, str], options: dict[str, str]
) -> LinkChange:
    """Update the link with the number `existing`, or add a link if that is None. Raises Failure."""
    with _changing(context, "add" if existing is None else "update") as rollout:
        root, before = rollout.root, rollout.text
        number = link_settings.free_number(root) if existing is None else _existing(root, existing)
        old = link_settings.read_links(root).get(number)
        link = link_settings.updated_link(root, number, addresses, options)
        if link == old:
            # An interrupted command may have missed the reload.
            rollout.change(lambda text: text, trial=context.dry_run)
            return LinkChange(number, before, before)
        links = LinkRollout(rollout, context.info)
        if old is None or old.addresses != link.addresses:
            _refuse_with_dlm(context)
        for node, address in addresses.items():
            _check_address(context, node, address)
        links.put(link, force=context.force, trial=context.dry_run)
        return LinkChange(number, before, link_settings.with_link(before, link))


def remove(context: ProcedureContext, existing: str) -> LinkChange:
    """Remove the link with the number `existing`. Raises Failure."""
    with _changing(context, "remove") as rollout:
        number, before = _existing(rollout.root, existing), rollout.text
        _refuse_with_dlm(context)
        LinkRollout(rollout, context.info).remove(number, trial=context.dry_run)
        return LinkChange(number, before, node_list.without_link(before, number))


@runs_exclusively("'crm cluster address'", idempotent=True)
def change_address(context: ProcedureContext, old: str, new: str) -> None:
    """Replace a node's address in the files of the cluster stack. Raises Failure or ClientError."""
    if local_corosync.is_engine():
        _change_corosync_address(context, old, new)
        return
    change, client = MoveAddress(old, new), context.backend.client()
    if any(each.taken.changes for each in client.change_files(change, trial=True).members):
        require_change_allowed()
    answer = client.change_files(change)
    if answer.problems:
        text = "the address was not changed on all members: fix the problem and run the command again"
        raise ProcedureError(text, answer.problems)
    context.info(f"all members now use {new} instead of {old}")


def _change_corosync_address(context: ProcedureContext, old: str, new: str) -> None:
    """Replace a node address in corosync.conf on all members, or only locally if this node is stopped."""
    root = local_corosync.read_root()
    with local_corosync.conf_errors_as_failure():
        holder = node_list.holder_of(root, old)
        if holder is None:
            raise BadConf(f"no node has the address {old}")
        name, link = holder[0].name, holder[1]
        own = node_list.with_next_version(node_list.with_address(local_corosync.read_text(), name, link, new))
    try:
        client = context.backend.client()
    except BackendError:
        if service_control.is_running():
            raise ProcedureError(
                "Corosync is running on this node without Pacekeeper: run 'crm cluster stop' first"
            ) from None
        if not context.dry_run:
            local_corosync.write_text(own)
            context.info(
                f"this node now uses {new} instead of {old}; run the same command on a member to update the other nodes"
            )
        return
    rollout = Rollout(client, force=context.force)
    rollout.move(name, {link: new}, trial=context.dry_run)
    if not context.dry_run:
        context.info(f"all members now use {new} instead of {old}")
        for each in rollout.off:
            context.warning(f"{each} is offline: run the same command on it before you start it")


@contextmanager
def _changing(context: ProcedureContext, command: str) -> Iterator[Rollout]:
    if (transport := local_corosync.read_root().get("totem.transport", "knet")) != "knet":
        raise ProcedureError(f"link {command} requires the knet transport, but this cluster uses {transport}")
    with exclusive(context, f"'crm corosync link {command}'", idempotent=True):
        try:
            yield Rollout(context.backend.client(), force=context.force)
        except BadConf as error:
            raise ProcedureError(error.at(local_corosync.conf_path() if error.line else f"link {command}")) from None


def _existing(root: Section, word: str) -> int:
    numbers = list(map(str, link_settings.read_links(root)))
    if word not in numbers:
        raise BadConf(f"there is no link '{word}': expected {' or '.join(numbers)}")
    return int(word)


def _check_address(context: ProcedureContext, node: str, address: str) -> None:
    try:
        if has_address(node, address):
            return
    except Failure as error:
        context.warning(error.text)  # Remote commands may be disabled. A link with a wrong address is rolled back.
        return
    raise ProcedureError(f"{address} is not configured on any interface of {node}: assign the address first")


def _refuse_with_dlm(context: ProcedureContext) -> None:
    cib = read_cib(context.backend)
    for primitive in cib.iter("primitive"):
        name, service = primitive.get("id", ""), corosync_dependent_service(primitive)
        if service and not context.force and active_nodes(cib, name):
            text = f"{service} would keep using the old addresses: first stop {name} on all nodes"
            refuse([Risk("membership", text)], can_force=True)
