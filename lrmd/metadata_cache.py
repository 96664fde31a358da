"""Fetches agents' meta-data in parallel with their first operation, and caches it until the agent's file changes.

A result that arrives first waits for the meta-data for at most half of its timeout, because the operation's timer keeps
running.
"""

import os
from collections.abc import Callable
from dataclasses import dataclass, field

from lrmd.agent_metadata import InvalidMetadata, ParsedMetadata, describe
from lrmd.classes.agent_class import Launch
from lrmd.messages import AgentName, AgentTraits

LIMIT_S = 5.0
"""The timeout of a meta-data action. After it, the action is killed and results are reported without traits."""
FIRST_RUN_ID = 1 << 62
"""The first run id for meta-data fetches. They need no crash recovery and are not recorded in the run directory."""

Waiting = Callable[[], None]
Identity = tuple[str, str, int, int]
"""Identifies one version of an agent by module, path, modification time and size."""


def is_metadata_run(run_id: int) -> bool:
    """Return whether a run id belongs to a meta-data fetch."""
    return run_id >= FIRST_RUN_ID


@dataclass(slots=True)
class _PendingFetch:
    """An agent's meta-data action that is still running."""

    run_id: int
    agent: AgentName
    identity: Identity
    waiting: list[Waiting] = field(default_factory=list)


class MetadataCache:
    """Caches each agent's meta-data.

    To fetch meta-data, the cache calls the `spawn` callback. Its owner then passes the outcome back by calling the
    method `ended` or `lost`.
    """

    def __init__(self, spawn: Callable[[int, Launch], None], failed: Callable[[AgentName, str], None]) -> None:
        self._spawn = spawn
        self._failed = failed
        self._known: dict[AgentName, tuple[Identity, ParsedMetadata]] = {}
        self._asked: dict[AgentName, _PendingFetch] = {}
        self._next = FIRST_RUN_ID
        self._told: dict[AgentName, str] = {}
        """The last error of each agent whose fetch failed, so that it is logged only once."""

    def fetch(self, agent: AgentName, launch: Launch) -> int:
        """Start an agent's meta-data action with the command `launch`, and return the id of that run.

        Return 0 without starting anything if the meta-data is cached or already being fetched.
        """
        identity = _identity(launch)
        known = self._known.get(agent)
        if identity is None or agent in self._asked or (known is not None and known[0] == identity):
            return 0
        asked = _PendingFetch(self._next, agent, identity)
        self._next += 1
        self._asked[agent] = asked
        try:
            self._spawn(asked.run_id, launch)
        except OSError as error:
            del self._asked[agent]
            self._warn_once(agent, f"the meta-data action could not be started: {error.strerror}")
            return 0
        return asked.run_id

    def when_fetched(self, agent: AgentName, then: Waiting) -> bool:
        """Register the callback `then` to run when an agent's meta-data has been fetched, and return True.

        Return False without registering it if no fetch is running, or if the agent's previous fetch failed.
        """
        asked = self._asked.get(agent)
        if asked is None or agent in self._told:
            return False
        asked.waiting.append(then)
        return True

    def traits(self, agent: AgentName) -> AgentTraits | None:
        """Return an agent's non-reloadable and private parameters, or None if they are not cached or are being
        refreshed.
        """
        known = self._known.get(agent)
        return known[1].traits if known is not None and agent not in self._asked else None

    def reload_action(self, agent: AgentName) -> str:
        """Return the name of an agent's reload action, or an empty string if it has none or is not cached."""
        known = self._known.get(agent)
        return known[1].reload if known is not None else ""

    def reloads_service(self, agent: AgentName) -> bool | None:
        """Return whether an agent advertises the action `reload`, or None if its meta-data is not cached."""
        known = self._known.get(agent)
        return known[1].reloads_service if known is not None else None

    def forget(self, agent: AgentName) -> None:
        """Remove an agent from the cache, because it may have been replaced."""
        self._known.pop(agent, None)
        self._told.pop(agent, None)

    def is_pending(self, run_id: int) -> bool:
        """Return whether a meta-data fetch is still in flight."""
        return self._find_pending(run_id) is not None

    def ended(self, run_id: int, exit_code: int, output: str) -> None:
        """Cache the output of a finished meta-data action, and run the callbacks that were waiting for it."""
        asked = self._find_pending(run_id)
        if asked is None:
            return
        try:
            if exit_code:
                raise InvalidMetadata(f"the meta-data action exited with {exit_code}")
            self._known[asked.agent] = (asked.identity, describe(output))
            self._told.pop(asked.agent, None)
        except InvalidMetadata as error:
            self._forget(asked, str(error))
        self._done(asked)

    def lost(self, run_id: int, reason: str) -> None:
        """Handle an agent's meta-data action that could not run or timed out."""
        asked = self._find_pending(run_id)
        if asked is not None:
            self._forget(asked, reason)
            self._done(asked)

    def _find_pending(self, run_id: int) -> _PendingFetch | None:
        return next((asked for asked in self._asked.values() if asked.run_id == run_id), None)

    def _forget(self, asked: _PendingFetch, reason: str) -> None:
        self._known.pop(asked.agent, None)
        self._warn_once(asked.agent, reason)

    def _warn_once(self, agent: AgentName, reason: str) -> None:
        if self._told.get(agent) != reason:
            self._told[agent] = reason
            self._failed(agent, reason)

    def _done(self, asked: _PendingFetch) -> None:
        del self._asked[asked.agent]
        for then in asked.waiting:
            then()


def _identity(launch: Launch) -> Identity | None:
    """Return a key that changes when an agent's file is replaced, or None if the file does not exist."""
    if launch.module:
        return (launch.module, "", 0, 0)
    try:
        status = os.stat(launch.argv[0])
    except OSError:
        return None
    return ("", launch.argv[0], status.st_mtime_ns, status.st_size)
