"""The cluster health check, including the checks of each node's links, disks, systemd units and clock."""
