"""Who may log in from other machines, and what strangers may cost."""

import pytest

from cib.access.acls import EXEMPT
from crmd.remote_access import limits as remote_limits
from crmd.remote_access.limits import (
    CONNECTIONS_MAX,
    OF_ONE_USER_MAX,
    UNAUTHENTICATED_MAX,
    UNAUTHENTICATED_PER_ADDRESS_MAX,
    WAIT_MS,
    WRONG_MAX,
    AddressLimits,
    block_of,
)
from crmd.remote_access.users import (
    PasswordCache,
    is_user_name,
    read_users,
    with_certificate,
    with_password,
    without_user,
)
from ipc.time_units import Milliseconds

SALT = bytes(range(16))
PRINT = "ab" * 32


def test_a_new_password_takes_the_place_of_the_old_one_and_other_lines_stay() -> None:
    text = with_certificate(with_password("# ours\n", "alice", "old", SALT), "alice", PRINT)
    text = with_password(text, "alice", "new", SALT)
    users = read_users(text)
    assert text.startswith("# ours\n")
    assert "new" not in text
    assert not users.passwords["alice"].matches("old")
    assert users.passwords["alice"].matches("new")
    assert users.certificates == {PRINT: "alice"}
    assert read_users(without_user(text, "alice")).names() == []


@pytest.mark.parametrize(
    "line",
    [
        "alice",
        "alice secret",
        "a:b certificate " + PRINT,
        "alice certificate " + PRINT[1:],
        f"alice scrypt 16384 8 5 {SALT.hex()} 00",
        f"alice scrypt 16383 8 5 {SALT.hex()} {'0' * 128}",
        f"alice scrypt 1073741824 8 5 {SALT.hex()} {'0' * 128}",
        f"alice scrypt 0 0 0 {SALT.hex()} {'0' * 128}",
    ],
)
def test_a_line_that_means_nothing_lets_nobody_in_and_is_told(line: str) -> None:
    users = read_users(f"# comment\n\n{line}\n")
    assert users.names() == []
    assert users.wrong_lines == (3,)


def test_a_right_password_that_was_changed_is_wrong_although_it_was_seen() -> None:
    checked = PasswordCache(b"key")
    old = read_users(with_password("", "alice", "old", SALT))
    assert not checked.knows(old, "alice", "old")
    assert checked.matches(old, "alice", "old")
    assert checked.knows(old, "alice", "old")
    assert not checked.knows(old, "alice", "new")
    assert not checked.matches(old, "alice", "new")
    assert not checked.matches(old, "bob", "old")
    assert not checked.knows(read_users(with_password("", "alice", "new", SALT)), "alice", "old")


@pytest.mark.parametrize("name", ["", "a b", "a:b", "a,b", "a/b", "a" * 65, "a\n", "a\x1b"])
def test_names_that_access_lists_could_not_hold_are_none(name: str) -> None:
    assert not is_user_name(name)


def test_strangers_leave_room_for_each_other() -> None:
    limits = AddressLimits()
    assert [limits.connects("a") for _ in range(UNAUTHENTICATED_PER_ADDRESS_MAX)] == [
        ""
    ] * UNAUTHENTICATED_PER_ADDRESS_MAX
    assert limits.connects("a")
    for number in range(UNAUTHENTICATED_MAX - UNAUTHENTICATED_PER_ADDRESS_MAX):
        assert not limits.connects(str(number))
    assert limits.connects("b")
    limits.leaves("a")
    assert not limits.connects("a")


def test_those_who_have_logged_in_count_until_they_are_gone() -> None:
    limits = AddressLimits()
    for _ in range(CONNECTIONS_MAX):
        assert not limits.connects("a")
        limits.leaves("a")
        assert not limits.logged_in("a", "hacluster")
    assert limits.connects("a")
    limits.logged_out("hacluster")
    assert not limits.connects("a")


def test_no_user_of_another_machine_takes_what_others_need() -> None:
    limits = AddressLimits()
    for number in range((CONNECTIONS_MAX - UNAUTHENTICATED_MAX) // OF_ONE_USER_MAX):
        user = f"user{number}"
        assert [limits.logged_in("a", user) for _ in range(OF_ONE_USER_MAX)] == [""] * OF_ONE_USER_MAX
        assert "this user has reached the limit" in limits.logged_in("a", user)
    assert "reserved for hacluster" in limits.logged_in("a", "another")
    assert not limits.connects("b"), "strangers can still log in,"
    assert not limits.logged_in("b", "hacluster"), "and whoever mends it is let in"
    limits.logged_out("user1")
    assert not limits.logged_in("a", "another")


def test_the_gate_knows_for_whom_no_list_holds() -> None:
    assert frozenset(remote_limits.EXEMPT) == EXEMPT


def test_wrong_logins_in_a_row_make_an_address_wait_and_a_right_one_forgives_them() -> None:
    limits, now = AddressLimits(), Milliseconds(5)
    for _ in range(WRONG_MAX - 1):
        limits.refused("a", now)
    limits.logged_in("a", "alice")
    limits.refused("a", now)
    assert limits.wait_ms("a", now) == 0
    for _ in range(WRONG_MAX):
        limits.refused("a", now)
    assert limits.wait_ms("a", now) == WAIT_MS
    assert limits.wait_ms("b", now) == 0
    assert limits.wait_ms("a", Milliseconds(now + WAIT_MS)) == 0


def test_a_machine_cannot_change_what_counts_as_its_address() -> None:
    assert block_of("192.0.2.1") == block_of("::ffff:192.0.2.1") == "192.0.2.1"
    assert block_of("2001:db8::1") == block_of("2001:db8::ffff:1%eth0") != block_of("2001:db8:0:1::1")
