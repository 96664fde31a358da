"""Check that the user's scripts exist and do not start or stop keepalived.

Many scripts trigger a failover by stopping keepalived, which no longer works. Starting it would create a second owner
of the virtual IPs.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence

from manage.importers.keepalived.resource_builder import ResourceBuilder
from manage.importers.proposal import NotImported, Place

_SWITCHES = (
    "^[^#]*(((stop|kill[a-z]*|pidof)[^;|&#]*|start)[ \t]keepalived|keepalived([.]service)?[ \t]+(stop|start|restart))"
)
"""Matches commands that start or stop keepalived. It must be valid for both grep -E and Python."""
_PROCESS_CHECK = re.compile(r"^(\S*sh -c ')?(\S*/)?(pidof|(killall|pkill) -0) ")
_NAMED = re.compile(r"(^|[\s'])(/\S*bin/)?keepalived(\.service)?($|[\s';&|>])")
_NAMESAKE = re.compile(r"\s(-[uUDdt]|--(user(name)?|dbname|database|tag))\s+keepalived\b")
"""Matches a user, database or log tag that is merely named keepalived."""
_VERDICT = re.compile(r"(&&|\|\||;)\s*exit\b")
_INTERPRETED = re.compile(r"(?<![\w/.-])/[\w/.-]+\.(?:sh|bash|py|pl)\b")
CHECK_SCRIPT_ADVICE = "make the check script exit with status 1 instead, and remove its weight"
NOTIFY_SCRIPT_ADVICE = "remove that command, and use a vrrp_script without a weight to trigger a failover"


def only_checks_keepalived(place: Place, command: str) -> bool:
    """Return whether a health check's command does nothing but test that keepalived is running.

    Raises NotImported if the command combines that test with others.
    """
    if not _NAMED.search(_NAMESAKE.sub("", command)):
        return False
    is_single = not re.search(r"&&|\|\||;", _VERDICT.sub("", command))
    if re.search(_SWITCHES, command):
        return is_single and bool(_PROCESS_CHECK.match(command))
    if not is_single:
        raise NotImported(
            (place, "this check also tests whether keepalived is running, which will always fail: remove that part")
        )
    return True


def require_script(
    node: str, place: Place, words: Sequence[str], user: str, advice: str, objects: ResourceBuilder
) -> None:
    """Add checks to run before the import: a script and its user must exist, and the script must not control
    keepalived.

    `advice` is shown to the user if the script starts or stops keepalived. Raises NotImported if the configured command
    line itself starts or stops keepalived.
    """
    switches = f"stops or starts keepalived, which would either have no effect or cause an address conflict: {advice}"
    if re.search(_SWITCHES, " ".join(words)):
        raise NotImported((place, f"this command {switches}"))
    if user:
        objects.require(node, f"id -- {shlex.quote(user)}", f"{place}: there is no user {user}")
    program = shlex.quote(words[0])
    if "/" not in words[0]:  # 'command -v' would find the shell built-ins test, kill and echo.
        program = f'"$(IFS=:; for d in $PATH; do test -x "$d"/{program} && echo "$d"/{program} && break; done)"'
    objects.require(node, f"test -x {program}", f"{place}: {words[0]} is missing or not executable")
    files = {words[0]: program} | {path: path for path in _INTERPRETED.findall(" ".join(words[1:]))}
    for name, file in files.items():
        objects.require(node, f"! grep -IEqs {shlex.quote(_SWITCHES)} {file}", f"{place}: {name} {switches}")
