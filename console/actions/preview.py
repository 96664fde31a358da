"""What an order would lead to, before anybody agrees to it: it is tried on a copy, and the policy engine is asked."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import cluster_options, fencing_devices
from cib.document import Document
from console.actions.dry_run import MemoryBackend
from console.actions.kinds import Order, OrderKind, rehearse
from console.actions.of_nodes import FENCING_ACTIONS
from console.actions.orders import command_of, damage_of, title_of
from console.picture import Picture
from ipc import exit_codes
from manage.comparison import differences
from manage.configuration.commit import touched_names
from manage.configuration.removed_while_running import fate_of, not_configured
from manage.configuration.sections import primitives
from manage.configuration.show import text_of
from manage.configuration.working_copy import WorkingCopy
from manage.ground.failure import Failure
from manage.simulation.plans import PlannedStep
from manage.simulation.status_copy import StatusCopy
from manage.simulation.unfenceable_nodes import out_of_reach
from pengine.collector import paused_collector

NAMELESS = "cluster"
"""What is typed for a cluster that has no name."""


class Preview(Struct, frozen=True):
    """What follows from an order."""

    order: Order
    title: str
    """What it is about, in words."""
    command: str
    """The line that does the same in a shell; empty where no single one does."""
    interrupts: tuple[str, ...]
    """What would not be interrupted without it, in sentences."""
    will: tuple[str, ...]
    """What else the cluster would do on account of it, as `start web on n2`."""
    no_longer: tuple[str, ...]
    """What it would do now, and then not."""
    notes: tuple[str, ...]
    """What else there is to know."""
    changes: tuple[str, ...]
    """The lines of the configuration that differ; secrets are masked."""
    damage: str = ""
    """What a mistake does. Where it does any, who agrees types `confirm`, and has logged in lately."""
    confirm: str = ""
    is_unseen: bool = False
    """Nobody has found out what follows: that would have taken too long."""
    is_partial: bool = False
    """An access list hides a part of the cluster from whoever asks. What happens there is not told."""
    promised: tuple[str, ...] = ()
    """The resources that are to run on account of it: it is done only if they do."""


def unseen(order: Order, kind: OrderKind, cluster: str = "") -> Preview:
    """What is known of an order without asking anybody. `cluster`: its name."""
    damage = damage_of(order, kind)
    return Preview(
        order, title_of(order, kind), command_of(order, kind), (), (), (), (), (),
        damage, (order.name or cluster or NAMELESS) if damage else "", is_unseen=True,
    )  # fmt: skip


def name_of_cluster(picture: Picture) -> str:
    """As `cluster-name` says it; empty: it has none."""
    return cluster_options(picture.reading.document).values.get("cluster-name", "")


def preview(picture: Picture, order: Order, kind: OrderKind) -> Preview:
    """Try an order. Raises Failure, LanguageError where it can't be carried out."""
    with paused_collector():
        return _preview(picture, order, kind)


def _preview(picture: Picture, order: Order, kind: OrderKind) -> Preview:
    reading, notes, trial = picture.reading, list[str](), MemoryBackend(picture.reading.document)
    if order.action in FENCING_ACTIONS and reading.part is not None and not reading.part.may_fence(order.name):
        text = f"your ACL does not allow fencing requests for {order.name}: they need write access to its status"
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, text)
    rehearse(kind, trial, order, notes.append)
    if order.action == "node.fence" and picture.is_whole and order.name in out_of_reach(reading.document):
        notes.append(f"No device reaches {order.name}, as far as the configuration says: then it is not fenced.")
    known = replace(unseen(order, kind, name_of_cluster(picture)), is_unseen=False)
    known = replace(known, is_partial=reading.part is not None)
    if order.action == "node.switch-on":
        notes += [f"{each.text[:1].upper()}{each.text[1:]}." for each in picture.findings if each.node == order.name]
    if kind.leads_nowhere:
        return replace(known, notes=tuple(notes))
    again = _afterwards(picture, trial) if kind.ends_itself else []
    if kind.ends_itself and not again:
        notes.append("Afterwards all of that is started again.")
    if order.action == "resource.move" and reading.live is not None:
        notes = ["The constraint that moves it is removed once it would stay there without."]
    if order.action == "node.fence" and order.name == reading.name:
        notes.append(f"{order.name} is the node that answers you: what comes of it is told by the others.")
    after = Picture(replace(reading, document=trial.document, state=None))
    # A fencing device is used wherever its resource runs, or does not.
    devices = {device.id for device in fencing_devices(reading.document)}
    before, later = frozenset(picture.supposed_steps), frozenset(after.supposed_steps)
    new = [step for step in after.supposed_steps if step not in before]
    interrupting = {step for step in new if step.interrupts and step.subject not in devices}
    changed = {step.subject for step in new}
    gone = [step for step in picture.supposed_steps if step not in later and step.subject not in changed]
    if names := [] if known.damage or reading.live is None else _let_go(picture, after):
        fate = fate_of(names, trial.document, after.summary).of_all if after.is_whole else not_configured(names)
        known = replace(known, damage=fate, confirm=names[0])
    return replace(
        known,
        interrupts=tuple(step.impact for step in new if step in interrupting),
        will=(*(step.text for step in new if step not in interrupting), *(step.text for step in again)),
        promised=tuple(dict.fromkeys(step.subject.partition(":")[0] for step in (*new, *again) if step.brings_up)),
        no_longer=tuple(step.text for step in gone if not step.blocked),
        notes=tuple(notes),
        changes=tuple(_changes(picture.copy, after.copy)),
    )


def _afterwards(picture: Picture, stopping: MemoryBackend) -> list[PlannedStep]:
    """The second half of a restart: what is stopped need not start where it was."""
    if not picture.is_whole:
        return []
    stopped = StatusCopy(stopping.name, stopping.read())
    stopped.carry_out()
    document = Document.from_bytes(stopped.under(picture.copy.base))
    return Picture(replace(picture.reading, document=document, state=None)).supposed_steps


def _let_go(now: Picture, then: Picture) -> list[str]:
    """What runs and would not be configured any more: whatever the order is called, that is a removal."""
    left = frozenset(primitives(then.copy.root))
    gone = {name for name in primitives(now.copy.root) if name not in left}
    running = {each.id for view in now.glance.resources for each in view.primitives() if each.nodes} if gone else set()
    return sorted(gone & running)


def _changes(now: WorkingCopy, then: WorkingCopy) -> Iterator[str]:
    """The lines that differ, of those objects alone that do: in a large configuration all would take seconds."""
    names = touched_names(WorkingCopy.between(now.cib, then.cib))
    old, new = (text_of(copy, [each for name in names for each in copy.find_all(name)]) for copy in (now, then))
    for line in differences(old, new, ("now", "then"), 0):
        if not line.startswith(("---", "+++", "@@")):
            yield line
