"""`crm console token`: by which programs use the web console."""

from __future__ import annotations

import hashlib
import secrets
import time
from datetime import datetime

from crmd.remote_access.users import RemoteUsers, StoredToken, read_users, with_token, without_token
from crmsh.levels.console_words import names_and_options
from crmsh.levels.framework import CommandError, ShellSession
from crmsh.levels.remote import keep_users, tell_rights, users_text
from manage.ground.errors import did_you_mean
from pengine.local_zone import zone_here

PREFIX = "pk_"
"""Tells people, and programs that look for secrets in files, what it is."""
DAYS = 90
DAYS_MAX = 3650
_DAY_S = 86_400
_ID = 8
"""So many characters of the digest name a token."""
_USAGE = "console token [USER [--days N] [--look]] | --revoke ID"


def token(session: ShellSession, arguments: list[str]) -> None:
    """List them, make one, or end one."""
    names, options = names_and_options(arguments, ("--look",), ("--days", "--revoke"), _USAGE)
    text = users_text()
    users = read_users(text)
    if "--revoke" in options and len(arguments) <= 2:
        digest = _named(users, options["--revoke"])
        keep_users(session, without_token(text, digest))
    elif not arguments:
        _show(session, users)
    elif len(names) == 1 and "--revoke" not in options:
        _make(session, text, users, names[0], _days(options.get("--days", str(DAYS))), looks_only="--look" in options)
    else:
        raise CommandError(f"usage: {_USAGE}")


def _make(session: ShellSession, text: str, users: RemoteUsers, user: str, days: int, *, looks_only: bool) -> None:
    if user not in users.names():
        text = f"there is no remote user '{user}'{did_you_mean(user, users.names())}"
        raise CommandError(text, (f"'crm cluster remote password {user}' makes one",))
    secret, now = PREFIX + secrets.token_urlsafe(32), int(time.time())
    made = StoredToken(user, now, now + days * _DAY_S, looks_only)
    keep_users(session, with_token(text, hashlib.sha256(secret.encode()).hexdigest(), made))
    session.out(secret)
    session.info(f"it is shown this once, ends on {_day(made.ends)}, and is sent as 'Authorization: Bearer {PREFIX}…'")
    if not looks_only:
        tell_rights(session, user)


def _show(session: ShellSession, users: RemoteUsers) -> None:
    now = time.time()
    for digest, known in sorted(users.tokens.items(), key=lambda each: (each[1].user, each[1].ends)):
        rights = "looks only" if known.looks_only else "may do what its user may"
        ended = known.ends <= now or known.user not in users.names()
        when = f"{'ended' if ended else 'ends'} {_day(known.ends)}"
        session.out(f"{digest[:_ID]}  {known.user}: {rights}, made {_day(known.made)}, {when}")


def _named(users: RemoteUsers, name: str) -> str:
    """The digest that an id stands for. Raises CommandError."""
    found = [digest for digest in users.tokens if digest.startswith(name.lower())]
    if len(found) != 1:
        what = "more than one token begins" if found else "no token begins"
        raise CommandError(f"{what} with '{name}': 'crm console token' lists them")
    return found[0]


def _days(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) <= 4 and 0 < int(text) <= DAYS_MAX):
        raise CommandError(f"--days: expected 1 to {DAYS_MAX}, found '{text}'")
    return int(text)


def _day(at: int) -> str:
    return datetime.fromtimestamp(at, zone_here()).strftime("%Y-%m-%d")
