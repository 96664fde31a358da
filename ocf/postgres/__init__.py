"""The parts of the `postgresql` agent. docs/design/postgresql.md has the safety argument.

The pure core:

- `records`: the replication record and the instances' reports, and their text in the CIB.
- `promotion_rules`: which instance may be promoted.
- `sync_rules`: which standbys the primary waits for and records.
- `repair_rules`: whether a standby needs a rewind or a clone.
- `config_text`, `hba_text`: the agent's parts of postgresql.auto.conf, pg_hba.conf and pg_ident.conf.

The I/O shell:

- `installation`: the paths, programs and system user of an instance.
- `data_directory`, `server`, `repair_jobs`, `archive_backlog`: an instance's data and processes.
- `config_files`, `access_rules`, `config_copy`: its configuration.
- `queries`: all SQL.
- `cluster`: the record, reports and scores in the CIB.
- `instance`: the state that lasts between actions, and the steps that both roles share.
- `supervision`: the detection of changes that were made by hand.
- `primary`, `standby`, `repairs`, `upkeep`: the work of each role, and of both.
- `preflight`: the checks that the wizard runs on each node.
"""
