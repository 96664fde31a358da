"""Deconfigures this machine after it has been removed from its cluster."""

from __future__ import annotations

import shutil

from crmd.remote_access.remote_node_certificates import DIRECTORY
from heartbeat.corosync.config_files import CONF, KEY
from host.corosync import local_corosync, service_control
from host.install.system_setup import release
from host.joining import node_service_control, remoted_control
from host.joining.config_file_transfer import HA_CF
from ipc.files.node_directories import NodeDirectories

REMOVED = ".removed"
"""The suffix for retired configuration files. Renaming ha.cf prevents a start but keeps the file for reference."""


def deconfigure(directories: NodeDirectories) -> None:
    """Deconfigure a stopped node so that it cannot rejoin automatically. Raises Failure and OSError."""
    ha_cf = directories.config / HA_CF
    if ha_cf.exists():
        ha_cf.rename(ha_cf.with_name(HA_CF + REMOVED))
    if (directories.config / DIRECTORY).exists():  # These certificates could still control remote nodes.
        shutil.rmtree(directories.config / DIRECTORY)
    node_service_control.enable(wanted=False)
    release()


def leave_cluster(directories: NodeDirectories) -> None:
    """Stop this node and deactivate its cluster configuration.

    Do the same for Corosync, which would otherwise keep trying to rejoin. Raises Failure or OSError.
    """
    on_corosync = local_corosync.is_engine()
    node_service_control.stop()
    if on_corosync:
        service_control.stop()
        for path in (CONF, KEY):
            if path.exists():
                path.rename(path.with_name(path.name + REMOVED))
    deconfigure(directories)
    if on_corosync:
        service_control.disable_units()


def deconfigure_remote(directories: NodeDirectories) -> None:
    """Stop and disable this remote node, and delete its certificates. Raises Failure and OSError."""
    remoted_control.stop(directories)
    remoted_control.enable(wanted=False)
    shutil.rmtree(directories.config / DIRECTORY)
    release()
