"""The checks and cluster changes that the inviting node performs to add a member."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from cib.configuration import cluster_options, highest_node_number, known_node_id, node_number, voters
from cib.tree.xml import descendants
from heartbeat.config.ha_cf import HaConfig, read_ha_cf
from heartbeat.file_changes import AddNode, FileChange, ReloadResult, RemoveNode
from heartbeat.ip_addresses import is_loopback
from heartbeat.messages import Status, StatusQuery
from heartbeat.network.links import LinkError, own_ipv6_addresses
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from ipc.transport.blocking_client import BlockingConnection
from manage.cib_backend import LiveBackend
from manage.common.retrying import MEMBERSHIP_CHANGING, retry
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.sbd.inspection.watchdog_devices import recorded_driver
from manage.nodes.attributes_and_standby import add_node, change_attribute, node_element, set_attribute
from manage.nodes.joining import corosync_join, sbd_join
from manage.nodes.joining.config_file_transfer import HA_CF, shared_files
from manage.nodes.joining.host_facts import addresses_of, this_machine
from manage.nodes.joining.interface_matching import native_link_offers
from manage.nodes.joining.join_checks import about_bundles, about_pending_edits, about_resolving, same_but_for_case
from manage.nodes.joining.managed_services import managed_services
from manage.nodes.joining.messages import File, Finding, LinkOffer, Machine, Member, Welcome
from manage.nodes.joining.remote_node_admission import remote_names
from manage.stack.corosync import local_corosync as corosync_here
from manage.stack.corosync.config_rollout import Rollout
from manage.state.status.reader import read_status

GONE_S_MAX = 30.0
SETTLE_S_MAX = 30.0


class MemberAdmission:
    """Performs the cluster queries and changes that the inviting node needs to add a member.

    It uses its own connection to the controller. Methods raise Failure or ClientError.
    """

    def __init__(self, directories: NodeDirectories) -> None:
        self._directories = directories
        self._backend = LiveBackend()
        self._enlisted: dict[str, tuple[str, ...]] = {}
        """The unicast addresses of the nodes that `enlist` has added."""

    def welcome(self, new: Machine, marker: bytes) -> Welcome:
        """Return the inviting node's first reply to a joining machine.

        It describes the cluster and lists any problems found with that machine.
        """
        trials = self.settled_members()
        copy, members = read_copy(self._backend), self._backend.client().state().members
        if new.name in members:
            text = (
                f"the cluster already has an online node named {new.name}. Use --node-name, or rename this "
                "machine with 'hostnamectl set-hostname NAME'"
            )
            raise Failure(exit_codes.EXISTS, text)
        links = tuple(self.links())
        engine = self._config().engine
        if engine == "corosync" and "corosync" not in (new.of_corosync or ()):
            text = f"the cluster uses Corosync, which is not available on {new.name}: run '{corosync_here.INSTALL}'"
            raise Failure(exit_codes.NOT_INSTALLED, text)
        if new.name in remote_names(self._backend.parsed()):
            text = (
                f"{new.name} is already a remote node of the cluster. Run 'crm cluster remove "
                f"{new.name}' on a member first"
            )
            raise Failure(exit_codes.EXISTS, text)
        names = [e.get("value", "") for e in descendants(copy.cib) if e.get("name") == "cluster-name"]
        here, known = this_machine(), copy.node_names()
        findings = [*self._check_machine(new, known), *about_pending_edits(here.name, trials)]
        findings += about_bundles(copy.document, new.name)
        sbd = sbd_join.offer(copy.document, new.name)
        return Welcome(
            here,
            names[0] if names else "",
            tuple(Member(name, _addresses(name, here)) for name in members),
            links,
            marker,
            tuple(findings),
            new.name in known,
            engine=engine,
            watchdog=self._fencing_watchdog(),
            voters=voters(copy.document),
            sbd=sbd,
            watchdog_driver=recorded_driver(),
            services=managed_services(copy.document),
        )

    def settled_members(self) -> dict[str, ReloadResult]:
        """Have all members check their ha.cf and authkeys in a dry-run reload, and return the results by node.

        After a membership change, retry until all members can answer.
        """
        told = retry(
            lambda: self._backend.client().change_files(None, trial=True), SETTLE_S_MAX, 0.2, only=MEMBERSHIP_CHANGING
        )
        return {each.node: each.taken for each in told.members}

    def _fencing_watchdog(self) -> str:
        options = cluster_options(self._backend.parsed())
        return (self._config().watchdog or "") if options.stonith_enabled and options.watchdog_timeout_ms else ""

    def _check_machine(self, new: Machine, known: Sequence[str]) -> Iterator[Finding]:
        other = same_but_for_case(known, new.name)
        if other:
            text = f"the name {new.name} differs from the existing node {other} only in capitalisation"
            yield Finding(text, "run 'hostnamectl set-hostname NAME' with a different name")
        yield from about_resolving(local_node_name(), new.name, addresses_of(new.name), new.addresses)
        if self._is_on_corosync:
            has_device = "corosync-qdevice" in (new.of_corosync or ())
            root = corosync_here.read_root()
            yield from corosync_join.about_cluster(root, new.name, has_device=has_device)
            if corosync_join.is_listed_at(root, new.name, [interface.address for interface in new.interfaces]):
                return  # Any heartbeats come from the machine's own Corosync, which the join stops.
        heard = [link.name for link in ask_status(self._directories).links if new.name in link.peers_heard]
        if heard:
            text = f"another machine named {new.name} is sending heartbeats ({', '.join(heard)})"
            yield Finding(
                text,
                "power it off, or run 'crm cluster stop' on it. Two machines with one name can run a "
                "resource twice and corrupt data",
            )

    def links(self) -> list[LinkOffer]:
        """Return the cluster's links, with this node's interfaces and addresses."""
        config = self._config()
        if config.engine == "corosync":
            port = config.streamport or config.udpport
            return corosync_join.offers(corosync_here.read_root(), this_machine().interfaces, port)
        try:
            return native_link_offers(config, this_machine().interfaces, own_ipv6_addresses(config.links))
        except LinkError as error:
            raise Failure(exit_codes.CONFIG, f"{self._directories.config / HA_CF}: {error}") from None

    @property
    def _is_on_corosync(self) -> bool:
        return self._config().engine == "corosync"

    def _config(self) -> HaConfig:
        result = read_ha_cf(self._directories.config / HA_CF, local_node_name())
        if result.config is None:
            raise Failure(
                exit_codes.CONFIG, f"{self._directories.config / HA_CF} has errors. Run 'heartbeat check' for details"
            )
        return result.config

    def files(self) -> tuple[File, ...]:
        """Return the configuration files to send to a new node.

        Their ha.cf uses the inviting node's interface names, which the new node must replace with its own.
        """
        ha_cf = File("config", HA_CF, (self._directories.config / HA_CF).read_bytes(), 0o644)
        return (
            *shared_files(self._directories),
            ha_cf,
            *(corosync_join.shared_files() if self._is_on_corosync else ()),
        )

    def bury(self, name: str) -> None:
        """Mark an unclean node as fenced, after the administrator has confirmed that its old machine is powered off."""
        if any(node.name == name and node.unclean for node in read_status(self._backend.parsed()).nodes):
            self._backend.client().confirm_fenced(name)

    def enlist(
        self, name: str, addresses: Sequence[tuple[LinkOffer, str]], *, force: bool, trial: bool = False
    ) -> None:
        """Add the node and its addresses to the files of all members. With `trial`, only check that this can work."""
        if self._is_on_corosync:
            document = self._backend.parsed()  # The CIB may still have the ID of a node that left.
            wanted_id = node_number(known_node_id(document, name) or "") or highest_node_number(document) + 1
            rollout = Rollout(self._backend.client(), force=force)
            corosync_join.enlist(rollout, name, [address for _, address in addresses], wanted_id, trial=trial)
            return
        single = tuple((link.device, address) for link, address in addresses if link.kind == "ucast")
        self._enlisted[name] = tuple(address for _, address in single)
        self._change(AddNode(name, single), trial=trial)

    def strike(self, name: str) -> None:
        """Remove a node from the files of all members after a failed join. Retry while the membership is changing."""
        if self._is_on_corosync:
            retry(lambda: Rollout(self._backend.client(), force=True).remove(name), GONE_S_MAX, 1)
        else:
            retry(lambda: self._change(RemoveNode(name, addresses=self._enlisted.get(name, ()))), GONE_S_MAX, 1)

    def _change(self, change: FileChange, *, trial: bool = False) -> None:
        problems = self._backend.client().change_files(change, trial=trial).problems
        if problems:
            raise Failure(exit_codes.ERROR, "not every member can update its ha.cf:", problems)

    def is_member(self, name: str) -> bool:
        """Return whether a node is in the current membership."""
        return name in self._backend.client().state().members

    def give_vote(self, name: str, standby: bool = False) -> None:
        """Add a node to the CIB if it is not there yet, so that it counts towards quorum and can run resources.

        With `standby`, the same write puts the node in standby, so that no resource can start on it in between.
        """
        wanted_id = dict(self._backend.client().state().node_ids).get(name, "")

        def change(copy: WorkingCopy) -> None:
            if name not in copy.node_names():
                add_node(copy, name, str(wanted_id))
            if standby:
                set_attribute(copy, node_element(copy, name), "standby", "on")

        try:
            edit(self._backend, change)
        except Failure as error:
            # A new node that becomes DC adds itself, unless it joins in standby. Its write may have come first.
            if error.rc != exit_codes.SOFTWARE or name not in read_copy(self._backend).node_names():
                raise
            edit(self._backend, change)

    def put_in_standby(self, name: str) -> None:
        """Put an existing node in standby before a replacement machine joins under its name."""
        change_attribute(self._backend, name, "standby", "on", "forever")


def _addresses(name: str, here: Machine) -> tuple[str, ...]:
    """Return a member's addresses, excluding the loopback addresses to which a host's own name often resolves."""
    if name == here.name:
        return here.addresses
    return tuple(address for address in addresses_of(name) if not is_loopback(address))


def ask_status(directories: NodeDirectories) -> Status:
    """Query the status of the local heartbeat daemon. Raises Failure."""
    try:
        with BlockingConnection(directories.heartbeat_socket) as connection:
            connection.send(msgspec.msgpack.encode(StatusQuery()))
            return msgspec.msgpack.decode(connection.receive(), type=Status)
    except (OSError, msgspec.MsgspecError) as error:
        raise Failure(exit_codes.DISCONNECT, str(error)) from None
