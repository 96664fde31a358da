"""Switches one node between the native stack and Corosync while its services keep running.

`prepare` first saves the configuration for both stacks. `switch` can then move the node to either stack, and can be
interrupted and repeated. An interrupted change can therefore be completed or rolled back one node at a time.
"""

from __future__ import annotations

import fcntl
from pathlib import Path

import msgspec

from crmd.corosync_conf import FILE as COROSYNC_CONF
from crmd.corosync_conf import runs_no_cluster
from heartbeat.config.cluster_stack import CHANGING, record_engine
from heartbeat.config.corosync_conf import decoded, encoded
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf
from heartbeat.ip_addresses import is_link_local
from heartbeat.messages import Engine
from heartbeat.network.links import LinkError, own_ipv6_addresses
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.system.node_name import local_node_name
from ipc.system.waiting import wait_for
from ipc.text.config_file_errors import render
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.importers.pacemaker_and_heartbeat import pacemaker_control
from manage.importers.pacemaker_and_heartbeat.corosync_conf import KEY_FILE_DEFAULT, Corosync, read_corosync_conf
from manage.installation.system import pacemaker_detection, sbd_unit
from manage.nodes.joining.config_file_transfer import FROM_PACEMAKER, HA_CF
from manage.nodes.joining.host_facts import interfaces
from manage.nodes.joining.interface_matching import native_link_offers
from manage.nodes.joining.member_admission import ask_status
from manage.nodes.restarting.node_restart import restart_local_stack
from manage.stack.corosync import local_corosync
from manage.stack.procedures import stack_config_conversion

LOG = "engine-change.log"
_ELECTS_S_MAX = 60.0
_BOTH, _LOCK = "engine-change.json", "engine-change.lock"


class RingFiles(msgspec.Struct, frozen=True):
    """The contents of corosync.conf and the Corosync key file to install on all nodes when the cluster stack is
    changed.

    Both are empty when switching to the native stack.
    """

    conf: bytes = b""
    key: bytes = b""


class _PreparedFiles(msgspec.Struct, frozen=True):
    ha_cf: dict[Engine, bytes]
    ring: RingFiles
    has_sbd: bool


def check_can_switch(engine: Engine, directories: NodeDirectories) -> list[str]:
    """Check that this node can switch to the cluster stack `engine` (native or Corosync).

    Return the node's addresses to use for Corosync links. Raises Failure.
    """
    config = read_local_ha_cf(directories)
    _ha_cf_for(engine, directories)
    if engine == "heartbeat":
        return []
    if not local_corosync.is_installed():
        raise Failure(exit_codes.CONFIG, f"Corosync is not installed. Run '{local_corosync.INSTALL}'")
    if running := pacemaker_detection.running_daemons():
        raise Failure(
            exit_codes.CONFIG, f"{running[0]} is already running on this node for another cluster. Stop it first"
        )
    try:
        links = native_link_offers(config, tuple(interfaces()), own_ipv6_addresses(config.links))
    except LinkError as error:
        raise Failure(exit_codes.CONFIG, str(error)) from None
    addresses = list(dict.fromkeys(link.address for link in links))
    if local := [address for address in addresses if is_link_local(address)]:
        raise Failure(
            exit_codes.CONFIG,
            f"Corosync cannot use the link-local address {local[0]}. Configure other addresses on that link",
        )
    return addresses


def prepare(engine: Engine, ring: RingFiles, directories: NodeDirectories) -> None:
    """Prepare this node to switch cluster stack, by saving configuration files for both the current stack and `engine`.

    Nothing takes effect yet. Raises Failure or OSError.
    """
    present = read_local_ha_cf(directories).engine
    texts = {present: (directories.config / HA_CF).read_bytes(), engine: _ha_cf_for(engine, directories)}
    if present == "corosync":
        ring = RingFiles(COROSYNC_CONF.read_bytes())  # The existing key file stays in place.
    both = _PreparedFiles(texts, ring, has_sbd=pacemaker_control.running_sbd() is not None)
    write_atomically(directories.state / _BOTH, msgspec.json.encode(both), 0o600)


def switch(engine: Engine, directories: NodeDirectories) -> None:
    """Restart this node's cluster services on the cluster stack `engine`, using the configuration files that `prepare`
    saved.

    Raises Failure or OSError.
    """
    both = _prepared(directories)

    def install() -> None:
        _install_corosync_files(both.ring, engine, directories)
        write_atomically(directories.config / HA_CF, both.ha_cf[engine], 0o644)
        record_engine(directories.state, engine)
        if both.has_sbd:
            sbd_unit.bind_to_node(engine)
        make_directory(directories.run, 0o755)
        # Without this file, the node would stop on detecting the other stack, and would stop its resources too.
        (directories.run / CHANGING).touch()

    with (directories.state / _LOCK).open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        _wait_for_dc(directories)
        restart_local_stack(install)


def _wait_for_dc(directories: NodeDirectories) -> None:
    """Wait until this node has a DC before its cluster services are stopped to switch stack.

    Resources can be left running during the stop only if there is a DC. Return at once if the services are not running.
    """

    def may_stop() -> bool:
        try:
            status = ask_status(directories)
        except Failure:
            return True
        return status.view is not None and bool(status.dc)

    if not wait_for(may_stop, read_local_ha_cf(directories).initdead / 1000 + _ELECTS_S_MAX, 1.0):
        text = (
            "this node has no DC, so stopping the cluster software would also stop its services. "
            "Run 'heartbeat status' to find the cause"
        )
        raise Failure(exit_codes.TIMEOUT, text)


def refuse_unprepared(directories: NodeDirectories) -> None:
    """Raise Failure unless the configuration files for a change of cluster stack have been saved on this node by
    `prepare`.
    """
    _prepared(directories)


def clean_up(directories: NodeDirectories) -> None:
    """Delete the saved configurations after all nodes have switched. Raises OSError."""
    (directories.state / _BOTH).unlink(missing_ok=True)
    (directories.run / CHANGING).unlink(missing_ok=True)


def read_local_ha_cf(directories: NodeDirectories) -> HaConfig:
    """Parse the local ha.cf. Raises Failure and OSError."""
    return _checked((directories.config / HA_CF).read_bytes(), directories, "has errors")


def read_local_corosync_conf() -> Corosync:
    """Parse the local corosync.conf. Raises Failure and OSError."""
    return read_corosync_conf(decoded(COROSYNC_CONF.read_bytes()), str(COROSYNC_CONF))


def _ha_cf_for(engine: Engine, directories: NodeDirectories) -> bytes:
    text = decoded((directories.config / HA_CF).read_bytes())
    if engine == "corosync":
        text = stack_config_conversion.ha_cf_for_corosync(text)
    else:
        initdead, name = read_local_ha_cf(directories).initdead, local_node_name()
        text = stack_config_conversion.ha_cf_for_heartbeat(
            text, initdead, read_local_corosync_conf(), name, tuple(interfaces())
        )
    _checked(encoded(text), directories, f"cannot be converted for 'engine {engine}'")
    return encoded(text)


def _checked(data: bytes, directories: NodeDirectories, what: str) -> HaConfig:
    result = parse_ha_cf(data, directories.config / HA_CF, local_node_name())
    if result.config is None:
        errors = tuple(render(problem) for problem in result.problems if problem.severity == "error")
        raise Failure(exit_codes.CONFIG, f"{HA_CF} {what}", errors)
    return result.config


def _prepared(directories: NodeDirectories) -> _PreparedFiles:
    try:
        return msgspec.json.decode((directories.state / _BOTH).read_bytes(), type=_PreparedFiles)
    except (OSError, msgspec.MsgspecError) as error:
        text = f"this node was not prepared for a change of cluster stack ({directories.state / _BOTH}: {error})"
        raise Failure(exit_codes.CONFIG, f"{text}. Switch the other nodes to the stack that this node uses") from None


def _install_corosync_files(files: RingFiles, engine: Engine, directories: NodeDirectories) -> None:
    """Install corosync.conf and the key when switching to Corosync, or set corosync.conf aside when switching away.

    A node that was migrated from Pacemaker keeps its corosync.conf. Replaced files are kept with the suffix `~`.
    """
    if engine == "heartbeat":
        # pcs would read an outdated corosync.conf. Keep the file only if a rollback to Pacemaker may need it.
        if not (directories.state / FROM_PACEMAKER).exists():
            _back_up(COROSYNC_CONF, b"")
        return
    make_directory(COROSYNC_CONF.parent, 0o755)
    for path, content, mode in ((Path(KEY_FILE_DEFAULT), files.key, 0o400), (COROSYNC_CONF, files.conf, 0o644)):
        if content:
            _back_up(path, content)
            write_atomically(path, content, mode)


def _back_up(path: Path, unless: bytes) -> None:
    found = path.read_bytes() if path.exists() else unless
    if found != unless and not runs_no_cluster(found.decode(errors="replace")):
        path.replace(f"{path}~")
