"""The procedures for SBD and watchdog fencing.

| Module | Purpose |
|---|---|
| `setup` | sets up SBD or watchdog fencing |
| `changes` | changes or removes the disks and settings |
| `repair` | corrects timeouts, and finishes an interrupted change |
| `timing` | keeps the automatic delays up to date |
| `diskless` | enables and disables watchdog fencing |
| `preconditions` | checks whether sbd may stop while the cluster runs |
"""
