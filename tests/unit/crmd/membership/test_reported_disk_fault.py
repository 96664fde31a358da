"""A member describes a disk fault in the same words before and after a CIB write has failed."""

import pytest

from crmd.member.ha_cf_changes import LocalFiles
from crmd.outbox import Outbox
from crmd.peer_messages import FilesOrder, Term
from heartbeat.file_changes import NodeSnapshot, ReloadResult, TakeFiles

TERM = Term(1, 1, "n1")


@pytest.mark.parametrize(
    ("diagnosis", "write_error", "reported"),
    [
        ("", "", ""),
        ("its disk is full", "", "its disk is full"),
        ("its disk is full", "No space left on device", "its disk is full"),
        ("its file system has no free inodes", "No space left on device", "its file system has no free inodes"),
        ("", "Input/output error", "Input/output error"),
    ],
)
def test_write_error_is_reported_only_if_the_file_system_shows_no_cause(diagnosis, write_error, reported):
    outbox = Outbox()
    files = LocalFiles(outbox)
    files.handle_request(FilesOrder(TERM, TakeFiles(7)))
    files.on_result(ReloadResult(1, ok=True, now=NodeSnapshot("1.2.1", 0, (), (), diagnosis)), TERM, write_error)
    assert outbox.effects[-1].message.taken.now.disk == reported
