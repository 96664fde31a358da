"""The installation on one machine.

- `system`: installed files, systemd units and command links
- `commands`: the table of installed commands
- `log_rotation`: reopening the daemons' logs
- `upgrade_check`: what the installed version would change in the running cluster
"""
