"""The known versions of the CIB schema."""

from __future__ import annotations

from ipc.text.integer_parsing import is_number

Version = tuple[int, int]

# fmt: off
VERSIONS = (
    "1.0", "1.2", "1.3", "2.0", "2.1", "2.2", "2.3", "2.4", "2.5", "2.6", "2.7", "2.8", "2.9", "2.10",
    "3.0", "3.1", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9", "3.10",
    "4.0",
)
# fmt: on
"""Pacemaker's schema versions, oldest first."""
NONE = "none"
"""The value of `validate-with` that disables validation."""

_NAMES = (*(f"pacemaker-{version}" for version in VERSIONS), NONE)
_LAST: Version = (99, 0)
_PRESENT_FROM: Version = (3, 0)


def schema_names() -> tuple[str, ...]:
    """Return the values that `validate-with` may have, oldest first."""
    return _NAMES


def version_of(claim: str) -> Version:
    """Parse a `validate-with` value. A value without a version number is treated as the newest."""
    major, _, minor = claim.removeprefix("pacemaker-").partition(".")
    return (int(major), int(minor)) if is_number(major) and is_number(minor) else _LAST


def is_legacy_schema(claim: str) -> bool:
    """Return whether a CIB schema version is older than 3.0.

    Such a CIB must be upgraded before the scheduler reads it, because 3.0 renamed or moved some options. The scheduler
    reads schema 3.0 and later without an upgrade.
    """
    return version_of(claim) < _PRESENT_FROM
