"""Applies an action to a copy of the CIB, and presents the review of the resulting change."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import cluster_options
from cib.document import Document
from cib.tree.xml import Element, clone
from cib.values.attribute_names import base_name
from ipc import exit_codes
from ipc.access.secret_masking import PATTERNS
from ipc.tool_error import Failure
from manage.configuration.change.operation import ChangeRejected, reject_fencing
from manage.configuration.change.review import Review
from manage.configuration.checks.agents_check import AgentSource
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.text_diff import exact_differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.actions.approval import Approval, checksum, checksums
from manage.frontend.actions.catalogue import command_of, danger_warning, title_of
from manage.frontend.actions.definitions import ActionDefinition, Order, simulate_action
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.actions.memory_check import require_memory
from manage.frontend.actions.move_destinations import MOVES
from manage.frontend.actions.node_actions import FENCING_ACTIONS
from manage.frontend.cluster_snapshot import Snapshot
from manage.state.command_outcomes.handover import handover_risks
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.preview_lines import preview_lines
from manage.state.simulation.unfenceable_nodes import out_of_reach
from pengine.gc_pause import paused_gc

_UNPREDICTABLE = "The effect on the services cannot be predicted, because the configuration is invalid."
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
    stays_down: dict[str, str] = {}
    """A sentence with the reason for each resource that will not run afterwards, although the user did not stop it."""
    errors: tuple[str, ...] = ()
    """The validation errors that a confirmation overrides."""
    plan: tuple[str, ...] = ()
    """All effects, in the words and order of `crm --dry-run`."""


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
    if order.action in MOVES and reading.live is not None:
        notes.append("The location constraint will be removed after the move, unless it is needed to prevent failback.")
    if order.action == "node.fence" and order.name == reading.name:
        notes.append(f"This console runs on {order.name}. Check the result in the console of another node.")
    after = trial.parsed().root
    review = review_of(snapshot, after, kind.agents)
    if not review.can_be_forced:
        raise ChangeRejected(review, "errors")
    if kind.agents is None:  # Only a commit can override errors.
        reject_fencing(review)
    effects = _effects(snapshot, kind, review, after)
    if effects is not None and effects.interruptions:
        risks = handover_risks(effects, snapshot.failover.values(), () if known.damage else snapshot.replication)
        notes += [f"Warning: {text}." for text in (*(risks.refusals if known.damage else ()), *risks.warnings)]
        if risks.refusals and not known.damage:
            confirm = order.name or name_of_cluster(snapshot) or NAMELESS
            known = replace(known, damage=f"{'. '.join(risks.refusals)}.", confirm=confirm)
    if reading.live is not None and review.unconfirmed_removals and not known.damage:
        known = replace(known, damage=review.removal_summary, confirm=min(review.unconfirmed_removals))
    return with_review(replace(known, notes=tuple(notes), errors=kind.errors), review, effects)


def review_of(snapshot: Snapshot, changed: Element, agents: AgentSource | None) -> Review:
    """Return the review of the change from a snapshot to the configuration of the CIB `changed`.

    With `agents`, the review has the checks of `crm configure commit`.
    """
    document = snapshot.reading.document
    change = WorkingCopy(document.root, with_status=False)
    change.replace_configuration(clone(configuration_in(changed)))
    checks = CheckPolicy() if snapshot.reading.live is None else CheckPolicy(agent_source=agents)
    live = snapshot.reading.live
    topics = live.topics.values() if live is not None and snapshot.is_whole else None
    return Review(change, MemoryBackend(document), None if agents is None else checks, snapshot.plan, topics=topics)


def _effects(snapshot: Snapshot, kind: ActionDefinition, review: Review, after: Element) -> PredictedEffects | None:
    """Return the prediction for an action that produces the CIB `after`."""
    if kind.ends_itself:
        return PredictedEffects(snapshot.plan, after, snapshot.plan.cib)
    if kind.changes_status:
        return PredictedEffects(snapshot.plan, after, with_status=True)
    return review.effects


def with_review(known: Preview, review: Review, effects: PredictedEffects | None) -> Preview:
    """Return a preview with the diff and errors of a change, and with its predicted effects. Raises CibError."""
    diff = exact_differences(review.change.base, review.change.cib, ("now", "then"), PATTERNS)
    known = replace(
        known,
        changes=tuple(line for line in diff[2:] if line.startswith(("+", "-"))),
        errors=tuple(dict.fromkeys((*(each.sentence() for each in review.errors), *known.errors))),
    )
    if effects is None:
        return replace(known, is_unseen=True, notes=(*known.notes, _UNPREDICTABLE))
    lines = preview_lines(effects)
    down = (line.text for line in lines if line.kind == "down")
    last_steps = {step.subject: step for step in effects.steps}.values()
    return replace(
        known,
        stays_down={each.resource: text for each, text in zip(effects.stays_down, down, strict=True)},
        interrupts=tuple(step.impact for step in effects.interruptions),
        will=tuple(line.step.text for line in lines if line.step and line.kind == "step"),
        no_longer=tuple(step.text for step in effects.cancelled),
        promised=tuple(dict.fromkeys(base_name(step.subject) for step in last_steps if step.brings_up)),
        plan=tuple(line.text for line in lines),
    )


def approval_of(shown: Preview, configuration: tuple[int, int]) -> Approval:
    """Return what a user approves by confirming a preview that was based on the given configuration version."""
    harms = checksums(filter(None, (*shown.interrupts, *shown.stays_down, shown.confirm)))
    return Approval(harms, checksums(shown.errors), checksum("\n".join(shown.changes)), configuration)


def configuration_version(cib: Element) -> tuple[int, int]:
    """Return the `admin_epoch` and `epoch` of a CIB."""
    admin_epoch, epoch, _ = Document(cib).version
    return admin_epoch, epoch
