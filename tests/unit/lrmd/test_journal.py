"""What of a unit's journal goes into the reason of its failure."""

import pytest

from lrmd.systemd.journal import summarise


def test_the_last_lines_are_told_once_each():
    printed = "Starting web\none\ntwo\n\nthree\n  three\nfour\nfive\n"
    assert summarise(printed) == "two | three | four | five"


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("can't connect: host=db PASSWORD=swordfish port=1", "can't connect: host=db PASSWORD=**** port=1"),
        ("--api-token='sword fish' refused", "--api-token=**** refused"),
        ("postgresql://shop:sword@fish@db/shop is down", "postgresql://shop:****@db/shop is down"),
        ("password authentication failed at http://db:80/a@b", "password authentication failed at http://db:80/a@b"),
    ],
)
def test_passwords_stay_in_the_journal(line, told):
    assert summarise(line) == told
