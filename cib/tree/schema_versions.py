"""The versions of the grammar."""

from __future__ import annotations

from ipc.digits import is_number

Version = tuple[int, int]

# fmt: off
VERSIONS = (
    "1.0", "1.2", "1.3", "2.0", "2.1", "2.2", "2.3", "2.4", "2.5", "2.6", "2.7", "2.8", "2.9", "2.10",
    "3.0", "3.1", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7", "3.8", "3.9", "3.10",
    "4.0",
)
# fmt: on
"""The grammar's versions that Pacemaker has had, oldest first."""
NONE = "none"
"""The claim of a document that no version is asked about."""

_NAMES = (*(f"pacemaker-{version}" for version in VERSIONS), NONE)
_LAST: Version = (99, 0)
_PRESENT_FROM: Version = (3, 0)


def schema_names() -> tuple[str, ...]:
    """Return the values that `validate-with` may have, oldest first."""
    return _NAMES


def version_of(claim: str) -> Version:
    """Return the version that `validate-with` names; the latest where that is no number."""
    major, _, minor = claim.removeprefix("pacemaker-").partition(".")
    return (int(major), int(minor)) if is_number(major) and is_number(minor) else _LAST


def is_former(claim: str) -> bool:
    """Say whether documents of this version may have options that got other names or places since.

    Nothing but an upgrade knows those. What has changed with later versions, the policy engine knows in both forms.
    """
    return version_of(claim) < _PRESENT_FROM
