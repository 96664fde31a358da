"""Migrates a running cluster from Pacemaker or Heartbeat one node at a time, and rolls the migration back.

- `pacemaker_procedure`, `heartbeat_procedure`, `migration_summary`: the complete migration and rollback of a node
- `from_pacemaker`, `from_heartbeat`: the migration and rollback steps
- `pacemaker_control`, `heartbeat_control`: control of the local Pacemaker or Heartbeat
- `preflight`: the preflight checks
- `corosync_conf`, `config_conversion`: conversion of the existing configuration to ha.cf, authkeys and cib.xml
- `cib_secrets`, `ticket_transfer`, `systemd_settings`: transfer of secrets, tickets and systemd settings
- `cpg_groups`: which cluster manager runs on each Corosync node
- `pacemaker_maintenance`, `migrated_node_attributes`: node attributes that keep both managers from starting resources
  meanwhile
"""
