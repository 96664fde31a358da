"""Meta attributes of resources.

Source: Pacemaker Explained, "Resource meta-attributes", "Clones".
"""

from __future__ import annotations

from cib.catalogue.option_definition import Setting, by_name, without_effect

FILES = "files"
EXCLUDE_FILES = "exclude-files"
DISPOSABLE_DATA = "disposable-data"
REPLICATED_DATA = "replicated-data"

RESOURCE_META = (
    Setting("allow-migrate", "boolean", "false", "Moves the resource by live migration, if its agent supports that"),
    Setting("allow-unhealthy-nodes", "boolean", "false", "Allows the resource to run on nodes with a bad health score"),
    Setting(
        "container-attribute-target",
        "string",
        "",
        "Selects whose node attributes a resource in a bundle uses: the container's by default, or the "
        "host's if the value is 'host'",
    ),
    Setting(
        "critical",
        "boolean",
        "true",
        "Allows the cluster to move the resources that this resource is colocated with, if this "
        "resource would otherwise have to stop",
    ),
    Setting(
        "default-monitor",
        "boolean",
        "true",
        "Monitors the resource in each role for which no monitor is configured",
        "This Pacekeeper extension does not apply to fence devices.",
    ),
    without_effect(
        Setting("description", "string", "", "Holds a free-text comment"),
        "to show a description in the status, put description=TEXT before `params` and `meta`",
    ),
    Setting(
        DISPOSABLE_DATA,
        "string",
        "",
        "Lists the local directories whose content the service can lose in a failover",
        "This Pacekeeper extension takes paths or patterns that are separated by spaces. See 'crm resource files'.",
    ),
    Setting(
        EXCLUDE_FILES,
        "string",
        "",
        "Lists the paths or patterns that rightly differ between nodes, and are neither compared nor copied",
        "This Pacekeeper extension takes words that are separated by spaces. See 'crm resource files'.",
    ),
    Setting("failure-timeout", "duration", "0", "Sets the time after which failures expire (0 means never)"),
    Setting(
        FILES,
        "string",
        "",
        "Lists further files or directories that must be equal on all nodes",
        "This Pacekeeper extension takes absolute paths or patterns that are separated by spaces. See "
        "'crm resource files'.",
    ),
    Setting(
        "immediate-monitor",
        "boolean",
        "true",
        "Runs the monitor as soon as the resource's process exits or its address is removed",
        "This Pacekeeper extension applies to systemd units, built-in agents and the containers of bundles.",
    ),
    Setting("is-managed", "boolean", "true", "Allows the cluster to start and stop the resource"),
    Setting(
        "maintenance", "boolean", "false", "Prevents the cluster from starting, stopping or monitoring the resource"
    ),
    Setting(
        "migration-threshold",
        "score",
        "INFINITY",
        "Sets the number of failures after which the resource is banned from a node",
    ),
    Setting(
        "multiple-active",
        "select",
        "stop_start",
        "Selects the recovery when the resource is found active on more than one node",
        words=("stop_start", "stop_only", "block", "stop_unexpected"),
    ),
    Setting(
        "preempt",
        "boolean",
        "true",
        "Allows the resource to displace active resources that have a -INFINITY colocation with it",
        "If false, whichever resource is active on a node keeps that node. This Pacekeeper extension applies to "
        "colocations between primitives or groups, without roles or a node attribute.",
    ),
    Setting(
        "priority",
        "score",
        "0",
        "Sets the priority of the resource. If not all resources can run, those with the lowest priority stop first",
    ),
    Setting("remote-addr", "string", "", "Sets the address of the guest node (by default its name)"),
    Setting(
        "remote-allow-migrate",
        "boolean",
        "false",
        "Keeps the guest node's connection resource active during a live migration",
    ),
    Setting("remote-connect-timeout", "duration", "60s", "Sets the timeout for connecting to the guest node"),
    Setting("remote-node", "string", "", "Names the guest node that runs inside this resource"),
    Setting("remote-port", "port", "3121", "Sets the TCP port for connecting to the guest node"),
    Setting(
        REPLICATED_DATA,
        "string",
        "",
        "Lists the local directories that the service or another tool replicates to the other nodes",
        "This Pacekeeper extension takes paths or patterns that are separated by spaces. See 'crm resource files'.",
    ),
    Setting(
        "requires",
        "select",
        "",
        "Selects the condition under which the resource may start",
        "The default is fencing, or quorum if fencing is disabled.",
        words=("nothing", "quorum", "fencing", "unfencing"),
    ),
    Setting("resource-stickiness", "score", "0", "Sets the score with which the resource prefers its current node"),
    Setting(
        "start-retry-delay",
        "duration",
        "0",
        "Sets the delay before a resource is tried again, if failures leave it no node to run on (0 means never)",
        "The delay doubles with each retry, up to 1 minute. This Pacekeeper extension never retries after a failed "
        "stop. A new cluster sets 5s in rsc_defaults.",
    ),
    Setting(
        "target-role",
        "select",
        "Started",
        "Selects the state in which the cluster keeps the resource",
        words=("Started", "Stopped", "Promoted", "Unpromoted"),
        old_words=("Master", "Slave"),
    ),
)
"""Meta attributes that apply to every resource."""
CLONE_META = (
    Setting(
        "clone-max", "nonnegative_integer", "", "Sets the number of clone instances (by default the number of nodes)"
    ),
    Setting(
        "clone-min",
        "nonnegative_integer",
        "0",
        "Sets how many instances must run before resources ordered after the clone can start",
    ),
    Setting("clone-node-max", "nonnegative_integer", "1", "Limits the number of clone instances on one node"),
    Setting(
        "globally-unique",
        "boolean",
        "false",
        "Declares that the clone instances are distinct rather than interchangeable",
    ),
    Setting(
        "interleave",
        "boolean",
        "false",
        "Applies ordering between two clones only to instances on the same node",
    ),
    Setting("notify", "boolean", "false", "Notifies all instances before and after an instance starts or stops"),
    Setting("ordered", "boolean", "false", "Starts the clone instances one at a time"),
    Setting("promotable", "boolean", "false", "Allows instances to be promoted"),
    Setting(
        "promoted-max", "nonnegative_integer", "1", "Limits the number of promoted instances", older=("master-max",)
    ),
    Setting(
        "promoted-node-max",
        "nonnegative_integer",
        "1",
        "Limits the number of promoted instances on one node",
        older=("master-node-max",),
    ),
)
"""Additional meta attributes of clones."""
GROUP_META = (
    Setting("collocated", "boolean", "true", "Keeps all group members on the same node", deprecated=True),
    Setting("ordered", "boolean", "true", "Starts the group members one at a time, in order", deprecated=True),
)
"""Additional meta attributes of groups."""
DEVICE_META = (
    Setting(
        "provides", "string", "", "If set to unfencing, the device must unfence a node before the node starts resources"
    ),
)
"""Additional meta attributes of fence devices."""
META_BY_NAME = by_name((*RESOURCE_META, *CLONE_META, *GROUP_META, *DEVICE_META))
"""All meta attributes, keyed by current and former names."""
INTERNAL_META = ("container", "external-ip", "internal")
"""Meta attributes that the scheduler sets on the implicit resources of guest nodes and bundles."""
