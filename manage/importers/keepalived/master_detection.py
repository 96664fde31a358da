"""Generate the shell tests that find the MASTER of a VRRP instance, both before and after keepalived is stopped."""

from __future__ import annotations

import shlex

from manage.importers.keepalived.settings import Instance
from manage.importers.proposal import ActivityTests


def activity_tests(instance: Instance) -> ActivityTests:
    """Return the tests for one node. keepalived logs each state that it enters, but logs no state when it stops."""
    entering = shlex.quote(f"({instance.name}) Entering ")
    states = f"journalctl --boot --output=cat --unit=keepalived.service | grep -aF {entering}"
    is_active = "false"
    for address in instance.addresses[:1]:  # LVS real servers keep the virtual IP on lo, whose index is 1.
        is_active = f"ip -oneline address show to {address.ip} | grep -qv '^1:'"
    return ActivityTests(is_active, f"{states} | tail -n 1 | grep -q 'Entering MASTER'", states)
