"""The interface between a procedure and the program that runs it.

A procedure is an administrative task with several steps, such as setting up SBD. It takes a `ProcedureContext`, returns
a typed result, and raises Failure. It reaches machines through `manage.nodes.remote_execution.run_on_nodes`.
"""

from __future__ import annotations

import signal
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import wraps
from typing import Concatenate, Protocol

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.procedures import cluster_lock
from manage.procedures.wait_idle import OperationFailed, PendingActions, wait_until_idle


class ProcedureContext(Protocol):
    """The cluster that a procedure acts on, and the user who runs it. The shell's session implements this protocol."""

    @property
    def backend(self) -> Backend:
        """The CIB and the connection to the controller."""

    @property
    def force(self) -> bool:
        """Whether the user overrides the checks that can be overridden."""

    @property
    def dry_run(self) -> bool:
        """Whether the procedure must stop after its checks."""

    def info(self, text: str) -> None:
        """Report progress."""

    def warning(self, text: str) -> None:
        """Report a problem that does not end the procedure."""

    def approves(self, question: str) -> bool:
        """Ask the user a yes/no question. Return False if no user can answer."""


class ProcedureError(Failure):
    """A procedure was refused or has failed. `details` are additional lines of the message."""

    def __init__(self, text: str, details: tuple[str, ...] = (), rc: int = exit_codes.ERROR) -> None:
        super().__init__(rc, text, details)


def require_approval(context: ProcedureContext, question: str, refusal: str = "nothing was done") -> None:
    """Raise ProcedureError with the text `refusal` unless the user answers yes."""
    if not context.approves(question):
        raise ProcedureError(f"{refusal}: confirm at the prompt, or use -y")


def exclusive(context: ProcedureContext, purpose: str, *, idempotent: bool = False) -> AbstractContextManager[None]:
    """Hold the cluster-wide lock during a `with` block, unless the run cannot change the cluster. Raises Failure.

    See `cluster_lock.locked` for `idempotent`.
    """
    if not context.backend.live or context.dry_run:
        return nullcontext()
    return cluster_lock.locked(purpose, context.info, idempotent=idempotent)


def runs_exclusively[R, **P](
    purpose: str, *, idempotent: bool = False
) -> Callable[[Callable[Concatenate[ProcedureContext, P], R]], Callable[Concatenate[ProcedureContext, P], R]]:
    """Return a decorator that runs a whole procedure inside `exclusive`."""

    def decorate(
        procedure: Callable[Concatenate[ProcedureContext, P], R],
    ) -> Callable[Concatenate[ProcedureContext, P], R]:
        @wraps(procedure)
        def run(context: ProcedureContext, /, *args: P.args, **kwargs: P.kwargs) -> R:
            with exclusive(context, purpose, idempotent=idempotent):
                return procedure(context, *args, **kwargs)

        return run

    return decorate


def settle(context: ProcedureContext) -> None:
    """Wait until the cluster is idle, reporting its actions and failures. Raises Failure on timeout."""

    def report(event: PendingActions | OperationFailed) -> None:
        (context.warning if isinstance(event, OperationFailed) else context.info)(event.text)

    wait_until_idle(context.backend, report)


@contextmanager
def clean_exit_on_signal() -> Iterator[None]:
    """Turn SIGINT, SIGTERM and SIGHUP into SystemExit, so that the command can finish rolling back its changes."""

    def end(number: int, _: object) -> None:
        raise SystemExit(128 + number)

    before = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    for number, handler in before.items():
        if handler is not signal.SIG_IGN:  # keep ignoring the signal, for example under nohup
            signal.signal(number, end)
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
