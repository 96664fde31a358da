"""Performs the network I/O between this member's core and its remote nodes.

Three kinds of traffic bypass the core: requests from tools on a remote node, secret parameters, and start guards.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from cib.configuration import nodes
from cib.document import Document
from crmd.daemon.guard_distribution import GuardDistribution
from crmd.daemon.remote_node_stream import LinkStream, describe_connection_error
from crmd.events import CloseLink, FromLink, Link, LinkEnded, OpenLink, OverLink
from crmd.peer_messages import Order, RemoteState
from crmd.remote_messages import START_GUARDS, MemberToMachine, Ordered, Secrets, ToolBytes
from crmd.serving.remote_node_channels import MachineChannels, Serve
from crmd.serving.remote_node_permissions import CERTIFICATE
from crmd.serving.remote_node_validation import RemoteNodeMessage
from ipc.access.secret_files import MARK, NoSecret, read_secret
from ipc.files.node_directories import NodeDirectories
from lrmd.messages import Operation
lazy from crmd.daemon.remote_node_connector import RemoteNodeConnector, UntrustedRemoteNode


@dataclass(slots=True)
class _Open:
    dialing: asyncio.Task[None]
    unsent: list[MemberToMachine] = field(default_factory=list)
    stream: LinkStream[RemoteNodeMessage] | None = None
    tools: MachineChannels | None = None


class RemoteNodeLinks:
    """Manages the TLS connections (links) to remote nodes.

    Once a link was closed (`CloseLink`) or reported as lost (`LinkEnded`), the controller receives no more events for
    it.
    """

    def __init__(
        self,
        directories: NodeDirectories,
        document: Callable[[], Document],
        post: Callable[[FromLink | LinkEnded], None],
        serve: Serve,
        broken: Callable[[BaseException], None],
        guards: GuardDistribution,
    ) -> None:
        """Create the manager of the connections to remote nodes.

        `serve` handles requests from command-line tools on those nodes, and `broken` receives unexpected exceptions.
        """
        self._directories = directories
        self._document = document
        self._post = post
        self._serve = serve
        self._broken = broken
        self._guards = guards
        self._open: dict[Link, _Open] = {}
        self._dialing: RemoteNodeConnector | None = None
        self._certificates: dict[str, str] = {}
        self._certificates_of: tuple[int, int] | None = None

    def perform(self, effect: OpenLink | OverLink | CloseLink) -> None:
        """Open, send on or close a connection to a remote node, as the controller requested. This does not block."""
        match effect:
            case OpenLink(link):
                self._open[link] = _Open(asyncio.create_task(self._dial(effect)))
                self._open[link].dialing.add_done_callback(self._dialed)
            case OverLink(link, message) if link in self._open:
                self._send(self._open[link], message)
            case CloseLink(link) if link in self._open:
                self._open[link].dialing.cancel()
                self._drop(link)

    def replaced(self) -> None:
        """Discard the cached certificates of remote nodes after the whole CIB was replaced.

        The new CIB can have different content even if it has the same version number.
        """
        self._certificates_of = None

    def close(self) -> None:
        """Close all links. Resources on the remote nodes keep running."""
        for link in list(self._open):
            self.perform(CloseLink(link))

    def _certificate(self, node: str) -> str:
        document = self._document()
        if (version := (document.version.admin_epoch, document.version.epoch)) != self._certificates_of:
            remote = (each for each in nodes(document) if each.kind == "remote")
            self._certificates = {each.uname: each.attributes.get(CERTIFICATE, "") for each in remote}
            self._certificates_of = version
        return self._certificates.get(node, "")

    async def _dial(self, effect: OpenLink) -> None:
        link = effect.link
        self._dialing = self._dialing or RemoteNodeConnector(self._directories.config)
        certificate = self._certificate(link.node)
        try:
            stream = await self._dialing.dial(link.node, effect.address, certificate)
        except UntrustedRemoteNode as error:
            self._ended(link, str(error), stranger=True)
            return
        except OSError as error:
            self._ended(link, describe_connection_error(error))
            return
        entry = self._open[link]
        entry.stream = stream
        tools = entry.tools = MachineChannels(
            link.node, stream, self._serve, lambda: self._certificate(link.node) == certificate
        )
        while entry.unsent:
            self._send(entry, entry.unsent.pop(0))
        stream.begin(partial(self._on_message, link, tools), partial(self._ended, link))

    def _dialed(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()) is not None:
            self._broken(error)

    def _send(self, entry: _Open, message: MemberToMachine) -> None:
        if entry.stream is None:
            entry.unsent.append(message)
            return
        if isinstance(message, Ordered) and isinstance(message.message, Order):
            operation = message.message.operation
            if MARK in operation.parameters.values():
                entry.stream.send(self._secrets_for(operation))
        entry.stream.send(message)

    def _secrets_for(self, operation: Operation) -> Secrets:
        """Return the values of an operation's secret parameters, to be sent to a remote node.

        A secret that cannot be found is omitted, and the remote node's executor then reports it as missing.
        """
        resource, values = operation.secrets_of or operation.resource, {}
        for name in (name for name, value in operation.parameters.items() if value == MARK):
            with contextlib.suppress(NoSecret):
                values[name] = read_secret(self._directories, resource, name)
        return Secrets(resource, values)

    def _on_message(self, link: Link, tools: MachineChannels, message: RemoteNodeMessage) -> None:
        if isinstance(message, ToolBytes):
            tools.receive(message)
            return
        if isinstance(message, RemoteState) and START_GUARDS in message.knows and (stream := self._open[link].stream):
            self._guards.add_remote(link, stream.send)
        self._post(FromLink(link, message))

    def _ended(self, link: Link, reason: str, *, stranger: bool = False) -> None:
        self._drop(link)
        self._post(LinkEnded(link, reason, stranger))

    def _drop(self, link: Link) -> None:
        entry = self._open.pop(link)
        self._guards.remove_remote(link)
        if entry.stream is not None:
            entry.stream.close()
        if entry.tools is not None:
            entry.tools.end()
