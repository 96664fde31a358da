"""Definitions of the cluster options, with Pacemaker's names and types.

Source: Pacemaker Explained, "Cluster options".
"""

from __future__ import annotations

from cib.catalogue.option_definition import Setting, by_name, without_effect

_NO_ANSWER = "an unresponsive node is removed from the membership, so no join timeout is needed"
_ONE_SERIES = "pe-input-series-max applies to all scheduler inputs"
CLUSTER_OPTIONS = (
    Setting("dc-version", "version", "", "Shows the software version of the DC", generated=True),
    Setting(
        "last-node-id",
        "integer",
        "",
        "Records the highest node id assigned so far, so that no id is reused",
        generated=True,
    ),
    Setting("cluster-infrastructure", "string", "", "Shows the cluster stack in use", generated=True),
    Setting(
        "cluster-name",
        "string",
        "",
        "Sets the name of the cluster",
        "Rules can test it as the node attribute #cluster-name.",
    ),
    Setting(
        "dc-deadtime",
        "duration",
        "0",
        "Sets how long a starting cluster waits for missing nodes",
        "Nodes that are still missing are then fenced. If this option is not set, only initdead in ha.cf applies.",
    ),
    Setting(
        "cluster-recheck-interval",
        "duration",
        "15min",
        "Sets how often the scheduler runs when nothing has changed",
        "0 disables the periodic runs.",
    ),
    without_effect(
        Setting(
            "election-timeout", "duration", "2min", "Sets the timeout of a DC election in Pacemaker", advanced=True
        ),
        "a DC election needs no timeout, because it takes only one round of messages after each membership change",
    ),
    Setting(
        "shutdown-escalation",
        "duration",
        "20min",
        "Sets how long a node waits for the DC to complete its shutdown",
        "After this time, the node stops its resources itself. 0 disables the timeout.",
        advanced=True,
    ),
    without_effect(
        Setting(
            "join-integration-timeout",
            "duration",
            "3min",
            "Sets the timeout for a node's join request in Pacemaker",
            advanced=True,
        ),
        _NO_ANSWER,
    ),
    without_effect(
        Setting(
            "join-finalization-timeout",
            "duration",
            "30min",
            "Sets the timeout for completing a node's join in Pacemaker",
            advanced=True,
        ),
        _NO_ANSWER,
    ),
    Setting(
        "transition-delay",
        "duration",
        "0s",
        "Delays each scheduler run to wait for further events",
        "Every recovery and failover takes longer by this amount.",
        advanced=True,
    ),
    Setting(
        "no-quorum-policy",
        "select",
        "stop",
        "Selects how a partition reacts when it loses quorum",
        "The default is freeze instead if fencing halts a lost node before its resources start elsewhere. "
        "With fence (or suicide), each node that is cut off from the quorate partition reboots. This "
        "value acts like stop in a two-node cluster, when fencing is disabled, and when the other nodes "
        "were shut down cleanly.",
        words=("stop", "freeze", "ignore", "demote", "fence", "suicide"),
    ),
    Setting(
        "shutdown-lock",
        "boolean",
        "false",
        "Prevents failover of the resources of a node that was shut down cleanly",
        "The lock ends when the resource starts on that node again, when shutdown-lock-limit expires, "
        "or when the node is fenced. To release it earlier, run `crm resource refresh RSC NODE`. Clones "
        "and fence devices are never locked.",
    ),
    Setting(
        "shutdown-lock-limit",
        "duration",
        "0",
        "Sets how long shutdown-lock keeps resources locked to a node",
        "The time is measured from the shutdown request. 0 means no limit.",
    ),
    Setting("enable-acl", "boolean", "false", "Enables access control lists (ACLs), which restrict access to the CIB"),
    Setting(
        "symmetric-cluster",
        "boolean",
        "true",
        "Allows resources to run on any node unless a constraint bans them",
        "If false, a resource runs only on nodes that a location constraint allows.",
    ),
    Setting(
        "maintenance-mode",
        "boolean",
        "false",
        "Prevents the cluster from starting, stopping or monitoring any resource",
    ),
    Setting(
        "start-failure-is-fatal",
        "boolean",
        "true",
        "Bans a resource from a node after a single failed start",
        "If false, failed starts count towards migration-threshold.",
    ),
    Setting(
        "enable-startup-probes",
        "boolean",
        "true",
        "Probes a starting node for resources that are already active",
        deprecated=True,
    ),
    Setting(
        "fence-remote-without-quorum",
        "boolean",
        "false",
        "Allows a partition without quorum to fence remote nodes",
        advanced=True,
    ),
    Setting(
        "fencing-enabled",
        "boolean",
        "true",
        "Fences a lost node (STONITH) before its resources fail over",
        "Without fencing, two nodes can run the same resource (split brain) and corrupt its data.",
        older=("stonith-enabled",),
        advanced=True,
    ),
    Setting(
        "fencing-action",
        "select",
        "reboot",
        "Selects whether fencing reboots a node or powers it off",
        words=("reboot", "off"),
        old_words=("poweroff",),
        older=("stonith-action",),
    ),
    Setting(
        "fencing-reaction",
        "select",
        "panic",
        "Selects how a running node reacts when it is notified that it was fenced",
        "A fenced node must not keep running resources, because other nodes are about to start them. "
        "With panic, the node reboots. With stop, it stops all resources and leaves the cluster.",
        words=("stop", "panic"),
        older=("fence-reaction",),
    ),
    Setting(
        "fencing-timeout",
        "duration",
        "60s",
        "Sets the timeout of the fencing actions on, off and reboot",
        "Device parameters such as pcmk_reboot_timeout take precedence.",
        older=("stonith-timeout",),
    ),
    Setting("have-watchdog", "boolean", "false", "Shows whether the nodes have a watchdog", generated=True),
    Setting(
        "fencing-watchdog-timeout",
        "timeout",
        "0",
        "Sets the time after which a lost node is assumed to have been reset by its watchdog",
        "The node is then considered fenced, even if no device could fence it. -1 selects twice the "
        "watchdog timeout, which is also the minimum. 0 disables watchdog fencing. Watchdog fencing "
        "requires at least three nodes and `watchdog` in ha.cf.",
        older=("stonith-watchdog-timeout",),
    ),
    Setting(
        "fencing-max-attempts",
        "score",
        "10",
        "Limits the number of consecutive failed attempts to fence a node",
        "At the limit, fencing is retried only when the cluster state changes or after cluster-recheck-interval. "
        "If the option is not set, fencing is also retried every minute.",
        older=("stonith-max-attempts",),
    ),
    Setting(
        "fencing-check-time",
        "time_of_day",
        "04:00",
        "Sets the time of the daily test of all fence devices",
        "The time is the DC's local time. The DC sends an alert if a test result is worse than before. "
        "The value 'never' disables the daily test. To test manually, run `crm cluster fence-test`.",
    ),
    Setting(
        "health-check-interval",
        "duration",
        "60s",
        "Sets how often the DC runs the health check in the background",
        "The interval applies while the console, the REST API, an unprivileged user or an alert uses the result. "
        "Otherwise the check runs about every 5 minutes, so that a failover can prefer a ready node. "
        "The shortest effective interval is 10s. 0 disables it.",
    ),
    Setting(
        "drill-time",
        "time_of_day",
        "04:30",
        "Sets the time of the daily drill, which simulates the loss of each node, link and device",
        "The time is the DC's local time. The DC sends an alert if a drill result is worse than before. "
        "The value 'never' disables the daily drill. To start a drill manually, run `crm cluster drill`.",
    ),
    Setting(
        "concurrent-fencing", "boolean", "true", "Allows several nodes to be fenced at the same time", deprecated=True
    ),
    Setting(
        "startup-fencing",
        "boolean",
        "true",
        "Fences nodes that have not been seen since the cluster started",
        "Disabling this option is dangerous, because those nodes may be running resources.",
        advanced=True,
    ),
    Setting(
        "priority-fencing-delay",
        "duration",
        "0",
        "Delays fencing of the node that runs the higher-priority resources",
        "If the cluster splits in half, the partition with the higher total resource priority then "
        "survives. In a two-node cluster, any value selects the survivor. In a larger cluster, choose a value "
        "well above the devices' own delays and the time that they need to cut the power.",
    ),
    without_effect(
        Setting(
            "node-pending-timeout", "duration", "0", "Sets how long Pacemaker waits for a member's controller to join"
        ),
        "a node whose controller does not join in time is always fenced",
    ),
    Setting(
        "cluster-delay", "duration", "60s", "Sets the allowance for network delay that is added to action timeouts"
    ),
    without_effect(
        Setting("load-threshold", "percentage", "80%", "Sets the system load at which Pacemaker throttles operations"),
        "only node-action-limit and batch-limit restrict concurrent operations",
    ),
    Setting(
        "node-action-limit",
        "integer",
        "0",
        "Limits the number of concurrent operations on one node",
        "0 selects the maximum, which is 64. Repeated runs of a recurring monitor are not counted.",
    ),
    Setting(
        "batch-limit",
        "integer",
        "0",
        "Limits the number of concurrent operations in the whole cluster",
        "0 means no limit, except that at most 256 probes run at once.",
    ),
    Setting(
        "migration-limit",
        "integer",
        "-1",
        "Limits the number of concurrent live migrations to or from one node",
        "-1 means no limit.",
    ),
    without_effect(
        Setting(
            "cluster-ipc-limit", "integer", "", "Limits the message backlog of a Pacemaker daemon", deprecated=True
        ),
        "each client connection has a built-in limit on its message backlog",
    ),
    Setting("stop-all-resources", "boolean", "false", "Stops all resources in the cluster"),
    Setting(
        "stop-removed-resources",
        "boolean",
        "true",
        "Stops resources that were removed from the configuration",
        older=("stop-orphan-resources",),
        deprecated=True,
    ),
    Setting(
        "cancel-removed-actions",
        "boolean",
        "true",
        "Cancels recurring operations that were removed from the configuration",
        older=("stop-orphan-actions",),
        deprecated=True,
    ),
    without_effect(
        Setting(
            "pe-error-series-max",
            "integer",
            "-1",
            "Limits the number of scheduler inputs with errors that Pacemaker saves",
        ),
        _ONE_SERIES,
    ),
    without_effect(
        Setting(
            "pe-warn-series-max",
            "integer",
            "5000",
            "Limits the number of scheduler inputs with warnings that Pacemaker saves",
        ),
        _ONE_SERIES,
    ),
    Setting(
        "pe-input-series-max",
        "integer",
        "400",
        "Limits the number of scheduler inputs that each node saves",
        "The transition history is read from these files. 0 saves none, and -1 saves all.",
    ),
    Setting(
        "node-health-strategy",
        "select",
        "none",
        "Selects how node attributes whose names start with #health affect resource placement",
        words=("none", "migrate-on-red", "only-green", "progressive", "custom"),
    ),
    Setting("node-health-base", "score", "0", "Sets each node's initial health score under the progressive strategy"),
    Setting(
        "node-health-green",
        "score",
        "0",
        "Sets the score of a green health attribute under the progressive and custom strategies",
    ),
    Setting(
        "node-health-yellow",
        "score",
        "0",
        "Sets the score of a yellow health attribute under the progressive and custom strategies",
    ),
    Setting(
        "node-health-red",
        "score",
        "-INFINITY",
        "Sets the score of a red health attribute under the progressive and custom strategies",
    ),
    Setting(
        "placement-strategy",
        "select",
        "default",
        "Selects how utilization attributes affect resource placement",
        words=("default", "utilization", "minimal", "balanced"),
    ),
    Setting(
        "remove-after-stop",
        "boolean",
        "false",
        "Deletes a resource's operation history after it stops",
        deprecated=True,
    ),
    Setting("haresources-imported", "string", "", "Records that the haresources file was imported", private=True),
    Setting("haresources-digest", "string", "", "Identifies the last import of haresources", private=True),
    Setting(
        "last-lrm-refresh",
        "string",
        "",
        "Records the time of the last resource cleanup by third-party tools",
        private=True,
    ),
)
OPTION_BY_NAME = by_name(CLUSTER_OPTIONS)
"""The cluster options, keyed by current and former names."""
