"""Parsing of join tokens."""

from __future__ import annotations

import pytest

from manage.nodes.joining.token import FINGERPRINT_BYTES, SECRET_BYTES, InvalidToken, JoinToken

TOKEN = JoinToken(bytes(range(FINGERPRINT_BYTES)), bytes(range(100, 100 + SECRET_BYTES)))


def test_token_tolerates_typing_variations() -> None:
    assert JoinToken.parse(TOKEN.text) == TOKEN
    assert JoinToken.parse(f" {TOKEN.text.upper().replace('-', ' ')}\n") == TOKEN


def test_typo_is_detected_before_connecting() -> None:
    for text, why in (
        (TOKEN.text[:-1], "47 letters"),
        (TOKEN.text[:-1] + ("a" if TOKEN.text[-1] != "a" else "b"), "checksum is wrong"),
        (TOKEN.text[:-1] + "!", "invalid characters"),
        ("", "0 letters"),
    ):
        with pytest.raises(InvalidToken, match=why):
            JoinToken.parse(text)


def test_an_error_does_not_show_the_secret() -> None:
    assert TOKEN.secret.hex() not in repr(TOKEN)
    assert str(TOKEN.secret) not in repr(TOKEN)
