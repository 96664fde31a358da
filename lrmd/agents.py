"""Finds agents, and knows how an operation of one is run: asks the file of its class."""

from collections.abc import Mapping
from pathlib import Path

import msgspec

from ipc.agent_classes import RUN
from ipc.directories import NodeDirectories
from ipc.secret_files import MARK, NoSecret, read_secret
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
"""The class whose agents are those of others."""


class SecretMissing(AgentNotFound):
    """A parameter's value is kept in a file of each node, and this node has none."""

    def __init__(self, agent: AgentName, reason: str) -> None:
        super().__init__(agent, reason, OcfExit.NOT_CONFIGURED)
        self.status = OperationStatus.NO_SECRETS


class AgentFinder:
    """Turns operations into processes."""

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
        assert tuple(self._classes) == RUN, "ipc.agent_classes says what is run"

    def provide_state_directory(self) -> None:
        """Make the directory in which agents keep their state files, before the first one runs."""
        provide_state_directory(self.base)

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        """How to run it, or its answer. Raises AgentNotFound, SecretMissing."""
        if MARK in operation.parameters.values():
            operation = self.with_secrets(operation)
        found = self._classes.get(operation.agent.standard)
        if found is None:
            reason = f"the class {operation.agent.standard!r} is not supported; supported are {', '.join(RUN)}"
            raise AgentNotFound(operation.agent, reason)
        return found.prepare(operation)

    def with_secrets(self, operation: Operation) -> Operation:
        """The operation with the values that are in files of this node. Raises SecretMissing."""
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
        """The agents that are installed, sorted; empty strings match all but the provider `pacekeeper`."""
        asked = [standard] if standard else [name for name in RUN if name != _ALIAS]
        names = {name for each in asked if each in self._classes for name in self._classes[each].find(provider)}
        return tuple(sorted(name for name in names if provider in ("", name.provider)))

    def in_file(self, path: str, operation: Operation) -> Launch:
        """How to run an OCF agent that lies in this file, installed or not. Raises AgentNotFound."""
        return self._ocf.in_file(Path(path), operation)
