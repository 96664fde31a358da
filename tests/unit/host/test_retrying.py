"""`retry` repeats a request only for the expected failures, and only until its timeout."""

import pytest

from host.retrying import MEMBERSHIP_CHANGING, retry
from ipc import exit_codes
from ipc.tool_error import Failure


def failing(*codes):
    """Return a request that fails once with each exit code, and then returns None."""
    left = list(codes)

    def request():
        if left:
            raise Failure(left.pop(0), "refused")

    return request


def test_a_false_result_ends_the_retries():
    assert retry(failing(*MEMBERSHIP_CHANGING), 3600, 0, only=MEMBERSHIP_CHANGING) is None


@pytest.mark.parametrize(("timeout_s", "raised"), [(0, exit_codes.TRY_AGAIN), (3600, exit_codes.CONFIG)])
def test_a_timeout_or_an_unexpected_failure_is_raised(timeout_s, raised):
    with pytest.raises(Failure) as caught:
        retry(failing(exit_codes.TRY_AGAIN, exit_codes.CONFIG), timeout_s, 0, only=MEMBERSHIP_CHANGING)
    assert caught.value.rc == raised
