"""Configures and controls Corosync for clusters that use it as their stack.

- `node_list`: creates corosync.conf and edits its node list
- `local_corosync`: accesses the local Corosync files and tools
- `processes`: starts and stops the daemons
- `change_risks`: checks whether a change is safe
- `rollout`: applies a change to all members without downtime
- `quorum_device`: sets up a quorum device
"""
