"""`crm console certificate`: what browsers see instead of the certificate that the cluster makes."""

from __future__ import annotations

import os
from pathlib import Path

from crmsh.levels.console_words import names_and_options
from crmsh.levels.framework import CommandError, ShellSession
from ipc.directories import NodeDirectories
from manage.certificates import NotSigned, check_own
from manage.ground.whole_files import write_whole

OWN = "console.pem"
"""Beside ha.cf, as `console.privileged.certificate` looks for it."""
_USAGE = "console certificate FILE | --remove"
_EXPECTED = "expected: the private key without a password, the certificate, and those between it and its CA, as PEM"
_SOON = "the console shows it within a minute"


def certificate(session: ShellSession, arguments: list[str]) -> None:
    """Put one in place that can be used, or go back to that of the cluster."""
    names, options = names_and_options(arguments, ("--remove",), (), _USAGE)
    place = NodeDirectories.from_environment().config / OWN
    if len(names) + len(options) != 1:
        raise CommandError(f"usage: {_USAGE}")
    if options:
        if not place.exists():
            raise CommandError("there is none of your own: browsers see that of the cluster")
        place.unlink()
        session.info(f"the cluster makes its own again: {_SOON}")
        return
    path = Path(names[0]).expanduser()
    try:
        pem = path.read_bytes()
        found = check_own(pem, os.uname().nodename)
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from None
    except NotSigned as error:
        raise CommandError(f"{path} can't be used: {error}", (_EXPECTED,)) from None
    write_whole(place, pem, 0o600)
    for warning in found:
        session.warning(warning)
    session.info(f"{_SOON}; it is on this node only, and renewing it is up to you")
