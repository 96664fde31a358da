"""What a machine has to lose when it is no node any more."""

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
"""Without ha.cf a node can't start. It is kept, for who wants to know what stood in it."""


def put_away(directories: NodeDirectories) -> None:
    """Keep this machine, whose node is stopped, from coming back by itself. Raises Failure, OSError."""
    ha_cf = directories.config / HA_CF
    if ha_cf.exists():
        ha_cf.rename(ha_cf.with_name(HA_CF + REMOVED))
    if (directories.config / DIRECTORY).exists():  # with these it could still give orders to remote nodes
        shutil.rmtree(directories.config / DIRECTORY)
    service.enable(wanted=False)
    release()


def leave_for_good(directories: NodeDirectories) -> None:
    """Stop this node, and put it away; its Corosync too, which would knock at the others'. Raises Failure, OSError."""
    on_corosync = here.is_engine()
    service.stop()
    if on_corosync:
        processes.stop()
        for path in (CONF, KEY):
            if path.exists():
                path.rename(path.with_name(path.name + REMOVED))
    put_away(directories)
    if on_corosync:
        processes.retire()


def put_away_remote(directories: NodeDirectories) -> None:
    """Stop a remote node, and take from it what lets members in. Raises Failure, OSError."""
    remote_service.stop(directories)
    remote_service.enable(wanted=False)
    shutil.rmtree(directories.config / DIRECTORY)
    release()
