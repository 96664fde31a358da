"""A library for administering the machines of a cluster. It builds on `manage`.

| Module | Purpose |
|---|---|
| `install` | installs files, systemd units and commands, also alongside Pacemaker or crmsh |
| `joining` | checks machines and adds them to a cluster |
| `setup` | creates a cluster, and adds and removes nodes |
| `access` | sets up remote administration and the web console |
| `adoption` | migrates a running node from Pacemaker or Heartbeat, and back |
| `backups` | backs up a cluster to one file and restores it on new machines |
| `corosync` | configures and controls Corosync |
| `health` | checks the health of the cluster and its machines |
| `restarting` | starts, stops and restarts nodes, and checks whether that is safe |
| `sbd` | sets up and changes SBD and watchdog fencing |
| `stack` | changes the cluster stack and its links, timeouts, keys and quorum device |
| `rolling_restart` | updates and restarts or reboots the nodes, one at a time |
| `retrying` | repeats a request that fails while a daemon starts or the membership changes |
| `commands` | lists the installed commands |
"""
