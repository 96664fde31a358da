"""The monitor that the scheduler keeps on a PostgreSQL primary in maintenance. See docs/design/postgresql.md."""

AGENT = ("ocf", "pacekeeper", "postgresql")
INTERVAL_MS = 1001
"""Operations are identified by their interval, so this one must differ from those that users configure."""
TIMEOUT_MS = 120_000
META = "in_maintenance"
"""The meta attribute by which the agent recognises this monitor."""
