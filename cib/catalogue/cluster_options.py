"""Definitions of the cluster options, with Pacemaker's names and types.

Source: Pacemaker Explained, "Cluster options".
"""

from __future__ import annotations

from cib.catalogue.setting import Setting, by_name, without_effect

_NO_ANSWER = "a node that does not answer leaves the view"
_ONE_SERIES = "all inputs are kept alike, as pe-input-series-max says"
CLUSTER_OPTIONS = (
    Setting("dc-version", "version", "", "Version of the software on the DC", generated=True),
    Setting(
        "last-node-id",
        "integer",
        "",
        "The highest number given to a node as its id; none is given twice",
        generated=True,
    ),
    Setting("cluster-infrastructure", "string", "", "The messaging layer in use", generated=True),
    Setting("cluster-name", "string", "", "A name for the cluster", "Rules can ask for it as #cluster-name."),
    Setting(
        "dc-deadtime",
        "duration",
        "0",
        "How long a starting cluster waits for absent nodes",
        "They are fenced after that. Unless it is set, initdead in ha.cf alone says it.",
    ),
    Setting(
        "cluster-recheck-interval",
        "duration",
        "15min",
        "How often the cluster decides without a reason",
        "Rules with date_spec take effect that late. 0: never.",
    ),
    without_effect(
        Setting("election-timeout", "duration", "2min", "How long an election may take", advanced=True),
        "an election is one round of messages in each view",
    ),
    Setting(
        "shutdown-escalation",
        "duration",
        "20min",
        "How long a node may take to leave",
        "After that it stops its resources by itself. 0: never.",
        advanced=True,
    ),
    without_effect(
        Setting(
            "join-integration-timeout",
            "duration",
            "3min",
            "How long a node may take to ask for admission",
            advanced=True,
        ),
        _NO_ANSWER,
    ),
    without_effect(
        Setting(
            "join-finalization-timeout", "duration", "30min", "How long a node may take to be admitted", advanced=True
        ),
        _NO_ANSWER,
    ),
    Setting(
        "transition-delay",
        "duration",
        "0s",
        "How long to wait for further events before deciding",
        "Every recovery takes that much longer.",
        advanced=True,
    ),
    Setting(
        "no-quorum-policy",
        "select",
        "stop",
        "What a part of the cluster without quorum does",
        "fence (or suicide): each node that is cut off from quorum reboots. It is like stop with two nodes, without "
        "fencing, and where the others were shut down.",
        words=("stop", "freeze", "ignore", "demote", "fence", "suicide"),
    ),
    Setting(
        "shutdown-lock",
        "boolean",
        "false",
        "Keep resources for the node that was shut down with them",
        "They start nowhere else until they have started there again, shutdown-lock-limit is over, the node is fenced, "
        "or `crm resource refresh RSC NODE` gives the lock up. Clones and fencing devices are never kept.",
    ),
    Setting(
        "shutdown-lock-limit",
        "duration",
        "0",
        "How long shutdown-lock keeps them",
        "Counted from when the node was asked to stop. 0: without end.",
    ),
    Setting("enable-acl", "boolean", "false", "Let access lists decide who may read and change what"),
    Setting(
        "symmetric-cluster",
        "boolean",
        "true",
        "Resources may run on every node that no constraint excludes",
        "false: only where a constraint allows them.",
    ),
    Setting("maintenance-mode", "boolean", "false", "Leave all resources alone: no start, no stop, no monitor"),
    Setting(
        "start-failure-is-fatal",
        "boolean",
        "true",
        "One failed start bans a resource from the node",
        "false: migration-threshold decides.",
    ),
    Setting(
        "enable-startup-probes",
        "boolean",
        "true",
        "Look on a starting node for what runs there already",
        deprecated=True,
    ),
    Setting("fence-remote-without-quorum", "boolean", "false", "Fence remote nodes also without quorum", advanced=True),
    Setting(
        "fencing-enabled",
        "boolean",
        "true",
        "Make sure that a lost node is down before others take over",
        "Without it two nodes may run the same resource, and destroy its data.",
        older=("stonith-enabled",),
        advanced=True,
    ),
    Setting(
        "fencing-action",
        "select",
        "reboot",
        "What is done to a node that must be fenced",
        words=("reboot", "off"),
        old_words=("poweroff",),
        older=("stonith-action",),
    ),
    Setting(
        "fencing-reaction",
        "select",
        "panic",
        "What a node does that hears of its own fencing",
        "Others start what it runs: it reboots (panic), or stops everything and leaves.",
        words=("stop", "panic"),
        older=("fence-reaction",),
    ),
    Setting(
        "fencing-timeout",
        "duration",
        "60s",
        "How long on, off and reboot may take",
        "A device's own pcmk_reboot_timeout and the like go before it.",
        older=("stonith-timeout",),
    ),
    Setting("have-watchdog", "boolean", "false", "Whether nodes have a watchdog", generated=True),
    Setting(
        "fencing-watchdog-timeout",
        "timeout",
        "0",
        "After which time a lost node has reset itself by its watchdog",
        "It then counts as fenced, if no device could do it. -1: twice the watchdog's time, which is also the least. "
        "0: never. It takes three nodes, and `watchdog` in ha.cf.",
        older=("stonith-watchdog-timeout",),
    ),
    Setting(
        "fencing-max-attempts",
        "score",
        "10",
        "How often fencing of a node may fail in a row",
        "After that it is tried again when something changes, or after cluster-recheck-interval.",
        older=("stonith-max-attempts",),
    ),
    Setting(
        "fencing-check-time",
        "time_of_day",
        "04:00",
        "When all fencing devices are asked, each day, whether they would work",
        "The time is that of the DC, which sends an alert when an answer got worse. never: only by crm cluster "
        "fence-test.",
    ),
    Setting(
        "health-check-interval",
        "duration",
        "60s",
        "How often the DC runs the health check in the background",
        "The check runs only while the console, the REST API, an unprivileged user or an alert uses its result. "
        "The shortest effective interval is 10s. 0 disables it.",
    ),
    Setting(
        "drill-time",
        "time_of_day",
        "04:30",
        "When each loss of a node, link or device is foretold, each day",
        "The time is that of the DC, which sends an alert when an answer got worse. never: only by crm cluster drill.",
    ),
    Setting("concurrent-fencing", "boolean", "true", "Fence several nodes at the same time", deprecated=True),
    Setting(
        "startup-fencing",
        "boolean",
        "true",
        "Fence nodes that were never seen since the cluster started",
        "false is dangerous: they may run resources.",
        advanced=True,
    ),
    Setting(
        "priority-fencing-delay",
        "duration",
        "0",
        "How long to spare the node with the more important part",
        "In a cluster that fell into halves, the one with the higher sum of priorities then wins. Take well more than "
        "the other half may wait: a device's own delay, or 5 s between two nodes.",
    ),
    without_effect(
        Setting("node-pending-timeout", "duration", "0", "How long a node may be there without taking part"),
        "a node whose controller does not come in time is fenced in any case",
    ),
    Setting("cluster-delay", "duration", "60s", "What a message may take from node to node, added to limits"),
    without_effect(
        Setting("load-threshold", "percentage", "80%", "From which load on a node gets fewer operations"),
        "node-action-limit and batch-limit say how many run at once, whatever the load",
    ),
    Setting(
        "node-action-limit",
        "integer",
        "0",
        "How many operations may run on a node at once",
        "0: 64, which is also the most. Repetitions of a monitor do not count.",
    ),
    Setting("batch-limit", "integer", "0", "How many operations the whole cluster runs at once", "0: no limit."),
    Setting(
        "migration-limit", "integer", "-1", "How many live migrations a node takes part in at once", "-1: no limit."
    ),
    without_effect(
        Setting("cluster-ipc-limit", "integer", "", "How many messages may wait for a daemon", deprecated=True),
        "each connection has a bound of its own",
    ),
    Setting("stop-all-resources", "boolean", "false", "Stop everything"),
    Setting(
        "stop-removed-resources",
        "boolean",
        "true",
        "Stop what was removed from the configuration",
        older=("stop-orphan-resources",),
        deprecated=True,
    ),
    Setting(
        "cancel-removed-actions",
        "boolean",
        "true",
        "End monitors that were removed from the configuration",
        older=("stop-orphan-actions",),
        deprecated=True,
    ),
    without_effect(
        Setting("pe-error-series-max", "integer", "-1", "How many inputs of decisions with errors are kept"),
        _ONE_SERIES,
    ),
    without_effect(
        Setting("pe-warn-series-max", "integer", "5000", "How many inputs of decisions with warnings are kept"),
        _ONE_SERIES,
    ),
    Setting(
        "pe-input-series-max",
        "integer",
        "400",
        "How many inputs of decisions each node keeps",
        "The history of decisions is read from them. 0: none. -1: all.",
    ),
    Setting(
        "node-health-strategy",
        "select",
        "none",
        "What attributes named #health… do to a node",
        words=("none", "migrate-on-red", "only-green", "progressive", "custom"),
    ),
    Setting("node-health-base", "score", "0", "progressive: the score that a node has without them"),
    Setting("node-health-green", "score", "0", "progressive and custom: what green adds"),
    Setting("node-health-yellow", "score", "0", "progressive and custom: what yellow adds"),
    Setting("node-health-red", "score", "-INFINITY", "progressive and custom: what red adds"),
    Setting(
        "placement-strategy",
        "select",
        "default",
        "How the utilization of nodes and resources counts",
        words=("default", "utilization", "minimal", "balanced"),
    ),
    Setting(
        "remove-after-stop",
        "boolean",
        "false",
        "Forget what is known of a resource once it was stopped",
        deprecated=True,
    ),
    Setting("haresources-imported", "string", "", "The classic files were taken over", private=True),
    Setting(
        "last-lrm-refresh", "string", "", "When the last cleanup was; written by tools of other programs", private=True
    ),
)
OPTION_BY_NAME = by_name(CLUSTER_OPTIONS)
"""The cluster options, keyed by current and former names."""
