"""Rolling restarts and reboots. docs/design/rolling-restart.md explains the design.

| Module | Purpose |
|---|---|
| `run_state` | stores the order and its progress on the coordinating node |
| `steps` | decides the next action (a core) |
| `checks` | orders the nodes, and runs the checks of live drills, restarts and health |
| `maintenance` | begins and ends the maintenance mode of a run without downtime |
| `prediction` | simulates the whole run for the plan |
| `node_jobs` | runs the update, restart or reboot on a node |
| `coordinator` | performs the actions of `steps` in a background process |
| `service` | starts that process, also after a reboot |
| `control` | starts, resumes, aborts and inspects a run |
"""
