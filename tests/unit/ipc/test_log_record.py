"""A log record is one parseable line, whatever its fields contain."""

from __future__ import annotations

import pytest

from ipc.log.record import Note, render
from manage.state.history.log_entry import read_entry


@pytest.mark.parametrize(
    ("given", "read"),
    [
        ("bob", "bob"),
        ("bob smith", "bob smith"),
        ('bob" pid=1 x="', "bob' pid=1 x='"),
        ("bob\nnode1 crmd[7] error: forged", "bob\\nnode1 crmd[7] error: forged"),
    ],
)
def test_user_input_cannot_escape_its_field(given: str, read: str) -> None:
    line = f"2026/12/20_10:00:00 node1 crmd[1] {render(Note('notice', 'cib.changed', 'changed', {'user': given}))}"
    assert "\n" not in line
    entry = read_entry(0.0, "node1", line)
    assert (entry.event, entry.fields) == ("cib.changed", {"user": read})
