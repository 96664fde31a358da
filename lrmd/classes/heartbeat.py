"""The heartbeat class: Heartbeat version 1 scripts, found in resource.d or else among the init scripts."""

from collections.abc import Iterator, Mapping
from pathlib import Path

from lrmd.agent_environment import positional_arguments
from lrmd.classes.agent_class import ImmediateResult, Launch, executables
from lrmd.classes.lsb import Scripts, init_directories
from lrmd.messages import AgentName, Operation


class HeartbeatClass(Scripts):
    """The resource class for Heartbeat version 1 scripts.

    A script is called with the values of the resource parameters named "1", "2" and so on, followed by the action.
    """

    def __init__(self, base: Mapping[str, str], environ: Mapping[str, str], configuration: Path) -> None:
        """Set up the lookup of scripts in resource.d and the init script directories.

        `base` is the environment common to all agents, and `environ` is the executor's environment.
        """
        super().__init__([configuration / "resource.d", *init_directories(environ)], base, environ)

    def find(self, _provider: str = "") -> Iterator[AgentName]:
        """Yield the scripts in resource.d."""
        yield from (AgentName("heartbeat", "", each) for each in executables(self._directories[0]))

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        return self.run(operation, positional_arguments(operation.parameters))
