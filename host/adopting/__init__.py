"""Migrates a running cluster from Pacemaker or Heartbeat one node at a time, and rolls the migration back.

- `from_pacemaker`, `from_heartbeat`: the migration and rollback steps
- `other_manager`, `heartbeat_here`: control of the local Pacemaker or Heartbeat
- `objections`: the preflight checks
- `corosync_conf`, `converting`: conversion of the existing configuration to ha.cf, authkeys and cib.xml
- `cib_secrets`, `handed_tickets`, `unit_settings`: transfer of secrets, tickets and systemd settings
- `ring_groups`: which cluster manager runs on each Corosync node
- `pacemaker_marks`, `own_marks`: node attributes that keep both managers from starting resources meanwhile
- `engine_files`, `engine_change`: switching between the native cluster stack and Corosync
"""
