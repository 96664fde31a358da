"""Integrates Pacekeeper into the operating system, alongside any installed Pacemaker and crmsh.

- `system_setup`: the installation steps, including accounts and directories
- `installed_paths`: the paths of the installed files
- `system_files`, `man_pages`, `cib_schemas`: generated system files, manual pages and CIB schemas
- `command_links`: symbolic links for command names such as `crm_mon`
- `file_diversions`: dpkg diversions, and their equivalent for rpm
- `wrapper_scripts`, `maintainer_script_guard`, `pcs_wrapper`: wrappers around other packages' programs
- `pacemaker_detection`: detection of a running Pacemaker or Corosync
- `heartbeat_unit`, `sbd_unit`: the heartbeat unit and sbd's dependency on it
- `compatibility_units`, `unit_stop_hooks`: compatibility units named pacemaker and corosync, which control this node
"""
