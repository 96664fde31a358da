"""What a unit has said in the journal: systemd itself tells no more of a failure than `exit-code`.

Source: journalctl(1), systemd.journal-fields(7).
"""

import re
import subprocess
from collections.abc import Sequence

LINES_MAX = 4
_LINE_CHARACTERS_MAX = 1000
_ASKING_S = 2.0
_BEGINNING = ("Starting ", "Started ")
_SECRET = re.compile(r"""((?:passw|pwd|secret|token)\w*=)(?:"[^"]*"|'[^']*'|\S+)|(://[^\s/:@]*:)[^\s/]+(?=@)""", re.I)
"""The journal is for root, and these lines go into the CIB."""


def said_by(units: Sequence[str], since: float) -> str:
    """The lines of the units' own processes since a time, the last few; empty: there are none."""
    matches = [f"_SYSTEMD_UNIT={unit}" for unit in units]
    command = ["journalctl", "--quiet", "--no-pager", "--output=cat", f"--since=@{since:.6f}", *matches]
    try:
        subprocess.run(["journalctl", "--sync"], capture_output=True, timeout=_ASKING_S, check=False)
        printed = subprocess.run(command, capture_output=True, timeout=_ASKING_S, check=False).stdout
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return last_words(printed.decode(errors="replace"))


def last_words(printed: str) -> str:
    """The last few lines in one, each once, without passwords in the forms `password=…` and `//user:…@`."""
    lines = (_SECRET.sub(r"\1\2****", " ".join(line.split())[:_LINE_CHARACTERS_MAX]) for line in printed.splitlines())
    told = list(dict.fromkeys(line for line in lines if line and not line.startswith(_BEGINNING)))
    return " | ".join(told[-LINES_MAX:])
