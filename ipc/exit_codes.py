"""The exit codes that all tools share, and the texts that name them. Source: Pacemaker's crm_exit codes."""

OK = 0
ERROR = 1
INVALID_PARAMETER = 2
UNIMPLEMENTED = 3
INSUFFICIENT_PRIVILEGES = 4
NOT_INSTALLED = 5
NOT_CONFIGURED = 6
NOT_RUNNING = 7
PROMOTED = 8
FAILED_PROMOTED = 9
USAGE = 64
DATA_ERROR = 65
NO_INPUT = 66
NO_USER = 67
NO_HOST = 68
UNAVAILABLE = 69
SOFTWARE = 70
SYSTEM_ERROR = 71
SYSTEM_FILE = 72
CANNOT_CREATE = 73
IO_ERROR = 74
TRY_AGAIN = 75
PROTOCOL = 76
NO_PERMISSION = 77
CONFIG = 78
FATAL = 100
PANIC = 101
DISCONNECT = 102
OLD = 103
DIGEST = 104
NO_SUCH = 105
QUORUM = 106
UNSAFE = 107
EXISTS = 108
MULTIPLE = 109
EXPIRED = 110
NOT_YET_IN_EFFECT = 111
INDETERMINATE = 112
UNSATISFIED = 113
NO_DC = 114
TIMEOUT = 124
DEGRADED = 190
DEGRADED_PROMOTED = 191
NONE = 193

TEXTS = {
    OK: "OK",
    ERROR: "Error occurred",
    INVALID_PARAMETER: "Invalid parameter",
    UNIMPLEMENTED: "Unimplemented",
    INSUFFICIENT_PRIVILEGES: "Insufficient privileges",
    NOT_INSTALLED: "Not installed",
    NOT_CONFIGURED: "Not configured",
    NOT_RUNNING: "Not running",
    PROMOTED: "Promoted",
    FAILED_PROMOTED: "Failed in promoted role",
    USAGE: "Incorrect usage",
    DATA_ERROR: "Invalid data given",
    NO_INPUT: "Input file not available",
    NO_USER: "User does not exist",
    NO_HOST: "Host does not exist",
    UNAVAILABLE: "Necessary service unavailable",
    SOFTWARE: "Internal software bug",
    SYSTEM_ERROR: "Operating system error occurred",
    SYSTEM_FILE: "System file not available",
    CANNOT_CREATE: "Cannot create output file",
    IO_ERROR: "I/O error occurred",
    TRY_AGAIN: "Temporary failure, try again",
    PROTOCOL: "Protocol violated",
    NO_PERMISSION: "Insufficient privileges",
    CONFIG: "Invalid configuration",
    FATAL: "Fatal error occurred, will not respawn",
    PANIC: "System panic required",
    DISCONNECT: "Not connected",
    OLD: "Update was older than existing configuration",
    DIGEST: "Digest mismatch",
    NO_SUCH: "No such object",
    QUORUM: "Quorum required",
    UNSAFE: "Operation not safe",
    EXISTS: "Requested item already exists",
    MULTIPLE: "Multiple items match request",
    EXPIRED: "Requested item has expired",
    NOT_YET_IN_EFFECT: "Requested item is not yet in effect",
    INDETERMINATE: "Could not determine status",
    UNSATISFIED: "Not applicable under current conditions",
    NO_DC: "DC is not yet elected",
    TIMEOUT: "Timeout occurred",
    DEGRADED: "Service is active but might fail soon",
    DEGRADED_PROMOTED: "Service is promoted but might fail soon",
    NONE: "No exit status available",
}
_SIGNALS = range(129, 255)
"""The exit codes of programs killed by a signal: 128 plus the signal number."""


def text_of(code: int) -> str:
    """Return the description of an exit code."""
    return TEXTS.get(code) or ("Interrupted by signal" if code in _SIGNALS else "Unknown exit status")
