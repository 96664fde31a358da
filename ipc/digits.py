"""Whether a text is a number that `int` takes. `str.isdigit` does not say so: it is true of ², and of 5000 digits."""

DIGITS_MAX = 100
"""More than anything counts, and few enough for a float."""


def is_number(text: str | bytes) -> bool:
    """Whether it has the digits 0 to 9 and nothing else."""
    return text.isdigit() and text.isascii() and len(text) <= DIGITS_MAX


def is_signed_number(text: str) -> bool:
    """The same, with or without a sign."""
    return is_number(text[1:] if text.startswith(("+", "-")) else text)
