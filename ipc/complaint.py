"""What a fence agent has to complain of, out of all that it printed."""

import re

LINES_MAX = 4
_BEGINNING = re.compile(r"^\d{4}-\d\d-\d\d[ T][\d:,.]+ +")
_LEVEL = re.compile(r"^(?:ERROR|CRITICAL|WARNING)(?::root)?: *")
_CHATTER = re.compile(r"(?:DEBUG|INFO)\b|\+")
_HINT = re.compile(r"Please use '-h' for usage")
_OF_PYTHON = re.compile(r"^\S+:\d+: \w+Warning: .*\n(?:  .*\n?)?", re.MULTILINE)
"""With the line of the source that it is about. Debian's fence_ipmilan has one at each run."""
_NO_STATE = "Failed: Unable to obtain correct plug status or plug is not available"
"""All that the agents say where a board has refused them."""


def complaint(output: str) -> str:
    """In one line, each thing once: Debian's agents name the cause first, and end with a hint at their options."""
    output = _OF_PYTHON.sub("", output).replace(_NO_STATE, f"{_NO_STATE} (wrong user, password, address or plug?)")
    lines = [_BEGINNING.sub("", line.strip()) for line in output.splitlines() if line.strip()]
    said = [_LEVEL.sub("", line) for line in lines if not _CHATTER.match(line) and not _HINT.search(line)]
    if not said or any(line.startswith("Traceback (") for line in said):
        return (said or lines or [""])[-1]
    return "; ".join(list(dict.fromkeys(filter(None, said)))[-LINES_MAX:])
