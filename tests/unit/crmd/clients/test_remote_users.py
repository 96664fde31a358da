"""Authentication and connection limits for remote clients."""

import pytest

from cib.access.acls import EXEMPT
from crmd.remote_access import login_limits as remote_limits
from crmd.remote_access.login_limits import (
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


def test_password_change_preserves_other_lines() -> None:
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
def test_malformed_line_grants_no_access_and_is_reported(line: str) -> None:
    users = read_users(f"# comment\n\n{line}\n")
    assert users.names() == []
    assert users.wrong_lines == (3,)


def test_cached_password_is_invalid_after_a_change() -> None:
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
def test_user_names_must_be_valid_in_acls(name: str) -> None:
    assert not is_user_name(name)


def test_unauthenticated_connections_are_limited_fairly() -> None:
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


def test_authenticated_connections_count_until_closed() -> None:
    limits = AddressLimits()
    for _ in range(CONNECTIONS_MAX):
        assert not limits.connects("a")
        limits.leaves("a")
        assert not limits.logged_in("a", "hacluster")
    assert limits.connects("a")
    limits.logged_out("hacluster")
    assert not limits.connects("a")


def test_one_remote_user_cannot_exhaust_the_connections() -> None:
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


def test_proxy_knows_the_users_exempt_from_acls() -> None:
    assert frozenset(remote_limits.EXEMPT) == EXEMPT


def test_consecutive_failed_logins_throttle_and_success_resets_the_count() -> None:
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


def test_client_cannot_evade_limits_by_varying_its_address() -> None:
    assert block_of("192.0.2.1") == block_of("::ffff:192.0.2.1") == "192.0.2.1"
    assert block_of("2001:db8::1") == block_of("2001:db8::ffff:1%eth0") != block_of("2001:db8:0:1::1")
