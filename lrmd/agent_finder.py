"""Finds agents and prepares their command lines by delegating to the resource classes."""

from collections.abc import Mapping
from pathlib import Path

import msgspec

from ipc.access.secret_files import MARK, NoSecret, read_secret
from ipc.agent_classes import RUN
from ipc.files.node_directories import NodeDirectories
from lrmd.agent_environment import base_environment, provide_state_directory
from lrmd.classes.agent_class import AgentClass, AgentNotFound, ImmediateResult, Launch
from lrmd.classes.heartbeat import HeartbeatClass
from lrmd.classes.lsb import LsbClass
from lrmd.classes.ocf import OcfClass
from lrmd.classes.service import ServiceClass
from lrmd.classes.stonith import StonithClass
from lrmd.classes.systemd import SystemdClass
from lrmd.messages import AgentName, OcfExit, Operation, OperationStatus

_ALIAS = "service"
"""The class that is an alias for lsb and systemd."""


class SecretMissing(AgentNotFound):
    """A parameter's value is a secret that is stored outside the CIB, and its file is missing on this node."""

    def __init__(self, agent: AgentName, reason: str) -> None:
        super().__init__(agent, reason, OcfExit.NOT_CONFIGURED)
        self.status = OperationStatus.NO_SECRETS


class AgentFinder:
    """Lists the installed agents and translates operations into commands."""

    def __init__(self, directories: NodeDirectories, commands: Path, environ: Mapping[str, str]) -> None:
        self._directories = directories
        self.base = base = base_environment(environ, directories, commands)
        """The environment of every agent."""
        self._ocf = OcfClass(base, environ)
        lsb, systemd = LsbClass(base, environ), SystemdClass(base, environ)
        self._classes: dict[str, AgentClass] = {
            "ocf": self._ocf,
            "lsb": lsb,
            "heartbeat": HeartbeatClass(base, environ, directories.config),
            "systemd": systemd,
            _ALIAS: ServiceClass(lsb, systemd),
            "stonith": StonithClass(base, environ),
        }
        assert tuple(self._classes) == RUN, "the classes must match ipc.agent_classes.RUN"

    def provide_state_directory(self) -> None:
        """Make the directory in which agents keep their state files, before the first one runs."""
        provide_state_directory(self.base)

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        """Return the command that performs a resource operation.

        If no process needs to run, return the operation's result directly. Raise `AgentNotFound` or `SecretMissing` if
        the operation cannot run. Health checks prepare operations that they never run, so this must change nothing.
        """
        if MARK in operation.parameters.values():
            operation = self.with_secrets(operation)
        found = self._classes.get(operation.agent.standard)
        if found is None:
            reason = f"the class {operation.agent.standard!r} is not supported. Use one of {', '.join(RUN)}"
            raise AgentNotFound(operation.agent, reason)
        return found.prepare(operation)

    def with_secrets(self, operation: Operation) -> Operation:
        """Return the operation with the values of its secret parameters read from this node's secret files.

        Raise `SecretMissing` if one is absent.
        """
        parameters = dict(operation.parameters)
        for name in [name for name, value in parameters.items() if value == MARK]:
            try:
                parameters[name] = read_secret(self._directories, operation.secrets_of or operation.resource, name)
            except NoSecret as error:
                # A stop that is refused would get the node fenced; most agents can stop without a password.
                if operation.action != "stop":
                    raise SecretMissing(operation.agent, str(error)) from None
        return msgspec.structs.replace(operation, parameters=parameters)

    def find(self, standard: str, provider: str) -> tuple[AgentName, ...]:
        """Return the sorted list of installed agents of the class `standard` and the given `provider`.

        An empty argument matches all. However, agents of the provider `pacekeeper` are listed only if that provider is
        named.
        """
        asked = [standard] if standard else [name for name in RUN if name != _ALIAS]
        names = {name for each in asked if each in self._classes for name in self._classes[each].find(provider)}
        return tuple(sorted(name for name in names if provider in ("", name.provider)))

    def in_file(self, path: str, operation: Operation) -> Launch:
        """Return the command for an OCF agent at an arbitrary path. Raise `AgentNotFound` if it is not executable."""
        return self._ocf.in_file(Path(path), operation)
