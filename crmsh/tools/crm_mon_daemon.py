"""`crm_mon --daemonize`: a background process that periodically writes the status to a file."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from pathlib import Path

from crmsh.invocation.tool_runner import need_own_process
from ipc import exit_codes
from ipc.files.descriptors import redirect_to_null
from ipc.tool_error import Failure
from manage.common.durations import seconds
from manage.common.option_parser import Option, Parsed, UsageError

USUAL_INTERVAL = "5s"
_OWN = ("daemonize", "pid-file", "interval", "output-to", "as-html", "once", "external-agent", "external-recipient")


def daemonize(
    given: Parsed, options: tuple[Option, ...], write: Callable[[list[str]], int], start_threads: Callable[[], None]
) -> int:
    """Fork the background process and write its PID file. `write` runs `crm_mon` with the given arguments."""
    target = given.get("as-html") or given.get("output-to")
    target = "" if target == "-" else target
    if not target and not given.has("external-agent"):
        raise UsageError("--daemonize requires --output-to=FILE or --external-agent")
    interval_s = max(seconds(given.get("interval", USUAL_INTERVAL), "--interval"), 1)
    need_own_process()
    note = Path(given.get("pid-file")) if given.get("pid-file") else None
    if note is not None and _is_running(note, (target, given.get("external-agent"))):
        return exit_codes.OK  # an agent's start action must be idempotent
    new = f"{target}.{os.getpid()}"
    arguments = [*_repeated(given, options), "--one-shot", f"--output-to={new}"]
    process = os.fork()
    if not process:
        _write_forever(lambda: write(arguments), new, target, interval_s, start_threads)
    if note is not None:
        try:
            note.write_text(f"{process:>10}\n", encoding="ascii")
        except OSError as error:
            os.kill(process, 9)
            raise Failure(exit_codes.CANNOT_CREATE, f"cannot write {note}: {error.strerror}") from None
    return exit_codes.OK


def _is_running(note: Path, files: tuple[str, str]) -> bool:
    """Return whether the PID file `note` belongs to a running crm_mon.

    Raise Failure if that crm_mon has another output file or external agent than `files`, because a second instance
    would overwrite the PID file.
    """
    try:
        with note.open("rb") as file:
            process = int(file.read(32))
        line = Path(f"/proc/{process}/cmdline").read_bytes()
    except OSError, ValueError:
        return False
    if b"crm_mon" not in line:
        return False
    if missing := [file for file in files if os.fsencode(file) + b"\0" not in line]:
        raise Failure(
            exit_codes.ERROR,
            f"{note}: crm_mon is already running as process {process}, but does not use {missing[0]}",
        )
    return True


def _repeated(given: Parsed, options: tuple[Option, ...]) -> list[str]:
    names = {option.key: option.names[-1] for option in options}
    said = [f"{names[key]}={value}" if value else names[key] for key, value in given.given if key not in _OWN]
    return [*said, *(["--output-as=html"] if given.has("as-html") else [])]


def _write_forever(
    write: Callable[[], int], new: str, target: str, interval_s: float, start_threads: Callable[[], None]
) -> None:
    """Rewrite the status file until killed. The file is left unchanged while the cluster is unreachable."""
    try:
        os.setsid()
        redirect_to_null(0, 1, 2)
        start_threads()
        while True:
            if target and write() == exit_codes.OK:
                os.replace(new, target)
            time.sleep(interval_s)
    finally:
        os._exit(exit_codes.ERROR)
