"""Simulator seeds that combine randomly chosen features, such as Corosync, remote nodes, bundles and live migration."""
