"""Commands that create a cluster, and add or remove nodes."""
