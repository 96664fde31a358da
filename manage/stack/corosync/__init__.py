"""Configures and controls Corosync for clusters that use it as their stack.

- `node_list`: creates corosync.conf and edits its node list
- `local_corosync`: accesses the local Corosync files and tools
- `service_control`: starts and stops the daemons
- `config_change_risks`: checks whether a change is safe
- `config_rollout`: applies a change to all members without downtime
- `knet_conversion`, `knet_rollout`: convert a stopped cluster to the knet transport
- `quorum_device`: sets up a quorum device
"""
