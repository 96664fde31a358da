"""Runs a command as a health check."""

import errno
import os
import pwd
import shlex
import subprocess
from functools import partial

from ocf.lib.program_output import run_until_exit
from ocf.lib.run_program import SYSTEM_PATH

_OUTPUT_BYTES = 400


def command_problem(words: list[str], limit_s: int, user: pwd.struct_passwd, group: int | None = None) -> str:
    """Run a command as `user`, and return why it failed, or "" on success. `group` replaces the user's groups."""
    other = user.pw_uid != os.geteuid() or group is not None
    gid = user.pw_gid if group is None else group
    run = partial(
        run_until_exit,
        limit_s=limit_s,
        most=_OUTPUT_BYTES,
        cwd="/",
        env={"PATH": SYSTEM_PATH, "HOME": user.pw_dir, "USER": user.pw_name},
        start_new_session=True,
        user=user.pw_uid if other else None,
        group=gid if other else None,
        extra_groups=[gid] if other else None,
    )
    try:
        try:
            done = run(words)
        except OSError as error:
            if error.errno != errno.ENOEXEC:
                raise
            done = run(["/bin/sh", "-c", shlex.join(words)])  # a script without `#!`
    except OSError as error:
        return f"cannot run the script: {error.strerror}"
    except subprocess.TimeoutExpired:
        return f"timed out after {limit_s} s"
    return f"exit code {done.code} {' '.join(done.output.split())}".strip() if done.code else ""
