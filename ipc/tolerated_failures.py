"""The monitor parameter `tolerated-failures`, and the record of the failures that a monitor has tolerated."""

import msgspec

from ipc.text.integer_parsing import is_number

TOLERATED_FAILURES = "tolerated-failures"
"""The name of the operation parameter, and of the history entry's attribute."""
LIMIT_MAX = 100


def parse_limit(text: str) -> int | None:
    """Return the value of the parameter, or None if it is invalid."""
    return int(text) if is_number(text) and int(text) <= LIMIT_MAX else None


class ToleratedFailures(msgspec.Struct, frozen=True):
    """The failures that one recurring monitor has tolerated. Times are seconds since the epoch."""

    consecutive: int
    """The number of failures since the last successful run."""
    limit: int
    total: int
    last_failure: int
    last_success: int

    def to_attribute(self, call_id: int, changed_at: int) -> str:
        """Return the value for a history entry. It names its result, because later updates leave it in place."""
        return ":".join(map(str, (call_id, changed_at, *msgspec.structs.astuple(self))))

    @classmethod
    def from_attribute(cls, text: str, call_id: int | None, changed_at: int | None) -> ToleratedFailures | None:
        """Parse a history entry's value. Return None if it is malformed or belongs to an earlier result."""
        prefix = f"{call_id}:{changed_at}:"
        fields = text.removeprefix(prefix).split(":")
        is_valid = text.startswith(prefix) and len(fields) == len(cls.__struct_fields__) and all(map(is_number, fields))
        return cls(*map(int, fields)) if is_valid else None
