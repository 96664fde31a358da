"""Creates and starts a new one-node cluster on this machine."""

from __future__ import annotations

import os
from collections.abc import Sequence

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS
from heartbeat.config.initial_timeouts import InitialTimeouts
from heartbeat.messages import Engine
from ipc import exit_codes
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.retrying import retry
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.nodes.joining import corosync_join, initial_config, node_service_control
from manage.nodes.joining.config_file_transfer import AUTHKEYS, HA_CF, JoinFiles
from manage.nodes.joining.messages import File, Interface
from manage.nodes.joining.new_node_client import roll_back_join
from manage.stack.corosync import service_control

SECRET_BYTES = 32
RUNS_S_MAX = 120.0


def create_cluster(backend: Backend, entrance: JoinFiles, files: Sequence[File], name: str, engine: Engine) -> None:
    """Create a one-node cluster and wait until it runs. On error, undo all changes and raise Failure."""
    start_node(entrance, files, engine)
    try:
        wait_until_it_runs(backend)
        edit(backend, lambda copy: add_initial_settings(copy, name))
    except BaseException:
        roll_back_join(entrance)
        raise


def start_node(entrance: JoinFiles, files: Sequence[File], engine: Engine) -> None:
    """Install a new cluster's files and start this node. On error, undo all changes and raise Failure."""
    if engine == "corosync":
        service_control.stop()
    try:
        entrance.put(files)
        if engine == "corosync":
            service_control.make_log_directory()
        node_service_control.start()
    except BaseException:
        roll_back_join(entrance)
        raise


def first_files(
    links: Sequence[Interface], name: str, engine: Engine, timeouts: InitialTimeouts, transport: str = "knet"
) -> list[File]:
    """Return the configuration files of a new cluster, with new keys."""
    key = os.urandom(SECRET_BYTES)
    if engine == "corosync":
        return node_files(initial_config.ha_cf_on_corosync(timeouts), key) + corosync_join.first_files(
            name, links, timeouts, transport
        )
    ha_cf = initial_config.ha_cf(local_node_name(), links, timeouts=timeouts)
    return node_files(ha_cf, key)


def write_corosync_files(entrance: JoinFiles, files: Sequence[File]) -> list[str]:
    """Install only Corosync's part of `files`, and return the directories of the replaced files. Raises Failure."""
    service_control.stop()
    try:
        entrance.put([file for file in files if file.place == "corosync"])
    except BaseException:
        entrance.roll_back()
        raise
    return entrance.commit()


def files_for_existing_conf(timeouts: InitialTimeouts) -> list[File]:
    """Return the files of a new cluster that keeps the local corosync.conf and its key. Raises Failure."""
    ha_cf = initial_config.ha_cf_on_corosync(timeouts)
    return [*node_files(ha_cf, os.urandom(SECRET_BYTES)), *corosync_join.shared_files()]


def node_files(ha_cf: str, key: bytes) -> list[File]:
    """Return the files authkeys and ha.cf for a new node.

    They are needed both with the native stack and with Corosync.
    """
    return [
        File("config", AUTHKEYS, initial_config.authkeys(key).encode(), 0o600),
        File("config", HA_CF, ha_cf.encode(), 0o644),
    ]


def add_initial_settings(copy: WorkingCopy, name: str) -> None:
    """Add the name and the resource defaults of a new cluster to its configuration."""
    defaults = " ".join(map("=".join, INITIAL_RESOURCE_DEFAULTS.items()))
    lines = f'property cluster-name="{name}"', f"rsc_defaults {defaults}"
    load_objects(copy, [parse_line(line) for line in lines], "update")


def wait_until_it_runs(backend: Backend) -> None:
    """Wait until there is a DC with quorum. Raises Failure on timeout."""

    def require_dc() -> None:
        state = backend.client().state()  # This fails while the controller is starting.
        if not (state.dc and state.quorate):
            raise Failure(exit_codes.UNAVAILABLE, "there is no DC with quorum")

    try:
        retry(require_dc, RUNS_S_MAX)
    except Failure as error:
        text = f"the cluster was started but is not ready after {RUNS_S_MAX:.0f} s: {error.text}"
        raise Failure(exit_codes.TIMEOUT, text, ("See /var/log/pacekeeper/ha-log for details.",)) from None
