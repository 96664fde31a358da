"""Benchmarks that compare Pacekeeper with Pacemaker on the same machine and with the same resources.

Run one with `.venv/bin/python -m bench.NAME`:

- `downtime`: downtime and resets after failures, switch outages and stalls, compared with Pacemaker 3
- `sbd`: downtime with SBD fencing, compared with another version and with the drill's estimate
- `postgresql`: the gap in a database's writes during switchover and failover, compared with Patroni
- `scheduling`: scheduler CPU time
- `commands`: latency of the command-line tools that agents call
- `many`, `nodes`, `remote_nodes`: scaling with many resources, members and remote nodes
- `console`, `console_memory`, `drill`: cost of the web console and of `crm cluster drill` (Pacekeeper only)
- `previews`: CPU time and memory of `apply --check`, `--dry-run` and the commit review (Pacekeeper only)
- `service_files`: comparing, copying and backing up a service's files, compared with rsync
- `uptime`: growth of memory, descriptors and disk use over many transitions (Pacekeeper only)

The comparison needs Debian's pacemaker, pacemaker-cli-utils, corosync and resource-agents packages, and is skipped
without them. Benchmarks that use the lab need root. The results are in docs/user/performance.md and
docs/design/benchmarks.md.
"""
