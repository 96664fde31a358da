"""The replication check that health and drills share.

| Module | Purpose |
|---|---|
| `instances` | lists the running instances of promotable clones and bundles |
| `redis` | queries a Redis instance on this host |
| `collection` | has the host of each Redis instance run that query |
| `replicas` | decides from this evidence whether each instance is in sync (pure) |
"""
