"""Parsing and permissions of authkeys. Errors name the file, the line and the expected input."""

# ruff: noqa: E501 (the rows of the tables are read as lines)

import os
from pathlib import Path

import pytest

from heartbeat.config.authkeys import Key, check_permissions, parse_authkeys, read_authkeys
from ipc.text.config_file_errors import render

PATH = Path("/etc/ha.d/authkeys")


def messages(text: str) -> list[str]:
    return [render(problem) for problem in parse_authkeys(text.encode(), PATH).problems]


def test_tutorial_file_is_parsed_unmodified() -> None:
    result = parse_authkeys(b"auth 2\n#1 crc\n2 sha1 redhat\n#3 md5 Hello!\n", PATH)
    assert result.problems == ()
    assert result.keys is not None
    assert result.keys.active == Key(2, "sha1", b"redhat")


def test_inactive_keys_stay_valid_for_rolling_rotation() -> None:
    result = parse_authkeys(b"auth\t3\n1 sha1 old\n\n3 sha256 new # the next one\n", PATH)
    assert result.keys is not None
    assert sorted(result.keys.keys) == [1, 3]
    assert result.keys.active.method == "sha256"


@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ("1 crc", "authkeys:2: warning: key 1: crc provides NO AUTHENTICATION"),
        ("1 md5 secret", "authkeys:2: warning: key 1: md5 is BROKEN"),
        ("1 aes256-gcm short", "authkeys:2: warning: key 1: the key is short (5 characters)"),
    ],
)
def test_weak_methods_are_accepted_with_a_loud_warning(line: str, warning: str) -> None:
    result = parse_authkeys(f"auth 1\n{line}\n".encode(), PATH)
    assert result.keys is not None
    assert any(warning in render(problem) for problem in result.problems)


MALFORMED = [
    ("1 sha1 x", "authkeys: error: no auth line; expected `auth N`, naming the key to use"),
    ("auth 1", "authkeys:1: error: auth: undefined key number: '1'; expected a line `1 METHOD KEY`"),
    ("auth", "authkeys:1: error: auth: invalid value; expected a line 'auth N', where N is a key number from 1 to 15"),
    ("auth x\n1 sha1 x", "authkeys:1: error: auth: invalid value: 'x'; expected a line 'auth N'"),
    ("auth 0\n1 sha1 x", "authkeys:1: error: auth: invalid value: '0'; expected a line 'auth N'"),
    ("auth 1 2\n1 sha1 x", "authkeys:1: error: auth: invalid value: '1 2'; expected a line 'auth N'"),
    ("auth 1\nauth 1\n1 sha1 x", "authkeys:2: error: duplicate auth line (first on line 1); expected one auth line"),
    ("auth 16\n16 sha1 x", "authkeys:2: error: invalid key number: '16'; expected a number from 1 to 15"),
    ("auth 1\n1 sha1", "authkeys:2: error: key 1: the secret is missing; expected a line of the form '1 sha1 KEY'"),
    ("auth 1\n1 sha3 x", "authkeys:2: error: key 1: unknown method: 'sha3'; expected one of crc, md5, sha1, sha256"),
    ("auth 1\n1 geheim", "authkeys:2: error: key 1: unknown method; expected one of crc, md5, sha1, sha256, aes256-gcm"),
    ("auth 1\n1 sha1 a\0b", "authkeys:2: error: the file's encoding is not UTF-8"),
    ("auth=1\n1 sha1 x", "authkeys:1: error: syntax error; expected `auth N` or `N METHOD KEY`"),
    ("auth 1\n1: sha1 x", "authkeys:2: error: syntax error; expected `auth N` or `N METHOD KEY`"),
    ("auth 1\n1 sha512 x", "authkeys:2: error: key 1: unknown method: 'sha512'; expected one of crc, md5, sha1, sha256"),
    ("auth 1\n1", "authkeys:2: error: key 1: unknown method; expected one of crc, md5, sha1, sha256, aes256-gcm"),
    ("auth 1\n1 sha1 x\n1 md5 y", "authkeys:3: error: key 1 is already defined on line 2; expected unique key numbers"),
    ("auth 1\n1 sha1 x\nsha1 geheim", "authkeys:3: error: syntax error; expected `auth N` or `N METHOD KEY`"),
    ("#" * 70_000, "authkeys: error: the file is too long; expected at most 65536 bytes"),
]  # fmt: skip


@pytest.mark.parametrize(("text", "expected"), MALFORMED)
def test_a_malformed_file_is_refused_with_file_line_and_expectation(text: str, expected: str) -> None:
    assert parse_authkeys(text.encode(), PATH).keys is None
    assert any(expected in message for message in messages(text)), messages(text)


def test_the_key_is_the_first_word_as_for_the_classic_program() -> None:
    found = parse_authkeys(b"auth 1\n1 sha1 our common secret\n", PATH).keys
    assert found is not None
    assert found.active == Key(1, "sha1", b"our")
    assert any(
        "only the first word is used as the secret" in message
        for message in messages("auth 1\n1 sha1 our common secret\n")
    )


def test_a_byte_order_mark_is_ignored() -> None:
    found = parse_authkeys("auth 1\n1 sha1 secret\n".encode("utf-8-sig"), PATH).keys
    assert found is not None
    assert found.active == Key(1, "sha1", b"secret")


def test_no_message_and_no_representation_shows_a_secret() -> None:
    text = "auth 1\n1 md5 geheim\n2 sha1 geheim geheim\n3 geheim\ngeheim\n"
    assert not any("geheim" in message for message in messages(text))
    assert "geheim" not in repr(Key(1, "sha1", b"geheim"))


def test_a_file_that_others_can_read_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "authkeys"
    path.write_text("auth 1\n1 sha1 secret\n")
    path.chmod(0o640)
    result = read_authkeys(path)
    assert result.keys is None
    assert render(result.problems[0]) == (
        f"{path}: error: wrong mode: '640'; expected file mode 600, so that nobody else can read the secret: "
        f"run 'chmod 600 {path}'"
    )


def test_a_file_of_another_user_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "authkeys"
    path.write_text("auth 1\n1 sha1 secret\n")
    path.chmod(0o600)
    (problem,) = check_permissions(path.stat(), path, os.getuid() + 1)
    assert f"error: wrong owner: 'uid {os.getuid()}'; expected the owner to be uid {os.getuid() + 1}" in render(problem)


def test_valid_file_is_read_and_a_directory_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "authkeys"
    path.write_text("auth 1\n1 sha256 secret\n")
    path.chmod(0o600)
    assert read_authkeys(path).keys is not None
    assert "not a regular file" in render(read_authkeys(tmp_path).problems[0])
