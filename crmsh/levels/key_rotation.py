"""`cluster rotate-key`: another key for the messages between the nodes."""

from __future__ import annotations

import os

from crmd.client_errors import ClientError
from crmsh.levels.framework import CommandError, ShellSession
from heartbeat.config.ha_cf import read_ha_cf
from ipc.directories import NodeDirectories
from manage.actions.key_rotation import rotate_key


def rotate(session: ShellSession, arguments: list[str]) -> None:
    """Make a new key and let all members use it instead of the old ones."""
    if session.dry_run:
        session.info("a new key would be made, and the old ones dropped, on all members")
        return
    try:
        off = rotate_key(session.backend.client(), session.info)
    except ClientError as error:
        raise CommandError(f"rotate-key: {error.text}", error.details, rc=error.rc) from None
    for name in off:
        text = f"{name} is off and has the old key only: to have it back, enter 'crm cluster add {name}' here"
        session.warning(f"{text}, and there the line that this prints")
    path = NodeDirectories.from_environment().config
    config = read_ha_cf(path / "ha.cf", os.uname().nodename).config
    if config is not None and config.arbiter is not None:
        text = f"the arbiter {config.arbiter.name} has the old key only, and is of no use until it has the new file"
        session.warning(f"{text}: scp {path / 'authkeys'} {config.arbiter.name}:/etc/ha.d/")
