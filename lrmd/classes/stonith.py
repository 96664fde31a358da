"""The stonith class: fence agents (`fence_*`) in PACEKEEPER_FENCE_DIRS, /usr/sbin or /sbin.

Any other type is a legacy STONITH plugin (see `lrmd.classes.legacy_stonith_plugins`).
"""

from collections.abc import Iterator, Mapping
from pathlib import Path

from lrmd.agent_environment import device_input
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch, executable, executables, is_name, paths
from lrmd.classes.legacy_stonith_plugins import ClassicPlugins
from lrmd.messages import AgentName, OcfExit, Operation

FENCE_VARIABLE = "PACEKEEPER_FENCE_DIRS"
_PREFIX = "fence_"
_ACTIONS = {"start": "monitor", "meta-data": "metadata"}


class StonithClass:
    """Fence agents, which read the action and the options from standard input."""

    def __init__(self, base: Mapping[str, str], environ: Mapping[str, str]) -> None:
        """Set up the `stonith` resource class.

        `base` is the environment common to all agents, and `environ` is the executor's environment.
        """
        self._base = base
        self._directories = [*paths(environ.get(FENCE_VARIABLE)), Path("/usr/sbin"), Path("/sbin")]
        self._classic = ClassicPlugins(base, self._directories)

    def find(self, _provider: str = "") -> Iterator[AgentName]:
        """Yield all fence agents and legacy plugins."""
        names = (each for directory in self._directories for each in executables(directory))
        yield from (AgentName("stonith", "", each) for each in names if each.startswith(_PREFIX))
        yield from self._classic.find()
        yield AgentName("stonith", "", _WATCHDOG)

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        agent = operation.agent
        if agent.type == _WATCHDOG:
            return _watchdog_answer(operation)
        if operation.resource and operation.action == "stop":
            # A stop never runs the agent. Failing because the agent is missing would get this node fenced.
            return ImmediateResult(OcfExit.OK)
        needs_none = operation.resource and operation.action == "monitor" and operation.interval_ms == 0
        action = _ACTIONS.get(operation.action, operation.action)
        if not agent.type.startswith(_PREFIX):
            how = self._classic.prepare(operation, action)
            return ImmediateResult(OcfExit.OK) if needs_none else how
        places = self._directories if is_name(agent.type) else []
        found = [each / agent.type for each in places if (each / agent.type).is_file()]
        if not found:
            raise AgentNotFound(agent, f"not found in {', '.join(str(each) for each in self._directories)}")
        if needs_none:
            return ImmediateResult(OcfExit.OK)
        given = device_input(action, operation.parameters)
        return Launch((executable(agent, found[0]),), dict(self._base), standard_input=given)


# fence_watchdog is a pseudo-device that only lists the nodes that use watchdog fencing.
#
# There is no device to contact, so its operations are answered here. The fencer decides when a node has reset itself
# (`stonith.watchdog_fencing`).


_WATCHDOG = "fence_watchdog"
_WATCHDOG_METADATA = """<?xml version="1.0" ?>
<resource-agent name="fence_watchdog" shortdesc="Watchdog self-fencing">
<longdesc>Limits watchdog fencing to the nodes listed for this device. Without such a device, watchdog fencing applies
to all nodes. To enable watchdog fencing, set the cluster option fencing-watchdog-timeout.</longdesc>
<parameters/>
<actions><action name="monitor"/><action name="metadata"/></actions>
</resource-agent>
"""
_HARMLESS = ("start", "stop", "monitor", "validate-all")


def _watchdog_answer(operation: Operation) -> ImmediateResult:
    """Return the result of an operation on the fence_watchdog pseudo-device."""
    if operation.action in ("metadata", "meta-data"):
        return ImmediateResult(OcfExit.OK, _WATCHDOG_METADATA)
    if operation.action in _HARMLESS:
        return ImmediateResult(OcfExit.OK)
    return ImmediateResult(
        OcfExit.GENERIC,
        f"{_WATCHDOG} does not support the action '{operation.action}', because with watchdog fencing, "
        "nodes reset themselves",
    )
