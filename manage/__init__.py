"""The administration library that the crm shell, the command-line tools and the web console share.

Functions return values and report progress through callbacks. They never use a terminal, the standard streams, or a
command's arguments and environment. Each package covers one subject, and `.importlinter` orders their parts.

| Package | Subject |
|---|---|
| `access` | users, roles, tokens, certificates and the console's service |
| `backups` | backing up a cluster, and restoring it on new machines |
| `configuration` | crm syntax, and editing, checking, committing and undoing changes |
| `drill` | simulated and live failure tests |
| `fencing` | fence devices, SBD and watchdogs |
| `frontend` | the snapshots, actions, drafts and history of the web console and the full-screen `crm_mon` |
| `geo_tickets` | tickets and booth |
| `health` | health checks and failover readiness |
| `importers` | migration from Pacemaker, Heartbeat, keepalived and cman |
| `installation` | installed files, units and commands, and the upgrade check |
| `nodes` | setting up, joining, restarting and removing nodes, and running commands on them |
| `resources` | operations on resources, and their agents, files, secrets and replication |
| `stack` | the links, timeouts and keys of the native stack and of Corosync |
| `state` | the current, past and predicted state of the cluster |
| `support_report` | the archives of `crm report` |
| `wizards` | configurations generated from a few parameters |

`cib_backend` reads and writes the CIB of a live cluster or a file. `procedures` has the lock and the other steps that
long operations share. `common` has helpers that know nothing about clusters.
"""
