"""The interface, cluster-wide lock, temporary states and waits that long operations share."""
