"""The replication check that health and drills share.

| Module | Purpose |
|---|---|
| `promotable_instances` | lists the running instances of promotable clones and bundles |
| `redis` | queries a Redis instance on this host |
| `redis_state_collection` | has the host of each Redis instance run that query |
| `replica_sync_state` | decides from this evidence whether each instance is in sync (pure) |
"""
