"""A played Corosync, and the second engine's real core on it.

- `totem`: rings, and the order of what is sent in them
- `group`: one node's closed process group, and the handle of it
- `votequorum`: which ring has quorum, and the device that has a say in it
- `messaging`: the shell over `heartbeat.corosync.node.CorosyncNode`
- `cluster`: machines that run both, and the faults that only they know
"""
