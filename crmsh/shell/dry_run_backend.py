"""The backend of a dry run. Commands take their real path, but their writes only reach a copy of the CIB."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import cast

from msgspec import Struct

from cib.document import Document
from cib.requests import Request, Write
from crmd.client import Client
from crmd.messages import ChangeFiles, ClientReply, ClientRequest, Done, InspectNode, UpdateAttribute
from crmd.recorded.cib_view import CibView, HasDocument
from crmd.serving.read_only_requests import only_reads
from ipc import exit_codes
from manage.cib_backend import Backend, BackendError, own_name
from manage.configuration.predicted_actions import format_step, steps_of
from manage.simulation.json_output import PlannedAction, planned_actions
from manage.simulation.transition_steps import PlannedStep
from manage.text_diff import configuration_differences

CONTEXT = 1
"""The number of context lines in the diff."""


class PredictedChange(Struct, frozen=True):
    """The effect that a command would have on the CIB, and the cluster's reaction."""

    changes_cib: bool
    """Whether the CIB would change. Changes to a node's files are described in `messages`."""
    diff: str = ""
    """The changes to the configuration, with secrets masked."""
    actions: list[PlannedAction] = []
    """The actions that the change adds to the cluster's plan."""
    cancelled_actions: list[PlannedAction] = []
    """The actions that the change removes from the cluster's plan."""


class DryRun(Struct, frozen=True):
    """The result of a command that ran with `--dry-run`."""

    dry_run: PredictedChange


def unsupported() -> BackendError:
    """Return the error to raise when a request cannot be simulated in a dry run."""
    text = (
        "--dry-run shows configuration changes only, so it cannot preview this command, which acts directly "
        "on the cluster"
    )
    return BackendError(exit_codes.UNIMPLEMENTED, text)


class DryRunBackend(Backend):
    """A CIB backend for dry runs.

    It reads from the real backend, and has it validate each write without applying it.
    """

    is_dry_run = True

    def __init__(self, backend: Backend) -> None:
        """Create a dry-run wrapper around `backend`.

        The CIB is not read until it is needed, because some commands run on a machine that has no cluster.
        """
        self.name, self.live = backend.name, backend.live
        self.real = backend
        self._writes: list[Write] = []
        self._before: bytes | None = None
        """The document before the first write that `take_report` has not reported yet."""
        self._after: bytes | None = None

    @property
    def document(self) -> Document:
        """The CIB as a parsed document, with all simulated writes applied."""
        return self.parsed()

    def read(self) -> bytes:
        """Return the CIB with all simulated writes applied. Raise BackendError if it cannot be read."""
        return self.real.read() if self._after is None else self._after

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        """Simulate the requests on top of the earlier simulated ones.

        Raise BackendError if the real write would fail.
        """
        if not self._writes and all(request.op == "query" for request in requests):
            return self.real.apply(requests)
        before, writes = self._before or self.read(), [*self._writes, Write(tuple(requests), force)]
        tried = self.real.try_writes(writes)
        self._writes, self._before, self._after = writes, before, tried.xml
        return tried.results

    def is_filtered(self) -> bool:
        """Return whether ACLs may hide part of the real CIB from the user."""
        return self.real.is_filtered()

    def client(self) -> Client:
        """Return a controller connection that allows only read-only requests."""
        if not self.live:
            raise unsupported()
        client = copy.copy(self.real.client())
        inner = client.intercept
        client.intercept = lambda request: self._intercept(request) or inner(request)
        return client

    def _intercept(self, request: ClientRequest) -> ClientReply | None:
        match request:
            case UpdateAttribute(node=node, name=name, value=value, lifetime=lifetime, set_name=set_name):
                cib = CibView(cast("HasDocument", self))  # attributes need the document, but not its history
                node = cib.name_of(node or own_name(self.real))
                requests = cib.set_attribute(node, name, value, permanent=lifetime == "forever", set_name=set_name)
                if requests:
                    self.apply(requests)
                return Done(request.id, changed=bool(requests))
            case ChangeFiles(trial=True) | InspectNode():
                return None
        if not only_reads(request):
            raise unsupported()
        return None

    def take_report(self) -> tuple[DryRun, str]:
        """Describe the changes since the last call and the cluster's reaction to them, as a document and as text."""
        before, self._before = self._before, None
        if before is None or before == self.read():
            text = "nothing would change" if self._has_cib() else "nothing was changed"
            return DryRun(PredictedChange(changes_cib=False)), text
        diff = configuration_differences(before, self.read(), ("now", "then"), CONTEXT)
        added, cancelled = plan_changes(before, self.read())
        change = PredictedChange(True, "\n".join(diff), planned_actions(added), planned_actions(cancelled))
        return DryRun(change), "\n".join([*diff, *_effect_lines(added, cancelled)])

    def _has_cib(self) -> bool:
        try:
            return bool(self.read())
        except BackendError:
            return False


def effects(before: bytes, after: bytes) -> list[str]:
    """Compare the scheduler's planned actions for two CIBs.

    Return a line for each action that is new in `after`, and for each that is no longer planned.
    """
    return _effect_lines(*plan_changes(before, after))


def plan_changes(before: bytes, after: bytes) -> tuple[list[PlannedStep], list[PlannedStep]]:
    """Return the steps that a change adds to the cluster's plan, and the steps that it removes."""
    plan, known = dict.fromkeys(steps_of(after)), dict.fromkeys(steps_of(before))
    return [step for step in plan if step not in known], [step for step in known if step not in plan]


def _effect_lines(added: list[PlannedStep], cancelled: list[PlannedStep]) -> list[str]:
    lines = [*map(format_step, added), *(f"no longer: {step.text}" for step in cancelled)]
    return lines or ["the cluster would take no action"]
