"""The resource agent classes, shared by the configuration, scheduler, executor and tools."""

RUN = ("ocf", "lsb", "heartbeat", "systemd", "service", "stonith")
"""The classes that the executor supports. Each has a module in `lrmd.classes`."""

REMOVED = ("upstart", "nagios")
"""Classes from older Pacemaker versions. A configuration may contain them, but they cannot be run."""

KNOWN = (*RUN, *REMOVED)

WITH_PARAMETERS = ("ocf", "stonith")
"""The classes whose agents have parameters. In other classes, the agent name identifies one service per node."""

KEEP_PARAMETER = "keep_processes"
"""The parameter that lets the processes of a systemd unit outlive the resource's stop."""

NEVER_PROMOTED = ("lsb", "systemd", "service", *REMOVED)
