"""Fence devices and fencing topology levels, as configured in the CIB."""

from typing import Literal, Protocol

import msgspec

from cib.values.scalars import ValueFormatError, interval_ms_or, leading_integer, parse_interval_ms

FenceAction = Literal["off", "on", "reboot"]
HostCheck = Literal["static-list", "dynamic-list", "status", "none"]
QueryAction = Literal["list", "status", "monitor", "metadata"]
AgentAction = FenceAction | QueryAction

DEFAULT_QUERY_TIMEOUT_MS = 20_000
"""The default timeout for list, status and metadata calls, the same as for resource operations."""
MEANS_OFF = ("off", "poweroff", "disable")
"""The names that fence agents use for switching a node off."""
DEFAULT_RETRIES = 2
"""Attempts of one action on one device, the first included (Pacemaker's pcmk_*_retries)."""


class Chance(Protocol):
    """A random number generator for fencing delays. The daemon or the simulator supplies the implementation."""

    def randint(self, low: int, high: int) -> int:
        """Return a random integer from `low` to `high` inclusive."""


def is_same_node(one: str, other: str) -> bool:
    """Return whether two node names are equal, ignoring case."""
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
    """The `provides` meta attribute: `unfencing` or an empty string."""
    excluded: tuple[str, ...] = ()
    """The nodes that the device must not fence, whatever its parameters or its agent report."""

    @property
    def priority(self) -> int:
        """The device's priority. Without a topology, devices with higher priority are tried first."""
        return leading_integer(self.parameters.get("priority")) or 0

    @property
    def only_listens(self) -> bool:
        """Whether the device only waits for a node to report that it is writing a crash dump, as fence_kdump does."""
        return self.agent == "fence_kdump"

    @property
    def is_sbd(self) -> bool:
        """Whether the device fences by writing a message to SBD disks."""
        return self.agent in ("fence_sbd", "external/sbd")

    @property
    def reboots_by_off_and_on(self) -> bool:
        """Whether the agent's `reboot` is known to equal `off` followed by `on`, and no setting distinguishes them."""
        return (
            self.agent in ("fence_ipmilan", "fence_ipmilanplus")
            and self.parameters.get("method", "onoff").lower() == "onoff"
            and not any(
                name.startswith(("action", "pcmk_reboot_", "pcmk_off_", "pcmk_on_")) for name in self.parameters
            )
            and not self.provides
        )

    def command(self, action: AgentAction) -> str:
        """Return the action name to pass to the agent, applying overrides such as pcmk_off_action."""
        return self.configured_command(action) or action

    def configured_command(self, action: AgentAction) -> str:
        """Return the agent action that is configured to replace `action`, as with `pcmk_reboot_action`, or "" if there
        is none.

        As in Pacemaker 2.1, the deprecated device parameter `action` also replaces `off` and `reboot`. It is ignored
        unless its value switches the node off. With a value such as `status`, fencing would appear to succeed while the
        node keeps running.
        """
        deprecated = self.parameters.get("action", "")
        applies = action in ("off", "reboot") and deprecated.lower() in MEANS_OFF
        return self.parameters.get(f"pcmk_{action}_action") or (deprecated if applies else "")

    def timeout_ms(self, action: AgentAction, default_ms: int) -> int:
        """How long one run of `action` may take (pcmk_off_timeout and so on)."""
        return interval_ms_or(self.parameters.get(f"pcmk_{action}_timeout"), default_ms) or default_ms

    def attempts(self, action: AgentAction) -> int:
        """Return the maximum number of tries of an action on this device, which is at least 1."""
        value = leading_integer(self.parameters.get(f"pcmk_{action}_retries"))
        return DEFAULT_RETRIES if value is None else max(1, value)

    def delay_ms(self, target: str, chance: Chance) -> int:
        """How long to wait before `target` is fenced: the base, and a random part up to pcmk_delay_max."""
        base, longest = self.delay_range_ms(target)
        return base + (chance.randint(0, longest - base) if longest > base else 0)

    def delay_range_ms(self, target: str) -> tuple[int, int]:
        """Return the shortest and the longest result of `delay_ms`."""
        base = self.delay_base_ms(target)
        return base, max(base, interval_ms_or(self.parameters.get("pcmk_delay_max")))

    @property
    def agent_delay_ms(self) -> int:
        """How long the agent itself waits before it fences."""
        return interval_ms_or(self.parameters.get("delay"))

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
        """The maximum number of concurrent actions (pcmk_action_limit), or None for no limit."""
        limit = leading_integer(self.parameters.get("pcmk_action_limit"))
        return None if limit is not None and limit < 0 else limit or 1


class TopologyLevel(msgspec.Struct, frozen=True):
    """One `fencing-level`: all its devices have to succeed, in this order, or the next level is tried."""

    target: str
    """A node name, or a POSIX extended regular expression if `means` is "pattern"."""
    index: int
    devices: tuple[str, ...]
    means: Literal["name", "pattern", "attribute"] = "name"
    """How the level selects its targets. An attribute level is expanded into one level per matching node."""
