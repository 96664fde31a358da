"""What long operations share: their interface, the cluster-wide lock, temporary states and waiting."""
