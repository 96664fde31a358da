"""The faults and administrative actions that the simulator injects into a cluster."""
