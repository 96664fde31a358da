"""Attributes of operations.

Source: Pacemaker Explained, "Operation properties".
"""

from __future__ import annotations

from cib.catalogue.option_definition import Setting

OPERATION_ATTRIBUTES = (
    Setting("interval", "duration", "0", "Sets how often the operation repeats (0 means that it does not repeat)"),
    Setting("timeout", "duration", "20s", "Sets how long the operation may run before it is treated as failed"),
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
)
NO_DEFAULTS = ("interval", "role", "enabled")
"""Attributes that define which operations exist. They are ignored in `op_defaults`."""
