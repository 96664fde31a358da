"""Track the steps and retries of one attempt to fence a node with a set of devices."""

from ipc.time_units import Milliseconds
from stonith.fencing_plan import Alternative, DeviceStep


class FencingAttempt:
    """One attempt to fence a node, held as a queue of the remaining fence agent calls (steps).

    A step is removed only if it succeeds or is optional. The only optional steps are those that power the target on
    after all devices have switched it off. An empty queue therefore means that the target has been fenced.
    """

    def __init__(self, alternative: Alternative, timeout_ms: int) -> None:
        """Start a fencing attempt that runs the device steps in `alternative` in order.

        `timeout_ms` applies to each step whose device has no timeout of its own.
        """
        assert alternative, (
            "a fencing attempt must have at least one step, because an empty attempt would count as a success"
        )
        self.devices = tuple(dict.fromkeys(step.device.id for step in alternative))
        self.way = [step.device for step in alternative if not step.may_fail]
        """The devices that must all succeed."""
        self.done: list[DeviceStep] = []
        """The steps that have succeeded or were skipped."""
        self.skipped: list[DeviceStep] = []
        """The optional steps that have failed."""
        self._steps = list(alternative)
        self._timeout_ms = timeout_ms
        self.tries = 0
        """The number of tries of the current step, including the one in progress."""
        self.left_ms = 0
        """The time left for the current step. Waiting for a busy device does not use it up."""
        self.started_at: Milliseconds | None = None
        """When the first try of the current step started."""
        self.was_on = False
        """Whether the target was known to be on at that time."""
        self.pause_ms = 0
        """How long the power must stay off before it is switched on again."""
        self._begin()

    @property
    def step(self) -> DeviceStep | None:
        """The current step, or None if all steps are done."""
        return self._steps[0] if self._steps else None

    @property
    def is_decisive(self) -> bool:
        """Whether the current fence agent call is the last mandatory one of the attempt.

        The target may survive the earlier calls, for example if it has redundant power supplies.
        """
        return sum(not step.may_fail for step in self._steps) == 1 and not self._steps[0].may_fail

    @property
    def uses_full_timeout(self) -> bool:
        """Whether to extend the fence agent's own timeout to all the time that remains for this step.

        Normally only the last of several tries is extended. The agent's own timeout is better for earlier tries: if a
        broken machine does not power on again, the agent stops waiting and still reports the fencing as successful.

        For SBD, every try is extended, because SBD powers nothing on and always needs its full delay.
        """
        step = self._steps[0]
        return self.tries >= max(2, step.device.attempts(step.action)) or step.device.agent == "fence_sbd"

    def succeeded(self) -> None:
        """Advance to the next step after the agent reported success."""
        self.done.append(self._steps.pop(0))
        self._begin()

    def failed(self, took_ms: int) -> bool:
        """Record a failed try and return whether the step may be retried."""
        step = self._steps[0]
        self.left_ms -= took_ms
        if self.tries >= step.device.attempts(step.action) or self.left_ms <= 0:
            return False
        self.tries += 1
        return True

    def skip(self) -> bool:
        """Skip the failed step if it is optional, and return whether it was skipped."""
        if not self._steps[0].may_fail:
            return False
        self.skipped.append(self._steps[0])
        self.succeeded()
        return True

    def _begin(self) -> None:
        if (step := self.step) is not None:
            self.tries = 1
            self.started_at = None
            self.left_ms = step.device.timeout_ms(step.part_of or step.action, self._timeout_ms)
