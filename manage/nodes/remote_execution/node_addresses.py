"""Checks which IP addresses are assigned to a machine."""

from __future__ import annotations

import re

from heartbeat.ip_addresses import canonical_address
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import command_error_text, run_on

_COMMAND_S = 60.0


def has_address(node: str, address: str) -> bool:
    """Return whether a node has an IP address, even as a secondary address. Raises Failure."""
    (ran,) = run_on([node], ["ip", "-oneline", "address"], _COMMAND_S)
    if ran.code:
        raise Failure(exit_codes.ERROR, f"cannot list the addresses of {node}: {command_error_text(ran)}")
    return canonical_address(address) in map(canonical_address, re.findall(r" inet6? ([0-9a-f.:]+)", ran.out))
