"""The ocf class: agents in `<OCF_ROOT>/resource.d/<provider>/<type>`, with the built-in agents as fallback.

A built-in agent is available under the provider `pacekeeper` and under the provider of the upstream agent with the same
name. ocf:heartbeat:IPaddr2 therefore works without other packages, but never silently replaces an installed agent.
PACEKEEPER_PREFER_SHIPPED=1 reverses this precedence. Listings show only the upstream provider, because pcs accepts a
short name only if it is unique.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path

from lrmd.agent_environment import DEFAULT_OCF_ROOT, ocf_environment
from lrmd.classes.agent_class import AgentNotFound, Launch, entries, executable, executables, is_name
from lrmd.messages import AgentName, Operation
from ocf import PROVIDERS

PREFER_SHIPPED_VARIABLE = "PACEKEEPER_PREFER_SHIPPED"
OWN_PROVIDER = "pacekeeper"


class OcfClass:
    """OCF agents: parameters in the environment, the action as the argument."""

    def __init__(self, base: Mapping[str, str], environ: Mapping[str, str]) -> None:
        """Set up the `ocf` resource class.

        `base` is the environment common to all agents, and `environ` is the executor's environment.
        """
        self._base = base
        self._root = environ.get("OCF_ROOT") or DEFAULT_OCF_ROOT
        self._prefer_shipped = environ.get(PREFER_SHIPPED_VARIABLE, "") not in ("", "0")

    def find(self, provider: str) -> Iterator[AgentName]:
        """Yield all OCF agents. The provider `pacekeeper` is listed only if it is requested."""
        for directory in entries(Path(self._root) / "resource.d"):
            if directory.is_dir() and not directory.name.startswith("."):
                yield from (AgentName("ocf", directory.name, each) for each in executables(directory))
        is_ours = provider == OWN_PROVIDER
        yield from (AgentName("ocf", OWN_PROVIDER if is_ours else of, own) for own, of in PROVIDERS.items())

    def prepare(self, operation: Operation) -> Launch:
        agent = operation.agent
        shipped = agent.type in PROVIDERS and agent.provider in (OWN_PROVIDER, PROVIDERS[agent.type])
        path = Path(self._root, "resource.d", agent.provider, agent.type)
        installed = is_name(agent.provider) and is_name(agent.type) and path.is_file()
        if shipped and (self._prefer_shipped or not installed):
            return Launch((agent.type, operation.action), self._environment(operation), module=f"ocf.{agent.type}")
        if not installed:
            raise AgentNotFound(agent, f"{path} does not exist")
        return self.in_file(path, operation)

    def in_file(self, path: Path, operation: Operation) -> Launch:
        """Return the command for the agent at `path`. Raise `AgentNotFound` if it is not executable."""
        return Launch((executable(operation.agent, path), operation.action), self._environment(operation))

    def _environment(self, operation: Operation) -> dict[str, str]:
        return {**self._base, **ocf_environment(operation, self._root)}
