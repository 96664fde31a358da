"""Extract the error message from a fence agent's output."""

import re

LINES_MAX = 4
_BEGINNING = re.compile(r"^\d{4}-\d\d-\d\d[ T][\d:,.]+ +")
_LEVEL = re.compile(r"^(?:ERROR|CRITICAL|WARNING)(?::root)?: *")
_CHATTER = re.compile(r"(?:DEBUG|INFO)\b|\+")
_HINT = re.compile(r"Please use '-h' for usage")
_PYTHON_WARNING = re.compile(r"^\S+:\d+: \w+Warning: .*\n(?:  .*\n?)?", re.MULTILINE)
"""Matches a Python warning and its source line. Debian's fence_ipmilan prints one on every run."""
_NO_STATE = "Failed: Unable to obtain correct plug status or plug is not available"
"""The only message that fence agents print when a BMC rejects their request."""


def fence_agent_error(output: str) -> str:
    """Return a fence agent's errors as one line, without duplicates, debug output or usage hints."""
    output = _PYTHON_WARNING.sub("", output).replace(_NO_STATE, f"{_NO_STATE} (wrong user, password, address or plug?)")
    lines = [_BEGINNING.sub("", line.strip()) for line in output.splitlines() if line.strip()]
    said = [_LEVEL.sub("", line) for line in lines if not _CHATTER.match(line) and not _HINT.search(line)]
    if not said or any(line.startswith("Traceback (") for line in said):
        return (said or lines or [""])[-1]
    return "; ".join(list(dict.fromkeys(filter(None, said)))[-LINES_MAX:])
