"""Run an agent action as a local subprocess, bypassing the executor."""

from __future__ import annotations

import errno
import os
import signal
import subprocess
from functools import cache

from msgspec import Struct
from msgspec.structs import replace

from ipc.files.node_directories import NodeDirectories
from ipc.module_command import module_command
from lrmd.agent_environment import exit_reason
from lrmd.agent_finder import AgentFinder
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch
from lrmd.exit_code_mapping import SCRIPTS, to_ocf
from lrmd.messages import OcfExit, Operation, OperationStatus
from lrmd.systemd import start_permits
from lrmd.systemd.drop_in import PAST_THE_CLUSTER
from ocf.lib.program_output import read_until_exit

_STATELESS_ACTIONS = ("meta-data", "metadata", "validate-all", "list")
"""Actions that need no state directory. The caller may lack permission to create one."""


_SHELL = "/bin/sh"
INHERITED = os.environ
"""The environment that agent processes inherit."""


class LocalAgentResult(Struct, frozen=True):
    """The exit code and output of an agent action. `reason` explains a failure, if the cause is known."""

    code: int
    status: OperationStatus
    reason: str
    output: bytes = b""
    errors: bytes = b""

    @property
    def out(self) -> str:
        """The agent's decoded standard output."""
        return self.output.decode(errors="replace")

    @property
    def err(self) -> str:
        """The agent's decoded standard error."""
        return self.errors.decode(errors="replace")


@cache
def finder() -> AgentFinder:
    """Return the object that resolves agent names to programs. It finds the same programs as the executor (lrmd)."""
    directories = NodeDirectories.from_environment()
    return AgentFinder(directories, directories.run / "commands", INHERITED)


def run_agent_locally(operation: Operation, file: str = "") -> LocalAgentResult:
    """Run an agent action locally, bypassing the cluster, and wait up to the operation's timeout.

    To run an OCF agent that is not installed, pass its path as `file`.
    """
    try:
        how = finder().in_file(file, operation) if file else finder().prepare(operation)
        if isinstance(how, ImmediateResult):
            return LocalAgentResult(how.exit_code, OperationStatus.DONE, "", how.output.encode())
        if operation.action not in _STATELESS_ACTIONS:
            finder().provide_state_directory()
        start_permits.before_operation(operation)
        ran = _run(how, operation.timeout_ms)
        if how.standard not in SCRIPTS or ran.status is not OperationStatus.DONE:
            return ran
        return replace(ran, code=to_ocf(how.standard, operation.action, ran.code, ran.out, ran.err))
    except AgentNotFound as error:
        return LocalAgentResult(error.exit_code, error.status, str(error))
    except OSError as error:
        return LocalAgentResult(OcfExit.NOT_INSTALLED, OperationStatus.ERROR, f"cannot run the agent: {error.strerror}")


def _run(how: Launch, timeout_ms: int) -> LocalAgentResult:
    with _spawn(*_command(how)) as process:
        try:
            output, errors = read_until_exit(process, how.standard_input, timeout_ms / 1000)
        except BaseException as error:
            # Kill the whole process group. A surviving child could keep acting on the resource unnoticed.
            os.killpg(process.pid, signal.SIGKILL)
            if not isinstance(error, subprocess.TimeoutExpired):
                raise
            reason = f"the agent timed out after {timeout_ms} ms"
            return LocalAgentResult(OcfExit.GENERIC, OperationStatus.TIMEOUT, reason)
    text = errors.decode(errors="replace")
    return LocalAgentResult(process.returncode, OperationStatus.DONE, exit_reason(text), output, errors)


def _spawn(command: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
    try:
        return subprocess.Popen(
            command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            start_new_session=True, umask=0o022,  # as in the executor: only the owner may write state files
        )  # fmt: skip
    except OSError as error:
        if error.errno != errno.ENOEXEC or command[0] == _SHELL:
            raise
    return _spawn([_SHELL, *command], environment)  # Like the executor, run a script without `#!` in sh.


def _command(how: Launch) -> tuple[list[str], dict[str, str]]:
    if not how.module:
        return list(how.argv), how.environment
    command, needed = module_command(how.module)
    marks = {PAST_THE_CLUSTER: "1"} if how.standard == "systemd" else {}
    return [*command, *how.argv[1:]], {**how.environment, **needed, **marks}
