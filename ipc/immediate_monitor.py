"""The names that the scheduler, the executor and agents share for immediate monitors. See docs/design/executor.md."""

IMMEDIATE_MONITOR = "immediate-monitor"
"""The name of the resource's meta attribute, and of the history entry's attribute."""
ENABLED_META = "CRM_meta_immediate_monitor"
"""The setting in a recurring monitor's request: "true" or "false"."""
ELAPSED_META = "CRM_meta_since_event"
"""Set only for an immediate run: the milliseconds since the event."""

ELAPSED_VARIABLE = "PACEKEEPER_WATCH"
"""Set if the executor reads watch lines. Its value is that of `ELAPSED_META`, or empty in a scheduled run."""
LINE_PREFIX = "pacekeeper-watch:"
"""The prefix of a watch line on an agent's standard error. A target or `POSTPONE` follows."""
PROCESS, ADDRESS, INTERFACE = "process", "address", "interface"
"""The kinds of target: `process PID START_TIME`, `address IP` and `interface INDEX`."""
NOTHING = "nothing"
"""The target of a monitor that supports watching, but currently has no object to name."""
POSTPONE = "postpone"


def to_attribute(call_id: int, *, is_enabled: bool) -> str:
    """Return the value for a history entry. It names its call, because later updates leave it in place."""
    return f"{call_id}:{str(is_enabled).lower()}"


def from_attribute(text: str, call_id: int | None) -> bool | None:
    """Parse a history entry's value. Return None if it is malformed or belongs to an earlier call."""
    return {f"{call_id}:true": True, f"{call_id}:false": False}.get(text)
