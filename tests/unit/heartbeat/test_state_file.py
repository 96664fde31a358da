"""The state file is written atomically, and a corrupt file is never treated as empty."""

import zlib
from pathlib import Path

import msgspec
import pytest

from heartbeat.daemon.state_file import FILE_NAME, SPARE_NAME, StateUnreadable, read_state, write_state
from heartbeat.events import DurableState

STATE = DurableState(generation=1_700_000_003, voted=17, nodes=("one", "two"))


def test_state_round_trips(tmp_path: Path) -> None:
    write_state(tmp_path, STATE)
    assert read_state(tmp_path) == STATE
    write_state(tmp_path, msgspec.structs.replace(STATE, voted=18))
    assert read_state(tmp_path).voted == 18


def test_a_disk_that_fills_up_has_room_for_the_next_state_in_the_spare_file(tmp_path: Path) -> None:
    """No file is made after the first two: their blocks are written in turn."""
    write_state(tmp_path, STATE)
    both = {path.stat().st_ino for path in tmp_path.iterdir()}
    assert len(both) == 2
    for voted in range(18, 23):
        write_state(tmp_path, msgspec.structs.replace(STATE, voted=voted))
        assert read_state(tmp_path).voted == voted
        assert {path.stat().st_ino for path in tmp_path.iterdir()} == both


def test_a_shorter_state_leaves_nothing_of_a_longer_one(tmp_path: Path) -> None:
    for nodes in (("a-node-with-a-very-long-name", "two", "three"), ("one",), ("one",)):
        write_state(tmp_path, msgspec.structs.replace(STATE, nodes=nodes))
        assert read_state(tmp_path).nodes == nodes


def test_a_first_start_has_an_empty_state(tmp_path: Path) -> None:
    assert read_state(tmp_path) == DurableState()


def test_a_crash_before_the_exchange_leaves_the_old_state(tmp_path: Path) -> None:
    write_state(tmp_path, STATE)
    (tmp_path / SPARE_NAME).write_bytes(b"half")
    assert read_state(tmp_path) == STATE


@pytest.mark.parametrize("change", ["empty", "cut", "digit", "other"])
def test_a_damaged_file_is_an_error_that_names_it(tmp_path: Path, change: str) -> None:
    write_state(tmp_path, STATE)
    path = tmp_path / FILE_NAME
    data = path.read_bytes()
    path.write_bytes({"empty": b"", "cut": data[:-5], "digit": data.replace(b"17,", b"16,"), "other": b"{}"}[change])
    with pytest.raises(StateUnreadable, match=FILE_NAME):
        read_state(tmp_path)


def test_write_failure_is_reported_and_preserves_the_old_state(tmp_path: Path) -> None:
    with pytest.raises(OSError, match="No such file"):
        write_state(tmp_path / "missing", STATE)
    write_state(tmp_path, STATE)
    (tmp_path / SPARE_NAME).unlink()
    (tmp_path / SPARE_NAME).mkdir()
    with pytest.raises(OSError, match="directory"):
        write_state(tmp_path, msgspec.structs.replace(STATE, voted=18))
    assert read_state(tmp_path) == STATE


def test_the_checksum_covers_the_fields_that_stored_files_use(tmp_path: Path) -> None:
    class Checked(msgspec.Struct):
        generation: int
        voted: int
        nodes: tuple[str, ...]

    write_state(tmp_path, msgspec.structs.replace(STATE, contested=True))
    assert read_state(tmp_path).contested
    written = msgspec.json.decode((tmp_path / FILE_NAME).read_bytes())
    known = msgspec.convert(written["state"], Checked)
    assert written["checksum"] == zlib.crc32(msgspec.json.encode(known))
