"""Loads and caches agent metadata. Agents run outside the page thread, so that they cannot block it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable

from cib.catalogue.device_parameters import DEVICE_PARAMETERS
from cib.catalogue.option_definition import Setting
from cib.tree.xml import MalformedXml
from crmd.client_errors import ClientError
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.configuration.language.agent_names import agent_text, find_agent
from manage.configuration.language.parsed_objects import AgentSpec
from manage.resources.agents.metadata import (
    AgentMetadata,
    AgentParameter,
    agent_types,
    parse_metadata,
    providers_of,
    read_metadata,
    standards,
)

FRESH_S = 600.0
"""The lifetime of cached metadata. Agents can be installed or replaced while the console runs."""
ASKED_MAX = 1000
"""The maximum number of cached metadata responses from the cluster."""
_KINDS = {"integer": "integer", "boolean": "boolean", "select": "select"}
"""The parameter types that can be validated.

Time types are excluded, because agents differ on whether units are allowed.
"""
Connect = Callable[[], Awaitable[Backend]]


class KnownAgents:
    """A cache of agent metadata, read locally or fetched from the cluster."""

    def __init__(self) -> None:
        self._told: dict[str, bytes] = {}
        """Metadata from the cluster by agent name. An empty value means that the lookup failed."""
        self.since = time.monotonic()

    async def preload(self, agents: Iterable[AgentSpec], connect: Connect | None) -> None:
        """Load the metadata of these agents into the cache.

        If local loading fails, query the cluster through `connect`.
        """
        if time.monotonic() - self.since > FRESH_S:
            self.since = time.monotonic()
            self._told.clear()
            read_metadata.cache_clear()
        for agent in agents:
            found = await asyncio.to_thread(read_metadata, agent.standard, agent.provider, agent.type)
            name = agent_text(agent.standard, agent.provider, agent.type)
            if found is None and connect is not None and name not in self._told and len(self._told) < ASKED_MAX:
                try:
                    self._told[name] = await asyncio.to_thread(_fetch_metadata, await connect(), name)
                except Failure:
                    self._told[name] = b""

    def lookup(self, agent: AgentSpec) -> AgentMetadata | None:
        """Return the metadata of a previously loaded agent, or None if it is unavailable."""
        found = read_metadata(agent.standard, agent.provider, agent.type)
        if found is not None:
            return found
        try:
            return parse_metadata(self.metadata(agent_text(agent.standard, agent.provider, agent.type)))
        except ClientError, MalformedXml:
            return None

    def metadata(self, agent: str) -> bytes:
        """Return the metadata XML that was fetched from the cluster. Raise ClientError if there is none."""
        if not self._told.get(agent):
            raise ClientError(exit_codes.NO_SUCH, f"no metadata is available for {agent}")
        return self._told[agent]


def _fetch_metadata(backend: Backend, name: str) -> bytes:
    """Fetch an agent's metadata from the cluster. Raises Failure."""
    if not backend.live:
        raise Failure(exit_codes.NO_SUCH, f"there is no agent '{name}' on this machine")
    with backend.client() as client:
        return client.metadata(name)


def all_agents() -> list[str]:
    """Return the names of all locally installed agents in crm syntax."""
    found = []
    for standard in standards():
        for provider in providers_of(standard) or [""]:
            found += [agent_text(standard, provider, kind) for kind in agent_types(standard, provider)]
    return found


def agent_named(text: str) -> AgentSpec:
    """Resolve an agent name as the shell does. Raises Failure."""
    try:
        return find_agent(text)
    except ValueError as error:
        raise Failure(exit_codes.NO_SUCH, str(error)) from None


def settings_of(agent: AgentSpec, metadata: AgentMetadata | None) -> list[Setting]:
    """Return the parameters that an agent accepts, or an empty list without metadata."""
    if metadata is None:
        return []
    found = [_setting(parameter) for parameter in metadata.parameters if parameter.name not in ("action",)]
    known = {setting.name for setting in found}
    common = DEVICE_PARAMETERS if agent.standard == "stonith" else ()
    return [*found, *(setting for setting in common if setting.name not in known)]


def _setting(parameter: AgentParameter) -> Setting:
    return Setting(
        parameter.name, _KINDS.get(parameter.kind, "string"), parameter.default, parameter.short,
        "" if parameter.long == parameter.short else parameter.long, parameter.values, deprecated=parameter.deprecated,
    )  # fmt: skip
