"""Corosync as a cluster's engine, for the commands that set it up and change it.

- `node_list`: corosync.conf of a cluster that begins, and with a node more, less or elsewhere
- `here`: its files and programs on this machine
- `processes`: its start and stop
- `rollout`: one change of its files on all members, while everything goes on
- `quorum_device`: a third machine's vote
"""
