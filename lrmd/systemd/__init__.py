"""Starts, stops and monitors systemd units. Each operation runs in a process separate from the executor.

- `operation`: the entry point
- `unit_states`: pure functions that map unit states to OCF results
- `members`: the units of which a resource consists
- `cgroups` and `leftovers`: find and end the processes of these units
- `dbus_client`: the D-Bus client
- `drop_in`: the drop-in file that puts a unit under cluster control
- `resource_units`: the units that run the same service as a resource
- `guard_list`, `start_guards` and `start_permits`: the drop-ins and files that let only the cluster start a unit
- `init_script`: status checks by init script, for units whose state is unreliable
- `journal`: log lines for exit reasons
"""
