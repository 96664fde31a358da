"""The modules that Pacekeeper starts by name, with `python -m`.

Starting a process is a dependency that the import contracts cannot see, so every such module is listed here. Unit files
and running nodes of release 1.2 use these names too, so the names must keep working. Installed commands are
listed in `manage.installation.commands`, and agents in `ocf`.
"""

# Daemons. The supervisor starts its children by their `ipc.supervision.ProcessName`.
HEARTBEAT = "heartbeat"
EXECUTOR = "lrmd"
SCHEDULER = "pengine"
REMOTE_DAEMON = "remoted"
ARBITER = "heartbeat.tiebreak.arbiter_daemon"
CONSOLE_WEB_SERVER = "console.service"

# Helpers of heartbeat
CIB_PREFLIGHT_CHECK = "crmd.start_check"
CLUSTER_QUERIES = "crmsh.tools.cluster_queries"
NODE_DECOMMISSION = "crmsh.tools.farewell"

# Helpers of the controller
ALERT_WORKER = "crmd.alerts.worker"
QUERY_WORKER = "crmd.serving.query_worker"
REMOTE_ACCESS_PROXY = "crmd.remote_access.gate"
CLI_SERVER = "crmsh.warm"
CERTIFICATE_FETCH = "crmsh.tools.fetch_authority"
HEALTH_CHECK = "crmsh.tools.health_check"
NIGHTLY_DRILL = "crmsh.tools.nightly_drill"
NODE_INSPECTION = "crmsh.tools.surroundings"
REPLICATION_INSPECTION = "crmsh.tools.replication"
DRBD_INSPECTION = "crmsh.tools.drbd_inspection"
POSTGRESQL_INSPECTION = "crmsh.tools.postgresql_inspection"
POSTGRESQL_PREFLIGHT = "crmsh.tools.postgresql_preflight"
CARRIER_INSPECTION = "ocf.lib.carriers"
FILE_INSPECTION = "crmsh.tools.service_files"
MACHINE_INSPECTION = "crmsh.tools.machine_inspection"
UNIT_INSPECTION = "crmsh.tools.unit_inspection"
SBD_INSPECTION = "crmsh.tools.sbd_inspection"
REMOTE_INSPECTION = "crmsh.tools.remote_inspection"

# Helpers of commands and systemd units
COROSYNC_NETWORK_WAIT = "heartbeat.corosync.network_wait"
HEARTBEAT_COMMAND = "heartbeat.command"
JOIN_LISTENER = "crmsh.tools.join_gate"
MAN_PAGE_WRITER = "crmsh.shell.manual"
NODE_ADDRESSES = "ocf.lib.machine_addresses"
RANDOM_DRILL = "lab.drill"
ROLLING_RESTART = "host.rolling_restart.coordinator"
UNIT_STOP_HOOK = "crmsh.tools.unit_end"
