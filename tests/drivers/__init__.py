"""Programs and helpers that drive clusters for the tests and benchmarks.

- `testbed`: fault injectors, systemd nodes and recovery checks for `lab.namespaces`
- `soak`: injects faults into a real cluster for hours
- `postgresql`: replicated PostgreSQL with writing clients, and its own soak test
- `simulator`: seeds, campaigns and scripted clusters for `lab.simulator`
- `sweep`: enumerates sequences of administrator commands and faults in the simulator
"""
