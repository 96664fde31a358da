"""Logs that were copied through a terminal, an editor or a web page give the same events as the original."""

import gzip
from datetime import UTC, datetime

import pytest

from ipc.tool_error import Failure
from manage.state.history.log_file_handle import stored_file_at
from manage.state.history.log_files import entries_between
from manage.state.history.newest_log_entries import last_written, read_window

START, COUNT = 1_700_000_000, 4000
LINES = [
    f"{datetime.fromtimestamp(START + each, UTC):%Y-%m-%d %H:%M:%S} n1 crmd[1] warning: lost [peer.lost peer=n{each}]"
    for each in range(COUNT)
]
LOG = "\n".join(LINES) + "\n"
VARIANTS = {
    "cr": LOG.replace("\n", "\r"),
    "cr-with-final-lf": "\r".join(LINES) + "\n",
    "cr-without-final-end": "\r".join(LINES),
    "crlf": LOG.replace("\n", "\r\n"),
    "non-breaking-spaces": LOG.replace(" ", "\u00a0"),
    "colour": "".join(f"\x1b[0;1;33m{line}\x1b[m\x1b[K\n" for line in LINES),
    "nul-bytes": LOG.replace("\n2", "\n\0\0\x002"),
    "byte-order-mark": "\ufeff" + LOG,
}


@pytest.mark.parametrize(("name", "first"), [("ha-log", 0), ("ha-log", 2100), ("ha-log.gz", 2100)])
@pytest.mark.parametrize("variant", VARIANTS)
def test_both_readers_find_every_event(variant, name, first, tmp_path):
    path, data = tmp_path / name, VARIANTS[variant].encode()
    path.write_bytes(gzip.compress(data) if name.endswith(".gz") else data)
    period = START + first, START + COUNT

    entries = list(entries_between(path, "n1", *period, UTC))

    assert [each.line for each in entries] == LINES[first:]
    assert [each.fields["peer"] for each in entries] == [f"n{each}" for each in range(first, COUNT)]
    assert read_window([stored_file_at(path)], "n1", *period, UTC).entries == entries


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_end_of_a_long_log_is_found(variant, tmp_path):
    path = tmp_path / "ha-log"
    path.write_bytes(VARIANTS[variant].encode())

    window = read_window([stored_file_at(path)], "n1", START, START + COUNT, UTC, most=10_000)

    assert START < window.since < START + COUNT
    assert [each.line for each in window.entries] == LINES[int(window.since) - START :]
    assert last_written(stored_file_at(path), UTC) == START + COUNT - 1


def test_utf16_is_rejected_with_its_cause(tmp_path):
    path = tmp_path / "ha-log"
    path.write_text(LOG, encoding="utf-16")
    with pytest.raises(Failure, match="ha-log:1: the file's encoding is not UTF-8"):
        list(entries_between(path, "n1", START, START + COUNT, UTC))
    with pytest.raises(Failure, match="ha-log:1: the file's encoding is not UTF-8"):
        read_window([stored_file_at(path)], "n1", START, START + COUNT, UTC)
