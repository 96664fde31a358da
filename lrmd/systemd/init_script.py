"""Asks an init script for its service's status when systemd cannot determine it.

A unit generated from an init script stays active until it is stopped, even if its processes have died.

Source: systemd-sysv-generator(8); Debian Policy, "Writing the scripts", for scripts whose package was removed.
"""

import os
import re
from pathlib import Path

from lrmd.classes.agent_class import read_text
from lrmd.classes.systemd_redirect import DESPITE_MASK, WITHOUT_REDIRECT
from lrmd.exit_code_mapping import to_ocf
from lrmd.systemd.unit_states import ScriptStatus
from ocf.agent import Exit
from ocf.lib.program_output import run_until_exit

_KNOWS_STATUS = re.compile(r"^[^#\n]*\bstatus\b|/init-d-script\b", re.MULTILINE)
_MAY_END_EARLY = re.compile(r"\|\|\s*exit 0\b|/init-d-script\b")


def query_status(script: str, *, is_masked: bool) -> ScriptStatus:
    """Run a script's `status` action. Many scripts implement it poorly, so only unambiguous results are used."""
    text = read_text(Path(script))
    if not os.access(script, os.X_OK) or not _KNOWS_STATUS.search(text):
        return ScriptStatus.NOTHING
    code, output = _run(script, "status", is_masked)
    if (code, output) == (0, "") and _MAY_END_EARLY.search(text) and _run(script, "usage", is_masked) == (0, ""):
        return ScriptStatus.REMOVED
    by_code = to_ocf("lsb", "monitor", code, output)
    if by_code == Exit.NOT_RUNNING:
        return ScriptStatus.STOPPED
    return (
        ScriptStatus.RUNS
        if by_code == to_ocf("heartbeat", "monitor", code, output) == Exit.OK
        else ScriptStatus.NOTHING
    )


def stop(script: str, *, is_masked: bool) -> bool:
    """Run an init script's `stop` action, to end service processes that run outside the systemd unit.

    Return whether it succeeded.
    """
    return _run(script, "stop", is_masked)[0] == 0


def _run(script: str, action: str, is_masked: bool) -> tuple[int, str]:
    """Run an init script and return its exit code and output. The shell also runs scripts without `#!`."""
    environment = {**os.environ, **(DESPITE_MASK if is_masked else WITHOUT_REDIRECT)}
    done = run_until_exit(["/bin/sh", "-c", '"$0" "$1"', script, action], env=environment)
    return done.code, done.output.strip()
