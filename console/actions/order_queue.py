"""Orders that are given: shown, agreed to, carried out one after the other, and taken back."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from threading import Lock

from msgspec import Struct
from msgspec.structs import replace

from cib.requests import Write
from console.actions.audit_log import OrderGiver, Say, begun, ended, to_the_journal
from console.actions.carrying_out import TAKING_BACK as TAKING_BACK  # a part of this module for who follows jobs
from console.actions.carrying_out import carry_out
from console.actions.confirmation import Confirmation, Signer, Version
from console.actions.dry_run import MemoryBackend
from console.actions.jobs import DONE as DONE
from console.actions.jobs import FAILED as FAILED
from console.actions.jobs import WORKING as WORKING
from console.actions.jobs import Job as Job
from console.actions.jobs import Jobs
from console.actions.kinds import Order, OrderKind, Tell, needs_cluster, rehearse
from console.actions.orders import kind_of
from console.actions.preview import Preview, preview, unseen
from console.picture import Picture
from ipc import exit_codes
from manage.actions.taking_back import take_back
from manage.backend import Backend
from manage.ground.errors import LanguageError
from manage.ground.failure import Failure

AT_ONCE_MAX = 16
"""So many orders are followed at the same time; more wait."""

UNKNOWN: Version = (0, 0, 0)


class Shown(Struct, frozen=True):
    """What somebody is asked to agree to. `expect`: what he sends back.

    `why` he is asked again: `more` would be interrupted by now than he was shown, or that is too long ago (`late`).
    """

    preview: Preview
    expect: str
    why: str = ""


class Rehearsed(Struct, frozen=True):
    """A preview, and the writes that the controller still has to check. The writes may contain secrets."""

    shown: Shown
    writes: tuple[Write, ...]


class ConfirmedOrder(Struct, frozen=True):
    """An order that can begin: it interrupts no more than its user was shown."""

    agreement: Confirmation
    preview: Preview


def version_of(picture: Picture) -> Version:
    """Another one after each change of a cluster that runs; who edits a file need not count his changes."""
    return picture.reading.document.version if picture.reading.live is not None else UNKNOWN


class OrderQueue:
    """Takes the orders of one console. `preview` and `agreed` belong to the thread that makes pictures."""

    def __init__(
        self,
        others: Mapping[str, Callable[[Order, str], OrderKind]] | None = None,
        say: Say = to_the_journal,
        memory: int | None = None,
    ) -> None:
        """`others`: who makes the kind of an order whose action no other order has; gets its user, raises Failure.

        `say` gets what the log is to tell. `memory`: see `Jobs`.
        """
        self._others, self._say = others or {}, say
        self._signer = Signer()
        self._threads = ThreadPoolExecutor(AT_ONCE_MAX, "orders")
        self._one = Lock()
        """Nobody else puts changes of one file in a row."""
        self._jobs = Jobs(memory)

    def job(self, name: str, user: str) -> Job:
        """What became of a user's order. Raises Failure where he gave none, or long ago."""
        return self._jobs.job(name, user)

    def kind(self, order: Order, user: str) -> OrderKind:
        """What is to be done. Raises Failure for an order that can't be meant."""
        if order.action in self._others:
            return self._others[order.action](order, user)
        if order.action != TAKING_BACK:
            return kind_of(order)
        change = self._jobs.change(order.name, user)

        def work(backend: Backend, order: Order, tell: Tell) -> None:
            take_back(backend, change.before, change.after)

        return OrderKind("Take back", f"Take back: {self.job(order.name, user).title}", "", work)

    def preview(self, picture: Picture, order: Order, user: str) -> Shown:
        """What an order would lead to. Raises Failure where it can't be carried out."""
        return self.rehearsed(picture, order, user).shown

    def rehearsed(self, picture: Picture, order: Order, user: str) -> Rehearsed:
        """Return the result of `preview` together with the writes that the order would send to the cluster."""
        writes: list[Write] = []

        def record(trial: MemoryBackend, order: Order, tell: Tell) -> None:
            rehearse(kind, trial, order, tell)
            writes.extend(trial.writes)

        is_live = picture.reading.live is not None
        if picture.read_only:
            raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, f"nothing can be changed: {picture.read_only}")
        kind = self.kind(order, user)
        if needs_cluster(kind) and not is_live:
            text = f"{order.action} needs a running cluster, and there is none behind {picture.reading.name}"
            raise Failure(exit_codes.UNIMPLEMENTED, text)
        try:
            found = preview(picture, order, replace(kind, rehearsal=record))
        except LanguageError as error:
            raise Failure(exit_codes.DATA_ERROR, str(error)) from None
        if not is_live:
            note = f"It is written into {picture.reading.name}: no running cluster is changed."
            found = replace(found, notes=(*found.notes, note))
        shown = Shown(found, self._signer.sign(user, found, int(time.time()), version_of(picture)))
        return Rehearsed(shown, tuple(writes) if is_live else ())

    def unseen(self, order: Order, user: str) -> Shown:
        """The same for who can't wait for what follows, at once. Raises Failure for an order that can't be meant."""
        found = unseen(order, self.kind(order, user))
        return Shown(found, self._signer.sign(user, found, int(time.time())))

    def agreement(self, expect: str, user: str) -> Confirmation:
        """What `expect` stands for. Raises Failure."""
        agreement = self._signer.read(expect)
        if agreement is None or agreement.user != user:
            raise Failure(exit_codes.USAGE, "this agreement was not made here: ask for the consequences again")
        return agreement

    def begun(self, agreement: Confirmation) -> Job | None:
        """The job of an agreement that has been given already: it counts once."""
        return self.job(agreement.number, agreement.user) if agreement.number in self._jobs else None

    def settled(self, agreement: Confirmation, version: Version) -> ConfirmedOrder | None:
        """What can begin without another look; `version`: see `version_of`. None: something may be different.

        Nothing is where the document has not changed since; and who did not want to wait for a look wants none now.
        """
        if agreement.until < time.time() or not (agreement.is_unseen or version == agreement.version != UNKNOWN):
            return None
        found = unseen(agreement.order, self.kind(agreement.order, agreement.user))
        found = replace(found, interrupts=agreement.interrupts, promised=agreement.promised)
        return ConfirmedOrder(agreement, replace(found, is_unseen=agreement.is_unseen, is_partial=agreement.is_partial))

    def judged(self, agreement: Confirmation, shown: Shown) -> ConfirmedOrder | Shown:
        """Whether it may begin by what is found out now, or has to be asked again."""
        late = agreement.until < time.time()
        more = [each for each in shown.preview.interrupts if each not in agreement.interrupts]
        if more or late:
            return replace(shown, why="more" if more else "late")
        return ConfirmedOrder(agreement, shown.preview)

    def agreed(self, picture: Picture, expect: str, user: str) -> ConfirmedOrder | Job | Shown:
        """What `expect` stands for; its job where it was given already. If it would interrupt more by now: what.

        Raises Failure where it can't be carried out.
        """
        agreement = self.agreement(expect, user)
        known = self.begun(agreement) or self.settled(agreement, version_of(picture))
        return known or self.judged(agreement, self.preview(picture, agreement.order, user))

    def begin(self, agreed: ConfirmedOrder, backend: Backend, asker: OrderGiver | None = None) -> Job:
        """Carry it out, once. `asker`: who wants it, for the log."""
        agreement, shown = agreed.agreement, agreed.preview
        known = self.begun(agreement)
        if known is not None:
            if backend.live:
                backend.client().close()
            return known
        job = Job(agreement.number, agreement.user, shown.order, shown.title, shown.command, int(time.time()))
        job.promised, job.sees_a_part = shown.promised, shown.is_partial
        kind = self.kind(job.order, job.user)
        self._jobs.add(job)
        begun_job = replace(job)
        self._threads.submit(self._carry_out, backend, job, kind, asker or OrderGiver(job.user))
        return begun_job

    def _carry_out(self, backend: Backend, job: Job, kind: OrderKind, asker: OrderGiver) -> None:
        """In a thread of its own."""
        if backend.live:
            self._say(begun(job, asker))
        try:
            with nullcontext() if backend.live else self._one:
                carry_out(backend, job, kind, lambda change: self._jobs.keep(job, change))
        finally:
            self._jobs.save()
            if backend.live:
                self._say(ended(job, asker))
