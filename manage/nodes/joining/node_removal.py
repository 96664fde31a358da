"""Deconfigures this machine after it has been removed from its cluster."""

from __future__ import annotations

import shutil
from pathlib import Path

from crmd.remote_access.remote_node_certificates import DIRECTORY
from heartbeat.config import cluster_stack
from heartbeat.corosync.config_files import CONF, KEY
from heartbeat.daemon import state_file
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import forget_node_name
from ipc.system.programs import run_program
from manage.installation.system.system_setup import release_commands_and_units
from manage.nodes.joining import firewalld, node_service_control, remoted_control
from manage.nodes.joining.config_file_transfer import AUTHKEYS, HA_CF
from manage.stack.corosync import local_corosync, service_control
from manage.stack.corosync.quorum_device import DATABASE

REMOVED = ".removed"
"""The suffix for retired configuration files. Renaming ha.cf prevents a start but keeps the file for reference."""
RING_STATE = Path("/var/lib/corosync")
RING_STATE_FILES = ("ringid_*", "ev_tracking")
"""Corosync's last ring number and highest expected votes, which do not apply to another cluster."""


def retired_paths(directories: NodeDirectories, *, on_corosync: bool) -> list[Path]:
    """Return the paths besides ha.cf that are renamed on a removed node.

    With its old CIB in place, commands such as `crm cluster stop --all` would still act on the former cluster. A
    new cluster would inherit its voters and its cluster stack.
    """
    state = (directories.state / name for name in ("pengine", state_file.FILE_NAME, cluster_stack.FILE_NAME))
    own = [directories.cib, *state]
    return [CONF, *own] if on_corosync else own


def credential_paths(directories: NodeDirectories, *, on_corosync: bool) -> list[Path]:
    """Return the paths that are deleted on a removed node, because they would still give access to its cluster."""
    own = [*(directories.config / name for name in (AUTHKEYS, DIRECTORY, "remote")), directories.state / "secrets"]
    return [KEY, DATABASE, *own] if on_corosync else own


def _delete(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def _retire(path: Path) -> None:
    if path.exists():
        kept = path.with_name(path.name + REMOVED)
        shutil.rmtree(kept, ignore_errors=True)  # Left by an earlier removal.
        path.rename(kept)


def deconfigure(directories: NodeDirectories) -> None:
    """Deconfigure a stopped node so that it cannot rejoin automatically. Raises Failure and OSError."""
    _retire(directories.config / HA_CF)
    forget_node_name(directories)
    if (directories.config / DIRECTORY).exists():  # These certificates could still control remote nodes.
        shutil.rmtree(directories.config / DIRECTORY)
    node_service_control.enable(wanted=False)
    release_commands_and_units()


def leave_cluster(directories: NodeDirectories, *, is_last: bool = False) -> None:
    """Stop this node and deactivate its cluster configuration.

    Do the same for Corosync, which would otherwise keep trying to rejoin. The last node has the only copy of the
    credentials, so it renames them instead of deleting them. Raises Failure or OSError.
    """
    on_corosync = local_corosync.is_engine()
    node_service_control.stop()
    try:
        for path in (directories.config / HA_CF, *retired_paths(directories, on_corosync=on_corosync)):
            _retire(path)
        for path in credential_paths(directories, on_corosync=on_corosync):
            (_retire if is_last else _delete)(path)
        for pattern in RING_STATE_FILES if on_corosync else ():
            for path in RING_STATE.glob(pattern):
                path.unlink()
        _close_ports(directories, firewalld.CLOSE_PERMANENT)
    finally:
        if on_corosync:  # `crm cluster remove` returns when Corosync has stopped, so the files are changed first.
            service_control.stop()
        deconfigure(directories)
        if on_corosync:
            service_control.disable_units()
    _close_ports(directories)


def _close_ports(directories: NodeDirectories, script: str = firewalld.CLOSE) -> None:
    if (record := directories.config / firewalld.RECORD).exists():
        run_program(["sh", "-s", record], timeout_s=node_service_control.TIMEOUT_S, stdin=script)


def deconfigure_remote(directories: NodeDirectories) -> None:
    """Stop and disable this remote node, and delete its certificates. Raises Failure and OSError."""
    remoted_control.stop(directories)
    remoted_control.enable(wanted=False)
    shutil.rmtree(directories.config / DIRECTORY)
    release_commands_and_units()
    _close_ports(directories)
