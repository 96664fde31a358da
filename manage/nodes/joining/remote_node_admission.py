"""The checks and cluster changes that the inviting node performs to add a remote node."""

from __future__ import annotations

import socket
import ssl
from collections.abc import Iterator

from msgspec.structs import replace

from cib.configuration import REMOTE_PORT, ConfiguredRemote, MachineAddress, nodes, remote_nodes, voters
from cib.document import Document
from cib.tree.xml import descendants, tag_of
from crmd.remote_access.remote_node_certificates import (
    CERTIFICATE_ATTRIBUTE,
    DIRECTORY,
    MACHINE,
    fingerprint,
    member_context,
)
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.access.remote_node_certificates import issue_for
from manage.cib_backend import Backend
from manage.common.retrying import retry
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.sections import section_for
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.nodes.attributes_and_standby import set_attribute
from manage.nodes.joining.host_facts import this_machine
from manage.nodes.joining.join_checks import about_bundles, same_but_for_case
from manage.nodes.joining.managed_services import managed_services
from manage.nodes.joining.messages import File, Finding, Machine, Member, RemoteOffer, Welcome

ANSWERS_S = 20.0
"""How long to wait for a newly started remote daemon to accept connections."""
_TRY_S = 3.0


def remote_names(document: Document) -> set[str]:
    """Return the names of all remote and guest nodes in the CIB.

    This includes nodes that were issued a certificate but have no connection resource yet.
    """
    return {*remote_nodes(document), *(node.uname for node in nodes(document) if node.kind == "remote")}


def check_remote_name(document: Document, name: str, *, guest: bool) -> None:
    """Raise Failure if a name cannot be used for a remote or guest node."""
    if name in voters(document):
        text = f"{name} is a member of the cluster. To make it a remote node, run 'crm cluster remove {name}' first"
        raise Failure(exit_codes.EXISTS, text)
    remotes = remote_nodes(document)
    if other := same_but_for_case([*(node.uname for node in nodes(document)), *remotes], name):
        raise Failure(
            exit_codes.EXISTS, f"the name {name} differs from the existing node {other} only in capitalisation"
        )
    if name in remotes:
        if guest and not remotes[name].launcher:
            raise Failure(exit_codes.EXISTS, f"{name} is configured as a remote node, not a guest node. Omit --guest")
        return
    configuration = document.root.find("configuration")
    for element in descendants(configuration) if configuration is not None else ():
        if element.get("id") == name and (element.tag != "node" or element.get("uname") != name):
            text = (
                f"'{name}' is already the id of a {tag_of(element)}, so the remote node's connection "
                "resource cannot use it. Choose another name"
            )
            raise Failure(exit_codes.EXISTS, text)


def require_joined_members(backend: Backend) -> None:
    """Raise Failure unless there is a DC and all members have joined it."""
    state = backend.client().state()
    if not state.dc:
        raise Failure(exit_codes.TRY_AGAIN, "the cluster currently has no DC. Try again in a few seconds")
    if not state.all_joined:
        raise Failure(exit_codes.UNAVAILABLE, "some members are still joining. Try again in a few seconds")


def record_remote_node(
    copy: WorkingCopy, name: str, certificate: str, connection_to: str, standby: bool = False
) -> None:
    """Record a remote node's certificate fingerprint in the configuration.

    If `connection_to` is set, also add a connection resource for that address.
    """
    node = copy.find_node(name)
    if node is None:
        values = {"id": name, "uname": name, "type": "remote"}
        node = copy.document.add(section_for(copy.document, "node"), "node", values)
    set_attribute(copy, node, CERTIFICATE_ATTRIBUTE, certificate)
    if standby:
        set_attribute(copy, node, "standby", "on")
    if connection_to:
        line = f'primitive {name} ocf:pacemaker:remote params server="{connection_to}" op monitor interval=30s'
        load_objects(copy, [parse_line(line)], "update")


class RemoteAdmission:
    """Adds one machine to the cluster as a remote or guest node. Its methods raise Failure."""

    def __init__(self, directories: NodeDirectories, backend: Backend, name: str, address: str, *, guest: bool) -> None:
        """Prepare to add the machine at `address` as node `name`. A `guest` needs no explicit connection resource."""
        self._config = directories.config
        self._backend = backend
        self.name = name
        self._address = address
        self._guest = guest
        self._certificate = ""

    def welcome(self, new: Machine) -> Welcome:
        """Return the inviting node's first reply to a machine that joins as a remote node.

        The reply lists any problems found with that machine.
        """
        document, known = self._checked()
        names = [e.get("value", "") for e in descendants(document.root) if e.get("name") == "cluster-name"]
        offer = RemoteOffer(self.name, self._endpoint(known).port, is_connected=known is not None or not self._guest)
        members = tuple(Member(name, ()) for name in self._backend.client().state().members)
        findings = (*_about(new, document), *(() if self._guest else about_bundles(document, self.name)))
        cluster = names[0] if names else ""
        welcome = Welcome(this_machine(), cluster, members, (), b"", findings, remote=offer, voters=voters(document))
        return replace(welcome, services=managed_services(document))

    def files(self) -> tuple[File, ...]:
        """Issue the new remote node's certificate files.

        The cluster accepts the certificate only after `enter` has added the node to the CIB.
        """
        files, self._certificate = issue_for(self._config, self.name)
        return tuple(
            File("config", f"{DIRECTORY}/{name}", content, 0o600 if name == MACHINE else 0o644)
            for name, content in files.items()
        )

    def enter(self, standby: bool = False) -> None:
        """Add the remote node to the CIB.

        First verify that it is reachable, because the cluster would fence a remote node that it cannot connect to.
        """
        _, known = self._checked()
        self._reach(known)
        connection_to = "" if known is not None or self._guest else self._address
        edit(self._backend, lambda copy: record_remote_node(copy, self.name, self._certificate, connection_to, standby))

    def _checked(self) -> tuple[Document, ConfiguredRemote | None]:
        """Check again that the remote node can be added, since the cluster may have changed after the invitation.

        Return the CIB and the node's existing configuration, if any.
        """
        require_joined_members(self._backend)
        document = self._backend.parsed()
        check_remote_name(document, self.name, guest=self._guest)
        return document, remote_nodes(document).get(self.name)

    def _endpoint(self, known: ConfiguredRemote | None) -> MachineAddress:
        return known.address if known is not None else MachineAddress(self._address, REMOTE_PORT)

    def _reach(self, known: ConfiguredRemote | None) -> None:
        place = self._endpoint(known)
        retry(lambda: self._require_connection(place, known), ANSWERS_S, 0.2, only=(exit_codes.UNAVAILABLE,))

    def _require_connection(self, place: MachineAddress, known: ConfiguredRemote | None) -> None:
        if trouble := self._connection_error(place):
            text = f"{this_machine().name} cannot connect to {self.name} at {place.host} ({trouble}):"
            ways = [f"open TCP port {place.port} for all members in the firewall of {self.name}"]
            if known is not None and place.host != self._address:
                setting = (
                    f"meta {known.launcher} set remote-addr" if known.launcher else f"param {self.name} set server"
                )
                ways.append(
                    f"or, if the remote node's address has changed, run 'crm resource {setting} {self._address}'"
                )
            raise Failure(exit_codes.UNAVAILABLE, text, ("; ".join(ways),))

    def _connection_error(self, place: MachineAddress) -> str:
        """Connect to the new remote node and check that it presents the certificate just issued.

        Return an error message, or "" on success.
        """
        try:
            context = member_context(self._config)
            with socket.create_connection((place.host, place.port), _TRY_S) as bare, context.wrap_socket(bare) as tls:
                shown = fingerprint(tls.getpeercert(binary_form=True) or b"")
        except ssl.SSLError:
            return "the TLS handshake failed"
        except (OSError, UnicodeError, OverflowError) as error:
            return getattr(error, "strerror", "") or str(error)
        return "" if shown == self._certificate else "the server has another machine's certificate"


def _about(new: Machine, document: Document) -> Iterator[Finding]:
    if new.name in voters(document):
        text = (
            f"the host name {new.name} is also the name of a cluster member, so resource agents would confuse the two"
        )
        yield Finding(text, "run 'hostnamectl set-hostname NAME' with a different name")
