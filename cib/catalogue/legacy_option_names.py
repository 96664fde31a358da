"""Option names from schemas before pacemaker-3.0 and pacemaker-4.0, and their replacements."""

from __future__ import annotations

_WITH_UNDERSCORES = (
    "cluster_recheck_interval", "dc_deadtime", "election_timeout", "no_quorum_policy", "remove_after_stop",
    "shutdown_escalation", "startup_fencing", "stonith_action", "stonith_enabled", "stop_orphan_actions",
    "stop_orphan_resources", "symmetric_cluster",
)  # fmt: skip
CLUSTER_NAMES = {
    **{name: name.replace("_", "-") for name in _WITH_UNDERSCORES},
    "transition_idle_timeout": "cluster-delay",
}
"""Maps cluster option names from before pacemaker-3.0 to their replacements."""
CLUSTER_NAMES_OF_3 = {
    "crmd-finalization-timeout": "join-finalization-timeout",
    "crmd-integration-timeout": "join-integration-timeout",
    "crmd-transition-delay": "transition-delay",
}
"""Maps cluster option names from before pacemaker-4.0 to their replacements."""

TO_DEFAULTS = {
    "default-action-timeout": ("op_defaults", "timeout"),
    "default_action_timeout": ("op_defaults", "timeout"),
    "default-resource-stickiness": ("rsc_defaults", "resource-stickiness"),
    "default_resource_stickiness": ("rsc_defaults", "resource-stickiness"),
    "is-managed-default": ("rsc_defaults", "is-managed"),
    "is_managed_default": ("rsc_defaults", "is-managed"),
}
"""Maps former cluster options to the defaults section and attribute that replace them."""

DROPPED_CLUSTER_OPTIONS = frozenset(
    {
        "default-migration-threshold", "default_migration_threshold", "expected-quorum-votes", "notification-agent",
        "notification-recipient",
    }
)  # fmt: skip
FORMER_STACKS = frozenset({"heartbeat", "openais", "classic openais", "classic openais (with plugin)", "cman"})
"""Values of `cluster-infrastructure` that were removed in schema 3.0."""

ISOLATION = frozenset({"isolation", "isolation-host", "isolation-instance", "isolation-wrapper"})
"""Meta attributes that ran a resource in a container before bundles existed."""

OPERATION_ATTRIBUTES = frozenset(
    {"interval-origin", "start-delay", "enabled", "on-fail", "record-pending", "role", "timeout"}
)
"""Operation meta attributes that old schemas also accepted as instance attributes."""

_FENCING_COMMANDS = tuple(f"pcmk_{action}_cmd" for action in ("list", "monitor", "off", "on", "reboot", "status"))


def fencing_parameter(name: str, value: str) -> tuple[str, str] | None:
    """Translate an obsolete fence device parameter to its current name and value.

    Return empty strings if the parameter was removed, or None if it needs no translation.
    """
    if name in _FENCING_COMMANDS:
        return name.removesuffix("_cmd") + "_action", value
    if name == "pcmk_arg_map":
        is_port = value.startswith("port:") and "," not in value
        return ("pcmk_host_argument", value.removeprefix("port:")) if is_port else ("", "")
    return None
