"""The health check. `runner` collects its inputs, and `assessment` is the result that all interfaces share.

- `findings`: the codes of all findings, and the checks that need only the CIB
- `node_checks`: the checks of each node's links, disks, systemd units, clock and databases
- `failover_readiness`: which nodes could take over each service
"""
