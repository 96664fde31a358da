"""Class heartbeat: scripts of Heartbeat version 1, in resource.d of the configuration directory, then as lsb."""

from collections.abc import Iterator, Mapping
from pathlib import Path

from lrmd.agent_environment import positional_arguments
from lrmd.classes.agent_class import ImmediateResult, Launch, executables
from lrmd.classes.lsb import Scripts, init_directories
from lrmd.messages import AgentName, Operation


class HeartbeatClass(Scripts):
    """Scripts that are called with their parameters, named 1, 2 …, and the action."""

    def __init__(self, base: Mapping[str, str], environ: Mapping[str, str], configuration: Path) -> None:
        """`base`: the environment of every agent; `environ`: our own."""
        super().__init__([configuration / "resource.d", *init_directories(environ)], base, environ)

    def find(self, _provider: str = "") -> Iterator[AgentName]:
        """Give those that are no init scripts."""
        yield from (AgentName("heartbeat", "", each) for each in executables(self._directories[0]))

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        """How to run it, or its answer. Raises AgentNotFound."""
        return self.run(operation, positional_arguments(operation.parameters))
