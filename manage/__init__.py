"""The cluster management library that the crm shell, the command-line tools and the web console share.

Functions return values and report progress through callbacks. They never use a terminal, the standard streams, or a
command's arguments and environment.

- `common`: errors, remedies, option parsing, XML output and file helpers
- `cib_backend`: access to the CIB of a live cluster or in a file
- `language`: crm configuration syntax and its conversion to and from XML
- `agents`: agent metadata and local agent runs
- `configuration`: editing and verifying a working copy
- `change`: the one operation that merges, checks, predicts and commits an edit
- `status`: the cluster status as text, HTML, XML or JSON
- `simulation`: predictions and explanations of scheduler results
- `actions`: operations such as move, restart and fence
- `effects`: whether a command succeeded, and what it would interrupt
- `apply`: making the configuration equal to a file
- `history`: past events, from logs and saved scheduler inputs
- `replication`: the replication state of promotable resources
- `drill`: simulated and live failure tests
- `frontend`: the snapshots, view models and actions of the web console and the full-screen `crm_mon`
- `report`: diagnostic archives
- `wizards`: configurations generated from a few parameters
- `importers`: configurations converted from keepalived and cman
"""
