"""Whether a cluster is well, with what only its machines can tell: links, disks, units, clocks."""
