"""The check before `crm cluster restart`."""

from __future__ import annotations

import os
from collections.abc import Sequence

from crmd.client import ClientError
from crmsh.levels.command_framework import CommandError, ShellSession
from host.corosync import local_corosync
from host.restarting.cluster_facts import corosync_start_errors, gather
from host.restarting.risks import restart_risks
from manage.actions.run_on_nodes import is_local_node
from manage.cib_backend import BackendError


def check(session: ShellSession, nodes: Sequence[str]) -> bool:
    """Check that `nodes` (default: this node) can be restarted without losing membership, quorum or fencing.

    Return True if they can, and raise CommandError if not. Return False if the cluster is unreachable from here; the
    check must then be run on each of those nodes.
    """
    own, on_corosync = os.uname().nodename, local_corosync.is_engine()
    names = [own if is_local_node(name) else name for name in nodes] or [own]
    try:
        facts = gather(session.backend.client())
    except (BackendError, ClientError):
        return False
    risks = restart_risks(facts, names, with_corosync=on_corosync)
    if on_corosync and own in names:
        risks += corosync_start_errors(own)
    if risks:
        text = f"restarting {', '.join(names)} is not safe, so nothing was stopped (-F restarts anyway)"
        raise CommandError(text, tuple(f"  {risk}" for risk in dict.fromkeys(risks)))
    return True
