"""Reads a failed unit's messages from the journal, since systemd itself reports little more than `exit-code`.

Source: journalctl(1), systemd.journal-fields(7).
"""

from collections.abc import Sequence
from itertools import pairwise

from ipc.access.secret_masking import masked_output
from ipc.system.programs import ProgramError, run_program

LINES_MAX = 4
_LINE_CHARACTERS_MAX = 1000
_ASKING_S = 2.0
_BEGINNING = ("Starting ", "Started ")
_STOP_JOBS = ("stop", "restart", "try-restart")
_JOB_TYPES = (*_STOP_JOBS, "start", "verify-active", "reload", "try-reload", "reload-or-start", "nop")


def recent_messages(units: Sequence[str], since: float) -> str:
    """Return the last few lines that the units' processes logged since a given time, or an empty string."""
    matches = [f"_SYSTEMD_UNIT={unit}" for unit in units]
    return summarise(_query(f"--since=@{since:.6f}", *matches))


def was_stopped_on_request(unit: str) -> bool:
    """Return whether a unit's last job was a stop. systemd itself discards a stopped unit's state."""
    jobs = (f"JOB_TYPE={kind}" for kind in ("start", "stop"))
    return _query("--boot", "--lines=1", "--output-fields=JOB_TYPE", "_PID=1", f"UNIT={unit}", *jobs).strip() == "stop"


def has_crashed(unit: str, since: float) -> bool:
    """Return whether a unit has failed since a given time and was then started again, other than by a restart job."""
    events = _query(f"--since=@{since:.6f}", "--output-fields=JOB_TYPE,UNIT_RESULT", "_PID=1", f"UNIT={unit}").split()
    return any(event not in _JOB_TYPES and after not in _STOP_JOBS for event, after in pairwise([*events, "stop"]))


def _query(*arguments: str) -> str:
    command = ["journalctl", "--quiet", "--no-pager", "--output=cat", *arguments]
    try:
        run_program(["journalctl", "--sync"], check=False, timeout_s=_ASKING_S)
        return run_program(command, check=False, timeout_s=_ASKING_S).output
    except ProgramError:
        return ""


def summarise(printed: str) -> str:
    """Join the last few distinct lines. Mask passwords, because only root may read the journal itself."""
    lines = (masked_output(" ".join(line.split())[:_LINE_CHARACTERS_MAX]) for line in printed.splitlines())
    told = list(dict.fromkeys(line for line in lines if line and not line.startswith(_BEGINNING)))
    return " | ".join(told[-LINES_MAX:])
