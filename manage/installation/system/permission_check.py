"""Checks that an unprivileged account can run this installation's commands."""

from __future__ import annotations

import pwd
import shlex
import sys
import sysconfig
from pathlib import Path

from ipc.system.programs import run_program

_FIRST_UNUSABLE = """
for path; do
    if [ -d "$path" ]; then [ -x "$path" ]; else [ -r "$path" ]; fi || { printf %s "$path"; exit; }
done"""


def permission_warnings(user: str) -> list[str]:
    """Return a warning if the user cannot read the installation or its Python. Requires root. Raises OSError."""
    account = pwd.getpwnam(user)
    path = first_unreadable(account.pw_uid, account.pw_gid)
    if path is None:
        return []
    prefix = Path(sys.prefix).resolve()
    if path.is_relative_to(prefix):
        remedy = f"Run 'chmod -R a+rX {shlex.quote(str(prefix))}'"
    else:
        remedy = "Install Pacekeeper and its Python in a directory that all users can read, such as /opt"
    return [f"warning: the user {user} cannot read {path}, so only root can run the cluster commands. {remedy}"]


def _sample_files() -> list[Path]:
    """Return a command, a module of Pacekeeper, the interpreter and a module of its library."""
    files = (Path(sysconfig.get_path("scripts"), "pacekeeper"), __file__, sys.executable, shlex.__file__)
    return [Path(file).resolve() for file in files]


def first_unreadable(uid: int, gid: int, *more_files: str) -> Path | None:
    """Return a file of the installation, or a directory above it, that an account cannot read. Requires root."""
    files = (*_sample_files(), *(Path(file).resolve() for file in more_files))
    paths = [path for file in files for path in (*reversed(file.parents), file)]
    command = ["/bin/sh", "-c", _FIRST_UNUSABLE, "sh", *map(str, paths)]
    done = run_program(command, check=False, user=uid, group=gid, extra_groups=(), cwd="/")
    return Path(done.output) if done.output else None
