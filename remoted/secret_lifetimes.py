"""Track which secrets a remote node must keep: those of active resources and pending operations (pure)."""

from __future__ import annotations

from dataclasses import dataclass, field

from lrmd.messages import Cancel, Finished, OcfExit, Operation


@dataclass(slots=True)
class _Need:
    whose: str
    """The resource name under which the secrets are stored. Instances of a clone share it."""
    ordered: dict[tuple[str, int], str] = field(default_factory=dict)
    """The transition keys of pending and recurring operations, by action and interval."""
    may_be_active: bool = False


class SecretNeeds:
    """Determines which resources still need their secret parameters on a remote node, by tracking their operations."""

    def __init__(self) -> None:
        self._needs: dict[str, _Need] = {}

    def needed(self) -> set[str]:
        """Return the resources whose secrets must be kept."""
        return {need.whose for need in self._needs.values()}

    def requested(self, operation: Operation) -> None:
        """Record that an operation that uses secrets was sent to the executor."""
        need = self._needs.setdefault(operation.resource, _Need(""))
        need.whose = operation.secrets_of or operation.resource
        need.ordered[operation.action, operation.interval_ms] = operation.transition_key

    def cancelled(self, order: Cancel) -> None:
        """Record that a recurring operation was cancelled."""
        if (need := self._needs.get(order.resource)) is not None:
            need.ordered.pop((order.action, order.interval_ms), None)
            self._drop_if_over(order.resource)

    def finished(self, result: Finished) -> None:
        """Update which secrets are still needed, now that an operation has finished.

        The executor may resend an old result. Such a result must not be mistaken for the result of a newer request for
        the same action.
        """
        operation = result.operation
        need, key = self._needs.get(operation.resource), (operation.action, operation.interval_ms)
        if need is None or operation.interval_ms:
            return
        stopped = operation.action == "stop" and result.answered(OcfExit.OK)
        if need.ordered.get(key) == operation.transition_key:
            del need.ordered[key]
        elif not (stopped and result.request):  # a stop without secret parameters is not tracked, but still counts
            return
        if stopped:
            need.ordered = {each: told for each, told in need.ordered.items() if not each[1]}
            need.may_be_active = False
        elif operation.action != "monitor" or not result.answered(OcfExit.NOT_RUNNING, OcfExit.NOT_INSTALLED):
            need.may_be_active = True
        self._drop_if_over(operation.resource)

    def _drop_if_over(self, resource: str) -> None:
        if not self._needs[resource].ordered and not self._needs[resource].may_be_active:
            del self._needs[resource]
