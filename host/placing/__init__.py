"""Integrates Pacekeeper into the operating system, alongside any installed Pacemaker and crmsh.

- `machine`: the installation steps, including accounts and directories
- `installation`: the paths of the installed files
- `system_files`, `pages`, `grammars`: generated system files, manual pages and CIB schemas
- `names`: symbolic links for command names such as `crm_mon`
- `diversions`: dpkg diversions, and their equivalent for rpm
- `filters`, `package_scripts`, `pcs_filter`: wrappers around other packages' programs
- `other_stack`: detection of a running Pacemaker or Corosync
- `node_unit`, `sbd_unit`: the heartbeat unit and sbd's dependency on it
- `stand_ins`, `unit_ends`: compatibility units named pacemaker and corosync, which control this node
"""
