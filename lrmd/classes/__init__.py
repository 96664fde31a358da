"""The classes of agents: one file each, which finds its agents, describes them and says how an operation is run.

`ipc.agent_classes` lists them, `lrmd.agents` asks them, and `agent_class` is what they have in common.

- ocf: `<OCF_ROOT>/resource.d/<provider>/<type>`, and the agents that are shipped
- lsb: init scripts, with `handover` for those that are units
- heartbeat: scripts of Heartbeat version 1
- systemd: units, through `lrmd.systemd`
- service: whichever of lsb and systemd has it
- stonith: fence agents
"""
