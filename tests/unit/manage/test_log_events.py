"""Events are extracted from logs, reading only as much as one page needs."""

from __future__ import annotations

import gzip
import os
from pathlib import Path

import pytest

from crmd.messages import Done, Failed
from crmd.request_origin import Requester
from crmd.serving.audit import RequestSummary, ended
from ipc.exit_codes import NO_PERMISSION
from ipc.log.record import Note, render
from manage.state.history.log_entry import LogEntry, read_entry
from manage.state.history.log_file_handle import StoredFile, stored_file_at
from manage.state.history.log_files import with_rotated
from manage.state.history.newest_log_entries import read_window
from manage.state.history.timeline import Happening, merge_timelines
from manage.state.history.timeline_builder import build_timeline
from manage.state.history.transition_summary import TransitionActions
from pengine.local_timezone import local_zone
from tests.unit.crmsh.past import BEGAN

UTC = local_zone("UTC")


@pytest.mark.parametrize(
    ("orders", "words"),
    [
        ("web_start_0 on n1", "Started web on n1"),
        ("web_stop_0 on n1|web_start_0 on n2", "Moved web from n1 to n2"),
        ("web_stop_0 on n1|web_start_0 on n1", "Restarted web on n1"),
        ("web_stop_0 on n1|db_stop_0 on n1", "Stopped web and db on n1"),
        ("db:0_demote_0 on n1|db:1_promote_0 on n2", "Demoted db:0 on n1. Promoted db:1 on n2"),
        ("vm_migrate_to_0 on n1|vm_migrate_from_0 on n2|vm_stop_0 on n1", "Live-migrated vm from n1 to n2"),
        ("a_b_start_0 on n1|c_start_0 on n1|d_start_0 on n1|e_start_0 on n1|f_start_0 on n1",
         "Started a_b, c, d, e and 1 more on n1"),
        ("web_monitor_0 on n1|web_monitor_0 on n2", "Probed resources on n1 and n2"),
        ("db_pre_notify_start_0 on n1|db_start_0 on n2", "Started db on n2"),
        ("web_monitor_10000 on n1|nonsense", ""),
    ],
)  # fmt: skip
def test_action_requests_become_events(orders: str, words: str) -> None:
    told = TransitionActions()
    for order in orders.split("|"):
        told.record(entry(0, Note("notice", "order", order)))
    assert told.summary() == words


def entry(second: float, note: Note, node: str = "n1") -> LogEntry:
    """A note as it is read from a log."""
    return read_entry(BEGAN + second, node, f"{node} crmd[1] {render(note)}")


def test_transition_includes_its_later_end_record() -> None:
    begun = [entry(0, Note("notice", "transition.begins", "transition 7: 1 actions", {"transition": 7}))]
    later = [
        entry(1, Note("notice", "order", "web_start_0 on n1", {"transition": 7})),
        entry(2, Note("notice", "order", "db_start_0 on n1", {"transition": 8})),
        entry(3, Note("notice", "transition.over", "transition 7 is over (aborted: why (not)), 2 actions not done",
                      {"transition": 7, "unfinished": 2})),
        entry(4, Note("notice", "order", "too_late_start_0 on n1", {"transition": 7})),
    ]  # fmt: skip
    (one,) = build_timeline("n1", begun, lambda: later)
    assert (one.text, one.duration_s, one.level) == ("Started web on n1", 3, "risk")
    assert one.outcome == "aborted: why (not), 2 actions were not run"
    assert build_timeline("n1", begun, lambda: ())[0].outcome == "its outcome is not in the log"


def test_duplicate_events_from_several_nodes_are_merged() -> None:
    lost = [
        Happening(second, "node", "n3 was lost", "wrong", (name,))
        for second, name in ((5, "n1"), (6, "n2"), (60, "n1"))
    ]
    found = merge_timelines([lost[:1], lost[1:2], lost[2:]])
    assert [(one.at, one.told_by) for one in found] == [(5, ("n1", "n2")), (60, ("n1",))]


BOB = Requester("root", 0, "console", 7, acts_for="bob")
FENCED = {"target": "n2", "action": "off", "device": "ipmi", "by": "n1"}


@pytest.mark.parametrize(
    ("note", "kind", "text", "level", "user"),
    [
        (ended(RequestSummary("clean up failures of web on all nodes"), Done(0), BOB, "n1", lasting=True),
         "change", "Clean up failures of web on all nodes", "", "bob"),
        (Note("notice", "tool.changed", "done for crm.7 (bob on n1): change the CIB: create primitive web, "
              "delete rsc_order[@id='o']", {"user": "bob"}),
         "change", "New: primitive web, removed rsc_order o", "", "bob"),
        (ended(RequestSummary("change the CIB: create primitive web"), Failed(0, NO_PERMISSION, "the lists"), BOB, "n1",
               lasting=True),
         "change", "Refused: change the CIB: create primitive web: the lists", "risk", "bob"),
        (Note("notice", "fence.done", "n2 was fenced", FENCED), "fencing", "n2 was fenced by ipmi from n1", "risk", ""),
        (Note("error", "fence.done", "n2 could not be fenced: why", {**FENCED, "device": "", "by": ""}),
         "fencing", "n2 could not be fenced: why", "wrong", ""),
        (Note("warning", "result.failed", "web_monitor_9 on n1 returned 7", {"node": "n1", "resource": "web"}),
         "failure", "Monitor of web on n1 returned 7", "risk", ""),
    ],
)  # fmt: skip
def test_actions_failures_and_fencing_include_their_details(
    note: Note, kind: str, text: str, level: str, user: str
) -> None:
    (one,) = build_timeline("n1", [entry(0, note)], lambda: ())
    assert (one.kind, one.text, one.level, one.user) == (kind, text, level, user)


def lines(first: int, last: int) -> str:
    """One a second, as of a program that has much to say."""
    return "".join(
        f"2026-03-01 {10 + each // 3600}:{each // 60 % 60:02}:{each % 60:02} n1 x[1] error: fault {each} {'.' * 900}\n"
        for each in range(first, last)
    )


class Counted:
    """A file that counts what is read of it."""

    def __init__(self, path: Path) -> None:
        self.file, self.count = path.open("rb"), 0
        self.seek, self.tell, self.read = self.file.seek, self.file.tell, self.file.read

    def readline(self, most: int = -1) -> bytes:
        """See `IO`."""
        data = self.file.readline(most)
        self.count += len(data)
        return data

    def __enter__(self) -> Counted:
        return self

    def __exit__(self, *error: object) -> None:
        self.file.close()


def test_only_the_newest_part_of_a_long_log_is_read(tmp_path: Path) -> None:
    log = tmp_path / "ha-log"
    log.write_text(lines(0, 7200))
    os.utime(log, (BEGAN + 7200, BEGAN + 7200))
    counted = Counted(log)
    file = StoredFile("ha-log", log.stat().st_size, log.stat().st_mtime, lambda: counted)  # type: ignore[arg-type, return-value]
    found = read_window([file], "n1", BEGAN, BEGAN + 3600, UTC, most=100_000)
    assert found.entries[-1].at == BEGAN + 3599
    assert found.since == found.entries[0].at > BEGAN + 3400
    assert counted.count < 400_000 < log.stat().st_size


def test_rotated_and_compressed_logs_are_included(tmp_path: Path) -> None:
    (tmp_path / "ha-log").write_text(lines(200, 300))
    (tmp_path / "ha-log.1").write_text(lines(100, 200))
    (tmp_path / "ha-log.2.gz").write_bytes(gzip.compress(lines(0, 100).encode()))
    for name, last in (("ha-log", 300), ("ha-log.1", 200), ("ha-log.2.gz", 100)):
        os.utime(tmp_path / name, (BEGAN + last, BEGAN + last))
    files = [stored_file_at(path) for path in with_rotated(tmp_path / "ha-log")]
    found = read_window(files, "n1", BEGAN + 50, BEGAN + 250, UTC)
    assert [one.at - BEGAN for one in found.entries] == list(range(50, 250))
    assert (found.since, found.begins) == (BEGAN + 50, None)
    assert read_window(files, "n1", BEGAN - 500, BEGAN + 250, UTC).begins == BEGAN
