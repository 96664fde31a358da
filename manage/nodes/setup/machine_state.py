"""Determines how far a machine is set up as a cluster node, even if the node is stopped."""

from __future__ import annotations

import os
from typing import Literal

import msgspec
from msgspec import Struct

from cib.configuration import cluster_options, voters
from cib.typed_views.empty_cib import empty_document
from crmd.remote_access.remote_node_certificates import is_remote_machine
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import host_name, local_node_name, stored_node_name
from manage.backups.creation import stored_document
from manage.cib_backend import Backend, BackendError
from manage.nodes.joining.config_file_transfer import HA_CF, JoinFiles
from manage.nodes.joining.node_removal import REMOVED
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins
from manage.procedures.procedure import ProcedureContext, ProcedureError
from manage.stack.corosync import local_corosync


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

    @property
    def nodes_to_set_up(self) -> tuple[str, ...]:
        """All nodes of the running cluster, or else only this machine."""
        return self.nodes if self.state == "running" and self.nodes else (self.node,)


class SetupResult(Struct, frozen=True):
    """The result of creating or joining a cluster, or of removing nodes."""

    result: Literal["changed", "unchanged"]


def machine_setup(backend: Backend) -> MachineSetup:
    """Return whether and how this machine is set up as a cluster node.

    Query the controller if it is running, otherwise read the configuration files.
    """
    directories, here = NodeDirectories.from_environment(), local_node_name()
    if directories.state.exists() and not os.access(directories.state, os.W_OK):
        raise ProcedureError(
            f"cannot examine {directories.state}: run the command as root", rc=exit_codes.NO_PERMISSION
        )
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


def remote_setup(logins: SshLogins, login: Login) -> MachineSetup:
    """Return the result of `crm cluster info` on another machine."""
    answer = logins.output(login, "run this version of Pacekeeper", "pacekeeper crm --json cluster info")
    try:
        return msgspec.json.decode(answer, type=MachineSetup)
    except msgspec.DecodeError as error:
        raise ProcedureError(f"{login.host}: unexpected output of 'crm cluster info': {error}") from None


def report_unchanged(context: ProcedureContext, text: str, *, is_stopped: bool) -> SetupResult:
    """Report that this machine is already set up as a cluster node.

    If the node is stopped, do not start it, because it may be under repair.
    """
    context.info(text)
    if is_stopped:
        context.warning("this node is stopped: run 'crm cluster start' to start it")
    return SetupResult("unchanged")


def node_name_for_setup(given: str, *, if_needed: bool) -> str:
    """Return the local node's name for an `init` or `join`. Raises ProcedureError.

    A new setup ignores the stored name, which may come from the machine that this one was cloned from. A repeated or
    interrupted setup keeps it.
    """
    directories = NodeDirectories.from_environment()
    is_repeated = if_needed and (directories.config / HA_CF).exists()
    stored = stored_node_name(directories)
    if is_repeated and stored and given not in ("", stored):
        raise ProcedureError(
            f"--node-name '{given}': this machine is already the node {stored}: correct the option, or run "
            "'crm cluster leave' first"
        )
    keeps_stored = stored and (is_repeated or JoinFiles(directories).is_open)
    return given or (stored if keeps_stored else host_name())
