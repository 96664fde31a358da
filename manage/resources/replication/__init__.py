"""The replication check that health and drills share.

| Module | Purpose |
|---|---|
| `promotable_instances` | lists the running instances of promotable clones and bundles |
| `redis`, `postgresql` | query an instance on this host, or in one of its `containers` |
| `drbd` | queries and judges a DRBD resource on this host |
| `state_collection` | has the host of each instance run that query |
| `replica_sync_state` | decides from this evidence which of the `sync_states` each instance is in (pure) |
| `postgresql_verdict` | makes that decision for PostgreSQL, and identifies the fault (pure) |
| `forced_promotion`, `postgresql_settings` | declare an instance's data to be current, and change single settings |
"""
