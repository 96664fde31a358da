"""A drill for real: one node is put in standby, stopped or reset, and comes back.

| module | what |
|---|---|
| `readiness` | what is foretold of it, and what speaks against it |
| `clients` | asking the services as their clients do |
| `machine` | stopping and starting the software on that node |
| `course` | what is done when, and what went wrong: a core |
| `replication_watch` | whether the replicas are in sync again, and the new primary has the data |
| `report` | what was foretold beside what happened |
| `conduct` | the shell around `course` |

What has to be undone is in `crmd.drill_mark`; `crmd.dc.drill_watch` undoes it where the command is dead.
"""
