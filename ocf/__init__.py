"""The built-in resource agents and the toolkit for writing agents in Python.

Each module listed in `PROVIDERS` is an ordinary OCF agent (`python -m ocf.IPaddr2 start`). The executor runs the
module's `AGENT` in a preloaded process, so that an operation takes only milliseconds.

The modules `agent`, `page_check`, `processes`, `promotion` and `state_file` are the public toolkit. Internal support
code is in `ocf.lib` and `ocf.postgres`.
"""

PROVIDERS = {
    "ClusterMon": "pacemaker",
    "Dummy": "heartbeat",
    "Filesystem": "heartbeat",
    "HealthCPU": "pacemaker",
    "HealthIOWait": "pacemaker",
    "HealthSMART": "pacemaker",
    "IPaddr2": "heartbeat",
    "Stateful": "heartbeat",
    "SysInfo": "pacemaker",
    "anything": "heartbeat",
    "apache": "heartbeat",
    "attribute": "pacemaker",
    "controld": "pacemaker",
    "exportfs": "heartbeat",
    "ifspeed": "pacemaker",
    "ipvs": "heartbeat",
    "nfsnotify": "heartbeat",
    "nfsserver": "heartbeat",
    "nginx": "heartbeat",
    "ping": "pacemaker",
    "postgresql": "heartbeat",
    "remote": "pacemaker",
    "routing": "heartbeat",
    "track": "heartbeat",
    "vmac": "heartbeat",
}
"""The OCF provider of each built-in agent, sorted by agent name. Each name is a module of this package.

An agent is listed under the provider of the upstream agent with the same name, and substitutes for that agent if it is
not installed. Agents without an upstream counterpart use `heartbeat`, the default provider for short names.
"""
AGENTS = tuple(PROVIDERS)
