"""Taking a running cluster over from Corosync and Pacemaker, or from Heartbeat, node by node, and giving it back.

- `corosync_conf`: reads the file of that name
- `objections`: what can't be taken over, with the reason
- `converting`: ha.cf, authkeys and cib.xml made of theirs
- `cib_secrets`, `handed_tickets`, `unit_settings`: what they keep outside of their configuration
- `other_manager`: the running Corosync and Pacemaker of this machine
- `ring_groups`: who uses that Corosync; `pacemaker_marks`, `own_marks`: what keeps two managers on one ring still
- `from_pacemaker`: the steps from these to ours, and back
- `engine_files`, `engine_change`: from one of our engines to the other, which is much the same
- `heartbeat_here`: the running Heartbeat of this machine; `from_heartbeat`: the steps from it to ours, and back
"""
