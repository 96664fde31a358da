"""The service class, which uses the named init script if it exists and the systemd unit otherwise.

Source: Pacemaker Explained, "System Services", for the precedence.
"""

from collections.abc import Iterator

import msgspec

from lrmd.classes.agent_class import AgentClass, AgentNotFound, ImmediateResult, Launch
from lrmd.classes.lsb import LsbClass
from lrmd.classes.systemd import SystemdClass, unit_name
from lrmd.messages import AgentName, Operation
from lrmd.systemd import drop_in


class ServiceClass:
    """The `service` class, which resolves to lsb or systemd for each operation."""

    def __init__(self, lsb: LsbClass, systemd: SystemdClass) -> None:
        self._lsb = lsb
        self._systemd = systemd

    def find(self, _provider: str = "") -> Iterator[AgentName]:
        """Yield all init scripts and systemd units."""
        for each in (self._lsb, self._systemd):
            yield from (AgentName("service", "", found.type) for found in each.find())

    def prepare(self, operation: Operation) -> Launch | ImmediateResult:
        standard, found = self._resolve(operation.agent)
        agent = msgspec.structs.replace(operation.agent, standard=standard)
        return found.prepare(msgspec.structs.replace(operation, agent=agent))

    def _resolve(self, agent: AgentName) -> tuple[str, AgentClass]:
        """Choose the lsb or systemd class for a `service` agent.

        A resource that was started as a systemd unit is managed as one until it stops, even if scripts or unit files
        change meanwhile.
        """
        runs_as_unit = drop_in.is_there(unit := unit_name(agent.type)) or bool(drop_in.recorded_units(unit))
        if self._lsb.redirects_to_systemd(agent.type) if runs_as_unit else self._lsb.has(agent.type):
            return "lsb", self._lsb
        if runs_as_unit or self._systemd.has(agent.type):
            return "systemd", self._systemd
        raise AgentNotFound(agent, "neither an init script nor a systemd unit has this name")
