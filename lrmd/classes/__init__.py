"""The resource classes. Each module finds the agents of one class and builds their commands.

`ipc.agent_classes` lists the classes, `lrmd.agent_finder` dispatches to them, and `agent_class` defines their
interface.

- ocf: `<OCF_ROOT>/resource.d/<provider>/<type>`, and the built-in agents
- lsb: init scripts, including those that redirect to systemd (`lrmd.classes.systemd_redirect`)
- heartbeat: Heartbeat version 1 scripts
- systemd: units, controlled by `lrmd.systemd`
- service: an alias for lsb or systemd
- stonith: fence agents
"""
