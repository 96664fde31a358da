"""The new machine's side of a join: it runs the preflight checks and then becomes a member."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from ipaddress import ip_address

from msgspec import Struct

from crmd.client import ClientError
from crmd.remote_access.remote_node_certificates import is_remote_machine
from heartbeat.ip_addresses import is_ipv6, is_link_local, without_zone, zone_of
from heartbeat.network.interfaces import own_address_to
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import Backend, BackendError
from manage.configuration.change.edit_configuration import read_copy
from manage.fencing.sbd.inspection.watchdog_fencing import WATCHDOG_NEEDS_THREE
from manage.installation.system.system_setup import release_unit
from manage.nodes.joining import node_service_control, remoted_control, sbd_join
from manage.nodes.joining.config_file_transfer import HA_CF, JoinFiles
from manage.nodes.joining.connection import ClusterBusy, InviterConnection
from manage.nodes.joining.host_facts import addresses_of, this_machine
from manage.nodes.joining.interface_matching import find_interface, interface_for, with_interface_names
from manage.nodes.joining.inviting_node_session import MEMBER_S, ends_of
from manage.nodes.joining.join_checks import about_clocks, about_paths, about_resolving, about_versions
from manage.nodes.joining.link_check import PathTest, headers_bytes
from manage.nodes.joining.link_check_sockets import Probes
from manage.nodes.joining.managed_services import about_local_copies
from manage.nodes.joining.messages import (
    PROTOCOL,
    Admitted,
    File,
    Finding,
    Interface,
    Joined,
    Knock,
    LetIn,
    Machine,
    PathsTried,
    Running,
    TryPaths,
    Welcome,
)
from manage.nodes.joining.token import JoinToken
from manage.stack.corosync import service_control

_GRACE_S = 30.0


class JoinFindings(Struct, frozen=True):
    """The results of the preflight checks for a join."""

    welcome: Welcome
    findings: tuple[Finding, ...]
    interfaces: tuple[Interface, ...]
    """The local interface for each link of the cluster."""


def run_join_checks(
    host: InviterConnection, token: JoinToken, tell: Callable[[str], None], networks: Sequence[str] = ()
) -> JoinFindings:
    """Send the join token to the inviting node, and run the checks that precede a join.

    `networks` selects the local interface for each link. By default, the routing table decides.
    Raises `JoinRefused`, Failure, OSError or ValueError.
    """
    announced = ""
    while True:
        here, begun = this_machine(), time.monotonic()
        try:
            welcome = host.ask(Knock(PROTOCOL, token.secret, here), Welcome)
            break
        except ClusterBusy as holder:
            if str(holder) != announced:
                tell(f"waiting for {holder}")
            announced = str(holder)
    travelled_ms = round((time.monotonic() - begun) * 1000)
    own = {*(each.address for each in here.interfaces), *here.other_addresses}
    # A remote node that renews its certificate runs resources under the cluster's control.
    is_new = not remoted_control.running_pid(NodeDirectories.from_environment())
    known = (*welcome.findings, *(about_local_copies(welcome.services, own) if is_new else ()))
    if welcome.remote is not None:
        if networks:
            raise Failure(exit_codes.USAGE, "-i cannot be used for a remote node, which has no cluster links")
        differences = (*about_versions(here, welcome.machine), *about_clocks(here, welcome.machine, travelled_ms))
        return JoinFindings(welcome, (*known, *differences), ())
    interfaces = _selected(here, welcome, networks) if networks else _interfaces(here, welcome, host.address)
    findings = (*known, *_about(here, welcome, travelled_ms), *_try_paths(host, here, welcome, interfaces))
    return JoinFindings(welcome, findings, interfaces)


def _selected(here: Machine, welcome: Welcome, networks: Sequence[str]) -> tuple[Interface, ...]:
    """Return the interfaces that the user named, one for each cluster link. Raises Failure."""
    if len(networks) != len(welcome.links):
        links = ", ".join(f"{link.address}/{link.prefix}" for link in welcome.links)
        raise Failure(exit_codes.CONFIG, f"expected one -i for each link of {welcome.machine.name} ({links}), or none")
    found: list[Interface] = []
    for word, link in zip(networks, welcome.links, strict=True):
        kind = is_ipv6(link.address), is_link_local(link.address)
        usable = [each for each in here.interfaces if (is_ipv6(each.address), is_link_local(each.address)) == kind]
        # An interface in another network may pass the connection test by way of another link.
        usable = [each for each in usable if ip_address(link.address) in each.network] or usable
        if (interface := find_interface(word, usable)) is None:
            expected = ", ".join(f"{each.device} ({each.address})" for each in usable) or "an address of that family"
            raise Failure(
                exit_codes.CONFIG, f"-i '{word}' does not match the link to {link.address}: expected {expected}"
            )
        found.append(interface)
    return tuple(found)


def _interfaces(here: Machine, welcome: Welcome, reached: str) -> tuple[Interface, ...]:
    """Return the local interface for each cluster link. Raises Failure if one is missing, even for a forced join."""
    if not welcome.links:
        raise Failure(
            exit_codes.CONFIG,
            f"no cluster link is up on {welcome.machine.name}. Run 'heartbeat status' there for details",
        )
    zones = {without_zone(reached): zone_of(reached)}
    found = [
        interface_for(link, here.interfaces, own_address_to(link.address), zones.get(link.address, ""))
        for link in welcome.links
    ]
    missing = [link for link, interface in zip(welcome.links, found, strict=True) if interface is None]
    if missing:
        links = ", ".join(f"{link.kind} {link.device} ({link.address}/{link.prefix})" for link in missing)
        text = (
            f"{here.name} has no address from which it can reach the cluster link {links} of "
            f"{welcome.machine.name}. Configure an address in that network"
        )
        if any(is_link_local(link.address) for link in missing):
            text += ". For a link-local address, the interface must have the same name on both machines"
        raise Failure(exit_codes.CONFIG, text)
    return tuple(interface for interface in found if interface is not None)


def _about(here: Machine, welcome: Welcome, travelled_ms: int) -> Iterator[Finding]:
    yield from about_versions(here, welcome.machine)
    yield from about_clocks(here, welcome.machine, travelled_ms)
    yield from sbd_join.findings(welcome)
    if welcome.watchdog and {*welcome.voters} - {here.name} == {welcome.machine.name}:
        yield Finding(WATCHDOG_NEEDS_THREE, refuses=False)
    if welcome.watchdog and not sbd_join.can_provide_watchdog(welcome.watchdog, welcome.watchdog_driver):
        text = f"the cluster uses watchdog fencing, but {here.name} has no {welcome.watchdog} and could not be fenced"
        yield Finding(
            text, "load the driver for its hardware watchdog with 'modprobe DRIVER'; see 'crm help manual sbd'"
        )
    for member in welcome.members:
        yield from about_resolving(here.name, member.name, addresses_of(member.name), member.addresses)


def _try_paths(
    host: InviterConnection, here: Machine, welcome: Welcome, interfaces: tuple[Interface, ...]
) -> Iterator[Finding]:
    pairs = list(zip(welcome.links, interfaces, strict=True))
    mtus = [interface.mtu for interface in interfaces]
    with Probes([ends_of(link, own.device, own.address, link.address) for link, own in pairs], listens=True) as probes:
        host.send(TryPaths(tuple(own.address for own in interfaces)))
        at_new = probes.run(PathTest(welcome.marker, 1, mtus, [headers_bytes(own.address) for own in interfaces]))
        at_old = host.receive(PathsTried).heard
    yield from about_paths(here.name, welcome.machine.name, welcome.links, at_new, at_old, mtus)


def join_as_member(
    host: InviterConnection,
    examined: JoinFindings,
    entrance: JoinFiles,
    tell: Callable[[str], None],
    *,
    replaces: bool,
    force: bool,
    standby: bool = False,
) -> None:
    """Install the cluster's files on this machine and start it as a cluster node.

    On error, undo all changes and raise `JoinRefused`, Failure, OSError or ValueError.
    """
    interfaces = examined.interfaces
    devices = {link.device: own.device for link, own in zip(examined.welcome.links, interfaces, strict=True)}
    admitted = host.ask(LetIn(tuple(own.address for own in interfaces), replaces, force, standby), Admitted)
    on_corosync = examined.welcome.engine == "corosync"
    if on_corosync:
        service_control.stop()
    try:
        # A DC adds all of its voters to the CIB. If this node were elected, it would add itself without standby.
        voters = examined.welcome.voters if standby else ()
        entrance.put([_with_local_interfaces(file, devices) for file in admitted.files], voters)
        if on_corosync:
            service_control.make_log_directory()
        tell("starting this node")
        # sbd must run before the node is a member. Otherwise fence_sbd could report success without resetting it.
        sbd_join.set_up(examined.welcome)
        node_service_control.start()
        if on_corosync:
            service_control.sync_qdevice()
        host.ask(Running(), Joined, MEMBER_S + _GRACE_S)
    except BaseException:
        roll_back_join(entrance)
        raise


def has_joined(backend: Backend, name: str) -> bool:
    """Return whether a node is both an online member and configured in the CIB."""
    try:
        return name in backend.client().state().members and name in read_copy(backend).node_names()
    except BackendError, ClientError:
        return False


def roll_back_join(entrance: JoinFiles) -> None:
    """Stop the daemons and restore the previous files after a failed or interrupted join. Raises Failure."""
    directories = NodeDirectories.from_environment()
    if is_remote_machine(directories.config):
        remoted_control.stop(directories)
    else:
        node_service_control.stop()
        if entrance.is_of_corosync:
            service_control.stop()
        sbd_join.roll_back()
    entrance.roll_back()
    release_unit()


def _with_local_interfaces(file: File, devices: dict[str, str]) -> File:
    if (file.place, file.name) != ("config", HA_CF):
        return file
    return File(
        "config",
        HA_CF,
        with_interface_names(file.content.decode(errors="surrogateescape"), devices).encode(errors="surrogateescape"),
        file.mode,
    )
