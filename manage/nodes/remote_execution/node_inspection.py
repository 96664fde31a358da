"""Fetches live facts from a member, remote node or guest node, without ssh. The caller must be root on a member."""

from __future__ import annotations

from contextlib import suppress

import msgspec

from cib.document import Document
from crmd.client import Client, ClientError
from crmd.remote_messages import INSPECTION_S, Inspect, Inspected
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.transport.safe_decoding import from_json
from manage.nodes.remote_execution.remote_node_requests import (
    CONNECT_S,
    JoinedMachine,
    NoAnswer,
    ask_machine,
    joined_machines,
)
from manage.nodes.remote_execution.run_on_nodes import is_local_node
from manage.state.status.queries import active_nodes
lazy from crmd.remote_access.credential_files import UnusableFile
lazy from crmd.remote_access.remote_node_certificates import member_context


def inspect_node(document: Document, node: str, topic: str = "surroundings", question: bytes = b"") -> Inspected:
    """Run a read-only health check on a node, and return its output.

    `topic` selects the check; see `crmd.daemon.health_inspection_runner`. Raises ClientError.
    """
    machine = next((each for each in joined_machines(document) if each.name == node), None)
    if machine is None:
        with Client.connect() as client:
            output = client.inspect_node(node, topic, question)
        return Inspected(output.code, output.out, output.err)
    request = Inspect(topic, question)
    try:
        return inspect_machine(machine, request)
    except ClientError:
        # A guest may be reachable only from its host, so try the member that holds the connection.
        for member in (each for each in active_nodes(document.root, node) if not is_local_node(each)):
            with suppress(ClientError, msgspec.MsgspecError), Client.connect() as client:
                output = client.inspect_node(member, "relay", msgspec.json.encode((machine, request)))
                return from_json(output.out, Inspected)
        raise


def inspect_machine(machine: JoinedMachine, request: Inspect) -> Inspected:
    """Ask a remote or guest node directly to run a read-only health inspection, and return its output.

    Raises ClientError.
    """
    try:
        context = member_context(NodeDirectories.from_environment().config)
    except UnusableFile as error:
        text = (
            "to inspect a remote node, run this command as root on a cluster member that has the cluster's certificate"
        )
        raise ClientError(exit_codes.INSUFFICIENT_PRIVILEGES, text, (str(error),)) from error
    try:
        return ask_machine(context, machine, request, Inspected, INSPECTION_S + CONNECT_S)
    except NoAnswer as error:
        raise ClientError(exit_codes.TRY_AGAIN, str(error)) from error
