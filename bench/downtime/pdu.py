"""A simulated power distribution unit (PDU), which the nodes use as their second fencing level.

Like a real PDU, it reports the state of an outlet's relay, and not whether the node draws power.
"""

import time
from collections.abc import Callable, Mapping

from lab.namespaces.fencing import PowerSwitch
from lab.namespaces.lab import Lab, boottime
from tests.drivers.testbed.bmcs import Bmc, PowerCommand

_SOCKET = "pdu"
PARAMETERS = f"socket=/lab/{_SOCKET} power_timeout=20"
"""Parameters for `fence_lab`. The timeout is the default of the real PDU agents."""
_LATENCY_S = 1.0
"""The time from an `off` command until the PDU confirms it."""


class Pdu:
    """One outlet for each node and its BMC. A node stays down after its outlet is switched on, until it is booted."""

    def __init__(self, lab: Lab, bmcs: Mapping[str, Bmc]) -> None:
        self._lab = lab
        self._bmcs = bmcs
        self._commands: dict[str, list[PowerCommand]] = {name: [] for name in bmcs}
        self._open_relays: set[str] = set()
        self._switch = PowerSwitch(lab.directory / _SOCKET, self._perform)

    def cut_power(self, node: str, *, opens_relay: bool) -> None:
        """Cut the power of a node and its BMC. Without `opens_relay`, the outlet stays on, as after a pulled cord."""
        self._lab.power_cut(node)
        if opens_relay:
            self._open_relays.add(node)
        self._bmcs[node].stop()

    def is_on(self, node: str) -> bool:
        """Return whether the relay of a node's outlet is closed."""
        return node not in self._open_relays

    def actions(self, node: str, since_s: float) -> list[str]:
        """Return the actions of the commands for a node's outlet that arrived at or after `since_s`."""
        return [command.action for command in self._commands[node] if command.received_at >= since_s]

    def close(self) -> None:
        """Stop serving requests."""
        self._switch.close()

    def _perform(self, action: str, node: str, _is_sender_gone: Callable[[], bool]) -> str:
        if action == "list":
            return f"ok {' '.join(self._bmcs)}"
        if node not in self._bmcs:
            raise ValueError(f"no outlet {node}")
        if action == "status":
            return "ok on" if self.is_on(node) else "ok off"
        self._commands[node].append(PowerCommand(boottime(), action))
        if action != "on" and self.is_on(node):
            time.sleep(_LATENCY_S)
            self.cut_power(node, opens_relay=True)
        if action != "off":
            self._open_relays.discard(node)
        return "ok"
