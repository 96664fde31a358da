"""The resource defaults that a new cluster has in its `rsc_defaults`."""

MIGRATION_THRESHOLD = "migration-threshold"
START_RETRY_DELAY = "start-retry-delay"

RECOVERY_POLICY = {MIGRATION_THRESHOLD: "3", START_RETRY_DELAY: "5s"}
"""Moves a resource that keeps failing, and retries a resource that has failed on every node.

`failure-timeout` is omitted on purpose. It would move a healthy resource back to a preferred node that is still
broken, and would end `on-fail=stop` and `on-fail=standby` without a cleanup.
"""

INITIAL_RESOURCE_DEFAULTS = {"resource-stickiness": "1", **RECOVERY_POLICY}
"""Without stickiness, a start can move other resources to balance the load, and such a start is not retried."""
