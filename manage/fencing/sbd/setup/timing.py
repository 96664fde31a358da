"""Keeps the SBD delays up to date in a cluster that `crm cluster init -s` or the `sbd` wizard has set up."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from cib.configuration import voters
from cib.document import Document
from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.corosync.timeouts import read_timeouts
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.fencing.sbd.inspection import disks_and_daemons, sbd_delays
from manage.fencing.sbd.inspection.sbd_fence_devices import sbd_devices
from manage.installation.system import sbd_unit
from manage.nodes.file_transfer.editing_node_files import change_everywhere
from manage.nodes.remote_execution.run_on_nodes import (
    known_nodes,
    put_file,
    require_success,
    run_everywhere,
    systemctl,
)
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    exclusive,
)
from manage.stack.corosync import local_corosync
from stonith.sbd import (
    SETTINGS,
    START_DELAY,
    TIMING,
    has_automatic_timing,
    read_settings,
    start_delay_of,
    with_settings,
)
from stonith.timeline import Layout

FIX = "run 'crm cluster health sbd --fix'"


def read_layout(document: Document) -> Layout:
    """Return the layout that this node's ha.cf or corosync.conf describes. Raises Failure."""
    is_pair = len(voters(document)) == 2
    if local_corosync.is_engine():
        with local_corosync.conf_errors_as_failure():
            timeouts = read_timeouts(local_corosync.read_root())
        has_race = is_pair and not timeouts.device_ms
        return Layout(
            timeouts.deadtime_ms, has_race, timeouts.device_ms, timeouts.acknowledgement_age_ms, on_corosync=True
        )
    config = read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", local_node_name()).config
    if config is None:
        raise Failure(exit_codes.ERROR, "cannot read the deadtime from ha.cf: run 'heartbeat check'")
    # A pair with an arbiter also races once both nodes have dropped the arbiter.
    return Layout(config.deadtime, is_pair, acknowledgement_age_ms=config.keepalive)


def _layout(context: ProcedureContext) -> Layout:
    return read_layout(context.backend.parsed())


def _is_automatic(context: ProcedureContext, daemons: list[disks_and_daemons.SbdDaemon]) -> bool:
    return any(has_automatic_timing(each.settings) for each in daemons) and bool(
        sbd_devices(read_copy(context.backend))
    )


def _described(value: str) -> str:
    return f"set to {value}" if value else "removed"


def shorten_delays(context: ProcedureContext, daemons: list[disks_and_daemons.SbdDaemon]) -> None:
    """Replace the fencing delays of version 1.0.0 if the timing is automatic. Call `update` afterwards."""
    if _is_automatic(context, daemons):
        shorten = partial(sbd_delays.shorten_race_delays, layout=_layout(context))
        for name, value in edit(context.backend, shorten).items():
            context.info(f"{name} was {_described(value)}")


def shorten_timeout(context: ProcedureContext, daemons: list[disks_and_daemons.SbdDaemon], msgwait_s: int) -> None:
    """Reduce a fencing timeout that is longer than necessary, if the timing is automatic."""
    if msgwait_s and _is_automatic(context, daemons):
        shorten = partial(sbd_delays.shorten_timeout, layout=_layout(context), msgwait_s=msgwait_s)
        for name, value in edit(context.backend, shorten).items():
            context.info(f"{name} was {_described(value)}")


def excessive_settings(
    context: ProcedureContext, daemons: list[disks_and_daemons.SbdDaemon], msgwait_s: int
) -> Iterator[str]:
    """Describe the automatic settings that are longer than necessary. The administrator may have chosen them."""
    if not (msgwait_s and _is_automatic(context, daemons)):
        return
    copy, layout = read_copy(context.backend), _layout(context)
    wanted_s = sbd_delays.start_delay_s(copy, layout, msgwait_s)
    late = [each for each in daemons if start_delay_of(each.settings, msgwait_s) > wanted_s]
    for name in _start_delay_change(late, wanted_s):
        yield f"{name} is longer than the recommended {wanted_s} s, which delays each boot: {FIX}"
    for name, value in sbd_delays.shorten_timeout(copy, layout, msgwait_s).items():
        yield f"{name} is longer than the recommended {value}, which delays a retry: {FIX}"


def _start_delay_change(daemons: list[disks_and_daemons.SbdDaemon], delay_s: int) -> dict[str, str]:
    nodes = [each.node for each in daemons if not each.problem and each.settings.get(START_DELAY) != str(delay_s)]
    return {f"{START_DELAY} on {', '.join(nodes)}": str(delay_s)} if nodes else {}


def update(context: ProcedureContext, previous_msgwait_s: int = 0) -> None:
    """Recalculate the delays if the timing is automatic. The caller must hold the cluster lock. Raises Failure."""
    daemons = disks_and_daemons.query_sbd_daemons(known_nodes(context.backend))
    if not _is_automatic(context, daemons):
        return
    nodes, layout = [each.node for each in daemons if not each.problem], _layout(context)
    disks = disks_and_daemons.configured_disks(daemons)
    headers = disks_and_daemons.read_timeouts(disks_and_daemons.reader_of(nodes), disks)
    msgwait_s = disks_and_daemons.longest_wait(headers)
    if not msgwait_s:
        raise ProcedureError("cannot read msgwait from any SBD disk: run 'crm sbd status'")
    changes = edit(context.backend, lambda copy: sbd_delays.adjust(copy, layout, msgwait_s, previous_msgwait_s))
    delay_s = sbd_delays.start_delay_s(read_copy(context.backend), layout, msgwait_s)
    _write_start_delay(nodes, delay_s)
    for name, value in (changes | _start_delay_change(daemons, delay_s)).items():
        context.info(f"{name} was {_described(value)}")
    if missed := [each.node for each in daemons if each.problem]:
        context.warning(f"{START_DELAY} was not updated on {', '.join(missed)}: when all nodes are online, {FIX}")


def _write_start_delay(nodes: list[str], delay_s: int) -> None:
    # Extend the unit's timeout first. Otherwise the node could fail to start.
    path = str(sbd_unit.START_DELAY_DROP_IN)
    require_success(f"cannot write {path}", put_file(nodes, path, sbd_unit.start_delay_text(delay_s).encode(), 0o644))
    systemctl(nodes, "daemon-reload")
    _write_settings(nodes, {START_DELAY: str(delay_s)})


def _write_settings(nodes: list[str], values: dict[str, str]) -> None:
    change_everywhere(nodes, SETTINGS, partial(with_settings, values=values))


def enable_automatic_delays(context: ProcedureContext, daemons: list[disks_and_daemons.SbdDaemon]) -> None:
    """Make the timing automatic, unless the administrator has turned that off. Raises Failure."""
    if all(has_automatic_timing(each.settings) for each in daemons if each.settings.get(TIMING)):
        _write_settings([each.node for each in daemons], {TIMING: "auto"})
        update(context)


def enable_for_new_device(context: ProcedureContext) -> None:
    """Make the timing automatic after a wizard has created the fence device, unless a node has its own start delay."""
    try:
        with exclusive(context, "the update of the SBD delays"):
            daemons = disks_and_daemons.query_sbd_daemons(known_nodes(context.backend))
            if all(each.disks and not start_delay_of(each.settings, msgwait_s=1) for each in daemons):
                enable_automatic_delays(context, daemons)
    except Failure as error:  # The wizard itself has succeeded.
        context.warning(f"the SBD start delay was not set ({error.text}): run 'crm cluster health'")


def remove_automatic_delays(context: ProcedureContext, nodes: list[str]) -> None:
    """Remove the automatic delays before SBD is purged. Raises Failure."""
    daemons = disks_and_daemons.query_sbd_daemons(nodes)
    if automatic := [each.node for each in daemons if has_automatic_timing(each.settings)]:
        edit(context.backend, sbd_delays.remove_race_delays, context.force)
        for name in edit(context.backend, sbd_delays.remove_timeout, context.force):
            context.info(f"{name} was removed")
        _write_settings(automatic, {TIMING: "", START_DELAY: "no"})
        run_everywhere(
            automatic, ["rm", "-f", str(sbd_unit.START_DELAY_DROP_IN)], "cannot remove the start delay of sbd"
        )


@contextmanager
def updating_delays(context: ProcedureContext) -> Iterator[None]:
    """Recalculate the delays after a `with` block that has changed the cluster's layout."""
    before = _automatic_layout(context)
    yield
    if not context.dry_run and _automatic_layout(context) not in (None, before):
        try:
            with exclusive(context, "the update of the SBD delays"):
                update(context)
        except Failure as error:  # The command itself has succeeded.
            context.warning(f"the SBD delays were not updated ({error.text}): {FIX}")


def _automatic_layout(context: ProcedureContext) -> Layout | None:
    """Return the layout if this machine is a running node with automatic timing."""
    try:
        settings = read_settings(Path(SETTINGS).read_text("utf-8", "replace"))
        return _layout(context) if has_automatic_timing(settings) and context.backend.live else None
    except OSError, Failure:
        return None
