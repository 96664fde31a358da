"""SBD and watchdog fencing. `stonith.timeline` computes the timeouts."""
