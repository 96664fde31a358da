"""Runs setup scripts as root over ssh, on machines that do not belong to the cluster yet.

The user's ssh configuration decides how hosts and users are authenticated. No key is created or installed.
"""

from __future__ import annotations

import re
import shlex
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from msgspec import Struct
from msgspec.structs import replace

from heartbeat.config.ha_cf_values import BadValue, host
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import CONNECT_S_MAX, NodeResult, command_error_text, run_process

STEP_S = 300.0
_IDLE_S = 600
"""How long an unused connection stays open if this process is killed."""
_BEGIN = "pacekeeper-output"
"""Separates a script's output from the output of the remote user's shell profile."""


class Login(Struct, frozen=True):
    """An ssh destination. A user other than root needs sudo without a password."""

    host: str
    user: str = ""


def parse_login(word: str) -> Login:
    """Parse `[USER@]HOST`. Raises BadValue."""
    user, at, name = word.rpartition("@")
    if at and not re.fullmatch(r"\w[\w.@-]*", user):
        raise BadValue(word, "[USER@]HOST")
    return Login(host(name), user)


class SshLogins:
    """Keeps one connection to each destination, so that ssh asks for each password only once."""

    def __init__(self, directory: str, *, can_prompt: bool, use_agent: bool, precondition: Callable[[], None]) -> None:
        self._precondition = precondition
        self._can_prompt = can_prompt
        self._used: set[Login] = set()
        self._settings = [
            f"ConnectTimeout={CONNECT_S_MAX}",
            "ControlMaster=auto",
            f"ControlPath={directory}/%C",
            f"ControlPersist={_IDLE_S}",
            *([] if use_agent else ["IdentityAgent=none"]),
        ]

    def run(
        self,
        login: Login,
        script: str,
        *arguments: str,
        given: bytes = b"",
        timeout_s: float = STEP_S,
        prompt: bool = True,
    ) -> NodeResult:
        """Run a shell script with `given` as its standard input."""
        self._precondition()
        self._used.add(login)
        sudo = [] if login.user in ("", "root") else ["sudo", "-n"]
        command = shlex.join([*sudo, "sh", "-c", f"echo {_BEGIN}\n{script}", "sh", *arguments])
        batch = [] if prompt and self._can_prompt else ["-oBatchMode=yes"]
        ran = run_process(login.host, [*self._ssh(login, "-T", *batch), command], timeout_s, given, is_ssh=True)
        return replace(ran, out=ran.out.partition(f"{_BEGIN}\n")[2])

    def output(self, login: Login, purpose: str, script: str, *arguments: str, given: bytes = b"") -> str:
        """Return the output of a shell script. Raises Failure, whose message begins with `cannot PURPOSE`."""
        ran = self.run(login, script, *arguments, given=given)
        if ran.code:
            problem = f"cannot {purpose} on {login.host}" if ran.reached else f"{login.host} is not reachable over ssh"
            raise Failure(exit_codes.ERROR, f"{problem}: {command_error_text(ran)}")
        return ran.out

    def close(self) -> None:
        """Close all connections."""
        for login in self._used:
            with suppress(OSError):
                run_process(login.host, self._ssh(login, "-Oexit"), CONNECT_S_MAX, b"", is_ssh=True)

    def _ssh(self, login: Login, *options: str) -> list[str]:
        user = ["-l", login.user] if login.user else []
        return ["ssh", *(f"-o{each}" for each in self._settings), *options, *user, "--", login.host]


@contextmanager
def ssh_logins(
    *, can_prompt: bool, use_agent: bool = True, precondition: Callable[[], None] = lambda: None
) -> Iterator[SshLogins]:
    """Provide connections that are closed at the end of the `with` block. `precondition` runs before each script."""
    # $TMPDIR may be too long for the path of a socket.
    with tempfile.TemporaryDirectory(prefix="crm-ssh-", dir="/tmp", ignore_cleanup_errors=True) as directory:
        logins = SshLogins(directory, can_prompt=can_prompt, use_agent=use_agent, precondition=precondition)
        try:
            yield logins
        finally:
            logins.close()
