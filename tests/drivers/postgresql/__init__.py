"""Runs replicated PostgreSQL in the lab. `python -m tests.drivers.postgresql` is its soak test.

- `clients`: writes rows and inspects the servers with SQL alone, so it works with any cluster manager
- `cluster`: a Pacekeeper cluster with fencing, and the database that the wizard creates
- `machines`: firewall rules, disk snapshots and processes of the database nodes
- `debian`: the soak test's database, with TLS, include files and a WAL archive
- `faults`, `administrator`, `configurations`: the soak test's faults, manual work and restored configurations
- `soak`: its rounds and checks
"""
