"""Predicts the effects of an action by applying it to a copy of the CIB and running the scheduler."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import cluster_options, fencing_devices
from cib.document import Document
from cib.values.attribute_names import base_name
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.commit import touched_names
from manage.configuration.running_resource_removal import not_configured, predict_removal
from manage.configuration.sections import primitives
from manage.configuration.show import text_of
from manage.configuration.working_copy import WorkingCopy
from manage.frontend.actions.catalogue import command_of, danger_warning, title_of
from manage.frontend.actions.definitions import ActionDefinition, Order, simulate_action
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.actions.memory_check import require_memory
from manage.frontend.actions.move_destinations import MOVES
from manage.frontend.actions.node_actions import FENCING_ACTIONS
from manage.frontend.cluster_snapshot import Snapshot
from manage.simulation.editable_status import StatusCopy
from manage.simulation.transition_steps import PlannedStep
from manage.simulation.unfenceable_nodes import out_of_reach
from manage.status.failover_readiness import start_risks
from manage.text_diff import differences
from pengine.gc_pause import paused_gc

NAMELESS = "cluster"
"""The confirmation text for a cluster that has no name."""


class Preview(Struct, frozen=True):
    """The predicted effects of an action."""

    order: Order
    title: str
    command: str
    """The equivalent shell command. Empty if there is no single command."""
    interrupts: tuple[str, ...]
    """The service interruptions that the action causes."""
    will: tuple[str, ...]
    """Other steps that the action causes, such as `start web on n2`."""
    no_longer: tuple[str, ...]
    """Currently planned steps that the action cancels."""
    notes: tuple[str, ...]
    changes: tuple[str, ...]
    """The configuration diff, with secrets masked."""
    damage: str = ""
    """The warning for a dangerous action. If it is set, the user must type `confirm` and have a recent login."""
    confirm: str = ""
    is_unseen: bool = False
    """Whether the simulation was skipped, so that the effects are unknown."""
    is_partial: bool = False
    """Whether an ACL hides part of the cluster. Effects on that part are not listed."""
    promised: tuple[str, ...] = ()
    """The resources that must be running afterwards for the job to succeed."""


def unsimulated_preview(order: Order, kind: ActionDefinition, cluster: str = "") -> Preview:
    """Return a preview with the title, command and warning, but no simulated effects."""
    damage = danger_warning(order, kind)
    return Preview(
        order, title_of(order, kind), command_of(order, kind), (), (), (), (), (),
        damage, (order.name or cluster or NAMELESS) if damage else "", is_unseen=True,
    )  # fmt: skip


def name_of_cluster(snapshot: Snapshot) -> str:
    """Return the `cluster-name` property, or "" if it is not set."""
    return cluster_options(snapshot.reading.document).values.get("cluster-name", "")


def preview(snapshot: Snapshot, order: Order, kind: ActionDefinition) -> Preview:
    """Simulate an action and return its effects. Raise Failure or LanguageError if it cannot run."""
    require_memory(snapshot.reading.size, command_of(order, kind))
    with paused_gc():
        return _preview(snapshot, order, kind)


def _preview(snapshot: Snapshot, order: Order, kind: ActionDefinition) -> Preview:
    reading, notes, trial = snapshot.reading, list[str](), MemoryBackend(snapshot.reading.document)
    if order.action in FENCING_ACTIONS and not snapshot.may_fence(order.name):
        text = (
            f"your ACL does not allow fencing requests for {order.name}: you need write access to the node's "
            "status in the CIB"
        )
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, text)
    if order.action == "node.fence":
        trial.evidence = snapshot.evidence
        notes += [f"{each}." for each in snapshot.stale_promotions([order.name])]
    simulate_action(kind, trial, order, notes.append)
    if order.action == "node.fence" and snapshot.is_whole and order.name in out_of_reach(reading.document):
        notes.append(f"No fence device is configured for {order.name}, so fencing is expected to fail.")
    known = replace(unsimulated_preview(order, kind, name_of_cluster(snapshot)), is_unseen=False)
    known = replace(known, is_partial=reading.part is not None)
    if order.action == "node.switch-on":
        notes += [f"{each.text[:1].upper()}{each.text[1:]}." for each in snapshot.findings if each.node == order.name]
    if kind.leads_nowhere:
        return replace(known, notes=tuple(notes))
    again = _restart_steps(snapshot, trial) if kind.ends_itself else []
    if kind.ends_itself and not again:
        notes.append("The stopped resources will then be started again.")
    if order.action in MOVES and reading.live is not None:
        notes = ["The location constraint will be removed after the move, unless it is needed to prevent failback."]
    if order.action == "node.fence" and order.name == reading.name:
        notes.append(f"This console runs on {order.name}. Check the result in the console of another node.")
    after = Snapshot(replace(reading, document=trial.parsed(), state=None), snapshot.assessment)
    # Stopping or moving a fence device's resource does not interrupt a service.
    devices = {device.id for device in fencing_devices(reading.document)}
    before, later = frozenset(snapshot.supposed_steps), frozenset(after.supposed_steps)
    new = [step for step in after.supposed_steps if step not in before]
    interrupting = {step for step in new if step.interrupts and step.subject not in devices}
    moves = (step for step in interrupting if step.destination != step.origin)
    starts = [(base_name(step.subject), step.destination) for step in moves if step.destination]
    if starts:
        notes += [f"Warning: {text}." for text, _ in start_risks(snapshot.failover.values(), starts)]
    changed = {step.subject for step in new}
    gone = [step for step in snapshot.supposed_steps if step not in later and step.subject not in changed]
    if names := [] if known.damage or reading.live is None else _removed_while_running(snapshot, after):
        fate = predict_removal(names, trial.parsed(), after.summary).of_all if after.is_whole else not_configured(names)
        known = replace(known, damage=fate, confirm=names[0])
    return replace(
        known,
        interrupts=tuple(step.impact for step in new if step in interrupting),
        will=(*(step.text for step in new if step not in interrupting), *(step.text for step in again)),
        promised=tuple(dict.fromkeys(step.subject.partition(":")[0] for step in (*new, *again) if step.brings_up)),
        no_longer=tuple(step.text for step in gone if not step.blocked),
        notes=tuple(notes),
        changes=tuple(_changes(snapshot.copy, after.copy)),
    )


def _restart_steps(snapshot: Snapshot, stopping: MemoryBackend) -> list[PlannedStep]:
    """Return the actions that would start the resources again after a restart has stopped them.

    The scheduler may start them on different nodes.
    """
    if not snapshot.is_whole:
        return []
    stopped = StatusCopy(stopping.name, stopping.read())
    stopped.run_transition()
    document = Document.from_bytes(stopped.combined_with(snapshot.copy.base))
    return Snapshot(replace(snapshot.reading, document=document, state=None), snapshot.assessment).supposed_steps


def _removed_while_running(now: Snapshot, then: Snapshot) -> list[str]:
    """Return the running resources that the action removes from the configuration."""
    left = frozenset(primitives(then.copy.root))
    gone = {name for name in primitives(now.copy.root) if name not in left}
    running = (
        {each.id for view in now.brief_status.resources for each in view.primitives() if each.nodes} if gone else set()
    )
    return sorted(gone & running)


def _changes(now: WorkingCopy, then: WorkingCopy) -> Iterator[str]:
    """Yield a diff of the configuration objects that an action changes.

    Other objects are left out, because a diff of a whole large configuration would take seconds.
    """
    names = touched_names(WorkingCopy.between(now.cib, then.cib))
    old, new = (text_of(copy, [each for name in names for each in copy.find_all(name)]) for copy in (now, then))
    for line in differences(old, new, ("now", "then"), 0):
        if not line.startswith(("---", "+++", "@@")):
            yield line
