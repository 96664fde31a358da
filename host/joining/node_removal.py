"""Deconfigures this machine after it has been removed from its cluster."""

from __future__ import annotations

import shutil

from crmd.remote_access.machines import DIRECTORY
from heartbeat.corosync.ring_files import CONF, KEY
from host.corosync import here, processes
from host.joining import remote_service, service
from host.joining.node_files import HA_CF
from host.placing.machine import release
from ipc.directories import NodeDirectories

REMOVED = ".removed"
"""The suffix for retired configuration files. Renaming ha.cf prevents a start but keeps the file for reference."""


def deconfigure(directories: NodeDirectories) -> None:
    """Deconfigure a stopped node so that it cannot rejoin automatically. Raises Failure and OSError."""
    ha_cf = directories.config / HA_CF
    if ha_cf.exists():
        ha_cf.rename(ha_cf.with_name(HA_CF + REMOVED))
    if (directories.config / DIRECTORY).exists():  # These certificates could still control remote nodes.
        shutil.rmtree(directories.config / DIRECTORY)
    service.enable(wanted=False)
    release()


def leave_cluster(directories: NodeDirectories) -> None:
    """Stop and deconfigure this node and its Corosync, which would keep trying to join. Raises Failure and OSError."""
    on_corosync = here.is_engine()
    service.stop()
    if on_corosync:
        processes.stop()
        for path in (CONF, KEY):
            if path.exists():
                path.rename(path.with_name(path.name + REMOVED))
    deconfigure(directories)
    if on_corosync:
        processes.disable_units()


def deconfigure_remote(directories: NodeDirectories) -> None:
    """Stop and disable this remote node, and delete its certificates. Raises Failure and OSError."""
    remote_service.stop(directories)
    remote_service.enable(wanted=False)
    shutil.rmtree(directories.config / DIRECTORY)
    release()
