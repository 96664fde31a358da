"""Restarts nodes and waits until they have rejoined the cluster."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from crmd.client import Client, ClientError
from ipc import exit_codes
from ipc.system.waiting import wait_for
from manage.cib_backend import Backend
from manage.nodes.joining import node_service_control
from manage.procedures import cluster_lock
from manage.procedures.procedure import ProcedureError
from manage.stack.corosync import service_control

REJOIN_S_MAX = 300.0
_CONTROLLER_S_MAX = 90.0
"""If the local controller is silent for this long, the local node has failed to start."""


class NotRejoined(ProcedureError):
    """The restarted `nodes` did not become members in time."""

    def __init__(self, nodes: Sequence[str]) -> None:
        text = f"{', '.join(nodes)} did not rejoin the cluster: run 'heartbeat status' there for the reason"
        super().__init__(text, rc=exit_codes.TIMEOUT)
        self.nodes = nodes


def restart_and_wait(
    backend: Backend,
    nodes: Sequence[str],
    restart: Callable[[], object],
    is_ready: Callable[[Client], bool] = lambda client: True,
) -> None:
    """Call `restart`, and wait until `nodes` are members again under a DC and `is_ready` holds.

    `restart` may return before other nodes have stopped, because only a new incarnation of a node counts. `backend` is
    reconnected, and a caller that holds the cluster-wide lock keeps it. Raises NotRejoined, or the error of `restart`.
    """
    try:
        with Client.connect() as client:
            before = _incarnations(client)
    except ClientError:
        before = {}
    with cluster_lock.kept_during_restart(nodes):
        try:
            restart()
        finally:
            backend.disconnect()
        _wait_until_rejoined(nodes, before, is_ready)


def _wait_until_rejoined(nodes: Sequence[str], before: dict[str, int], is_ready: Callable[[Client], bool]) -> None:
    answered = time.monotonic()
    missing = list(nodes)
    has_rejoined = False

    def is_decided() -> bool:
        nonlocal answered, missing, has_rejoined
        with suppress(ClientError), Client.connect() as client:
            now, state, answered = _incarnations(client), client.state(), time.monotonic()
            missing = [node for node in nodes if node not in state.members or now.get(node) in (None, before.get(node))]
            # A restarted node can form a view alone and elect itself DC before it has found its former peers.
            is_isolated = len(now) == 1 < len(before)
            has_rejoined = not missing and not is_isolated and bool(state.dc) and is_ready(client)
        return has_rejoined or time.monotonic() >= answered + _CONTROLLER_S_MAX

    wait_for(is_decided, REJOIN_S_MAX, 0.25)
    if not has_rejoined:
        raise NotRejoined(missing or nodes)


def restart_local_stack(reconfigure: Callable[[], None]) -> None:
    """Stop Pacekeeper and Corosync on this machine, call `reconfigure`, and start the node. Raises Failure."""
    node_service_control.stop()
    service_control.stop()
    reconfigure()
    node_service_control.start()


def _incarnations(client: Client) -> dict[str, int]:
    view = client.messaging().view
    return {member.name: member.generation for member in view.members} if view else {}
