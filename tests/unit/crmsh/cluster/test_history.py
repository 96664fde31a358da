"""Tests for the `history` level, using saved logs and scheduler inputs."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from cib.values.scalars import ValueFormatError
from crmsh.levels.operation.history import LEVEL
from ipc.files.node_directories import CONFIG_VARIABLE, LOG_VARIABLE, STATE_VARIABLE
from ipc.log.record import Note
from manage.state.history.log_files import lines_between
from manage.state.history.time_formats import parse_time, show_time
from pengine.local_timezone import local_zone
from tests.unit.crmsh.past import BEGAN, BETA_IS_BACK, PastNode
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run
from tests.work import calls_of

UTC = local_zone("UTC")


@pytest.fixture(autouse=True)
def _places(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("TZ", "UTC")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))


def part(report: Path, name: str) -> PastNode:
    """The directory of a node in a report."""
    node = PastNode(report / name / "ha-log.txt", report / name / "pengine", name)
    (report / name / "timezone.txt").write_text("UTC\n")
    return node


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


@pytest.fixture
def report(tmp_path: Path) -> Path:
    """Beta was lost and came back; alpha was the DC."""
    place = tmp_path / "outage"
    alpha, beta = part(place, "alpha"), part(place, "beta")
    alpha.decided(0, TWO_NODES)
    lost = Note("notice", "peer.lost", "beta is lost", {"peer": "beta"})
    alpha.wrote(30, lost, "heartbeat")
    beta.add(40, "Dummy(db)[812]:\tMar 01 10:00:40 ERROR: the disk of db is full")
    alpha.decided(60, BETA_IS_BACK, took=95)
    alpha.wrote(61, Note("notice", "order", "db_monitor_0 on beta", {"transition": 2}))
    alpha.wrote(62, Note("notice", "order", "db_start_0 on beta", {"transition": 2}))
    beta.wrote(63, Note("warning", "operation.failed", "db: start failed (1)", {"resource": "db"}), "lrmd")
    return place


def test_transitions_are_listed_one_per_line_with_their_actions(cib: Path, report: Path) -> None:
    first, second = run(cib, f"history source {report}", "history transitions").out.splitlines()
    assert first.startswith("    0  2026-03-01 10:00:00  2 s, complete: recover vip on alpha")
    assert second.startswith("    1  2026-03-01 10:01:00  1 min 35 s, complete: ")
    assert first.endswith("start db on alpha")
    assert second.endswith("start db on beta")


def test_transition_is_explained_from_the_scheduler_ledger(cib: Path, report: Path) -> None:
    ran = run(cib, f"history source {report}", "history explain 1 db", "history explain 0 db beta")
    assert ran.out.startswith("db will start on beta because it has its highest score there (100, alpha: 0)")
    assert "db is not on beta because beta is offline." in ran.out


def test_two_transitions_are_compared_in_crm_syntax(cib: Path, report: Path) -> None:
    part(report, "gamma").decided(200, BETA_IS_BACK.replace('score="100"', 'score="200"'))
    lines = ("diff alpha:1 gamma:0", "wdiff alpha:1 gamma:0", "diff alpha:0 1 status")
    ran = run(cib, f"history source {report}", *(f"history {line}" for line in lines))
    assert "-location db-on-beta db 100: beta\n+location db-on-beta db 200: beta\n" in ran.out
    assert "\nlocation db-on-beta db [-100:-]{+200:+} beta\n" in ran.out
    assert "-  * OFFLINE: [ beta ]\n+  * Online: [ alpha beta ]" in ran.out


def test_logs_of_all_nodes_are_merged_in_time_order(cib: Path, report: Path) -> None:
    out = run(cib, f"history source {report}", "history events").out.splitlines()
    assert [line.partition(" [")[0].partition("10:0")[2] for line in out] == [
        "0:30.000 alpha heartbeat[77] notice: beta is lost",
        "0:40 ERROR: the disk of db is full",
        "1:02.000 alpha crmd[77] notice: db_start_0 on beta",
        "1:03.000 beta lrmd[77] warning: db: start failed (1)",
    ]


def test_logs_are_filtered_by_resource_node_time_and_pattern(cib: Path, report: Path) -> None:
    source = f"history source {report}"
    about_db = run(cib, source, "history resource db").out
    assert [word in about_db for word in ("disk of db", "db_monitor_0", "db_start_0", "beta is lost")] == [
        True, True, True, False,
    ]  # fmt: skip
    assert "beta is lost" in run(cib, source, "history node beta").out
    assert run(cib, source, "history node alpha").out == ""
    assert (
        run(cib, source, "history limit '2026-03-01 10:01' '2026-03-01 10:02'", "history events").out.count("\n") == 2
    )
    excluded = run(cib, source, "history exclude 'transition|failed'", "history log", "history transitions")
    assert "notice: transition" not in excluded.out
    assert "1 min 35 s, complete" in excluded.out
    assert run(cib, source, "history setnodes beta", "history events").out.count("\n") == 2


def test_a_transition_has_a_log_and_tags(cib: Path, report: Path) -> None:
    ran = run(cib, f"history source {report}", "history transition tags 1", "history transition log -1")
    assert ran.out.startswith("start:db warning\n2026-03-01 10:00:00.000 alpha crmd[77] notice: transition 1: ")
    assert "10:01" not in ran.out


def test_ambiguous_transition_number_requires_a_node(cib: Path, report: Path) -> None:
    part(report, "beta").decided(300, BETA_IS_BACK)
    ran = run(cib, f"history source {report}", "history transition 0", "history transition beta:0")
    assert "'0' is ambiguous. Specify one of: alpha:pe-input-0, beta:pe-input-0" in ran.err
    assert ran.out.startswith("Transition 0 of beta, 2026-03-01 10:05:00: 2 s, complete\n")


def test_unknown_names_are_reported_with_advice(cib: Path, report: Path) -> None:
    lines = ("history source /nowhere", f"history source {report}", "history setnodes alpah", "history transition 9",
             "history limit foo", "history exclude (", "history session load x")  # fmt: skip
    err = run(cib, *lines).err
    assert "report /nowhere does not exist" in err
    assert "has no data for node 'alpah'" in err
    assert "did you mean 'alpha'?" in err
    assert "there is no transition '9'. Use 'transitions' to list" in err
    assert "'foo' is not a time such as 10:15" in err
    assert "invalid regular expression '('" in err
    assert "there is no saved session 'x'" in err


def test_a_damaged_input_does_not_hide_the_others(cib: Path, report: Path) -> None:
    (report / "alpha/pengine/pe-input-1.bz2").write_bytes(b"BZh9 nonsense")
    out = run(cib, f"history source {report}", "history transitions").out
    assert "start db on alpha" in out
    assert "unreadable: " in out


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> PastNode:
    """This machine as a node with a transition in its past."""
    monkeypatch.setenv(STATE_VARIABLE, str(tmp_path / "state"))
    monkeypatch.setenv(LOG_VARIABLE, str(tmp_path / "log"))
    monkeypatch.setenv(CONFIG_VARIABLE, str(tmp_path))
    node = PastNode(tmp_path / "log/ha-log", tmp_path / "state/pengine", os.uname().nodename)
    node.decided(0, TWO_NODES)
    return node


def test_report_can_be_used_as_a_history_source(cib: Path, tmp_path: Path, node: PastNode) -> None:
    made = run(cib, f"report -S -M -f '2026-03-01 10:00' -t '2026-03-01 11:00' {tmp_path}/outage").out.strip()
    out = run(cib, f"history source {made}", "history transitions", "history info").out
    assert "2 s, complete: recover vip on alpha" in out
    assert f"\nNode {node.name}: 1 transitions, pe-input-0 to pe-input-0; log: " in out


def test_node_that_was_never_dc_explains_where_transitions_are_stored(cib: Path, node: PastNode) -> None:
    (node.inputs / "pe-input-0.bz2").unlink()
    for line in ("history transitions", "history transition"):
        assert "stored on the node that was DC; run 'crm report' to collect them" in run(cib, line).err


def test_a_saved_session_outlives_the_files_of_the_node(cib: Path, node: PastNode) -> None:
    frame = "history limit '2026-03-01 10:00' '2026-03-01 11:00'"
    before = run(cib, frame, "history transitions", "history session save outage")
    assert "start db on alpha" in before.out
    node.log.unlink()
    (node.inputs / "pe-input-0.bz2").unlink()
    after = run(cib, "history session load outage", "history transitions", "history session")
    assert after.out == before.out + "outage\n"
    assert run(cib, "history session delete outage", "history session").out == ""


def test_only_the_time_frame_of_a_large_log_is_read(tmp_path: Path) -> None:
    log = tmp_path / "ha-log"
    with log.open("w") as file:
        for second in range(40_000):
            file.write(f"{show_time(BEGAN + second, UTC)}.000 n1 crmd[1] notice: line {second} [x]\n")
    os.utime(log, (BEGAN + 40_000, BEGAN + 40_000))
    found: list[tuple[float, str]] = []
    part = calls_of(lambda: found.extend(lines_between(log, BEGAN + 20_000, BEGAN + 20_009, UTC)))
    assert [line.split()[6] for _, line in found] == [str(second) for second in range(20_000, 20_010)]
    found.clear()
    whole = calls_of(lambda: found.extend(lines_between(log, 0, BEGAN + 40_000, UTC)))
    assert len(found) == 40_000
    assert part < whole / 5


def test_rotated_and_compressed_logs_and_lines_without_timestamps_are_read(tmp_path: Path) -> None:
    import gzip

    log = tmp_path / "ha-log"
    old = tmp_path / "ha-log.2.gz"
    old.write_bytes(gzip.compress(b"2026-03-01 10:00:00.000 n1 crmd[1] notice: first [x]\n"))
    (tmp_path / "ha-log.1").write_text("2026-03-01 10:00:01.000 n1 crmd[1] critical: a defect\n  its place [defect]\n")
    log.write_text("2026-03-01T11:00:02+01:00 n1 kernel: third\n")
    (tmp_path / "ha-log.old").write_text("2026-03-01 10:00:01.000 n1 crmd[1] notice: of no concern [x]\n")
    for age, path in ((3, old), (2, tmp_path / "ha-log.1"), (1, log)):
        os.utime(path, (BEGAN + 10 - age, BEGAN + 10 - age))
    lines = [line for _, line in lines_between(log, BEGAN, BEGAN + 3, UTC)]
    assert [line.count("\n") for line in lines] == [0, 1, 0]
    assert "third" in lines[2]


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("10:15", "2026-03-01 10:15:00"),
        ("23:15", "2026-02-28 23:15:00"),
        ("2h", "2026-03-01 10:00:00"),
        ("90 min ago", "2026-03-01 10:30:00"),
        ("yesterday", "2026-02-28 00:00:00"),
        ("2026-02-03", "2026-02-03 00:00:00"),
        ("2026-02-03 04:05:06+01:00", "2026-02-03 03:05:06"),
        ("Feb 3 10:15", "2026-02-03 10:15:00"),
        ("24 December", "2025-12-24 00:00:00"),
        ("Tue Feb  3 22:01:36 2026", "2026-02-03 22:01:36"),
        ("Tue Feb  3 10:01:36 PM UTC 2026", "2026-02-03 22:01:36"),
        ("Tue, 03 Feb 2026 22:01:36 +0200", "2026-02-03 20:01:36"),
        ("2pm", "2026-02-28 14:00:00"),
        ("12:30am", "2026-03-01 00:30:00"),
        ("2007/9/5 12:30", "2007-09-05 12:30:00"),
        ("09-sep-07 2:00", "2007-09-09 02:00:00"),
        ("@1772359200", "2026-03-01 10:00:00"),
    ],
)
def test_common_time_formats_are_parsed(text: str, meant: str) -> None:
    now = int(BEGAN) + 7200
    assert show_time(parse_time(text, now, UTC), UTC) == meant


@pytest.mark.parametrize("text", ["", "Feb 30", "soon", "25:00", "3 Foo", "13pm", "monday", "Feb 3 10:00 EST 2026"])
def test_invalid_time_is_rejected(text: str) -> None:
    with pytest.raises(ValueFormatError):
        parse_time(text, int(BEGAN), UTC)


def test_every_command_has_an_example_that_names_it() -> None:
    for command in LEVEL.commands.values():
        assert command.example.split()[0] == command.name


def test_transition_with_unfinished_actions_is_not_shown_as_complete(cib: Path, report: Path) -> None:
    part(report, "gamma").decided(200, BETA_IS_BACK, undone=3)
    out = run(cib, f"history source {report}", "history setnodes gamma", "history transitions").out
    assert "2 s, incomplete, 3 actions were not run: " in out
