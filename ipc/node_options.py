"""The node options: Pacemaker's `PCMK_` environment variables that Pacekeeper honours.

Source: Pacemaker Explained, "Host-Local Configuration". The daemons refuse to start with an invalid value.
"""

import re
from collections.abc import Mapping
from typing import Literal

START_STATE = "PCMK_node_start_state"
ACTION_LIMIT = "PCMK_node_action_limit"
FAIL_FAST = "PCMK_fail_fast"
PANIC_ACTION = "PCMK_panic_action"
CRL_FILE = "PCMK_crl_file"

StartState = Literal["", "standby", "online"]
"""The state in which a node joins after a start. Empty if the node keeps its previous state."""

_TRUE = ("yes", "true", "on", "y", "1")
_FORMATS = {
    START_STATE: ("default|standby|online", "default, standby or online"),
    ACTION_LIMIT: ("[0-9]{1,9}", "a number of operations, or 0 for the maximum"),
    FAIL_FAST: ("|".join((*_TRUE, "no", "false", "off", "n", "0")), "yes or no"),
    PANIC_ACTION: ("(sync-)?(reboot|off|crash)", "reboot, off, crash, sync-reboot, sync-off or sync-crash"),
    CRL_FILE: ("/.+", "an absolute path"),
}
NAMES = tuple(_FORMATS)


def option_error(name: str, value: str) -> str:
    """Return the error message for an invalid node option. Return "" for a valid one, and for any other variable."""
    if not value or name not in _FORMATS or re.fullmatch(_FORMATS[name][0], value.lower()):
        return ""
    return f"invalid {name} {value!r}: expected {_FORMATS[name][1]}"


def option_errors(environ: Mapping[str, str]) -> list[str]:
    """Return an error message for each invalid node option in an environment."""
    return [error for name in NAMES if (error := option_error(name, environ.get(name, "")))]


def start_state(environ: Mapping[str, str]) -> StartState:
    """Return the state in which this node joins after a start."""
    value = _value(environ, START_STATE)
    return "standby" if value == "standby" else "online" if value == "online" else ""


def action_limit(environ: Mapping[str, str]) -> int | None:
    """Return this node's replacement for the cluster option node-action-limit, or None."""
    value = _value(environ, ACTION_LIMIT)
    return int(value) if value else None


def fail_fast(environ: Mapping[str, str]) -> bool:
    """Return whether the node panics when its controller or executor crashes."""
    return _value(environ, FAIL_FAST) in _TRUE


def panic_action(environ: Mapping[str, str]) -> str:
    """Return how this node fences itself."""
    return _value(environ, PANIC_ACTION) or "reboot"


def _value(environ: Mapping[str, str], name: str) -> str:
    value = environ.get(name, "")
    return "" if option_error(name, value) else value.lower()
