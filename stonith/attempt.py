"""One way to fence a target that is being tried: its steps, one after the other."""

from stonith.plan import Alternative, DeviceStep


class FencingAttempt:
    """Owns the steps that are left, the one that is going on at the front.

    Safety: a step leaves the list by a success only, or where it may fail: then all devices have confirmed that the
    target is off, and that it does not come back is safe. So the target is fenced when none is left.
    """

    def __init__(self, alternative: Alternative, timeout_ms: int) -> None:
        """`timeout_ms`: for each step, where its device has no time limit of its own."""
        assert alternative, "nothing to do would count as a success"
        self.devices = tuple(dict.fromkeys(step.device.id for step in alternative))
        self._steps = list(alternative)
        self._timeout_ms = timeout_ms
        self.tries = 0
        """Of the step that is going on, the present one included."""
        self.left_ms = 0
        """How long agents may still run for the step; what they wait for their device does not count."""
        self._begin()

    @property
    def step(self) -> DeviceStep | None:
        """What is to be done now; None when all is done."""
        return self._steps[0] if self._steps else None

    @property
    def is_decisive(self) -> bool:
        """Whether the step that is going on is the last one that has to succeed: the target may run until then."""
        return sum(not step.may_fail for step in self._steps) == 1 and not self._steps[0].may_fail

    @property
    def is_patient(self) -> bool:
        """Whether the device may take all the time that is left, instead of what its agent would wait by itself.

        Only in the last of several tries: an agent that stops waiting for a broken machine to come on has succeeded.
        A message of sbd takes its whole time anew with each try, and switches nothing on.
        """
        step = self._steps[0]
        return self.tries >= max(2, step.device.attempts(step.action)) or step.device.agent == "fence_sbd"

    def succeeded(self) -> None:
        """The agent said that the step is done."""
        del self._steps[0]
        self._begin()

    def failed(self, took_ms: int) -> bool:
        """The step has failed; whether it may be tried once more."""
        step = self._steps[0]
        self.left_ms -= took_ms
        if self.tries >= step.device.attempts(step.action) or self.left_ms <= 0:
            return False
        self.tries += 1
        return True

    def skip(self) -> bool:
        """Go on without the step that has failed, if it may."""
        if not self._steps[0].may_fail:
            return False
        self.succeeded()
        return True

    def _begin(self) -> None:
        if (step := self.step) is not None:
            self.tries = 1
            self.left_ms = step.device.timeout_ms(step.action, self._timeout_ms)
