"""Runs or simulates a whole cluster on one machine.

- `namespaces`: real daemons on nodes made of Linux namespaces, for the demo, tests and experiments
- `loopback`: real daemons on loopback addresses, which needs no root privileges
- `demo`: measures the failover and failback of a web service
- `soak`: injects faults into a real cluster for hours
- `postgresql`: replicated PostgreSQL with writing clients, and its own soak test
- `simulator`: the daemons' cores in one process, with virtual time and seeded faults
- `sweep`: enumerates sequences of administrator commands and faults in the simulator
- `drill`: simulates a user's configuration for `crm cluster drill --random`
"""
