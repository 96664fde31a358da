"""The health checks of each node's links, disks, systemd units, clock and databases."""
