"""`crm cluster engine`: show the cluster stack, or switch it without stopping resources."""

from __future__ import annotations

import os
import sys
from functools import partial

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import require_live_cib, with_confirmation_flags
from crmsh.levels.framework.json_documents import Value
from crmsh.tools.heartbeat_status import ask_heartbeat
from heartbeat.config.cluster_stack import ENGINES
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.stack.procedures import cluster_stack_switch, engine_change


@with_confirmation_flags
def engine(session: ShellSession, arguments: list[str]) -> None:
    """Print the cluster stack in use (native or Corosync), or switch all nodes to the other stack."""
    require_live_cib(session)
    reject_on_remote_node("engine")
    directories, status = NodeDirectories.from_environment(), ask_heartbeat(exit_codes.NO_PERMISSION)
    if not arguments:
        name = status.engine if status else cluster_stack_switch.read_local_ha_cf(directories).engine
        session.report(Value(name), name)
        return
    wanted = next((each for each in ENGINES if each == arguments[0]), None)
    if wanted is None or (arguments[1:] and (len(arguments) != 3 or arguments[1] != engine_change.STEP)):
        raise CommandError(f"engine: '{' '.join(arguments)}': expected {' or '.join(ENGINES)}")
    if os.geteuid() != 0:
        raise CommandError("only root can change the cluster stack", rc=exit_codes.NO_PERMISSION)
    if arguments[1:] and not session.dry_run:
        session.out(engine_change.run_step(arguments[2], wanted, lambda: sys.stdin.buffer.read(4 << 20)))
    else:
        engine_change.switch(session, wanted, status, partial(_print_settings, session))


def _print_settings(session: ShellSession, stack: engine_change.NewStack) -> None:
    for node, addresses in stack.addresses.items():
        number = f"id {stack.ids[node]}, " if node in stack.ids else ""
        session.out(f"{node}: {number}{', '.join(addresses)}")
    if stack.engine == "heartbeat":
        session.out(f"ha.cf will contain these nodes and links (UDP port {stack.port}), and deadtime {stack.timeout}")
    else:
        session.out(
            f"Corosync will use these nodes and links (one UDP port per link, starting at {stack.port}), "
            f"a token timeout of {stack.timeout} ms, and a new authentication key"
        )
    if session.dry_run:
        session.out("changes to the CIB:")
