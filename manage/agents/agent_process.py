"""Asking agents of this node: what they say of themselves, whether they take parameters, one of their actions."""

from __future__ import annotations

import errno
import os
import signal
import subprocess
from functools import cache

from msgspec import Struct
from msgspec.structs import replace

from ipc.directories import NodeDirectories
from ipc.module_command import module_command
from lrmd.agent_environment import exit_reason
from lrmd.agents import AgentFinder
from lrmd.class_codes import SCRIPTS, to_ocf
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch
from lrmd.messages import OcfExit, Operation, OperationStatus
from lrmd.systemd.drop_in import PAST_THE_CLUSTER
from ocf.program_output import until_its_end

_ONLY_LOOK = ("meta-data", "metadata", "validate-all", "list")
"""Actions that need no place for a state; whoever asks for them may not be able to make it."""


_SHELL = "/bin/sh"
INHERITED = os.environ
"""What an agent's process gets from ours, as every program does."""


class Answered(Struct, frozen=True):
    """How an agent's action ended, and what it said. `reason`: why it failed, as far as that is known."""

    code: int
    status: OperationStatus
    reason: str
    output: bytes = b""
    errors: bytes = b""

    @property
    def out(self) -> str:
        """Its standard output."""
        return self.output.decode(errors="replace")

    @property
    def err(self) -> str:
        """Its standard error."""
        return self.errors.decode(errors="replace")


@cache
def finder() -> AgentFinder:
    """The executor's own way to find agents, so that what is asked is what is run."""
    directories = NodeDirectories.from_environment()
    return AgentFinder(directories, directories.run / "commands", INHERITED)


def ask_agent(operation: Operation, file: str = "") -> Answered:
    """Run an action here and now, past the cluster, and wait for it as long as the operation may take.

    `file`: where an OCF agent lies that is not installed.
    """
    try:
        how = finder().in_file(file, operation) if file else finder().prepare(operation)
        if isinstance(how, ImmediateResult):
            return Answered(how.exit_code, OperationStatus.DONE, "", how.output.encode())
        if operation.action not in _ONLY_LOOK:
            finder().provide_state_directory()
        ran = _run(how, operation.timeout_ms)
        if how.standard not in SCRIPTS or ran.status is not OperationStatus.DONE:
            return ran
        return replace(ran, code=to_ocf(how.standard, operation.action, ran.code, ran.out, ran.err))
    except AgentNotFound as error:
        return Answered(error.exit_code, error.status, str(error))
    except OSError as error:
        return Answered(OcfExit.NOT_INSTALLED, OperationStatus.ERROR, f"it can't be run: {error.strerror}")


def _run(how: Launch, timeout_ms: int) -> Answered:
    with _begin(*_command(how)) as process:
        try:
            output, errors = until_its_end(process, how.standard_input, timeout_ms / 1000)
        except BaseException as error:
            # With what it started: an agent's child that goes on would act on the resource unseen.
            os.killpg(process.pid, signal.SIGKILL)
            if not isinstance(error, subprocess.TimeoutExpired):
                raise
            reason = f"it did not end within {timeout_ms} ms"
            return Answered(OcfExit.GENERIC, OperationStatus.TIMEOUT, reason)
    text = errors.decode(errors="replace")
    return Answered(process.returncode, OperationStatus.DONE, exit_reason(text), output, errors)


def _begin(command: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
    try:
        return subprocess.Popen(
            command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            start_new_session=True, umask=0o022,  # as the executor's: what agents note of their state is theirs alone
        )  # fmt: skip
    except OSError as error:
        if error.errno != errno.ENOEXEC or command[0] == _SHELL:
            raise
    return _begin([_SHELL, *command], environment)  # a script without `#!`, as the executor runs it


def _command(how: Launch) -> tuple[list[str], dict[str, str]]:
    if not how.module:
        return list(how.argv), how.environment
    command, needed = module_command(how.module)
    marks = {PAST_THE_CLUSTER: "1"} if how.standard == "systemd" else {}
    return [*command, *how.argv[1:]], {**how.environment, **needed, **marks}
