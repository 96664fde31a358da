"""Attributes of operations.

Source: Pacemaker Explained, "Operation properties".
"""

from __future__ import annotations

from cib.catalogue.setting import Setting

OPERATION_ATTRIBUTES = (
    Setting("interval", "duration", "0", "how often it is repeated (0: once)"),
    Setting("timeout", "duration", "20s", "how long it may take"),
    Setting(
        "on-fail",
        "select",
        "",
        "what to do when it fails",
        "Where nothing is set it is restart; for a stop fence, or block where fencing is off. restart-container "
        "restarts the guest or container that the resource runs in.",
        words=("restart", "ignore", "block", "stop", "demote", "fence", "standby", "restart-container"),
    ),
    Setting(
        "role",
        "select",
        "",
        "do it only to instances in this role",
        words=("Started", "Stopped", "Promoted", "Unpromoted"),
        old_words=("Master", "Slave"),
    ),
    Setting("start-delay", "duration", "0", "wait so long before the first time"),
    Setting("interval-origin", "string", "", "from which moment on intervals are counted"),
    Setting("enabled", "boolean", "true", "whether it is done at all"),
    Setting("record-pending", "boolean", "true", "tell that it is under way"),
)
NO_DEFAULTS = ("interval", "role", "enabled")
"""Attributes that define which operations exist. They are ignored in `op_defaults`."""
