"""Attributes of operations.

Source: Pacemaker Explained, "Operation properties".
"""

from __future__ import annotations

from cib.catalogue.option_definition import Setting, by_name
from ipc.tolerated_failures import LIMIT_MAX, TOLERATED_FAILURES

OPERATION_ATTRIBUTES = (
    Setting("interval", "duration", "0", "Sets how often the operation repeats (0 means that it does not repeat)"),
    Setting(
        "timeout",
        "duration",
        "",
        "Sets how long the operation may run before it is treated as failed",
        "The default is the timeout that the agent or systemd unit advises, but at least 20 seconds.",
    ),
    Setting(
        "on-fail",
        "select",
        "",
        "Selects how the cluster reacts when the operation fails",
        "The default is restart. For a stop operation, the default is fence, or block if fencing is "
        "disabled. The value restart-container restarts the guest or container in which the resource "
        "runs.",
        words=("restart", "ignore", "block", "stop", "demote", "fence", "standby", "restart-container"),
    ),
    Setting(
        "role",
        "select",
        "",
        "Runs the operation only on instances in this role",
        words=("Started", "Stopped", "Promoted", "Unpromoted"),
        old_words=("Master", "Slave"),
    ),
    Setting("start-delay", "duration", "0", "Delays the first run of the operation"),
    Setting("interval-origin", "string", "", "Aligns the repetitions of the operation to this date and time"),
    Setting("enabled", "boolean", "true", "Controls whether the operation is run"),
    Setting("record-pending", "boolean", "true", "Shows the operation as pending in the status while it runs"),
    Setting(
        TOLERATED_FAILURES,
        "nonnegative_integer",
        "0",
        "Sets how many consecutive errors or timeouts of a recurring monitor are tolerated before recovery",
        f"The maximum is {LIMIT_MAX}. A resource that is not running or has the wrong role is always recovered at "
        "once. In XML, this is an instance attribute of the operation.",
    ),
)
OPERATION_BY_NAME = by_name(OPERATION_ATTRIBUTES)
NO_DEFAULTS = ("interval", "role", "enabled", TOLERATED_FAILURES)
"""Attributes that must be set on each operation. They are ignored in `op_defaults`."""
