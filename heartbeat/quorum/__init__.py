"""Pure cores for vote counting, the two-node quorum rules and watchdog self-fencing."""
