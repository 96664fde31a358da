"""Check whether `int` can parse a string. `str.isdigit` is not enough, because it accepts ² and huge numbers."""

DIGITS_MAX = 100
"""The maximum number of digits. It exceeds any real value and still fits into a float."""


def is_number(text: str | bytes) -> bool:
    """Return whether the text consists of 1 to DIGITS_MAX ASCII digits."""
    return text.isdigit() and text.isascii() and len(text) <= DIGITS_MAX


def is_signed_number(text: str) -> bool:
    """Return whether the text is a decimal integer with an optional sign."""
    return is_number(text[1:] if text.startswith(("+", "-")) else text)
