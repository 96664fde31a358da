"""`crm cluster info`: report which cluster this machine belongs to, even if the node is stopped."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.confirmations import require_live_cib
from ipc.text.control_characters import join_lines
from manage.nodes.setup.machine_state import machine_setup


def info(session: ShellSession, _: list[str]) -> None:
    """Print whether this machine belongs to a cluster, and its state in that cluster."""
    require_live_cib(session)
    setup = machine_setup(session.backend)
    rows = {
        "node": setup.node,
        "state": setup.state + (" (the setup has not finished)" if setup.interrupted else ""),
        "cluster": setup.cluster,
        "engine": setup.engine,
        "nodes": ", ".join(setup.nodes),
        "members": ", ".join(setup.members),
    }
    if setup.state == "running":
        rows["quorum"] = "yes" if setup.quorate else "no"
    session.report(setup, join_lines(f"{label}: {value}" for label, value in rows.items() if value))
