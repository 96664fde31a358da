"""Shell tests for keepalived's enable_script_security: only root may be able to modify a script that runs as root.

The import, the `track` agent and the generated notify program run the same tests.
"""

import re
import shlex
from collections.abc import Sequence

DEFAULT_USER = "keepalived_script"
_ONLY_ROOT_CAN_MODIFY = """\
for f in {file} "$(readlink -f -- {file})"; do while [ -e "$f" ]; do
find -L "$f" -maxdepth 0 ! -uid 0 -o ! '(' -type d -perm -1000 ')' '(' -perm -002 -o -perm -020 ! -gid 0 ')'
f=${{f%"${{f##*/}}"}}; f=${{f%/}}
done; done | {{ ! grep -q .; }}"""
"""Tests a file and its parent directories, both before and after symbolic links are resolved."""
_INTERPRETER = re.compile(r"(.*/)?((ba|da|k|z)?sh|python[\d.]*|perl)")
_INTERPRETED = re.compile(r"(?<![\w/.-])/[\w/.-]+\.(?:sh|bash|py|pl)\b")


def script_files(words: Sequence[str]) -> dict[str, str]:
    """Return the programs and scripts that a command runs, each with a shell word that expands to its path."""
    program = shlex.quote(words[0])
    if "/" not in words[0]:  # 'command -v' would find the shell built-ins test, kill and echo.
        program = f'"$(IFS=:; for d in $PATH; do test -x "$d"/{program} && echo "$d"/{program} && break; done)"'
    scripts = _INTERPRETED.findall(" ".join(words[1:]))
    if _INTERPRETER.fullmatch(words[0]):
        scripts += re.findall(r"^/[^\s;&|<>]+", next((word for word in words[1:] if not word.startswith("-")), ""))
    return {words[0]: program} | {path: shlex.quote(path) for path in scripts}


def file_test(file: str, account: Sequence[str]) -> str:
    """Return a shell command that fails if a file would run with root's privileges although others can modify it.

    `file` is a shell word. `account` is the user and optional group, or empty for keepalived's default.
    """
    user, *group = map(shlex.quote, account or (DEFAULT_USER,))
    group_id = f"getent group -- {group[0]} | cut -d: -f3" if group else f"id -g -- {user}"
    is_privileged = f"{{ id -u -- {user} || echo 0; {group_id}; }} | grep -qx 0 || test -u {file} || test -g {file}"
    return f"! {{ {is_privileged}; }} || {_ONLY_ROOT_CAN_MODIFY.format(file=file)}"


def command_test(words: Sequence[str], account: Sequence[str]) -> list[str]:
    """Return a command that fails if `file_test` fails for any program or script that `words` runs."""
    return ["/bin/sh", "-c", " && ".join(f"{{ {file_test(file, account)}; }}" for file in script_files(words).values())]
