"""Reads and writes the `node_state` entries of remote, guest and bundle nodes.

The format is Pacemaker's. `in_ccm` is set from the join until the node is known to be down or its connection is stopped
cleanly. Losing the connection does not clear it.
"""

from __future__ import annotations

from typing import NamedTuple

from cib import status
from cib.requests import Request
from cib.typed_views.status_view import RemoteStateView, remote_state
from cib.values.attribute_names import SHUTDOWN
from crmd.peer_messages import RemoteJoin
from crmd.recorded import live_migrations, shutdown_locks
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import kept
from lrmd.messages import OperationStatus, ResourceTable

STOPPED_THERE = "its cluster software was stopped"
"""The absence reason of a remote node that shut down cleanly. It is stored and compared, so it must not change."""


class Container(NamedTuple):
    """The host and container in which a bundle node's agents run."""

    host: str
    resource: str
    """The ID of the container resource."""


def state_of(cib: CibView, name: str) -> RemoteStateView:
    """Return a remote node's recorded state, which is empty if the node was never seen."""
    return remote_state(cib.document, name) or RemoteStateView(name)


def recorded_join(state: RemoteStateView) -> RemoteJoin | None:
    """Return the identity of a remote node's last join, or None if the node is not recorded as up."""
    return RemoteJoin(state.name, state.life, state.in_ccm) if state.in_ccm and state.life else None


def joined(cib: CibView, name: str, incarnation: int, *, stopping: bool, runs_resources: bool) -> list[Request]:
    """Return the CIB requests that record that a remote node has joined.

    If the node's daemon has restarted, the requests also delete the node's transient attributes. They are kept if the
    node is in maintenance or its resources kept running, because some agents set their promotion score only on start
    and would not restore it.
    """
    state, attributes = state_of(cib, name), cib.transient(name)
    requests = []
    if not state.in_ccm or state.life != incarnation:
        requests.append(_up(cib, name, life=str(incarnation)))
        if attributes and not state.in_maintenance and not (state.in_ccm and runs_resources):
            requests.append(status.delete_transient_attributes(name))
    if stopping:
        return [*requests, *cib.request_shutdown(name)]
    return [*requests, *cib.delete_transient(name, attributes.keys() & {SHUTDOWN})]


def in_container(cib: CibView, name: str, container: Container) -> list[Request]:
    """Return the CIB requests that record a bundle node as up.

    The container's host is also stored as `last_host`. That value remains after the container stops, so that the
    scheduler knows which host has the container's data.
    """
    state = state_of(cib, name)
    if state.in_ccm and (state.host, state.container) == container:
        return []
    return [_up(cib, name, host=container.host, container=container.resource, last_host=container.host)]


def _up(cib: CibView, name: str, **values: str) -> Request:
    return status.update_remote_state(name, in_ccm=str(cib.wall), node_fenced="0", emptied="0", absent="", **values)


def history(cib: CibView, name: str, table: ResourceTable) -> list[Request]:
    """Return the requests that replace a remote node's operation history with the one it reported, if they differ."""
    if _is_recorded(cib, name, table):
        return []
    return [*cib.replace_history(name, table), *shutdown_locks.kept(cib, name)]


def _is_recorded(cib: CibView, name: str, table: ResourceTable) -> bool:
    """Return whether the CIB has the newest result of each operation that a remote node reported, and no
    other entries.
    """
    entries = cib.history(name)
    recorded = {(each.resource, each.call_id, each.rc, each.status, each.last_rc_change) for each in entries}
    known = set()
    for state in table.resources:
        newest: dict[int, tuple[str, int, int, int, int]] = {}
        for result in () if state.unknown else kept(state):
            key = (state.resource, result.call_id, result.exit_code, int(result.status), result.changed_at)
            known.add(key)
            place = result.operation.interval_ms
            newest[place] = max(newest.get(place, key), key, key=lambda each: (each[1], each[4]))
        if not recorded.issuperset(newest.values()):
            return False
    # A monitor that a stop cancelled stays in the CIB and is ignored.
    singles: dict[str, int] = {}
    for each in entries:
        if not each.interval_ms:
            singles[each.resource] = max(singles.get(each.resource, 0), each.call_id)
    return all(
        (each.resource, each.call_id, each.rc, each.status, each.last_rc_change) in known
        or (
            each.interval_ms and each.status != OperationStatus.PENDING and each.call_id < singles.get(each.resource, 0)
        )
        for each in entries
    )


def released(cib: CibView, name: str) -> list[Request]:
    """Return the requests that record that a remote node's connection was stopped cleanly.

    If the node itself shut down, it is marked as absent, so that the cluster does not reconnect until the node answers
    a ping.
    """
    state, attributes = state_of(cib, name), cib.transient(name)
    requests = [status.update_remote_state(name, in_ccm="0", absent=STOPPED_THERE if SHUTDOWN in attributes else "")]
    if state.in_maintenance:
        return [*requests, *cib.delete_transient(name, (SHUTDOWN,))]
    return [*requests, status.delete_transient_attributes(name)]


def empty(cib: CibView, name: str, *, fenced: bool) -> list[Request]:
    """Return the requests that record a remote node as down and delete its history and transient attributes.

    If the node was not fenced, a resource can arrive by live migration after the node has stopped its resources. The
    attribute `arrivals` lists the expected resources, because the history no longer shows them.
    """
    arrivals = "" if fenced else " ".join(live_migrations.expected_arrivals(cib, name))
    return [
        status.update_remote_state(
            name, in_ccm="0", emptied="1", host="", node_fenced=str(cib.wall) if fenced else "0", arrivals=arrivals
        ),
        *live_migrations.lost_with(cib, name),
        status.delete_history(name),
        status.delete_transient_attributes(name),
    ]


def absent(name: str, why: str) -> list[Request]:
    """Return the CIB request that marks a remote node as absent.

    The cluster does not connect to or fence an absent node.
    """
    return [status.update_remote_state(name, in_ccm="0", absent=why)]


def clear_absence(cib: CibView, name: str) -> list[Request]:
    """Return the CIB request that removes a remote node's `absent` marker, so that the cluster tries to connect to the
    node again.
    """
    return [status.update_remote_state(name, absent="")] if state_of(cib, name).absent else []


def allow_attempt(cib: CibView, name: str) -> list[Request]:
    """Return the request that lets a cleanup retry the connection to an absent node.

    A guest whose daemon was stopped is left to the pings, because a failed attempt would restart its virtual machine.
    """
    remote = cib.remote_nodes().get(name)
    is_stopped_guest = remote is not None and remote.launcher and state_of(cib, name).absent == STOPPED_THERE
    return [] if is_stopped_guest else clear_absence(cib, name)


def maintenance(changes: list[tuple[str, str]]) -> list[Request]:
    """Return the requests that record remote nodes as entering ("1") or leaving ("0") maintenance."""
    return [
        status.update_remote_state(name, node_in_maintenance=value, **({"unleased": "1"} if value == "1" else {}))
        for name, value in changes
    ]


def leased(cib: CibView, name: str) -> list[Request]:
    """Return the CIB request that records a remote node's confirmation that it will stop its resources if it is
    disconnected.

    Nothing is recorded while the node is in maintenance mode, because the confirmation must date from before the
    maintenance began.
    """
    state = state_of(cib, name)
    return [status.update_remote_state(name, unleased="0")] if state.unleased and not state.in_maintenance else []
