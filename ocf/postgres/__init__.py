"""The parts of the `postgresql` agent. docs/design/postgresql.md has the safety argument.

The pure core:

- `records`: the replication record and the instances' reports, and their text in the CIB.
- `promotion_rules`: which instance may be promoted.
- `sync_rules`: which standbys the primary waits for and records.
- `repair_rules`: whether a standby needs a rewind or a clone.
- `config_text`: the content of the generated configuration files.

The I/O shell:

- `installation`: the paths, programs and system user of an instance.
- `data_directory`, `config_files`, `server`, `repair_jobs`: an instance's files and processes.
- `queries`: all SQL.
- `cluster`: the record, reports and scores in the CIB.
- `instance`: the state that lasts between actions, and the steps that both roles share.
- `primary`, `standby`: the work of each role.
"""
