"""What a unit has said in the journal: systemd itself tells no more of a failure than `exit-code`.

Source: journalctl(1), systemd.journal-fields(7).
"""

import subprocess
from collections.abc import Sequence

LINES_MAX = 4
_ASKING_S = 2.0
_BEGINNING = ("Starting ", "Started ")


def said_by(units: Sequence[str], since: float) -> str:
    """The lines of the units' own processes since a time, the last few; empty: there are none."""
    matches = [f"_SYSTEMD_UNIT={unit}" for unit in units]
    command = ["journalctl", "--quiet", "--no-pager", "--output=cat", f"--since=@{since:.6f}", *matches]
    try:
        subprocess.run(["journalctl", "--sync"], capture_output=True, timeout=_ASKING_S, check=False)
        printed = subprocess.run(command, capture_output=True, timeout=_ASKING_S, check=False).stdout
    except (OSError, subprocess.TimeoutExpired):
        return ""
    lines = (" ".join(line.split()) for line in printed.decode(errors="replace").splitlines())
    told = list(dict.fromkeys(line for line in lines if line and not line.startswith(_BEGINNING)))
    return " | ".join(told[-LINES_MAX:])
