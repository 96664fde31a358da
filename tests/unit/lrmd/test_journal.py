"""Extraction of a failure reason from a systemd unit's journal."""

import pytest

from lrmd.systemd.journal import summarise


def test_last_lines_are_reported_without_duplicates():
    printed = "Starting web\none\ntwo\n\nthree\n  three\nfour\nfive\n"
    assert summarise(printed) == "two | three | four | five"


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("can't connect: host=db PASSWORD=swordfish port=1", "can't connect: host=db PASSWORD=****** port=1"),
        ("MYSQL_PWD=sword token_id=fish password=a,b;c", "MYSQL_PWD=****** token_id=****** password=******"),
        ("mysql -uroot -pSword-1 failed", "mysql -uroot -p****** failed"),
        ("--api-token='sword fish' refused", "--api-token=****** refused"),
        ("postgresql://shop:sword@fish@db/shop is down", "postgresql://shop:******@db/shop is down"),
        ("password authentication failed at http://db:80/a@b", "password authentication failed at http://db:80/a@b"),
    ],
)
def test_passwords_are_masked(line, told):
    assert summarise(line) == told
