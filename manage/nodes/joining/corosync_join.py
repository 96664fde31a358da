"""The Corosync-specific parts of creating and joining a cluster: links, files and the node list."""

from __future__ import annotations

import os
import shlex
import socket
from collections.abc import Iterator, Sequence
from ipaddress import ip_address
from pathlib import Path

from crmd.corosync_conf import runs_no_cluster
from heartbeat.config.cluster_stack import FILE_NAME as ENGINE
from heartbeat.config.corosync_conf import Section, encoded
from heartbeat.config.initial_timeouts import InitialTimeouts
from heartbeat.corosync import config_files, timeouts
from heartbeat.network.interfaces import family_of
from ipc import exit_codes
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.common.error_conversion import file_errors_as_failure
from manage.common.file_acls import mode_without_acl
from manage.nodes.joining.host_facts import addresses_of
from manage.nodes.joining.messages import File, Finding, Interface, LinkOffer
from manage.stack.corosync import link_settings, local_corosync, node_list
from manage.stack.corosync.config_rollout import Rollout
from manage.stack.corosync.quorum_device import DATABASE

_ENGINE = File("state", ENGINE, b"corosync\n", 0o644)


def first_files(cluster: str, links: Sequence[Interface], times: InitialTimeouts, transport: str) -> list[File]:
    """Return the files for a new Corosync cluster: corosync.conf, the key, and the file that records the
    cluster stack.
    """
    conf = node_list.new_conf(cluster, local_node_name(), [link.address for link in links])
    return new_files(node_list.with_transport(conf, transport), os.urandom(node_list.KEY_BYTES), times)


def new_files(conf: str, key: bytes, times: InitialTimeouts) -> list[File]:
    """Return the files to install on a Corosync node, given corosync.conf, the key and the timeouts."""
    conf = timeouts.with_token(conf, times.token_ms)
    if times.knet_ping_ms:
        conf = link_settings.with_ping_interval(conf, times.knet_ping_ms)
    return [
        File("corosync", config_files.CONF.name, encoded(conf), 0o644),
        File("corosync", config_files.KEY.name, key, 0o400),
        _ENGINE,
    ]


def shared_files() -> Iterator[File]:
    """Yield the Corosync files for a new node: configuration, key and quorum device certificate. Raises Failure."""
    root = local_corosync.read_root()
    paths = [config_files.CONF, config_files.key_file(root)]
    paths += sorted(DATABASE.glob("*")) if root.below("quorum.device") else ()
    with file_errors_as_failure(exit_codes.IO_ERROR, "cannot read"):
        for path in paths:
            if path.is_file() and path.is_relative_to(config_files.DIRECTORY):
                name = str(path.relative_to(config_files.DIRECTORY))
                yield File("corosync", name, path.read_bytes(), mode_without_acl(path))
    yield _ENGINE


def about_cluster(root: Section, name: str, *, has_device: bool) -> Iterator[Finding]:
    """Report what the administrator must set up by hand on a node that joins a Corosync cluster: a key file in a
    non-standard location, or the corosync-qdevice package.

    `has_device` says whether that package is already installed.
    """
    if not (key := config_files.key_file(root)).is_relative_to(config_files.DIRECTORY):
        yield Finding(
            f"Corosync's key file {key} is not copied automatically",
            f"run 'scp -p {shlex.quote(str(key))} root@{name}:{shlex.quote(str(key))}' on a member",
            refuses=False,
        )
    if root.below("quorum.device") and not has_device:
        text = f"the cluster has a quorum device, but corosync-qdevice is not installed on {name}"
        yield Finding(text, f"run '{this_family().install('corosync-qdevice')}' on {name}")


def is_listed_at(root: Section, name: str, addresses: Sequence[str]) -> bool:
    """Return whether Corosync's node list has this name with one of these addresses. Raises Failure."""
    with local_corosync.conf_errors_as_failure():
        words = [word for node in node_list.listed(root) if node.name == name for word in node.addresses.values()]
    return any(address in addresses for word in words for address in addresses_of(word))


def offers(root: Section, interfaces: Sequence[Interface], stream_port: int) -> list[LinkOffer]:
    """Return this node's Corosync links in order. Raises Failure if one is down, since a new node needs all of them."""
    with local_corosync.conf_errors_as_failure():
        own = next((node for node in node_list.listed(root) if node.name == local_node_name()), None)
        if own is None:
            raise Failure(exit_codes.CONFIG, f"{local_corosync.conf_path()} does not list {local_node_name()}")
        ports = {link: node_list.port_of(root, link) for link in own.addresses}
    found = []
    for link, word in own.addresses.items():
        there = [(address, each) for address in addresses_of(word) for each in interfaces]
        fitting = [pair for pair in there if pair[0] == pair[1].address]
        fitting += [pair for pair in there if ip_address(pair[0]) in pair[1].network]
        if not fitting:
            raise Failure(exit_codes.CONFIG, f"Corosync link {link} is down: no local interface has the address {word}")
        address, interface = fitting[0]
        place = (interface.device, address, interface.prefix, interface.mtu)
        found.append(LinkOffer("ucast", *place, ports[link], stream_port, trial_port=_test_port(address, ports[link])))
    return found


def _test_port(address: str, port: int) -> int:
    """Return the UDP port on which to test connectivity before a node joins.

    Use Corosync's port if it is free. Otherwise use any free port: Corosync binds its port only when it has a peer, so
    that port is already known to work. Raises OSError.
    """
    with socket.socket(family_of(address), socket.SOCK_DGRAM) as trying:
        try:
            trying.bind((address, port))
        except OSError:
            trying.bind((address, 0))
        return int(trying.getsockname()[1])


def enlist(rollout: Rollout, name: str, addresses: Sequence[str], wanted_id: int, *, trial: bool = False) -> None:
    """Add a node to the node list of all members, or update its addresses and keep its ID. Raises Failure."""
    with local_corosync.conf_errors_as_failure():
        nodes = node_list.listed(rollout.root)
    wanted = dict(zip(nodes[0].addresses, addresses, strict=True))
    known = next((node for node in nodes if node.name == name), None)
    if known is None:
        rollout.change(
            lambda text: node_list.with_next_version(node_list.with_node(text, name, wanted, wanted_id)), trial=trial
        )
    elif moved := {link: new for link, new in wanted.items() if new not in addresses_of(known.addresses[link])}:
        rollout.move(name, moved, trial=trial)


def foreign_conf() -> Path | None:
    """Return the path of the local corosync.conf if it may belong to another cluster, otherwise None."""
    try:
        text = config_files.read_conf(config_files.CONF)
    except OSError:
        return None
    return None if runs_no_cluster(text) or local_corosync.is_engine() else config_files.CONF
