"""`crm cluster info`: report which cluster this machine belongs to, even if the node is stopped."""

from __future__ import annotations

import os
from typing import Literal

from msgspec import Struct

from cib.configuration import cluster_options, voters
from cib.typed_views.empty_cib import empty_document
from crmd.remote_access.remote_node_certificates import is_remote_machine
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import require_live_cib
from host.backups.creation import stored_document
from host.corosync import local_corosync
from host.joining.config_file_transfer import HA_CF, JoinFiles
from host.joining.node_removal import REMOVED
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.cib_backend import Backend, BackendError


class MachineSetup(Struct, frozen=True):
    """Whether this machine is set up as part of a cluster and, if so, the cluster's name, nodes and quorum state."""

    node: str
    """The node name. Before the setup, this is the host name."""
    state: Literal["new", "removed", "stopped", "running", "remote"]
    """`new` has no cluster files, `removed` has a CIB but no ha.cf, and `remote` is a remote or guest node."""
    interrupted: bool
    """Whether an `init`, `join` or `restore` has begun and not finished."""
    cluster: str = ""
    """The cluster name, if the node is running or stopped."""
    engine: str = ""
    nodes: tuple[str, ...] = ()
    """The configured cluster nodes."""
    members: tuple[str, ...] = ()
    """The nodes in the current membership."""
    quorate: bool = False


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
    session.report(setup, "\n".join(f"{label}: {value}" for label, value in rows.items() if value))


def machine_setup(backend: Backend) -> MachineSetup:
    """Return whether and how this machine is set up as a cluster node.

    Query the controller if it is running, otherwise read the configuration files.
    """
    directories, here = NodeDirectories.from_environment(), local_node_name()
    if directories.state.exists() and not os.access(directories.state, os.W_OK):
        raise CommandError(f"cannot examine {directories.state}: run the command as root", rc=exit_codes.NO_PERMISSION)
    interrupted = JoinFiles(directories).is_open
    if is_remote_machine(directories.config):
        return MachineSetup(here, "remote", interrupted)
    try:
        state, document = backend.client().state(), backend.parsed()
    except BackendError:
        has_cib = (directories.cib / "cib.xml").exists()
        if not (directories.config / HA_CF).exists():
            was_member = has_cib or directories.cib.with_suffix(REMOVED).exists()
            return MachineSetup(here, "removed" if was_member else "new", interrupted)
        state, document = None, stored_document(directories) if has_cib else empty_document()
    name = cluster_options(document).values.get("cluster-name", "")
    engine = "corosync" if local_corosync.is_engine() else "heartbeat"
    if state is None:
        return MachineSetup(here, "stopped", interrupted, name, engine, voters(document))
    return MachineSetup(here, "running", interrupted, name, engine, voters(document), state.members, state.quorate)
