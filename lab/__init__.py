"""Runs or simulates a whole cluster on one machine.

- `namespaces`: real daemons on nodes made of Linux namespaces, for the demo, tests and experiments
- `testbed`: fault injectors, systemd nodes and recovery checks for `namespaces`
- `loopback`: real daemons on loopback addresses, which needs no root privileges
- `demo`: the demo, which measures the failover of a web service, and the playground, a shell on the same cluster
- `soak`: injects faults into a real cluster for hours
- `postgresql`: replicated PostgreSQL with writing clients, and its own soak test
- `simulator`: the daemons' cores in one process, with virtual time and seeded faults
- `sweep`: enumerates sequences of administrator commands and faults in the simulator
- `drill`: simulates a user's configuration for `crm cluster drill --random`

Packages contain only what `demo`, `drill` and `namespaces` import. The other modules run from a checkout.
"""
