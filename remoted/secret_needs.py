"""For how long a machine needs values that members have sent (pure): while something may run with them."""

from __future__ import annotations

from dataclasses import dataclass, field

from lrmd.messages import Cancel, Finished, OcfExit, Operation


@dataclass(slots=True)
class _Need:
    whose: str
    """The resource under whose name the values are kept; instances of a clone have the same."""
    ordered: dict[tuple[str, int], str] = field(default_factory=dict)
    """The transition keys of operations that are to come or recur, by action and interval."""
    may_be_active: bool = False


class SecretNeeds:
    """Follows the orders that have such values, and their results."""

    def __init__(self) -> None:
        self._needs: dict[str, _Need] = {}

    def needed(self) -> set[str]:
        """The resources whose values have to be there."""
        return {need.whose for need in self._needs.values()}

    def ordered(self, operation: Operation) -> None:
        """The executor is given an operation that has such values."""
        need = self._needs.setdefault(operation.resource, _Need(""))
        need.whose = operation.secrets_of or operation.resource
        need.ordered[operation.action, operation.interval_ms] = operation.transition_key

    def cancelled(self, order: Cancel) -> None:
        """An operation does not recur any more."""
        if (need := self._needs.get(order.resource)) is not None:
            need.ordered.pop((order.action, order.interval_ms), None)
            self._drop_if_over(order.resource)

    def finished(self, result: Finished) -> None:
        """An operation has ended. One that is told again may be older than an order that waits."""
        operation = result.operation
        need, key = self._needs.get(operation.resource), (operation.action, operation.interval_ms)
        if need is None or operation.interval_ms:
            return
        stopped = operation.action == "stop" and result.answered(OcfExit.OK)
        if need.ordered.get(key) == operation.transition_key:
            del need.ordered[key]
        elif not (stopped and result.request):  # its own parameters may have had none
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
