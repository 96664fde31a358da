"""Determines the role of a machine in its cluster, also while the cluster is stopped."""

from __future__ import annotations

from crmd.remote_access.remote_node_certificates import is_remote_machine
from heartbeat.config.ha_cf import read_ha_cf
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.cib_backend import BackendError
from manage.nodes.joining.config_file_transfer import HA_CF
from manage.nodes.joining.remote_node_admission import remote_names
from manage.procedures.procedure import ProcedureContext, ProcedureError
from manage.stack.corosync import local_corosync, node_list


def has_cluster() -> bool:
    """Return whether this machine has an ha.cf."""
    return (NodeDirectories.from_environment().config / HA_CF).exists()


def nodes_of_stack() -> list[str]:
    """Return the nodes in the local corosync.conf or ha.cf."""
    if local_corosync.is_engine():
        with local_corosync.conf_errors_as_failure():
            return [node.name for node in node_list.listed(local_corosync.read_root())]
    path = NodeDirectories.from_environment().config / "ha.cf"
    config = read_ha_cf(path, local_node_name()).config
    if config is None:
        raise ProcedureError(f"{path} has errors: run 'heartbeat check' for details")
    return list(config.nodes)


def runs_on_remote_node() -> bool:
    """Whether this machine is a remote node."""
    return is_remote_machine(NodeDirectories.from_environment().config)


def reject_on_remote_node(command: str) -> None:
    """Raise ProcedureError if this machine is a remote node."""
    if runs_on_remote_node():
        raise ProcedureError(f"{command}: this machine is a remote node: run the command on a cluster node")


def filter_remote_nodes(context: ProcedureContext, names: list[str]) -> list[str]:
    """Return the remote nodes among `names`, or an empty list if the cluster is unreachable."""
    try:
        remotes = remote_names(context.backend.parsed())
    except BackendError:
        return []
    return [name for name in names if name in remotes]
