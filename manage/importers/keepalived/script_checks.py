"""Check that the user's scripts exist, are safe to run as root, and do not start or stop keepalived.

Many scripts trigger a failover by stopping keepalived, which no longer works. Starting it would create a second owner
of the virtual IPs.
"""

from __future__ import annotations

import re
import shlex

from msgspec import Struct

from manage.importers.keepalived.resource_builder import ResourceBuilder
from manage.importers.proposal import NotImported, Place, Verdict
from ocf.lib.script_security import DEFAULT_USER, file_test, script_files

_SWITCHES = (
    "^[^#]*(((stop|kill[a-z]*|pidof)[^;|&#]*|start)[ \t]keepalived|keepalived([.]service)?[ \t]+(stop|start|restart))"
)
"""Matches commands that start or stop keepalived. It must be valid for both grep -E and Python."""
_NAME = r"[kK]]?eepalive\[?d?]?"
"""Also matches the abbreviation and the brackets that are common in patterns for ps and grep."""
_CODE_LINE = "^[ \t]*([^# \t].*)?"
_LOOKUP = r"(pidof|grep|pkill|awk|\bps |MainPID)[^;|&#]*" + _NAME + "([.]service)?($|[^]a-z/._-])"
_FINDS_PROCESS = f"{_CODE_LINE}((keepalived|vrrp)[a-z_-]*[.]pid|PPID|{_LOOKUP})"
_KILLS = _CODE_LINE + r"\bp?kill(all)?\b"
_MENTIONS = f"{_FINDS_PROCESS}|{_CODE_LINE}keepalived([.]service)?($|[^a-z/._-])"
"""Matches any use of the name, except as part of a directory or file name."""
_PROCESS_CHECK = re.compile(r"^(\S*sh -c ')?(\S*/)?(pidof|(killall|pkill) -0) ")
_NAMED = re.compile(r"(^|[\s'])(/\S*bin/)?keepalived(\.service)?($|[\s';&|>])")
_NAMESAKE = re.compile(r"\s(-[uUDdt]|--(user(name)?|dbname|database|tag))\s+keepalived\b")
"""Matches a user, database or log tag that is merely named keepalived."""
_VERDICT = re.compile(r"(&&|\|\||;)\s*exit\b")
CHECK_SCRIPT_ADVICE = "make the check script exit with status 1 instead, and remove its weight"
NOTIFY_SCRIPT_ADVICE = "remove that command, and use a vrrp_script without a weight to trigger a failover"


class Command(Struct, frozen=True):
    """A script with its arguments. `account` is its user and optional group, or empty for keepalived's default."""

    place: Place
    words: tuple[str, ...]
    account: tuple[str, ...] = ()
    is_protected: bool = False
    """Whether enable_script_security applies to the script."""


def _controls_keepalived(command: str) -> bool:
    return bool(re.search(_SWITCHES, command) or (re.search(_KILLS, command) and re.search(_FINDS_PROCESS, command)))


def only_checks_keepalived(place: Place, command: str) -> bool:
    """Return whether a health check's command does nothing but test that keepalived is running.

    Raises NotImported if the command combines that test with others.
    """
    if not _NAMED.search(_NAMESAKE.sub("", command)):
        return False
    is_single = not re.search(r"&&|\|\||;", _VERDICT.sub("", command))
    if _controls_keepalived(command):
        return is_single and bool(_PROCESS_CHECK.match(command))
    if not is_single:
        raise NotImported(
            (place, "this check also tests whether keepalived is running, which will always fail: remove that part")
        )
    return True


def require_script(node: str, command: Command, advice: str, objects: ResourceBuilder) -> None:
    """Add checks to run before the import: a script and its user must exist, and the script must not control
    keepalived.

    `advice` is shown to the user if the script starts or stops keepalived. Raises NotImported if the configured command
    line itself starts or stops keepalived.
    """
    switches = f"stops or starts keepalived, which would either have no effect or cause an address conflict: {advice}"
    place, words = command.place, command.words
    if _controls_keepalived(" ".join(words)):
        raise NotImported((place, f"this command {switches}"))
    refers = "refers to keepalived, which will no longer run: check that it does not depend on that process"
    if re.search(_MENTIONS, _NAMESAKE.sub("", " ".join(words))):
        objects.note(Verdict.TO_DO, place, f"this command {refers}")
    for user in command.account[:1]:
        objects.require(node, f"id -- {shlex.quote(user)}", f"{place}: there is no user {user}")
    files = script_files(words)
    objects.require(node, f"test -x {files[words[0]]}", f"{place}: {words[0]} is missing or not executable")
    for name, file in files.items():
        stops, finds, kills, mentions = (
            f"grep -IEqs {shlex.quote(each)} {file}" for each in (_SWITCHES, _FINDS_PROCESS, _KILLS, _MENTIONS)
        )
        controls = f"{{ {finds} && {kills} || {stops}; }}"
        objects.require(node, f"! {controls}", f"{place}: {name} {switches}")
        objects.require(node, f"! {mentions} || {controls}", f"{place}: {name} {refers}", is_advisory=True)
    if command.is_protected:
        _require_safe_permissions(node, command, files, objects)


def _require_safe_permissions(node: str, command: Command, files: dict[str, str], objects: ResourceBuilder) -> None:
    """Add preflight checks that reject the scripts that enable_script_security prevented from running."""
    place = command.place
    text = (
        "enable_script_security: a node runs no service that depends on a check script with unsafe permissions. "
        "keepalived ignored such a check"
    )
    objects.note(Verdict.DIFFERS, place, text)
    if not command.account:
        text = (
            f"keepalived did not run this script, because enable_script_security is set and the user {DEFAULT_USER} "
            "does not exist: set script_user, or remove the script from the file"
        )
        objects.require(node, f"id {DEFAULT_USER}", f"{place}: {text}")
    for name, file in files.items():
        text = (
            f"{name} would run as root, but other users can modify it, which enable_script_security forbids: make "
            "the file and its directories writable only by root, or remove the script from the file"
        )
        objects.require(node, file_test(file, command.account), f"{place}: {text}")
