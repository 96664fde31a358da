"""Runs or simulates a whole cluster on one machine.

- `namespaces`: real daemons on nodes made of Linux namespaces, for the demo, tests and experiments
- `loopback`: real daemons on loopback addresses, which needs no root privileges
- `demo`: the demo, which measures the failover of a web service, and the playground, a shell on the same cluster
- `simulator`: the daemons' cores in one process, with virtual time and seeded faults
- `drill`: simulates a user's configuration for `crm cluster drill --random`

Code that only tests and benchmarks use is in tests/drivers.
"""
