"""Writes to a stalled or failing file neither block the caller nor use unbounded memory."""

import threading

import pytest

from ipc.files import directory_writer
from ipc.log import log_file
from ipc.log.log_file import LogFile


def test_stalled_log_drops_lines_and_reports_their_number(tmp_path, monkeypatch):
    monkeypatch.setattr(log_file, "WAITING_MAX", 2)
    log, stalled, thawed = LogFile(tmp_path / "log"), threading.Event(), threading.Event()
    log.reopen(lambda: (stalled.set(), thawed.wait()))
    stalled.wait()
    for number in range(5):
        log.write(b"%d\n" % number)
    thawed.set()
    log.flush(60)
    log.write(b"later\n")
    log.flush(60)
    dropped = "(3 lines were dropped because the log could not be written)"
    assert (tmp_path / "log").read_text().splitlines() == ["0", "1", dropped, "later"]


def test_log_is_opened_as_soon_as_that_is_possible(tmp_path):
    log = LogFile(tmp_path / "late/log")
    log.write(b"lost\n")
    log.flush(60)
    (tmp_path / "late").mkdir()
    log.write(b"kept\n")
    log.flush(60)
    assert (tmp_path / "late/log").read_text().endswith("could not be written)\nkept\n")


def test_stalled_directory_gets_the_newest_writes_in_order(tmp_path, monkeypatch):
    monkeypatch.setattr(directory_writer, "_is_in_memory", lambda _: False)
    writer = directory_writer.DirectoryWriter(tmp_path, 0.01)
    thawed, finished, written = threading.Event(), threading.Event(), []
    writes = [(text[0], lambda text=text: written.append(text)) for text in ("a1", "b1", "a2")]
    for key, job in [("first", thawed.wait), *writes, ("last", finished.set)]:
        with pytest.raises(OSError, match="is not responding"):
            writer.write(key, job)
    thawed.set()
    finished.wait()
    assert written == ["b1", "a2"]
