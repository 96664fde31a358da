"""Look up a user's groups, for ACLs that refer to groups."""

from __future__ import annotations

import grp
import os
import pwd


def groups_of(user: str) -> tuple[str, ...]:
    """Return the names of a user's primary and supplementary groups, or an empty tuple for an unknown user.

    This may block while a directory service is queried.
    """
    try:
        account = pwd.getpwnam(user)
        numbers = os.getgrouplist(user, account.pw_gid)
    except (KeyError, OSError):
        return ()
    return tuple(name for number in numbers if (name := _name_of(number)))


def _name_of(number: int) -> str:
    try:
        return grp.getgrgid(number).gr_name
    except KeyError:
        return ""
