"""The cluster options that the scheduler uses.

Source: Pacemaker Explained, "Cluster options".
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from cib.catalogue.effective_options import EffectiveOptions
from cib.catalogue.quorum_default import effective_quorum_policy


class Options(msgspec.Struct):
    """The effective cluster options. The name of a numeric duration ends with its unit."""

    no_quorum_policy: str
    symmetric: bool
    fencing_enabled: bool
    startup_fencing: bool
    """Whether nodes that have never been seen are fenced. Always false if fencing is disabled."""
    fencing_action: str
    """Either "reboot" or "off"."""
    fencing_timeout: str
    """The duration as an unparsed string, like `cluster_delay`."""
    concurrent_fencing: bool
    have_watchdog: bool
    fence_remote_without_quorum: bool
    priority_fencing_delay_s: int
    pending_timeout_s: int
    stop_all_resources: bool
    stop_removed_resources: bool
    cancel_removed_actions: bool
    remove_after_stop: bool
    maintenance_mode: bool
    start_failure_is_fatal: bool
    enable_startup_probes: bool
    placement_strategy: str
    shutdown_lock: bool
    shutdown_lock_limit_s: int
    cluster_name: str
    cluster_delay: str
    batch_limit: int
    node_action_limit: int
    migration_limit: int
    health_strategy: str
    health_base: int
    health_green: int
    health_yellow: int
    health_red: int
    checks_health: bool
    """Whether the background health check is enabled."""


def options_of(values: Mapping[str, str], *, halts_before_takeover: bool = False) -> Options:
    """Return the effective options for the configured values, with defaults applied."""
    options = EffectiveOptions(values)
    fencing = options.flag("fencing-enabled")
    return Options(
        no_quorum_policy=effective_quorum_policy(options, halts_first=halts_before_takeover),
        symmetric=options.flag("symmetric-cluster"),
        fencing_enabled=fencing,
        startup_fencing=fencing and options.flag("startup-fencing"),
        fencing_action="reboot" if options.word("fencing-action") == "reboot" else "off",
        fencing_timeout=options.duration("fencing-timeout"),
        concurrent_fencing=options.flag("concurrent-fencing"),
        have_watchdog=options.flag("have-watchdog"),
        fence_remote_without_quorum=options.flag("fence-remote-without-quorum"),
        priority_fencing_delay_s=options.seconds("priority-fencing-delay"),
        pending_timeout_s=options.seconds("node-pending-timeout"),
        stop_all_resources=options.flag("stop-all-resources"),
        stop_removed_resources=options.flag("stop-removed-resources"),
        cancel_removed_actions=options.flag("cancel-removed-actions"),
        remove_after_stop=options.flag("remove-after-stop"),
        maintenance_mode=options.flag("maintenance-mode"),
        start_failure_is_fatal=options.flag("start-failure-is-fatal"),
        enable_startup_probes=options.flag("enable-startup-probes"),
        placement_strategy=options.word("placement-strategy"),
        shutdown_lock=options.flag("shutdown-lock"),
        shutdown_lock_limit_s=options.seconds("shutdown-lock-limit"),
        cluster_name=options.text("cluster-name"),
        cluster_delay=options.duration("cluster-delay"),
        batch_limit=max(0, options.integer("batch-limit")),
        node_action_limit=options.integer("node-action-limit"),
        migration_limit=options.integer("migration-limit"),
        health_strategy=options.word("node-health-strategy"),
        health_base=options.score("node-health-base"),
        health_green=options.score("node-health-green"),
        health_yellow=options.score("node-health-yellow"),
        health_red=options.score("node-health-red"),
        checks_health=options.milliseconds("health-check-interval") > 0,
    )
