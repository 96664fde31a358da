"""Meta attributes of resources.

Source: Pacemaker Explained, "Resource meta-attributes", "Clones".
"""

from __future__ import annotations

from cib.catalogue.setting import Setting, by_name, without_effect

RESOURCE_META = (
    Setting("allow-migrate", "boolean", "false", "move it live, without a stop, where its agent can"),
    Setting("allow-unhealthy-nodes", "boolean", "false", "leave it on nodes whose health is bad"),
    Setting(
        "container-attribute-target",
        "string",
        "",
        "in a bundle: whose attributes count, those of the container (empty) or of its host (host)",
    ),
    Setting(
        "critical",
        "boolean",
        "true",
        "whether it takes down with it what is colocated with it, when it can't run",
    ),
    without_effect(
        Setting("description", "string", "", "a remark for people"),
        "the status shows the description=… that stands before `params` and `meta`",
    ),
    Setting("failure-timeout", "duration", "0", "after how long a failure is forgotten (0: never)"),
    Setting("is-managed", "boolean", "true", "whether the cluster may start and stop it"),
    Setting("maintenance", "boolean", "false", "let the cluster keep its hands off it, monitors included"),
    Setting("migration-threshold", "score", "INFINITY", "after how many failures it is kept away from a node"),
    Setting(
        "multiple-active",
        "select",
        "stop_start",
        "what to do when it is found active on several nodes",
        words=("stop_start", "stop_only", "block", "stop_unexpected"),
    ),
    Setting("priority", "score", "0", "when not everything can run, what is lower stops first"),
    Setting("remote-addr", "string", "", "address of the guest that runs in it (its name)"),
    Setting("remote-allow-migrate", "boolean", "false", "when the guest migrates, move its connection without a stop"),
    Setting("remote-connect-timeout", "duration", "60s", "how long connecting to the guest may take"),
    Setting("remote-node", "string", "", "name of the guest node that runs in it"),
    Setting("remote-port", "port", "3121", "port of the guest's executor"),
    Setting(
        "requires",
        "select",
        "",
        "what must be so before it may start",
        "Where nothing is set it is fencing, or quorum where fencing is off.",
        words=("nothing", "quorum", "fencing", "unfencing"),
    ),
    Setting("resource-stickiness", "score", "0", "how much it prefers to stay where it is, in points"),
    Setting(
        "target-role",
        "select",
        "Started",
        "what it is to be: running, stopped or promoted",
        words=("Started", "Stopped", "Promoted", "Unpromoted"),
        old_words=("Master", "Slave"),
    ),
)
"""Meta attributes that apply to every resource."""
CLONE_META = (
    Setting("clone-max", "nonnegative_integer", "", "how many instances there are (one for each node)"),
    Setting("clone-min", "nonnegative_integer", "0", "how many must run before what is ordered after it may start"),
    Setting("clone-node-max", "nonnegative_integer", "1", "how many of them may run on one node"),
    Setting("globally-unique", "boolean", "false", "whether instances are different from each other"),
    Setting(
        "interleave",
        "boolean",
        "false",
        "let what is ordered after it wait for the instance on its own node only",
    ),
    Setting("notify", "boolean", "false", "tell all instances before and after one is started or stopped"),
    Setting("ordered", "boolean", "false", "start instances one after the other"),
    Setting("promotable", "boolean", "false", "whether some instances are promoted"),
    Setting("promoted-max", "nonnegative_integer", "1", "how many instances may be promoted", older=("master-max",)),
    Setting(
        "promoted-node-max", "nonnegative_integer", "1", "how many of them on one node", older=("master-node-max",)
    ),
)
"""Additional meta attributes of clones."""
GROUP_META = (
    Setting("collocated", "boolean", "true", "keep the members on one node", deprecated=True),
    Setting("ordered", "boolean", "true", "start the members one after the other", deprecated=True),
)
"""Additional meta attributes of groups."""
DEVICE_META = (Setting("provides", "string", "", "unfencing: nodes need the device before they start anything"),)
"""Additional meta attributes of fence devices."""
META_BY_NAME = by_name((*RESOURCE_META, *CLONE_META, *GROUP_META, *DEVICE_META))
"""All meta attributes, keyed by current and former names."""
