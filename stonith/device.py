"""A fencing device as the configuration describes it, and the topology of levels."""

from typing import Literal, Protocol

import msgspec

from cib.values.scalars import ValueFormatError, interval_ms_or, leading_integer, parse_interval_ms

FenceAction = Literal["off", "on", "reboot"]
HostCheck = Literal["static-list", "dynamic-list", "status", "none"]
QueryAction = Literal["list", "status", "monitor", "metadata"]
AgentAction = FenceAction | QueryAction

DEFAULT_QUERY_TIMEOUT_MS = 20_000
"""For list, status and metadata, as for other agents' operations without a timeout."""
MEANS_OFF = ("off", "poweroff", "disable")
"""The names that fence agents use for switching a node off."""
DEFAULT_RETRIES = 2
"""Attempts of one action on one device, the first included (Pacemaker's pcmk_*_retries)."""


class Chance(Protocol):
    """Where random delays come from: a seeded generator that the shell or the simulator gives."""

    def randint(self, low: int, high: int) -> int:
        """A whole number from `low` to `high`, both included."""


def is_same_node(one: str, other: str) -> bool:
    """Whether two names mean the same node: people and devices spell them in any case."""
    return one.lower() == other.lower()


def delay_items(text: str) -> list[tuple[str, str]]:
    """Split a per-node pcmk_delay_base into pairs of node name and delay."""
    items = (item.replace("=", ":", 1).partition(":") for item in text.replace(";", " ").replace(",", " ").split())
    return [(node, delay) for node, _, delay in items]


class Device(msgspec.Struct, frozen=True):
    """One stonith resource: its agent and all its instance attributes, pcmk_* ones included."""

    id: str
    agent: str
    """The type of the primitive: fence_virsh, external/ssh."""
    parameters: dict[str, str]
    provides: str = ""
    """Its meta attribute of this name: `unfencing`, or nothing."""

    @property
    def priority(self) -> int:
        """Where no topology names devices, those of higher priority come first."""
        return leading_integer(self.parameters.get("priority")) or 0

    @property
    def only_listens(self) -> bool:
        """Whether it switches nothing, and waits for a node's word that it is writing a crash dump."""
        return self.agent == "fence_kdump"

    def command(self, action: AgentAction) -> str:
        """The name by which the agent is asked for `action` (pcmk_off_action and so on)."""
        return self.configured_command(action) or action

    def configured_command(self, action: AgentAction) -> str:
        """Return the command that the configuration substitutes for `action`, or "" if there is none.

        The deprecated parameter `action` applies to off and reboot, as in Pacemaker 2.1, but only if it switches the
        node off. With a value such as `status`, fencing would succeed while the node keeps running.
        """
        deprecated = self.parameters.get("action", "")
        applies = action in ("off", "reboot") and deprecated.lower() in MEANS_OFF
        return self.parameters.get(f"pcmk_{action}_action") or (deprecated if applies else "")

    def timeout_ms(self, action: AgentAction, default_ms: int) -> int:
        """How long one run of `action` may take (pcmk_off_timeout and so on)."""
        return interval_ms_or(self.parameters.get(f"pcmk_{action}_timeout"), default_ms) or default_ms

    def attempts(self, action: AgentAction) -> int:
        """How often `action` is tried on this device before the next one has its turn, at least once."""
        value = leading_integer(self.parameters.get(f"pcmk_{action}_retries"))
        return DEFAULT_RETRIES if value is None else max(1, value)

    @property
    def has_delay(self) -> bool:
        """Whether somebody has said how long it waits."""
        return "pcmk_delay_base" in self.parameters or "pcmk_delay_max" in self.parameters

    def delay_ms(self, target: str, chance: Chance) -> int:
        """How long to wait before `target` is fenced: the base, and a random part up to pcmk_delay_max."""
        base = self.delay_base_ms(target)
        longest = interval_ms_or(self.parameters.get("pcmk_delay_max"))
        return base + (chance.randint(0, longest - base) if longest > base else 0)

    def delay_base_ms(self, target: str) -> int:
        """The fixed delay before `target` is fenced.

        pcmk_delay_base is one duration, or a map such as `node1:0s;node2:5s`; a node that it does not name has none.
        """
        text = self.parameters.get("pcmk_delay_base", "")
        try:
            return parse_interval_ms(text) if text else 0
        except ValueFormatError:
            pass
        for node, delay in delay_items(text):
            if is_same_node(node, target):
                return interval_ms_or(delay)
        return 0

    @property
    def action_limit(self) -> int | None:
        """How many actions the device takes at the same time (pcmk_action_limit); None: any number."""
        limit = leading_integer(self.parameters.get("pcmk_action_limit"))
        return None if limit is not None and limit < 0 else limit or 1


class TopologyLevel(msgspec.Struct, frozen=True):
    """One `fencing-level`: all its devices have to succeed, in this order, or the next level is tried."""

    target: str
    """A node; where `means` is pattern, a POSIX extended expression that is searched in names of nodes."""
    index: int
    devices: tuple[str, ...]
    means: Literal["name", "pattern", "attribute"] = "name"
    """How the configuration says whom it means; of an attribute there is one Level for each node that has it."""
