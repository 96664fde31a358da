# For these variables, see 'crm help manual ansible'. pacekeeper_cluster_name has no default.
pacekeeper_group: pacekeeper
pacekeeper_engine: heartbeat
pacekeeper_create: false
pacekeeper_fast_failover: false
pacekeeper_init_options: []
pacekeeper_node_name: ""
pacekeeper_standby: false
pacekeeper_replace: []
pacekeeper_remove: []
pacekeeper_powered_off: []
pacekeeper_configuration: ""
pacekeeper_apply_options: [--wait]
pacekeeper_secrets: {}
