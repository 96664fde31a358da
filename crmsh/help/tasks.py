"""The commands that `crm help` and `crm help cluster` list, grouped by task."""

from __future__ import annotations

from typing import NamedTuple


class Job(NamedTuple):
    """The recommended command for a job. Commands are relative to the level whose help lists them."""

    command: str
    summary: str = ""
    """Replaces the command's own summary."""
    others: tuple[str, ...] = ()
    """Compatible synonyms, and commands that do a part of the job."""


def _jobs(names: str) -> tuple[Job, ...]:
    return tuple(map(Job, names.split()))


TASKS: dict[str, dict[str, tuple[Job, ...]]] = {
    "": {
        "Check the cluster": (
            Job("status", "show nodes and resources (live view: crm_mon)", ("resource status", "cluster status")),
            Job("cluster health", others=("cluster check", "verify")),
            Job("explain", "explain where a resource runs, and why"),
            Job("history incidents", "list past outages and their causes"),
            Job("report", "collect logs and configuration for support"),
        ),
        "Control resources": (
            Job("resource start", "start a resource"),
            Job("resource stop", "stop a resource"),
            Job("resource move", "switch a resource over to another node", ("resource migrate",)),
            Job("resource cleanup", "clear a resource's failures and try again"),
        ),
        "Maintain nodes": (
            Job("node standby", "move all resources off a node"),
            Job("node online", "end a node's standby"),
            Job("maintenance on", "leave resources running, but stop managing them"),
            Job("cluster rolling-restart", "update or reboot the nodes, one at a time"),
        ),
        "Change the configuration (add --dry-run to preview a change)": (
            Job("configure show", "show the configuration"),
            Job("configure edit", "edit the configuration"),
            Job("configure apply", "make the configuration match a file", ("configure load",)),
            Job("configure undo", "revert the last change"),
            Job("script run", "add a service with a wizard", ("template",)),
        ),
        "Set up and test a cluster": (
            Job("cluster init"),
            Job("cluster add"),
            Job("cluster fence-setup", "configure and enable fencing"),
            Job("cluster drill", "predict or test a failure", ("cibstatus",)),
            Job("console"),
        ),
    },
    "cluster": {
        "Check the cluster": _jobs("health check upgrade-check status info"),
        "Start and stop nodes": (
            *_jobs("start stop"),
            Job("rolling-restart", "update and restart or reboot nodes, one at a time"),
            *_jobs("restart enable disable wait_for_startup"),
        ),
        "Create a cluster, and add or remove nodes": _jobs("init add join remove leave adopt"),
        "Set up fencing, and test failover": (
            Job("fence-setup", "detect, test and enable a fence device"),
            *_jobs("fence-test drill"),
        ),
        "Change settings": _jobs("timing address rename rotate-key engine"),
        "Back up and restore": _jobs("backup restore"),
        "Work on all nodes": _jobs("run copy diff"),
        "Connect several sites": (
            Job("geo_init", others=("geo-init",)),
            Job("geo_join", others=("geo-join",)),
            Job("geo_init_arbitrator", others=("geo-init-arbitrator",)),
        ),
    },
}
"""For each level, the jobs under each heading, with the most common job first."""
