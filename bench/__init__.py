"""Benchmarks that compare Pacekeeper with Pacemaker on the same machine and with the same resources.

Run one with `.venv/bin/python -m bench.NAME`:

- `downtime`: downtime and resets after failures, switch outages and stalls, compared with Pacemaker 3
- `engines`: failover, startup, idle cost and write latency on both cluster stacks
- `shortest`: virtual IP failover and false alarms with minimal timeouts, compared with keepalived
- `sbd`: downtime with SBD fencing, compared with another version and with the drill's estimate
- `postgresql`: the gap in a database's writes during switchover and failover, compared with Patroni
- `cold_start`: startup time of three nodes
- `scheduling`: scheduler CPU time
- `commands`, `shell`: latency of the command-line tools and of `crm`
- `crm_mon`: cost of a key press and of idling in the full-screen display (Pacekeeper only)
- `apply`: applying an unchanged file, compared with crmsh's `load update`
- `cib_writes`: CIB write and query performance (Pacekeeper only)
- `many`, `nodes`, `remote_nodes`: scaling with many resources, members and remote nodes
- `console`, `drill`: cost of the web console and of `crm cluster drill` (Pacekeeper only)
- `bundle_monitor`: monitor latency inside a bundle
- `memory`: memory and CPU use of an idle node
- `uptime`: growth of memory, descriptors and disk use over many transitions (Pacekeeper only)

The comparison needs Debian's pacemaker, pacemaker-cli-utils, corosync and resource-agents packages, and is skipped
without them. Benchmarks that use the lab need root. The results are in docs/user/performance.md.
"""
