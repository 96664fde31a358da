"""`retry` repeats a request only for the expected failures, and only until its timeout."""

from unittest.mock import Mock, patch

import pytest

from crmd.client_errors import ClientError
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.retrying import MEMBERSHIP_CHANGING, retry
from manage.nodes.joining import bootstrap, member_admission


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


def test_the_wait_for_a_dc_continues_after_a_rejected_request():
    backend = Mock()
    backend.client().state.side_effect = [ClientError(exit_codes.TRY_AGAIN, "starting"), Mock(dc="n1", quorate=True)]
    bootstrap.wait_until_it_runs(backend)
    assert backend.client().state.call_count == 2


def test_a_join_waits_while_the_membership_is_changing():
    backend = Mock()
    answer = Mock(members=[Mock(node="n1", taken="reloaded")])
    backend.client().change_files.side_effect = [ClientError(exit_codes.UNAVAILABLE, "n2 is joining"), answer]
    with patch.object(member_admission, "LiveBackend", return_value=backend):
        assert member_admission.MemberAdmission(None).settled_members() == {"n1": "reloaded"}
