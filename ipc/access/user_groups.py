"""Look up users and groups. Each function may block while a directory service is queried."""

from __future__ import annotations

import grp
import os
import pwd


def groups_of(user: str) -> tuple[str, ...]:
    """Return the names of a user's primary and supplementary groups, or an empty tuple for an unknown user."""
    try:
        account = pwd.getpwnam(user)
        numbers = os.getgrouplist(user, account.pw_gid)
    except KeyError, OSError:
        return ()
    return tuple(name for number in numbers if (name := group_name(number)))


def group_name(number: int) -> str:
    """Return the name for a GID, or an empty string."""
    try:
        return grp.getgrgid(number).gr_name
    except KeyError:
        return ""


def user_name(number: int) -> str:
    """Return the name for a UID, or an empty string."""
    try:
        return pwd.getpwuid(number).pw_name
    except KeyError:
        return ""


def find_user(name: str) -> pwd.struct_passwd | None:
    """Return a user's account, or None if it does not exist."""
    try:
        return pwd.getpwnam(name)
    except KeyError:
        return None
